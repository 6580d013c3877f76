//! Watches the master for the addresses of agents, masters, schedulers and tasks.

use super::discovered::Discovered;
use haproxy_gen::source::BACKOFF;
use imbl::OrdMap;
use proffer_client::discovery::Discovery;
use proffer_framework::{
    MasterAddress,
    operator::{
        Operator, OperatorError,
        v1::{
            AgentRecord, AgentState, FrameworkRecord, ListMachinesRequest, Machines, WatchKind,
            discovery_service_client::DiscoveryServiceClient, watch_event::Change,
        },
    },
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// How long a master may be silent: a sign of life comes every fifteen seconds.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// The bounds of the pause between an agent's requests. The master chooses within them.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(300));

/// The same for `proffer dns`. A cluster has few of these servers, however large it is.
const SERVER_PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(1));

/// Where something listens, as it says itself: a name or an address, and a port.
pub(crate) type HostPort = (String, u16);

/// A cluster as far as names go.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    pub(crate) agents: OrdMap<String, Agent>,
    pub(crate) masters: Vec<HostPort>,
    pub(crate) leader: Option<HostPort>,
    /// Where schedulers are found, by the id of their framework.
    pub(crate) schedulers: OrdMap<String, Scheduler>,
    pub(crate) discovered: Discovered,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Scheduler {
    pub(crate) framework: String,
    pub(crate) place: HostPort,
    pub(crate) is_of_user: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Agent {
    pub(crate) host: String,
    /// Where it listens itself, which may be for its own machine alone.
    pub(crate) listens: HostPort,
}

/// Follows the masters for as long as somebody watches. What was known stays while none answers.
pub(crate) fn follow(masters: Vec<MasterAddress>) -> watch::Receiver<Arc<Cluster>> {
    let (sender, receiver) = watch::channel(Arc::default());
    let (watcher, watched) = watch::channel(Arc::default());
    let listed = poll(Operator::of(masters.clone()).discovery().clone(), SERVER_PAUSES);
    tokio::spawn(async move {
        tokio::select! {
            () = sender.closed() => {}
            () = keep_watching(masters, &watcher) => {}
            () = keep_merging(watched, listed, &sender) => {}
        }
    });
    receiver
}

async fn keep_merging(
    mut watched: watch::Receiver<Arc<Cluster>>,
    mut listed: watch::Receiver<Arc<Cluster>>,
    sender: &watch::Sender<Arc<Cluster>>,
) {
    loop {
        tokio::select! {
            Ok(()) = watched.changed() => {}
            Ok(()) = listed.changed() => {}
            else => return,
        }
        let merged = watched.borrow_and_update().with_names_of_users(&listed.borrow_and_update());
        sender.send_replace(Arc::new(merged));
    }
}

/// The same for an agent's network. It polls, because a watch would send every change of every agent to every agent.
#[must_use]
pub fn follow_for_agent(discovery: Discovery) -> watch::Receiver<Arc<Cluster>> {
    poll(discovery, PAUSES)
}

fn poll(discovery: Discovery, pauses: (Duration, Duration)) -> watch::Receiver<Arc<Cluster>> {
    let (sender, receiver) = watch::channel(Arc::<Cluster>::default());
    tokio::spawn(async move {
        let mut digest = String::new();
        let mut backoff = BACKOFF;
        while !sender.is_closed() {
            let Some(machines) = timeout(SILENCE_MAX, Box::pin(list(&discovery, &digest))).await.ok().flatten() else {
                discovery.forget(None);
                sleep(backoff.next_pause()).await;
                continue;
            };
            backoff.reset();
            let pause = Duration::from_millis(machines.pause_ms).clamp(pauses.0, pauses.1);
            if std::mem::replace(&mut digest, machines.digest.clone()) != machines.digest {
                let discovered = sender.borrow().discovered.updated(&machines);
                sender.send_replace(Arc::new(Cluster { discovered, ..Cluster::of(machines) }));
            }
            sleep(pause).await;
        }
    });
    receiver
}

async fn list(discovery: &Discovery, digest: &str) -> Option<Machines> {
    let leader = discovery.leader().await.ok()?;
    let mut client = DiscoveryServiceClient::new(leader.channel.clone());
    let answer = Box::pin(client.list_machines(ListMachinesRequest { known_digest: digest.to_owned() }));
    Some(discovery.unless_replaced(&leader, answer).await?.ok()?.into_inner())
}

async fn keep_watching(masters: Vec<MasterAddress>, sender: &watch::Sender<Arc<Cluster>>) {
    let mut backoff = BACKOFF;
    let mut away = false;
    loop {
        let mut operator = Operator::of(masters.clone());
        let mut is_synced = false;
        let ended = listen(&mut operator, &masters, sender, &mut is_synced).await;
        if is_synced {
            backoff.reset();
            away = false;
        }
        if let Err(error) = ended
            && !away
        {
            tracing::warn!(%error, "cannot get the agents from a master; keeping the last known machine names");
            away = true;
        }
        sleep(backoff.next_pause()).await;
    }
}

/// Tells what a master tells until it leads no more.
async fn listen(
    operator: &mut Operator,
    masters: &[MasterAddress],
    sender: &watch::Sender<Arc<Cluster>>,
    is_synced: &mut bool,
) -> Result<(), OperatorError> {
    let mut changes = operator.watch(&[WatchKind::Agents, WatchKind::Frameworks]).await?;
    let leader = parse_host_port(&operator.cluster().await?.leader);
    let listed =
        masters.iter().filter(|master| !master.is_elected()).filter_map(|master| parse_host_port(master.as_str()));
    let learned = operator.discovery().masters();
    let listed =
        listed.filter(|_| learned.is_empty()).chain(learned.iter().filter_map(|master| parse_host_port(master)));
    let mut cluster = Cluster { masters: listed.chain(leader.clone()).collect(), leader, ..Cluster::default() };
    cluster.masters.sort();
    cluster.masters.dedup();
    let mut replaced = Box::pin(operator.leader_changed());
    loop {
        let event = tokio::select! {
            event = timeout(SILENCE_MAX, changes.message()) => event,
            () = &mut replaced => break,
        };
        let Ok(Ok(Some(event))) = event else { break };
        let changed = match event.change {
            Some(Change::Agent(agent)) => cluster.take_agent(agent),
            Some(Change::Framework(framework)) => cluster.take_framework(framework),
            Some(Change::Removed(removed)) if removed.kind() == WatchKind::Agents => {
                set(&mut cluster.agents, removed.id, None)
            }
            Some(Change::Removed(removed)) if removed.kind() == WatchKind::Frameworks => {
                set(&mut cluster.schedulers, removed.id, None)
            }
            Some(Change::Synced(_)) => !std::mem::replace(is_synced, true),
            _ => false,
        };
        // Before everything was told, agents would seem to be gone. Most changes are about what agents have left.
        if *is_synced && changed {
            sender.send_replace(Arc::new(cluster.clone()));
        }
    }
    Ok(())
}

impl Cluster {
    fn of(machines: Machines) -> Self {
        let masters: Vec<HostPort> = machines.masters.iter().filter_map(|master| parse_host_port(master)).collect();
        let mut cluster = Self { leader: masters.first().cloned(), masters, ..Self::default() };
        for agent in machines.agents {
            cluster.take_agent(agent);
        }
        for framework in machines.frameworks {
            cluster.take_framework(framework);
        }
        cluster
    }

    /// Takes users' tasks and schedulers from the master's list, because only that respects who owns a name.
    fn with_names_of_users(&self, listed: &Self) -> Self {
        let mut schedulers = self.schedulers.clone();
        if listed.leader.is_some() {
            let own = self.schedulers.iter().filter(|(_, scheduler)| !scheduler.is_of_user);
            let of_users = listed.schedulers.iter().filter(|(_, scheduler)| scheduler.is_of_user);
            schedulers = own.chain(of_users).map(|(id, scheduler)| (id.clone(), scheduler.clone())).collect();
        }
        Self { schedulers, discovered: listed.discovered.clone(), ..self.clone() }
    }

    /// Returns whether the cluster changed.
    fn take_agent(&mut self, agent: AgentRecord) -> bool {
        let is_there = !matches!(agent.state(), AgentState::Unreachable | AgentState::Gone);
        let info = agent.info.filter(|_| is_there);
        let known =
            info.map(|info| Agent { listens: parse_host_port(&info.address).unwrap_or_default(), host: info.hostname });
        set(&mut self.agents, agent.id, known)
    }

    /// Returns whether the cluster changed.
    fn take_framework(&mut self, framework: FrameworkRecord) -> bool {
        let info = framework.info.filter(|_| framework.connected && !framework.removed).unwrap_or_default();
        let is_of_user = access::Owner::user(&framework.principal).is_some();
        let known = parse_url_host(&info.webui_url).map(|place| Scheduler { framework: info.name, place, is_of_user });
        set(&mut self.schedulers, framework.id, known)
    }
}

/// Sets or removes an entry. Returns whether it changed.
fn set<T: Clone + PartialEq>(map: &mut OrdMap<String, T>, id: String, value: Option<T>) -> bool {
    if map.get(&id) == value.as_ref() {
        return false;
    }
    match value {
        Some(value) => map.insert(id, value),
        None => map.remove(&id),
    };
    true
}

fn parse_host_port(text: &str) -> Option<HostPort> {
    let (host, port) = text.rsplit_once(':')?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    (!host.is_empty()).then_some((host.to_owned(), port.parse().ok()?))
}

fn parse_url_host(url: &str) -> Option<HostPort> {
    let url = reqwest::Url::parse(url).ok()?;
    let host = url.host_str()?.trim_start_matches('[').trim_end_matches(']').to_owned();
    Some((host, url.port_or_known_default()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_framework::operator::v1::{AgentInfo, FrameworkInfo};

    #[test]
    fn places_are_read() {
        assert_eq!(parse_host_port("m1:5050"), Some(("m1".to_owned(), 5050)));
        assert_eq!(parse_host_port("[::1]:5050"), Some(("::1".to_owned(), 5050)));
        assert_eq!(parse_url_host("http://[::1]:8080/ui"), Some(("::1".to_owned(), 8080)));
        assert_eq!(parse_url_host("https://m1"), Some(("m1".to_owned(), 443)));
        for wrong in ["", "m1", "m1:", ":5050", "m1:x"] {
            assert_eq!((parse_host_port(wrong), parse_url_host(wrong)), (None, None), "{wrong}");
        }
    }

    #[test]
    fn only_who_is_there_is_known() {
        let mut cluster = Cluster::default();
        let agent = |state: AgentState| AgentRecord {
            id: "a".to_owned(),
            info: Some(AgentInfo { hostname: "agent1".to_owned(), ..AgentInfo::default() }),
            state: state.into(),
            ..AgentRecord::default()
        };
        let framework = |connected, webui_url: &str| FrameworkRecord {
            id: "f".to_owned(),
            info: Some(FrameworkInfo { webui_url: webui_url.to_owned(), ..FrameworkInfo::default() }),
            connected,
            ..FrameworkRecord::default()
        };
        let steps = [
            (AgentState::Connected, framework(true, "http://m1:8080"), 1),
            (AgentState::Unreachable, framework(false, "http://m1:8080"), 0),
            (AgentState::Disconnected, framework(true, "http://m2:8080"), 1),
            (AgentState::Gone, framework(true, ""), 0),
        ];
        for (state, framework, count) in steps {
            assert!(cluster.take_agent(agent(state)) && cluster.take_framework(framework.clone()));
            assert!(!cluster.take_agent(agent(state)) && !cluster.take_framework(framework), "a repeat is no change");
            assert_eq!((cluster.agents.len(), cluster.schedulers.len()), (count, count), "{state:?}");
        }
    }
}
