//! `proffer up`: a whole cluster on this machine.

mod agent_resources;
pub(crate) mod cluster;
pub(crate) mod containers;
pub(crate) mod layout;
mod ports;
mod probe;
mod resolver;
mod role;
mod start;
mod tokens;
mod zookeeper;

use anyhow::{Context, Result};
use clap::Args;
use cli_commands::{interrupts::Interrupts, security::token::join_commands::quoted, usage};
use cluster::Cluster;
use layout::{BATCH_PORT, Layout, MARATHON_PORT, Plan, Sites, ZooKeeper};
use setup::Acme;
use std::{fmt::Write, net::IpAddr, ops::RangeInclusive, path::PathBuf, process::ExitCode};

/// What `up` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Number of agents. They share this machine's resources.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=100))]
    agents: u16,
    /// Number of masters. More than one requires --zk to elect the leader.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    masters: u16,
    /// Keep the registry in ZooKeeper. Without an ADDRESS (zk://HOST:PORT/PATH), this starts three ZooKeeper servers.
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "")]
    zk: Option<String>,
    /// Directory for the cluster's state. The next `up` with this directory resumes the cluster. Default: a temporary
    /// directory, removed at the end.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Port of the master. Further masters use the following ports.
    #[arg(long, default_value_t = 5050, value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,
    /// Port of marathon-lite, which keeps services running. 0 takes a free port.
    #[arg(long, value_name = "PORT", default_value_t = MARATHON_PORT)]
    marathon_port: u16,
    /// Port of the batch framework, which runs jobs. 0 takes a free port.
    #[arg(long, value_name = "PORT", default_value_t = BATCH_PORT)]
    batch_port: u16,
    /// Port on which HAProxy, if installed, serves apps by host name. 0 takes a free port. Default: 8000 if it is free.
    #[arg(long, value_name = "PORT")]
    http_port: Option<u16>,
    /// Port on which HAProxy serves apps by host name with HTTPS. Default: 443 with --acme-server, otherwise none.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    https_port: Option<u16>,
    /// Address at which HAProxy serves apps. A public ACME server needs a public address, and --http-port 80.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    bind: IpAddr,
    #[command(flatten)]
    acme: Acme,
    /// Port of the DNS server. 0 takes a free port. Default: 8053 if it is free.
    #[arg(long, value_name = "PORT")]
    dns_port: Option<u16>,
    /// Ports that the agents offer to tasks. Give each cluster on a machine its own range.
    #[arg(long, value_name = "FIRST-LAST", default_value = "31000-31999", value_parser = port_range)]
    task_ports: RangeInclusive<u16>,
}

fn port_range(text: &str) -> Result<RangeInclusive<u16>, &'static str> {
    let range = text.split_once('-').and_then(|(first, last)| Some(first.parse().ok()?..=last.parse().ok()?));
    range.filter(|range| !range.is_empty() && *range.start() > 0).ok_or("give a range of ports, such as 31000-31999")
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut interrupts = Interrupts::listen()?;
    if options.masters > 1 && options.zk.is_none() {
        return Err(usage("--masters: several masters are elected through ZooKeeper; add --zk"));
    }
    if options.task_ports.len() < usize::from(options.agents) {
        return Err(usage("--task-ports: each agent needs at least one port; give a larger range"));
    }
    let zookeeper = options.zk.map(|address| match address.as_str() {
        "" => ZooKeeper::Started,
        _ => ZooKeeper::At(address),
    });
    let mut cluster = Cluster::prepare(Plan {
        agents: options.agents,
        directory: options.dir,
        masters: options.masters,
        port: options.port,
        marathon_port: options.marathon_port,
        batch_port: options.batch_port,
        http_port: options.http_port,
        sites: Sites {
            https_port: options.https_port.or_else(|| options.acme.acme_server.as_ref().map(|_| 443)),
            bind: Some(options.bind),
            acme: options.acme,
        },
        dns_port: options.dns_port,
        task_ports: options.task_ports,
        zookeeper,
    })
    .await?;
    let started = tokio::select! {
        started = cluster.start() => started,
        () = interrupts.next() => {
            cluster.end(&mut interrupts).await;
            return Ok(ExitCode::from(130));
        }
    };
    if let Err(error) = started {
        cluster.end(&mut interrupts).await;
        return Err(error);
    }
    let welcomed = cli_commands::output::text(&welcome(cluster.layout(), cluster.docker_host()))
        .context("cannot write to standard output");
    if welcomed.is_ok() {
        cluster.run(&mut interrupts).await;
        eprintln!("proffer: stopping the cluster and its tasks (press Ctrl-C again to stop immediately)");
    }
    cluster.end(&mut interrupts).await;
    welcomed.map(|()| ExitCode::SUCCESS)
}

fn welcome(layout: &Layout, docker_host: Option<String>) -> String {
    let mut text = String::new();
    let address = &layout.address;
    let marathon = &layout.marathon;
    let _ = writeln!(text, "The cluster is up, in {}", layout.directory.display());
    if let Some(master) = layout.masters.first() {
        let _ = writeln!(text, "  console   http://{master}/");
    }
    for master in &layout.masters {
        let _ = writeln!(text, "  master    http://{master}");
    }
    if address.is_elected() {
        let _ = writeln!(text, "  elected through {address}");
    }
    let _ = writeln!(text, "  marathon  http://{marathon}");
    let _ = writeln!(text, "  batch     http://{}", layout.batch);
    if let Some(docker) = layout.docker.as_ref().filter(|_| docker_host.is_some()) {
        let _ = writeln!(text, "  docker    http://{docker}");
    }
    for (agent, hostname, resources) in layout.agents() {
        let _ = writeln!(text, "  {:9} {hostname} {resources}", agent.to_string());
    }
    if let Some(engine) = containers::describe_engine() {
        let _ = writeln!(text, "{engine}");
    }
    let _ = match layout.http {
        Some(http) => {
            writeln!(text, "  services  http://NAME.localhost:{http}, with the label HAPROXY_0_VHOST=NAME.localhost")
        }
        None => writeln!(text, "  services  on their agents' ports; install HAProxy to reach them by host name"),
    };
    let _ = writeln!(text, "  names     dig @127.0.0.1 -p {} APP.marathon.proffer", layout.dns);
    if layout.resolver.is_none() {
        let _ = writeln!(text, "            tasks can look up these names only if `proffer up` runs as root");
    }
    if layout.http.is_some() {
        let range = layout::stable_addresses();
        let limit = if range.starts_with("127.") { "; not from bridge networks" } else { "" };
        let _ = writeln!(text, "  stable    addresses in {range}, with the label VIP_0=/NAME:PORT{limit}");
    }
    let master =
        if layout.has_usual_master() { String::new() } else { format!("PROFFER_MASTER={} ", address.as_str()) };
    let server = if layout.has_usual_marathon() { String::new() } else { format!("PROFFER_MARATHON={marathon} ") };
    let _ = writeln!(text, "Try, in another shell:  {master}proffer run -- echo hello");
    let _ = writeln!(
        text,
        "and a service:          {server}proffer app add /clock cmd='while date; do sleep 1; done' cpus=0.1"
    );
    let jobs = if layout.has_usual_batch() { String::new() } else { format!("PROFFER_BATCH={} ", layout.batch) };
    let _ = writeln!(text, "and a job:              {jobs}proffer job submit --array 1-9 -- sleep 10");
    let slurm = cli_commands::job::slurm::link(&layout.directory.join("bin"));
    let slurm = slurm.map_or_else(|error| format!("{error:#}"), |export| format!("{export} {jobs}"));
    let _ = writeln!(text, "for sbatch and squeue:  {}", slurm.trim_end());
    let docker = match docker_host {
        Some(host) => format!("export DOCKER_HOST={}", quoted(&host)),
        None if layout.docker.is_some() => "see the error above".to_owned(),
        None => "you cannot connect to the engine above; start it, and run `proffer up` again".to_owned(),
    };
    let _ = writeln!(text, "for docker and Compose: {docker}");
    let _ = writeln!(text, "To require credentials: {master}proffer user add NAME --may developer");
    text.push_str("Ctrl-C stops the cluster and all its tasks.");
    text
}
