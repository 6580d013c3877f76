//! The DNS server for apps, agents and masters: the shell around `haproxy_gen_dns_core`.
//!
//! ```text
//!   source   -- snapshots -->  publisher (one task owns the names)  -- names -->  server, web
//!   cluster  -- snapshots -->                                                       |
//!                                                       forward  <-- others' names --
//! ```
//!
//! **Architecture invariant:** an answer is made from one moment's names and waits for nobody; only questions about names
//! elsewhere are passed on.
//!
//! **Architecture invariant:** no name vanishes because somebody is away who told of it.

mod answer;
mod cluster;
mod forward;
mod metrics;
mod names;
mod options;
mod page;
mod probe;
mod publisher;
mod server;
mod web;

pub use forward::Forward;
pub use options::Options;
pub use web::routes;

use answer::Authority;
use forward::Forwarder;
use haproxy_gen::{
    JoinError,
    announcer::{self, Announcer},
    console::Console,
    source::{self, SourceMetrics},
};
use haproxy_gen_dns_core::{NameError, Zone};
use hickory_server::{Server, net::NetError};
use metrics::Metrics;
use names::Names;
use proffer_framework::MasterAddress;
use proffer_server::{origin_check::OriginCheck, shutdown::CancellationToken};
use prometheus_client::registry::Registry;
use publisher::Publisher;
use server::Handler;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};
use web::WebState;
use web_console::Cluster;

const ROLE: &str = "dns";

const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Answers that may wait for a connection to take them.
const ANSWERS_WAITING_MAX: usize = 32;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Listen(#[from] proffer_server::listen::Error),
    #[error("--domain, --framework-name")]
    Names(#[source] NameError),
    #[error("--master")]
    Master(#[source] proffer_framework::Error),
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error("cannot receive DNS queries any more")]
    Receive(#[source] NetError),
}

impl Error {
    #[must_use]
    pub fn is_usage(&self) -> bool {
        matches!(self, Self::Listen(_) | Self::Join(_) | Self::Names(_) | Self::Master(_))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bound {
    pub dns: SocketAddr,
    pub http: SocketAddr,
}

/// Serves names until it is asked to stop. `ready` receives where, before the source has told anything.
pub async fn run(options: Options, stop: CancellationToken, ready: impl FnOnce(Bound)) -> Result<(), Error> {
    proffer_os::rlimits::raise_open_files();
    let names = options.names().map_err(Error::Names)?;
    let masters = MasterAddress::list(&options.master).map_err(Error::Master)?;
    let Some(member) = options.join_options().join(&stop).await? else { return Ok(()) };
    let (datagrams, connections, own) =
        proffer_server::listen::udp_and_tcp(options.listen, member.may_be_public()).await?;
    let http = SocketAddr::new(options.listen.ip(), options.http_port);
    let (listener, http) = proffer_server::listen::tcp(http, member.may_be_public()).await?;

    let mut registry = Registry::default();
    let metrics = Metrics::register(&mut registry);
    let of_source = SourceMetrics::register(registry.sub_registry_with_prefix("dns"));
    let source = options.source.locate(member.discovery(), &options.framework_name).for_dns();
    let snapshots = source::follow(&source, BTreeMap::new(), of_source, stop.child_token());
    let mut zone = Zone::new(names.clone());
    let outward = own.ip().is_unspecified().then(|| proffer_client::own_address::outward_address(own.ip())).flatten();
    zone.set_server(&[outward.unwrap_or(own.ip())]);
    let names_now = Names { zone, snapshot: Arc::default(), problems: Vec::new() };
    let announcer = Announcer::start(announcer::reporter(ROLE, http, &options.source, &options.dir), &member, &stop);
    let forwarder = Arc::new(Forwarder::new(&options.forward, own, &options.dir));
    let publisher =
        Publisher::new(names_now, snapshots, cluster::follow(masters), forwarder.faults(), metrics.clone(), announcer);
    let published = publisher.published();

    let authority = Authority::new(&names, options.ttl_s(), published.clone());
    let state = WebState {
        serial_base: authority.serial_base(),
        published: published.clone(),
        config: Arc::new(options.shown(own, http)),
        framework: options.framework_name.as_str().into(),
    };
    let serving = stop.child_token();
    let origin_check = OriginCheck::new(&options.host_options).with_gate(member.gate(routes(), format!("dns {http}")));
    let console = Console { role: ROLE, cluster: Some(Cluster::new(member.clone())), stop: serving.clone() };
    let router =
        web::router(state, Arc::new(registry)).merge(page::router(page::PageState { console, published, dns: own }));
    let origin_check = origin_check.with_error_pages(web_console::error_pages);
    let web = tokio::spawn(proffer_server::serve::serve(listener, origin_check, router, serving.clone()));
    let mut server = Server::new(Handler { authority, forwarder: Arc::clone(&forwarder), metrics });
    server.register_socket(datagrams);
    server.register_listener(connections, SILENCE_MAX, ANSWERS_WAITING_MAX);
    ready(Bound { dns: own, http });
    let ended = tokio::select! {
        () = stop.cancelled() => Ok(()),
        ended = server.block_until_done() => ended.map_err(Error::Receive),
        () = publisher.run() => Ok(()),
        () = forwarder.follow() => Ok(()),
    };
    serving.cancel();
    // Whoever still waits for an answer asks another name server.
    let _ = server.shutdown_gracefully().await;
    let _ = web.await;
    member.audit_log().flush().await;
    ended
}
