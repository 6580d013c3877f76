//! Reads and changes the list of control machines in ZooKeeper, and the voters among their servers.

use crate::{
    Error, State,
    zookeeper::{SUPER_USER, client_address, server_line},
};
use control_core::{Lineage, grown};
use control_machines::{Health, Machine, Machines, PORTS, Report};
use coordination::zookeeper::{Session, Voters, server_modes};
use futures::future::join_all;
use proffer_client::exit::chain;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

const POLL: Duration = Duration::from_secs(1);

/// A shorter failure is usual while ZooKeeper starts or elects its leader.
const QUIET_TIME: Duration = Duration::from_secs(20);

/// A single voter may be a machine whose disk was reverted. Its roles wait this long, so that the others can stop it.
const SINGLE_VOTER_WAIT: Duration = Duration::from_secs(4);

/// The fault of a server for which [`is_foreign`] holds.
pub(crate) const FOREIGN: &str = "serves another cluster";

/// A control machine, for people.
#[derive(Debug, Clone)]
pub struct Listed {
    pub address: IpAddr,
    /// Whether its ZooKeeper server votes. None: it runs none.
    pub votes: Option<bool>,
    /// What is wrong with that server, or with its ports.
    pub fault: Option<String>,
    /// Whether that server is about to vote.
    pub is_next_voter: bool,
    /// False: `--ensemble` has only named it.
    pub has_joined: bool,
}

/// A session at the list of machines. A server with an outdated copy of the cluster is refused.
pub(crate) async fn open(state: &State) -> Result<Session, Error> {
    let session = Session::begin(&state.zookeeper().of_framework("control")).await;
    let session = session.map_err(|error| {
        if state.runs_zookeeper() && state.machines.members.len() > 1 { Error::NoMajority(error) } else { error.into() }
    })?;
    if state.runs_zookeeper() && lineage(&session).await?.is_outdated_by(&state.lineage()) {
        session.close().await;
        return Err(Error::Damaged("a ZooKeeper server with an outdated copy has answered; try again".to_owned()));
    }
    Ok(session)
}

pub(crate) async fn lineage(session: &Session) -> Result<Lineage, Error> {
    let resets = read(session).await?.map_or(0, |(machines, _)| machines.resets);
    let Voters { ids: voters, version } = session.voters().await?;
    Ok(Lineage { resets, voters, version })
}

/// The stored list, and its version.
pub(crate) async fn read(session: &Session) -> Result<Option<(Machines, i32)>, Error> {
    let Some(node) = session.read().await? else { return Ok(None) };
    let damaged = |error| Error::Damaged(format!("the list of control machines is damaged: {error}"));
    Ok(Some((serde_json::from_slice(&node.data).map_err(damaged)?, node.version)))
}

/// Applies `change` to the stored list, and returns the new list. A lost list is replaced by this machine's copy.
pub(crate) async fn update(
    session: &Session,
    state: &State,
    mut change: impl FnMut(&mut Machines) -> Result<(), Error>,
) -> Result<Machines, Error> {
    loop {
        let (stored, version) = read(session).await?.unzip();
        let is_valid = |stored: &Machines| !state.is_reset || stored.resets >= state.machines.resets;
        let mut machines = stored.clone().filter(is_valid).unwrap_or_else(|| state.machines.clone());
        change(&mut machines)?;
        let data = serde_json::to_vec(&machines).expect("it has only texts and numbers");
        if stored.as_ref() == Some(&machines) || session.write(&data, version).await? {
            return Ok(machines);
        }
    }
}

/// The state with ZooKeeper's present lists. The voters come first, so that each of them is among the machines.
pub(crate) async fn current(session: &Session, state: &State) -> Result<(State, Voters), Error> {
    let voters = if state.runs_zookeeper() { session.voters().await? } else { Voters::default() };
    let machines = update(session, state, |_| Ok(())).await?;
    Ok((
        State {
            machines,
            voters: voters.ids.clone(),
            voters_version: voters.version,
            is_reset: false,
            ..state.clone()
        },
        voters,
    ))
}

pub(crate) async fn replace_voters(state: &State, known: &Voters, ids: &BTreeSet<u32>) -> Result<(), Error> {
    let servers: Vec<String> = state.machines.with_ids(ids).map(server_line).collect();
    let session = Session::begin(&state.zookeeper().with_user(SUPER_USER)).await?;
    let replaced = session.replace_voters(known, &servers).await;
    session.close().await;
    Ok(replaced?)
}

/// Whether each of these servers leads, or why it does not serve a cluster of control machines.
pub(crate) async fn ask_servers(state: &State, servers: Vec<String>) -> Vec<Result<bool, String>> {
    if !state.runs_zookeeper() || servers.is_empty() {
        return Vec::new();
    }
    let judge = |mode: Result<String, String>| match mode?.as_str() {
        "leader" => Ok(true),
        "follower" => Ok(false),
        _ => Err("another program or ZooKeeper has its port".to_owned()),
    };
    server_modes(&state.zookeeper.with_servers(servers)).await.into_iter().map(judge).collect()
}

/// A session with the one server at this address.
pub(crate) async fn open_at(state: &State, address: IpAddr) -> Result<Session, Error> {
    let server = state.zookeeper.with_servers(vec![SocketAddr::new(address, PORTS[0]).to_string()]);
    Ok(Session::begin(&server.of_framework("control")).await?)
}

/// Whether a server that serves belongs to another cluster: it denies access, or has no list of machines.
pub(crate) async fn is_foreign(state: &State, address: IpAddr) -> Result<bool, Error> {
    if address == state.address {
        return Ok(false);
    }
    let session = open_at(state, address).await?;
    let listed = if session.is_denied().await { Ok(None) } else { read(&session).await };
    session.close().await;
    Ok(listed?.is_none())
}

/// The same as [`ask_servers`] for these machines, but a server of another cluster counts as a fault. One that is too
/// slow to show its cluster still counts as serving, so that nobody removes it or resets the cluster without it.
pub(crate) async fn ask_machines(state: &State, machines: &[&Machine]) -> Vec<Result<bool, String>> {
    let answers = ask_servers(state, machines.iter().copied().map(client_address).collect()).await;
    let identified = machines.iter().zip(answers).map(|(machine, answer)| async move {
        let leads = answer?;
        match Box::pin(is_foreign(state, machine.address)).await {
            Ok(true) => Err(FOREIGN.to_owned()),
            Ok(false) | Err(_) => Ok(leads),
        }
    });
    join_all(identified).await
}

/// Asks the members' servers how they are now.
pub(crate) async fn examine(state: &State) -> Health {
    let members: Vec<&Machine> = state.machines.members.iter().collect();
    let answers = ask_machines(state, &members).await;
    let faults: BTreeMap<_, _> =
        members.iter().zip(answers).filter_map(|(member, answer)| Some((member.id, answer.err()?))).collect();
    Health { machines: state.machines.clone(), voters: state.voters.clone(), faults, seen_from: Some(state.address) }
}

/// The voters that the ensemble should grow to.
fn next_voters(health: &Health) -> Option<BTreeSet<u32>> {
    let serving = health.machines.members.iter().map(|member| member.id).filter(|id| !health.faults.contains_key(id));
    let voters = health.machines.with_ids(&health.voters).map(|voter| voter.id).collect();
    grown(&voters, &serving.collect()).filter(|_| health.machines.has_ensemble)
}

pub async fn health(state: &State) -> Result<Health, Error> {
    let session = open(state).await?;
    let (state, _) = current(&session, state).await?;
    session.close().await;
    Ok(examine(&state).await)
}

impl Listed {
    #[must_use]
    pub fn all(health: &Health) -> Vec<Self> {
        let next: BTreeSet<u32> = next_voters(health).unwrap_or_default().difference(&health.voters).copied().collect();
        let listed = health.machines.members.iter().map(|member| Self {
            address: member.address,
            votes: health.machines.has_ensemble.then(|| health.voters.contains(&member.id)),
            fault: health.fault_of(member),
            is_next_voter: next.contains(&member.id),
            has_joined: true,
        });
        let awaited = health.machines.awaited.iter().map(|address| Self {
            address: *address,
            votes: Some(false),
            fault: Some("has not joined yet".to_owned()),
            is_next_voter: false,
            has_joined: false,
        });
        listed.chain(awaited).collect()
    }
}

/// Has all control machines stop their masters and frameworks, or start them again. Returns whether they were paused.
pub async fn set_paused(state: &State, is_paused: bool) -> Result<bool, Error> {
    let session = open(state).await?;
    let mut was_paused = false;
    let change = |machines: &mut Machines| {
        was_paused = std::mem::replace(&mut machines.is_paused, is_paused);
        Ok(())
    };
    update(&session, state, change).await?;
    session.close().await;
    Ok(was_paused)
}

/// Keeps the state current and saved, publishes the reports, and lets this machine's server vote when its turn has come. It never returns.
pub(crate) async fn follow(states: &watch::Sender<State>, reports: &watch::Sender<Report>) {
    let mut worked = Instant::now();
    let mut logged = String::new();
    loop {
        let Err(error) = Box::pin(follow_session(states, reports, &mut worked)).await;
        let why = chain(&error);
        if worked.elapsed() > QUIET_TIME && why != logged {
            tracing::warn!("cannot follow the list of control machines: {why}");
            logged = why;
        }
        sleep(POLL).await;
    }
}

async fn follow_session(
    states: &watch::Sender<State>,
    reports: &watch::Sender<Report>,
    worked: &mut Instant,
) -> Result<std::convert::Infallible, Error> {
    let mut known = states.borrow().clone();
    let mut saved = None;
    let session = open(&known).await?;
    if known.runs_zookeeper() {
        session.close_to_others().await?;
    }
    let may_be_reverted = known.has_data && known.voters.len() == 1 && !known.is_reset;
    let settled = Instant::now() + if may_be_reverted { SINGLE_VOTER_WAIT } else { Duration::ZERO };
    loop {
        let (mut state, voters) = current(&session, &known).await?;
        let report = Some(reports.borrow().clone());
        if state.machines.members.iter().any(|member| member.key == state.key && member.report != report) {
            let publish = |machines: &mut Machines| {
                machines
                    .members
                    .iter_mut()
                    .filter(|own| own.key == known.key)
                    .for_each(|own| own.report.clone_from(&report));
                Ok(())
            };
            state.machines = update(&session, &state, publish).await?;
        }
        state.is_removed = state.machines.members.iter().all(|member| member.key != state.key);
        state.has_data |= state.runs_zookeeper() && crate::zookeeper::has_data(&state);
        state.is_current |= Instant::now() >= settled;
        // A full disk must not keep a pause from this machine.
        states.send_if_modified(|shown| std::mem::replace(shown, state.clone()) != state);
        if saved.as_ref() != Some(&state) {
            state.save()?;
            saved = Some(state.clone());
        }
        // An examination costs sessions, so a spare only makes one if there are enough machines for more voters.
        let ids = state.machines.members.iter().map(|member| member.id).collect();
        if state.id.is_some_and(|id| !state.voters.contains(&id))
            && state.runs_zookeeper()
            && grown(&state.voters.intersection(&ids).copied().collect(), &ids).is_some()
            && let Some(grown) = next_voters(&examine(&state).await)
        {
            replace_voters(&state, &voters, &grown).await?;
            tracing::info!(voters = grown.len(), "ZooKeeper's ensemble has grown");
        }
        known = state;
        *worked = Instant::now();
        sleep(POLL).await;
    }
}
