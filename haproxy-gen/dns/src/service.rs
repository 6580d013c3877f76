//! Puts the publisher, the forwarder and the sockets together. `proffer dns` adds its pages to this.

use super::{
    Error, Forward,
    answer::Authority,
    cluster::Cluster,
    datagrams,
    forward::Forwarder,
    metrics::Metrics,
    names::{Names, PublishedNames},
    publisher::Publisher,
    saved::SavedRecords,
    server::Handler,
};
use futures::future::select_all;
use haproxy_gen::{announcer::Announcer, source::Snapshot};
use haproxy_gen_dns_core::{DnsOptions, Zone};
use hickory_server::Server;
use proffer_server::shutdown::CancellationToken;
use prometheus_client::registry::Registry;
use std::{net::SocketAddr, path::Path, sync::Arc, time::Duration};
use tokio::{
    net::{TcpListener, UdpSocket},
    sync::watch,
};

const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Answers that may wait for a connection to take them.
const ANSWERS_WAITING_MAX: usize = 32;

/// What a [`NameService`] is made from.
pub struct Inputs<'a> {
    pub names: DnsOptions,
    pub ttl_s: u32,
    pub forward: &'a Forward,
    /// Where it listens.
    pub own: SocketAddr,
    pub directory: &'a Path,
    pub snapshots: watch::Receiver<Arc<Snapshot>>,
    pub clusters: watch::Receiver<Arc<Cluster>>,
    pub announcer: Announcer,
}

pub struct NameService {
    pub(crate) published: PublishedNames,
    pub(crate) handler: Handler,
    publisher: Publisher,
    saved: SavedRecords,
}

impl NameService {
    #[must_use]
    pub fn new(inputs: Inputs<'_>, registry: &mut Registry) -> Self {
        let Inputs { names, ttl_s, forward, own, directory, snapshots, clusters, announcer } = inputs;
        let mut zone = Zone::new(names.clone());
        let outward = own.ip().is_unspecified().then(|| proffer_client::own_address::outward_address(own.ip()));
        zone.set_server(&[outward.flatten().unwrap_or(own.ip())]);
        let (saved, text) = SavedRecords::open(directory);
        zone.restore(&text);
        let metrics = Metrics::register(registry);
        let forwarder = Arc::new(Forwarder::new(forward, own, directory));
        let first = Names { zone, snapshot: Arc::default(), loaded: [].into(), problems: Vec::new() };
        let publisher = Publisher::new(first, snapshots, clusters, forwarder.faults(), metrics.clone(), announcer);
        let published = publisher.published();
        let authority = Arc::new(Authority::new(&names, ttl_s, published.clone()));
        Self { published, handler: Handler { authority, forwarder, metrics }, publisher, saved }
    }

    /// Answers at these sockets until `stop`.
    pub async fn serve(
        mut self,
        sockets: Vec<(UdpSocket, TcpListener)>,
        stop: &CancellationToken,
    ) -> Result<(), Error> {
        let mut server = Server::new(self.handler.clone());
        let mut on_all_addresses = Vec::new();
        for (datagrams, connections) in sockets {
            if datagrams.local_addr().is_ok_and(|address| address.ip().is_unspecified()) {
                on_all_addresses.push(Box::pin(datagrams::serve(datagrams, self.handler.clone())));
            } else {
                server.register_socket(datagrams);
            }
            server.register_listener(connections, SILENCE_MAX, ANSWERS_WAITING_MAX);
        }
        let has_own_loop = !on_all_addresses.is_empty();
        let ended = tokio::select! {
            () = stop.cancelled() => Ok(()),
            ended = server.block_until_done() => ended.map_err(Error::Receive),
            (ended, ..) = async { select_all(on_all_addresses).await }, if has_own_loop => {
                ended.map_err(|error| Error::Receive(error.into()))
            }
            () = self.publisher.run() => Ok(()),
            () = self.handler.forwarder.follow() => Ok(()),
            () = self.saved.follow(&self.published) => Ok(()),
        };
        // Whoever still waits for an answer asks again.
        let _ = server.shutdown_gracefully().await;
        self.saved.save(&self.published).await;
        ended
    }
}
