//! Checks the other control machines all the time: whether they serve, their ports, and that they are of this cluster.

use crate::{Error, State, ensemble};
use control_machines::{HEALTH_SOCKET, Health, Machine, Machines, PORTS, Report};
use futures::future::join_all;
use proffer_client::exit::chain;
use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::AsyncWriteExt,
    net::{TcpStream, UnixListener},
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tracing::warn;

const INTERVAL: Duration = Duration::from_secs(1);

/// Between two checks of the ports. Each leaves a connection that ZooKeeper has to close.
const PORTS_INTERVAL: Duration = Duration::from_secs(10);

/// A shorter fault is usual while ZooKeeper elects its leader.
const FAULT_TIME: Duration = Duration::from_secs(3);

/// It covers two lost packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// By address: whether the server leads, or why it does not serve.
pub(crate) type Answers = BTreeMap<IpAddr, Result<bool, String>>;

/// Checks for ever, and tells this machine's master the result.
pub(crate) async fn run(
    states: &watch::Sender<State>,
    answers: &watch::Sender<Answers>,
    reports: &watch::Sender<Report>,
) {
    let faults = watch::Sender::default();
    tokio::join!(
        check_servers(states, answers, &faults),
        check_ports(states, answers, reports),
        serve(states, &faults)
    );
}

async fn check_servers(
    states: &watch::Sender<State>,
    shown: &watch::Sender<Answers>,
    faults: &watch::Sender<BTreeMap<IpAddr, String>>,
) {
    let mut verified = BTreeSet::new();
    let mut faulty_since = BTreeMap::new();
    loop {
        let state = states.borrow().clone();
        let members = state.machines.members.iter().map(|member| member.address);
        let all: Vec<IpAddr> = members.chain(state.machines.former.iter().copied()).collect();
        let servers = all.iter().map(|address| SocketAddr::new(*address, PORTS[0]).to_string()).collect();
        let mut answers: Answers = all.into_iter().zip(ensemble::ask_servers(&state, servers).await).collect();
        // A session costs writes. So a server is only verified when it begins to serve, or to lead.
        verified.retain(|(address, leads)| answers.get(address) == Some(&Ok(*leads)));
        for (address, answer) in answers.iter_mut().filter(|(address, _)| **address != state.address) {
            if let Ok(leads) = *answer
                && !verified.contains(&(*address, leads))
            {
                match Box::pin(verify(&state, *address, leads)).await {
                    Ok(()) => drop(verified.insert((*address, leads))),
                    Err(why) => *answer = Err(why),
                }
            }
        }
        faulty_since.retain(|address, _| answers.get(address).is_some_and(Result::is_err));
        let mut is_lasting =
            |address: IpAddr| faulty_since.entry(address).or_insert_with(Instant::now).elapsed() >= FAULT_TIME;
        let failed = answers.iter().filter_map(|(address, answer)| Some((*address, answer.clone().err()?)));
        faults.send_replace(failed.filter(|(address, _)| is_lasting(*address)).collect());
        shown.send_replace(answers);
        sleep(INTERVAL).await;
    }
}

/// Checks that a server belongs to this cluster, and to its current copy.
async fn verify(state: &State, address: IpAddr, leads: bool) -> Result<(), String> {
    if ensemble::is_foreign(state, address).await.map_err(|error| chain(&error))? {
        return Err(ensemble::FOREIGN.to_owned());
    }
    // Every second copy has a leader.
    if leads && let Err(error) = Box::pin(stop_if_outdated(state, address)).await {
        return Err(format!("it leads, but not this cluster: {}", chain(&error)));
    }
    Ok(())
}

/// Stops the copy of the cluster that a server leads, if it is outdated.
async fn stop_if_outdated(state: &State, address: IpAddr) -> Result<(), Error> {
    let session = ensemble::open_at(state, address).await?;
    let listed = ensemble::read(&session).await?;
    let lineage = ensemble::lineage(&session).await?;
    let is_outdated = lineage.is_outdated_by(&state.lineage());
    let may_stop = listed.is_some_and(|(machines, _)| state.machines.may_stop(&state.key, address, &machines));
    if !is_outdated || !may_stop {
        session.close().await;
        return if is_outdated { Err(Error::Damaged("it does not list this machine".to_owned())) } else { Ok(()) };
    }
    warn!("{address} leads an outdated copy of the cluster; stopping it");
    // A machine stops when its list lacks it.
    let remove_all = |machines: &mut Machines| {
        machines.members.clear();
        Ok(())
    };
    ensemble::update(&session, &State { is_reset: false, ..state.clone() }, remove_all).await?;
    session.close().await;
    let others = state.machines.members.iter().filter(|member| member.address != address).cloned().collect();
    let mut without = state.clone();
    without.machines.members = others;
    let session = ensemble::open(&without).await?;
    let mark = |machines: &mut Machines| {
        machines.members.iter_mut().filter(|member| member.address == address).for_each(|one| one.is_outdated = true);
        Ok(())
    };
    ensemble::update(&session, state, mark).await?;
    session.close().await;
    Err(Error::Damaged("its copy is outdated".to_owned()))
}

async fn check_ports(states: &watch::Sender<State>, answers: &watch::Sender<Answers>, reports: &watch::Sender<Report>) {
    let mut due = Instant::now();
    loop {
        let state = states.borrow().clone();
        let answers = answers.borrow().clone();
        let mut closed = reports.borrow().closed_ports.clone();
        let is_due = Instant::now() >= due;
        due = if is_due { Instant::now() + PORTS_INTERVAL } else { due };
        closed.retain(|id, _| state.machines.members.iter().any(|member| member.id == *id));
        let others = state.machines.members.iter().filter(|other| other.key != state.key);
        let is_open = |other: &Machine| closed.get(&other.id).is_some_and(|ports| !ports.contains(&PORTS[0]));
        let check = async |other: &Machine| match answers.get(&other.address)? {
            Ok(leads) => Some((other.id, Some(closed_ports(&state, other, *leads).await?))),
            // The machine that shows the status may still reach this server.
            Err(_) => match connect(other, PORTS[0]).await {
                Ok(()) => None,
                Err(ErrorKind::ConnectionRefused) => Some((other.id, None)),
                Err(_) => Some((other.id, Some([PORTS[0]].into()))),
            },
        };
        for (id, ports) in
            join_all(others.filter(|other| is_due || !is_open(other)).map(check)).await.into_iter().flatten()
        {
            match ports {
                Some(ports) => closed.insert(id, ports),
                None => closed.remove(&id),
            };
        }
        reports.send_modify(|report| report.closed_ports = closed);
        sleep(INTERVAL).await;
    }
}

async fn connect(machine: &Machine, port: u16) -> Result<(), ErrorKind> {
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect((machine.address, port))).await;
    connected.map_err(|_| ErrorKind::TimedOut)?.map(drop).map_err(|error| error.kind())
}

/// A server keeps serving while it closes and opens its election port, which it does whenever the voters change.
async fn connect_after_restart(machine: &Machine, port: u16) -> Result<(), ErrorKind> {
    let connected = connect(machine, port).await;
    if connected != Err(ErrorKind::ConnectionRefused) {
        return connected;
    }
    sleep(FAULT_TIME).await;
    connect(machine, port).await
}

/// None: the server has stopped meanwhile.
async fn closed_ports(state: &State, machine: &Machine, leads: bool) -> Option<BTreeSet<u16>> {
    let [_, following, election] = PORTS;
    // Only the leader listens for followers, and it would log each check as a failed login.
    let may_follow =
        async { leads || matches!(connect(machine, following).await, Ok(()) | Err(ErrorKind::ConnectionRefused)) };
    let (may_follow, elects) = tokio::join!(may_follow, connect_after_restart(machine, election));
    let open = [(following, may_follow), (election, elects.is_ok())];
    let closed: BTreeSet<u16> = open.into_iter().filter(|(_, is_open)| !is_open).map(|(port, _)| port).collect();
    let serves = async || {
        ensemble::ask_servers(state, vec![crate::zookeeper::client_address(machine)]).await.iter().all(Result::is_ok)
    };
    (closed.is_empty() || serves().await).then_some(closed)
}

/// A socket needs no room on the disk, and unlike a file it is never out of date.
async fn serve(states: &watch::Sender<State>, faults: &watch::Sender<BTreeMap<IpAddr, String>>) {
    let path = states.borrow().directory.join("control").join(HEALTH_SOCKET);
    let _ = std::fs::remove_file(&path);
    let listener = match UnixListener::bind(&path) {
        Ok(listener) => listener,
        Err(error) => {
            return warn!(%error, "`proffer status` will not know the control machines, without {}", path.display());
        }
    };
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(INTERVAL).await;
            continue;
        };
        let State { machines, voters, address, .. } = states.borrow().clone();
        let fault = |member: &Machine| Some((member.id, faults.borrow().get(&member.address)?.clone()));
        let health = Health {
            faults: machines.members.iter().filter_map(fault).collect(),
            machines,
            voters,
            seen_from: Some(address),
        };
        let _ = timeout(INTERVAL, stream.write_all(&serde_json::to_vec(&health).unwrap_or_default())).await;
    }
}
