//! Reads and changes the list of control machines in ZooKeeper, and the voters among their servers.

use crate::{
    Error, State,
    machines::{Machines, grown},
    zookeeper::{SUPER_USER, client_address, server_line},
};
use coordination::zookeeper::{Session, Voters, examine_servers};
use std::{collections::BTreeSet, net::IpAddr, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

const POLL: Duration = Duration::from_secs(1);

/// A shorter failure is usual while ZooKeeper starts or elects its leader.
const QUIET_TIME: Duration = Duration::from_secs(20);

/// A control machine, for people.
#[derive(Debug, Clone)]
pub struct Listed {
    pub address: IpAddr,
    /// Whether its ZooKeeper server votes. None: it runs none.
    pub votes: Option<bool>,
    /// What is wrong with that server.
    pub fault: Option<String>,
    /// Whether that server is about to vote.
    pub is_next_voter: bool,
    /// False: `--ensemble` has only named it.
    pub has_joined: bool,
}

/// A session at the list of machines.
pub(crate) async fn open(state: &State) -> Result<Session, Error> {
    Ok(Session::begin(&state.zookeeper().of_framework("control")).await?)
}

/// Applies `change` to the stored list, and returns the new list. A lost list is replaced by this machine's copy.
pub(crate) async fn update(
    session: &Session,
    state: &State,
    mut change: impl FnMut(&mut Machines) -> Result<(), Error>,
) -> Result<Machines, Error> {
    loop {
        let node = session.read().await?;
        let stored = node.as_ref().map(|node| serde_json::from_slice::<Machines>(&node.data)).transpose();
        let stored =
            stored.map_err(|error| Error::Damaged(format!("the list of control machines is damaged: {error}")))?;
        let mut machines = stored.clone().unwrap_or_else(|| state.machines.clone());
        change(&mut machines)?;
        let data = serde_json::to_vec(&machines).expect("it has only texts and numbers");
        if stored.as_ref() == Some(&machines) || session.write(&data, node.map(|node| node.version)).await? {
            return Ok(machines);
        }
    }
}

/// The state with ZooKeeper's present lists. The voters come first, so that each of them is among the machines.
pub(crate) async fn current(session: &Session, state: &State) -> Result<(State, Voters), Error> {
    let voters = if state.runs_zookeeper() { session.voters().await? } else { Voters::default() };
    let machines = update(session, state, |_| Ok(())).await?;
    Ok((State { machines, voters: voters.ids.clone(), ..state.clone() }, voters))
}

pub(crate) async fn replace_voters(state: &State, known: &Voters, ids: &BTreeSet<u32>) -> Result<(), Error> {
    let servers: Vec<String> = state.machines.with_ids(ids).map(server_line).collect();
    let session = Session::begin(&state.zookeeper().with_user(SUPER_USER)).await?;
    let replaced = session.replace_voters(known, &servers).await;
    session.close().await;
    Ok(replaced?)
}

/// The fault of each member's server, and the voters that the ensemble should grow to.
pub(crate) async fn examine(state: &State) -> (Vec<Option<String>>, Option<BTreeSet<u32>>) {
    let members = &state.machines.members;
    if !state.runs_zookeeper() {
        return (vec![None; members.len()], None);
    }
    let faults = examine_servers(&state.zookeeper.with_servers(members.iter().map(client_address).collect())).await;
    let serving = members.iter().zip(&faults).filter(|(_, fault)| fault.is_none()).map(|(member, _)| member.id);
    let voters = state.machines.with_ids(&state.voters).map(|voter| voter.id).collect();
    let grown = grown(&voters, &serving.collect());
    (faults, grown)
}

pub async fn list(state: &State) -> Result<Vec<Listed>, Error> {
    let session = open(state).await?;
    let (state, _) = current(&session, state).await?;
    session.close().await;
    let (faults, grown) = examine(&state).await;
    let next: BTreeSet<u32> = grown.unwrap_or_default().difference(&state.voters).copied().collect();
    let listed = state.machines.members.iter().zip(faults).map(|(member, fault)| Listed {
        address: member.address,
        votes: state.runs_zookeeper().then(|| state.voters.contains(&member.id)),
        fault,
        is_next_voter: next.contains(&member.id),
        has_joined: true,
    });
    let awaited = state.machines.awaited.iter().map(|address| Listed {
        address: *address,
        votes: Some(false),
        fault: Some("has not joined yet".to_owned()),
        is_next_voter: false,
        has_joined: false,
    });
    Ok(listed.chain(awaited).collect())
}

/// Has all control machines stop their masters and frameworks, or start them again. Returns whether they were paused.
pub async fn set_paused(state: &State, is_paused: bool) -> Result<bool, Error> {
    let (session, mut was_paused) = (open(state).await?, false);
    let change = |machines: &mut Machines| {
        was_paused = std::mem::replace(&mut machines.is_paused, is_paused);
        Ok(())
    };
    update(&session, state, change).await?;
    session.close().await;
    Ok(was_paused)
}

/// Keeps the state current and saved, and lets this machine's server vote when its turn has come. It never returns.
pub(crate) async fn follow(states: &watch::Sender<State>) {
    let (mut worked, mut logged) = (Instant::now(), String::new());
    loop {
        let Err(error) = Box::pin(follow_session(states, &mut worked)).await;
        let why = proffer_client::exit::chain(&error);
        if worked.elapsed() > QUIET_TIME && why != logged {
            tracing::warn!("cannot follow the list of control machines: {why}");
            logged = why;
        }
        sleep(POLL).await;
    }
}

async fn follow_session(
    states: &watch::Sender<State>,
    worked: &mut Instant,
) -> Result<std::convert::Infallible, Error> {
    let (mut known, mut saved) = (states.borrow().clone(), None);
    let session = open(&known).await?;
    if known.runs_zookeeper() {
        session.close_to_others().await?;
    }
    loop {
        let (mut state, voters) = current(&session, &known).await?;
        state.is_removed = state.machines.members.iter().all(|member| member.key != state.key);
        state.has_data |= state.runs_zookeeper() && crate::zookeeper::has_data(&state);
        state.is_current = true;
        // A full disk must not keep a pause from this machine.
        states.send_if_modified(|shown| std::mem::replace(shown, state.clone()) != state);
        if saved.as_ref() != Some(&state) {
            state.save()?;
            saved = Some(state.clone());
        }
        if state.id.is_some_and(|id| !state.voters.contains(&id))
            && let (_, Some(grown)) = examine(&state).await
        {
            replace_voters(&state, &voters, &grown).await?;
            tracing::info!(voters = grown.len(), "ZooKeeper's ensemble has grown");
        }
        (known, *worked) = (state, Instant::now());
        sleep(POLL).await;
    }
}
