//! The process behind `proffer agent --network`: a resolver and a proxy for stable addresses, which share one source.
//!
//! It uses its agent's certificate, and outlives the agent. Both parts keep their last state in the directory `network`.

mod bridge_port;
mod firewall;
mod report;
mod takeover;

use access::Kind;
use agent::network::{RESOLVER_PORT, state::State};
use agent_executor::layout::Layout;
use clap::Args;
use coordination::Masters;
use firewall::Verdict;
use haproxy_gen::{
    AgentProxy,
    announcer::Announcer,
    source::{self, SourceMetrics, SourceOptions},
};
use haproxy_gen_dns::{DnsOptions, Forward, Inputs, NameService};
use ipnet::Ipv4Net;
use proffer_client::exit::chain;
use proffer_server::shutdown::CancellationToken;
use prometheus_client::registry::Registry;
use report::Report;
use std::{collections::BTreeMap, io, path::PathBuf};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch,
};

/// How long clients may cache an answer, in seconds.
const TTL_S: u32 = 5;

/// What the agent passes on. The variables are those of `proffer dns`.
#[derive(Debug, Args)]
pub struct Options {
    /// The agent's work directory.
    #[arg(long)]
    dir: PathBuf,
    #[arg(long, env = "PROFFER_MASTER", hide_env_values = true)]
    master: Masters,
    #[arg(long, value_parser = proffer_server::listen::stable_range)]
    stable_addresses: Ipv4Net,
    #[arg(long)]
    excluded_stable_ports: Vec<u16>,
    #[arg(long)]
    other_haproxy_dir: Option<PathBuf>,
    /// Goes into the state, so that the agent knows what runs.
    #[arg(long)]
    settings_version: String,
    #[arg(long, env = "PROFFER_DNS_DOMAIN", default_value = "proffer")]
    domain: String,
    #[arg(long)]
    forward: Forward,
    #[arg(long, env = "PROFFER_MARATHON_FRAMEWORK_NAME", default_value = "marathon")]
    framework_name: String,
    #[command(flatten)]
    source: SourceOptions,
    #[command(flatten)]
    membership: membership::Options,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot take over the network's directory")]
    Directory(#[from] io::Error),
    #[error(transparent)]
    Credential(#[from] membership::Error),
    #[error(transparent)]
    Resolver(#[from] haproxy_gen_dns::Error),
    #[error(transparent)]
    Proxy(#[from] haproxy_gen::Error),
}

/// Serves until `stop`, which also ends HAProxy, or until another process takes over.
pub async fn run(options: Options, stop: CancellationToken) -> Result<(), Error> {
    proffer_os::rlimits::raise_open_files();
    let mut successor = signal(SignalKind::from_raw(takeover::HAND_OVER as i32))?;
    let directory = Layout::new(&options.dir).network();
    let address = options.stable_addresses.network();
    let names = DnsOptions::new(&options.domain, &options.framework_name).map_err(haproxy_gen_dns::Error::Names)?;
    let discovery = membership::borrow(Kind::Agent, &options.membership, &options.dir, options.master)?;
    let sockets = takeover::listen(&directory, address);
    let _lock = takeover::lock(&directory).await?;
    State::read(&directory)
        .resolver
        .filter(|earlier| *earlier != address)
        .into_iter()
        .for_each(haproxy_gen::remove_address);

    let ending = stop.child_token();
    let mut registry = Registry::default();
    let source = options.source.locate(Some(discovery.clone()), &options.framework_name).for_agent();
    let snapshots = source::follow(&source, BTreeMap::new(), SourceMetrics::register(&mut registry), ending.clone());
    let (announcer, of_resolver) = Announcer::local("resolver", &directory);
    let inputs = Inputs {
        names,
        ttl_s: TTL_S,
        forward: &options.forward,
        own: (address, RESOLVER_PORT).into(),
        directory: &directory,
        snapshots: snapshots.clone(),
        clusters: haproxy_gen_dns::follow_for_agent(discovery.clone()),
        announcer,
    };
    let service = NameService::new(inputs, &mut registry);
    let mut proxy = AgentProxy::open(
        &Layout::new(&options.dir).proxy(),
        options.stable_addresses,
        &options.excluded_stable_ports,
        options.other_haproxy_dir.as_deref(),
        snapshots.clone(),
    )
    .await;
    let serves_containers = sockets.is_ok() && !address.is_loopback();
    let (verdict, firewall) = watch::channel(if serves_containers { Verdict::Pending } else { Verdict::NoFinding });
    let checking = firewall::keep_checking(options.stable_addresses, snapshots.clone(), verdict);
    let report = Report {
        directory: &directory,
        version: options.settings_version,
        resolver: sockets.as_ref().map(|_| address).map_err(|error| report::without_resolver(address, error)),
        snapshots,
        firewall,
        proxy: proxy.as_ref().map(AgentProxy::served).map_err(|error| chain(error)),
        announcements: proxy.iter().map(|proxy| proxy.announcements.clone()).chain([of_resolver]).collect(),
    };
    let resolving = async {
        let Ok(sockets) = sockets else { return Ok(()) };
        Box::pin(service.serve(vec![sockets], &ending)).await.map_err(Error::from)
    };
    let proxying = async {
        let Ok(proxy) = &mut proxy else { return Ok(()) };
        Box::pin(proxy.run(&ending)).await.map_err(Error::from)
    };
    let following = async {
        tokio::select! {
            () = report.keep_writing() => {}
            () = Box::pin(discovery.follow()) => {}
            () = Box::pin(checking), if serves_containers => {}
            _ = successor.recv() => {}
            () = ending.cancelled() => {}
        }
        ending.cancel();
        Ok(())
    };
    let served = tokio::try_join!(resolving, proxying, following);
    if let Ok(proxy) = proxy {
        proxy.end(stop.is_cancelled()).await;
    }
    if stop.is_cancelled() && report.resolver.is_ok() {
        haproxy_gen::remove_address(address);
    }
    served.map(drop)
}
