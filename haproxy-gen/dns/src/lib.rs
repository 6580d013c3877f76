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
mod datagrams;
mod discovered;
mod forward;
mod metrics;
mod names;
mod options;
mod page;
mod probe;
mod publisher;
mod saved;
mod server;
mod service;
mod targets;
mod web;

pub use cluster::follow_for_agent;
pub use forward::Forward;
pub use haproxy_gen_dns_core::DnsOptions;
pub use options::Options;
pub use service::{Inputs, NameService};
pub use web::routes;

use haproxy_gen::{
    JoinError,
    announcer::{self, Announcer},
    console::Console,
    source::{self, SourceMetrics},
};
use haproxy_gen_dns_core::NameError;
use hickory_server::net::NetError;
use proffer_framework::MasterAddress;
use proffer_server::{origin_check::OriginCheck, shutdown::CancellationToken};
use prometheus_client::registry::Registry;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};
use web::WebState;
use web_console::Cluster;

const ROLE: &str = "dns";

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

    let mut sockets = vec![(datagrams, connections)];
    if let Some(address) = options.also_listen {
        let (datagrams, connections, _) = proffer_server::listen::udp_and_tcp(address, true).await?;
        sockets.push((datagrams, connections));
    }

    let mut registry = Registry::default();
    let of_source = SourceMetrics::register(registry.sub_registry_with_prefix("dns"));
    let source = options.source.locate(member.discovery(), &options.framework_name).for_dns();
    let inputs = Inputs {
        names,
        ttl_s: options.ttl_s(),
        forward: &options.forward,
        own,
        directory: &options.dir,
        snapshots: source::follow(&source, BTreeMap::new(), of_source, stop.child_token()),
        clusters: cluster::follow(masters),
        announcer: Announcer::start(announcer::reporter(ROLE, http, &options.source, &options.dir), &member, &stop),
    };
    let service = NameService::new(inputs, &mut registry);
    let published = service.published.clone();
    let state = WebState {
        serial_base: service.handler.authority.serial_base(),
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
    ready(Bound { dns: own, http });
    let ended = Box::pin(service.serve(sockets, &stop)).await;
    serving.cancel();
    let _ = web.await;
    member.audit_log().flush().await;
    ended
}

/// Checks the settings without a change.
pub fn check(options: &Options) -> Result<(), Error> {
    options.names().map_err(Error::Names)?;
    MasterAddress::list(&options.master).map_err(Error::Master)?;
    Ok(options.join_options().check()?)
}
