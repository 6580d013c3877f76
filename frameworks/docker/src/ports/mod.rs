//! Listens on the published ports of containers, and relays their connections through the tunnels.

pub(crate) mod standby;

use crate::{api::Failure, engines::Engines};
use docker_front_core::{Container, Key, Protocol, View};
use imbl::{OrdMap, ordmap::DiffItem};
use proffer_server::listen::{self, Connection, Listener};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::TcpStream,
    sync::{Mutex, Semaphore, watch},
    task::JoinSet,
    time::{interval, sleep},
};
use tokio_util::sync::CancellationToken;

/// Open connections per port. Further ones wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 4096;

/// Between two tries to open the ports of a running container, for example while its agent has no tunnel.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// After a failed `accept`. Without descriptors, trying again at once only spins.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The listeners of one term. They follow [`View::published`]. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Ports(Option<Arc<Mutex<Table>>>);

#[derive(Debug)]
struct Table {
    engines: Engines,
    views: watch::Receiver<Arc<View>>,
    ip: IpAddr,
    stop: CancellationToken,
    published: OrdMap<Key, Arc<Container>>,
    /// The containers that should have listeners, and have none.
    missing: BTreeSet<Key>,
    open: BTreeMap<Key, Listeners>,
}

#[derive(Debug)]
struct Listeners {
    tasks: JoinSet<()>,
    /// Ends the connections. Otherwise they outlive their listener, and deliver the container's last bytes.
    disconnect: CancellationToken,
}

impl Ports {
    /// Listens at this address until `stop`. Without an address, ports are only published on the agents.
    pub(crate) fn start(
        engines: Engines,
        views: watch::Receiver<Arc<View>>,
        ip: Option<IpAddr>,
        stop: CancellationToken,
    ) -> Self {
        Self(ip.map(|ip| {
            let (published, missing, open) = Default::default();
            let table = Table { engines, views: views.clone(), ip, stop: stop.clone(), published, missing, open };
            let table = Arc::new(Mutex::new(table));
            tokio::spawn(follow(Arc::clone(&table), views, stop));
            table
        }))
    }

    /// Makes sure that a container's ports are open. It comes after the core's `Start`, and before the engine's.
    pub(crate) async fn open(&self, key: &Key) -> Result<(), Failure> {
        let Some(table) = &self.0 else { return Ok(()) };
        let mut table = table.lock().await;
        table.update().await;
        table.listen(key).await
    }

    /// Closes a container's ports and their connections, until its next start.
    pub(crate) async fn close(&self, key: &Key) {
        let Some(table) = &self.0 else { return };
        let mut table = table.lock().await;
        table.update().await;
        if let Some(listeners) = table.open.get(key) {
            listeners.disconnect.cancel();
        }
        table.forget(key).await;
    }
}

async fn follow(table: Arc<Mutex<Table>>, mut views: watch::Receiver<Arc<View>>, stop: CancellationToken) {
    let mut retries = interval(RETRY_INTERVAL);
    retries.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let is_incomplete = {
            let mut table = table.lock().await;
            table.update().await;
            !table.missing.is_empty()
        };
        tokio::select! {
            () = stop.cancelled() => break,
            changed = views.changed() => if changed.is_err() { break },
            _ = retries.tick(), if is_incomplete => {
                let mut table = table.lock().await;
                for key in table.missing.clone() {
                    if let Err(error) = table.listen(&key).await {
                        tracing::debug!(container = %key, %error, "cannot publish a port");
                    }
                }
            }
        }
    }
    table.lock().await.open.clear();
}

impl Table {
    /// Closes the ports that the latest view no longer has, and notes the new ones.
    async fn update(&mut self) {
        let latest = self.views.borrow().published.clone();
        let mut ended = Vec::new();
        for change in self.published.diff(&latest) {
            match change {
                DiffItem::Add(key, _) => drop(self.missing.insert(key.clone())),
                DiffItem::Remove(key, _) => ended.push(key.clone()),
                DiffItem::Update { .. } => {}
            }
        }
        self.published = latest;
        for key in ended {
            self.forget(&key).await;
        }
    }

    /// The ports are free when this returns.
    async fn forget(&mut self, key: &Key) {
        self.missing.remove(key);
        if let Some(mut listeners) = self.open.remove(key) {
            listeners.tasks.shutdown().await;
        }
    }

    async fn listen(&mut self, key: &Key) -> Result<(), Failure> {
        let Some(container) = self.published.get(key).filter(|_| !self.open.contains_key(key)) else { return Ok(()) };
        let Some(is_here) = self.engines.is_here(&container.agent).filter(|_| !self.stop.is_cancelled()) else {
            return Err(crate::engines::Error::Away(container.agent.clone()).into());
        };
        // The engine of this machine needs the numbers itself, and publishes them at this address too.
        let addresses = if is_here { BTreeSet::new() } else { addresses(container, self.ip) };
        let mut bound = Vec::new();
        for address in addresses {
            bound.push(listen::tcp(address, true).await.map_err(|error| refusal(address, &error))?);
        }
        let mut listeners = Listeners { tasks: JoinSet::new(), disconnect: self.stop.child_token() };
        for (listener, address) in bound {
            let engines = self.engines.clone();
            let container = Arc::clone(container);
            let relay = move |client| {
                let stream = engines.connect_port(&container.agent, &container.id, address.port());
                async move {
                    if let Ok(stream) = stream {
                        stream.relay(client).await;
                    }
                }
            };
            listeners.tasks.spawn(accept(listener, listeners.disconnect.clone(), relay));
        }
        self.missing.remove(key);
        self.open.insert(key.clone(), listeners);
        Ok(())
    }
}

/// A port that is meant for the loopback address stays on it.
fn addresses(container: &Container, ip: IpAddr) -> BTreeSet<SocketAddr> {
    let ip_for = |wanted: &str| wanted.parse().ok().filter(IpAddr::is_loopback).unwrap_or(ip);
    let ports = container.ports.iter().filter(|port| port.protocol == Protocol::Tcp);
    ports.map(|port| SocketAddr::new(ip_for(&port.host_ip), port.host_port)).collect()
}

fn refusal(address: SocketAddr, error: &listen::Error) -> Failure {
    let why = match error {
        listen::Error::Taken(_) => {
            "port is already allocated. Ports are published on the machine of the Docker front, where another program has \
             this one. Proffer's own servers use 5050 and 8080 to 8082 by default, so choose another number"
                .to_owned()
        }
        listen::Error::Forbidden(_) => "the Docker front needs CAP_NET_BIND_SERVICE for ports below 1024".to_owned(),
        other => std::error::Error::source(other).map_or_else(|| other.to_string(), ToString::to_string),
    };
    let message = format!("Bind for {address} failed: {why}");
    if matches!(error, listen::Error::Taken(_)) { Failure::port_taken(message) } else { Failure::internal(message) }
}

async fn accept<F>(listener: Listener, disconnect: CancellationToken, relay: impl Fn(TcpStream) -> F)
where
    F: Future + Send + 'static,
{
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
        let Ok(Connection::Tcp(client)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let relayed = disconnect.clone().run_until_cancelled_owned(relay(client));
        tokio::spawn(async move {
            relayed.await;
            drop(slot);
        });
    }
}
