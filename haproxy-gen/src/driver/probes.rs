//! Opens a connection to each server every few seconds, to find those that the load balancer cannot reach.

use futures::future::join_all;
use haproxy_gen_core::availability::Unreachable;
use std::{collections::BTreeMap, net::SocketAddr, time::Duration};
use tokio::{
    net::TcpStream,
    sync::watch,
    task::JoinSet,
    time::{MissedTickBehavior, interval, timeout},
};

const INTERVAL: Duration = Duration::from_secs(2);

/// The time for one attempt. It includes one repetition of a lost packet.
const TIMEOUT: Duration = Duration::from_millis(1200);

/// The most probes in one round. With more servers, they take turns.
const ROUND_MAX: usize = 256;

/// The servers to probe. True marks those to probe first.
type Targets = BTreeMap<SocketAddr, bool>;

/// The task that probes. It ends when this is dropped.
#[derive(Debug)]
pub(super) struct Probes {
    pub(super) targets: watch::Sender<Targets>,
    pub(super) unreachable: watch::Receiver<Unreachable>,
    _task: JoinSet<()>,
}

impl Probes {
    pub(super) fn start() -> Self {
        let (targets, wanted) = watch::channel(Targets::new());
        let (results, unreachable) = watch::channel(Unreachable::new());
        let mut task = JoinSet::new();
        task.spawn(keep_probing(wanted, results));
        Self { targets, unreachable, _task: task }
    }
}

async fn keep_probing(targets: watch::Receiver<Targets>, results: watch::Sender<Unreachable>) {
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last_round: BTreeMap<SocketAddr, u64> = BTreeMap::new();
    for round in 0..=u64::MAX {
        ticks.tick().await;
        let targets = targets.borrow().clone();
        let mut unreachable = results.borrow().clone();
        last_round.retain(|server, _| targets.contains_key(server));
        unreachable.retain(|server, _| targets.contains_key(server));
        let mut due: Vec<SocketAddr> = targets.keys().copied().collect();
        due.sort_by_cached_key(|server| (!targets[server], last_round.get(server).copied()));
        due.truncate(ROUND_MAX);
        for (server, fault) in due.iter().zip(join_all(due.iter().copied().map(probe)).await) {
            last_round.insert(*server, round);
            match fault {
                Some(why) => unreachable.insert(*server, why),
                None => unreachable.remove(server),
            };
        }
        results.send_if_modified(|known| std::mem::replace(known, unreachable) != *known);
    }
}

/// Why two attempts in a row fail.
async fn probe(server: SocketAddr) -> Option<String> {
    let attempt = async || match timeout(TIMEOUT, TcpStream::connect(server)).await {
        Ok(connected) => connected.err().map(|error| error.kind().to_string()),
        Err(_) => Some("no answer".to_owned()),
    };
    attempt().await?;
    attempt().await
}
