//! The table of tunnels: one for each agent, from the invitation to the last report.

use super::{Engines, Error};
use crate::tunnel::{self, Greeting, INVITE_ME, Invitation, Opener, Stream, Target};
use docker_front_core::{NodeReport, OTHER_VERSION_SUFFIX};
use proffer_client::{secrets, tls::Keyring};
use proffer_framework::Handle;
use proto_types::{AgentId, ExecutorId, SchedulerEvent, retry::Backoff};
use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, BufReader},
    sync::mpsc,
    time::sleep,
};
use tokio_util::sync::CancellationToken;

/// Reports that may wait for the core. Beyond that, the tunnels wait.
const REPORTS_MAX: usize = 256;

/// The longest report: that with all containers of an agent.
const REPORT_BYTES_MAX: u64 = 256 << 20;

const INVENTORY_RETRY: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));

pub(crate) struct Setup {
    /// Where agents reach this instance, `host:port`.
    pub address: String,
    /// That of this instance's credential. Tunnels use TLS if it has a certificate.
    pub keyring: Arc<Keyring>,
    /// The id under which this release launches node executors.
    pub executor: ExecutorId,
    /// Closes all tunnels. Cancel it when the term ends.
    pub stop: CancellationToken,
}

pub(super) struct Links {
    pub(super) setup: Setup,
    /// Each agent's secret is derived from this.
    key: [u8; 32],
    network: Option<String>,
    /// The pool's id, from the first invitation on.
    pool: OnceLock<String>,
    reports: mpsc::Sender<(AgentId, NodeReport)>,
    table: Mutex<BTreeMap<AgentId, Arc<Link>>>,
}

struct Link {
    opener: Opener,
    executor: String,
    /// See [`tunnel::own_network`].
    network: Option<String>,
    /// The oldest version of the API that its engine accepts.
    oldest_version: Mutex<(u32, u32)>,
    stop: CancellationToken,
}

impl Engines {
    /// Also returns the reports of all agents, which the core must get in this order.
    pub(crate) fn new(setup: Setup) -> (Self, mpsc::Receiver<(AgentId, NodeReport)>) {
        let (reports, received) = mpsc::channel(REPORTS_MAX);
        let key = secrets::random();
        let network = tunnel::own_network();
        (
            Self(Arc::new(Links { setup, key, network, pool: OnceLock::new(), reports, table: Mutex::default() })),
            received,
        )
    }

    /// Answers the node executors that ask for an invitation. It must see every event of the scheduler.
    pub(crate) fn on_event(&self, framework: &Handle, pool: &str, event: &SchedulerEvent) {
        let SchedulerEvent::Message { agent, executor, data } = event else { return };
        if data != INVITE_ME || pool.is_empty() {
            return;
        }
        let answer = serde_json::to_vec(&self.invitation(agent, executor.as_str(), pool)).unwrap_or_default();
        let framework = framework.clone();
        let agent = agent.clone();
        let executor = executor.clone();
        // The executor asks again if the answer is lost.
        tokio::spawn(async move { framework.send_message(agent, executor, answer).await });
    }

    /// The agents that have a tunnel.
    pub(crate) fn agents(&self) -> Vec<AgentId> {
        self.table().keys().cloned().collect()
    }

    /// Whether an agent has the same ports as this process. None: it has no tunnel.
    pub(crate) fn is_here(&self, agent: &AgentId) -> Option<bool> {
        self.table().get(agent).map(|link| link.network.is_some() && link.network == self.0.network)
    }

    /// The linked agents that share their ports with a process in this network. None: this process does.
    pub(crate) fn agents_in(&self, network: &str) -> Option<Vec<AgentId>> {
        let table = self.table();
        let linked = table.iter().filter(|(_, link)| link.network.as_deref() == Some(network));
        (self.0.network.as_deref() != Some(network)).then(|| linked.map(|(agent, _)| agent.clone()).collect())
    }

    pub(super) fn oldest_version(&self, agent: &AgentId) -> (u32, u32) {
        let of = |link: &Arc<Link>| *link.oldest_version.lock().unwrap_or_else(PoisonError::into_inner);
        self.table().get(agent).map(of).unwrap_or_default()
    }

    pub(crate) fn invitation(&self, agent: &AgentId, executor: &str, pool: &str) -> Invitation {
        let Setup { address, keyring, .. } = &self.0.setup;
        self.0.pool.get_or_init(|| pool.to_owned());
        Invitation {
            address: address.clone(),
            authorities: if keyring.own().is_some() { keyring.trusted().borrow().clone() } else { Vec::new() },
            agent: agent.to_string(),
            secret: self.secret(agent),
            pool: pool.to_owned(),
            is_superseded: self.is_superseded(agent, executor),
        }
    }

    pub(super) fn secret(&self, agent: &AgentId) -> String {
        hex::encode(secrets::derive(&self.0.key, agent.as_str()))
    }

    /// Whether this executor is of another release, and another one that is at least as current serves its agent.
    pub(super) fn is_superseded(&self, agent: &AgentId, executor: &str) -> bool {
        let own = self.0.setup.executor.as_str();
        let rank = |id: &str| (id == own, id.strip_suffix(OTHER_VERSION_SUFFIX) == Some(own));
        self.table().get(agent).is_some_and(|link| link.executor != executor && rank(&link.executor) >= rank(executor))
    }

    pub(super) fn stream(&self, agent: &AgentId, target: &Target) -> Result<Stream, Error> {
        let link = self.table().get(agent).cloned();
        link.and_then(|link| link.opener.stream(target).ok()).ok_or_else(|| Error::Away(agent.clone()))
    }

    /// Uses this connection as the agent's tunnel, until it breaks or another one replaces it.
    pub(super) async fn link(&self, agent: AgentId, greeting: Greeting, socket: impl AsyncRead + AsyncWrite + Unpin) {
        let Ok((opener, driven)) = tunnel::open(socket).await else { return };
        let Greeting { executor, network, .. } = greeting;
        let stop = self.0.setup.stop.child_token();
        let link = Arc::new(Link { opener, executor, network, oldest_version: Mutex::default(), stop });
        if let Some(replaced) = self.table().insert(agent.clone(), Arc::clone(&link)) {
            replaced.stop.cancel();
        }
        tracing::info!(%agent, "a node executor has connected");
        let why = tokio::select! {
            biased;
            () = link.stop.cancelled() => None,
            error = driven => Some(error),
            ended = self.forward_reports(&agent, &link) => ended.err(),
        };
        if let Some(error) = why {
            tracing::warn!(%agent, %error, "lost the tunnel to a node executor");
        }
        // The report is queued under the lock, so that it cannot overtake those of the next tunnel.
        let permit = self.0.reports.reserve().await;
        let mut table = self.table();
        if table.get(&agent).is_some_and(|current| Arc::ptr_eq(current, &link)) {
            table.remove(&agent);
            if let Ok(permit) = permit {
                permit.send((agent, NodeReport::Disconnected));
            }
        }
    }

    async fn forward_reports(&self, agent: &AgentId, link: &Link) -> io::Result<()> {
        let mut lines = BufReader::new(link.opener.stream(&Target::Reports)?);
        loop {
            let mut line = Vec::new();
            (&mut lines).take(REPORT_BYTES_MAX).read_until(b'\n', &mut line).await?;
            if !line.ends_with(b"\n") {
                return Err(io::Error::other("its reports have ended"));
            }
            match serde_json::from_slice(&line) {
                Ok(report) => {
                    if let NodeReport::EngineUp { engine, .. } = &report {
                        let oldest = engine.min_api_version().unwrap_or_default();
                        *link.oldest_version.lock().unwrap_or_else(PoisonError::into_inner) = oldest;
                        self.report_inventory(agent).await;
                    }
                    if self.0.reports.send((agent.clone(), report)).await.is_err() {
                        return Ok(());
                    }
                }
                Err(error) => tracing::warn!(%agent, %error, "skipped a report that this release cannot read"),
            }
        }
    }

    /// It comes before the engine counts as ready, so that no volume that it has starts empty on another one.
    async fn report_inventory(&self, agent: &AgentId) {
        let Some(pool) = self.0.pool.get() else { return };
        let mut backoff = INVENTORY_RETRY;
        loop {
            if let Some(inventory) = Box::pin(self.inventory(agent, pool)).await {
                return drop(self.0.reports.send((agent.clone(), NodeReport::Inventory(inventory))).await);
            }
            tracing::warn!(%agent, "an engine has not listed its volumes and containers");
            drop(self.0.reports.send((agent.clone(), NodeReport::InventoryFailed)).await);
            sleep(backoff.next_pause()).await;
        }
    }

    fn table(&self) -> MutexGuard<'_, BTreeMap<AgentId, Arc<Link>>> {
        self.0.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
