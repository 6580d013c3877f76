//! Benchmarks: `cargo run --release -p bench -- NAME... [--json]`. Each prints its figures: medians, and ratios to a
//! floor or a peer measured in the same run.
//!
//! They measure the binary that `cargo build --release` gives, or the one that `PROFFER_TEST_BINARY` names.

mod ageing;
mod batch;
mod compare;
mod console;
mod docker;
mod failover;
mod floor;
mod growth;
mod harness;
mod idle;
mod launch;
mod named;
mod nomad;
mod offers;
mod python;
mod registry;
mod restart;
mod services;
mod sharing;
mod start_up;
mod trace;
mod traffic;

use anyhow::{Result, ensure};
use clap::{Parser, Subcommand, ValueEnum};
use e2e::cluster::auth::Auth;
use floor::hyperqueue::HyperQueue;
use harness::{environment, figures::Figures};
use std::{num::NonZeroUsize, path::PathBuf};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Name {
    /// `job submit --array`, `sbatch --array` and `map`, two at a time, against xargs and HyperQueue.
    Arrays,
    /// The same on a secured cluster: under the Unix id of their owner, against `nobody`. Needs root.
    UnixIds,
    /// Time of `proffer --version`, against that of `true`.
    StartUp,
    /// Short processes per second on one agent, against xargs; without and with TLS.
    LaunchProcess,
    /// Containers per second on one agent, against the engine itself.
    LaunchDocker,
    /// `docker run`, `cp`, `ps`, starts and published ports through the Docker front, against the engine itself; without
    /// and with TLS. Needs root.
    Docker,
    /// From submit to RUNNING.
    Latency,
    /// Offer round trips per second, against echoes; without and with TLS.
    Offers,
    /// Short processes per second of a scheduler that stores them in the master, against one that does not.
    StoredState,
    /// From the end or the silence of a named framework's scheduler until its standby is active.
    Standby,
    /// What an idle cluster costs.
    Idle,
    /// From the start of an agent to all its 200 running tasks known again.
    AgentRestart,
    /// Restarts of executor, agent and master with 1 GiB of task descriptions. Needs about 8 GiB of memory.
    LargeAgent,
    /// From a small cluster's loss of its leader to the first offer of the next.
    Election,
    /// How long a large cluster is without offers when its master fails over; without and with TLS.
    Failover,
    /// Memory, rounds, answers and failover of a master with 50,000 agents and 500,000 tasks; then `idle-site`. Needs
    /// 12 GiB of memory.
    Scale,
    /// What 1,000 idle agents with 10,000 instances cost with TLS, ZooKeeper, usage reports and the agents' networks.
    IdleSite,
    /// Memory, stored bytes and failover of a control machine with 2 GiB after 20,000 and 200,000 jobs. Needs root.
    Ageing,
    /// Start-up, deployments, the replacement of an instance and memory, against Nomad. Installs it from conda-forge once.
    Nomad,
    /// Agents admitted per second into a registry in ZooKeeper.
    Registry,
    /// Elements of a job per second, against xargs, and jobs submitted per second.
    Jobs,
    /// What accounting costs of the rate of `jobs`, and the time of sacct with ten million records. Needs 15 GB of disk.
    Accounting,
    /// Utilisation and waiting times of a synthetic week or of --swf, with and without backfill and preemption.
    Trace,
    /// Time of one call of sbatch, srun and squeue, against that of `true`.
    Slurm,
    /// Apps made, listed, scaled and replaced through marathon-lite's API.
    Services,
    /// A change of a configuration file that 1,000 apps use.
    Secrets,
    /// From a tenfold load to the moment at which an app begins to scale up, by requests and by CPU use.
    Autoscaling,
    /// Requests through HAProxy while services change.
    Traffic,
    /// Requests through a stable address and through a hand-written HAProxy, and the time until a new instance gets them.
    StableAddresses,
    /// The pages of a master with 1,000 agents and 10,000 tasks, 100 open consoles, and `proffer status`.
    Console,
    /// Python's `Pool` with TLS, against Dask, Ray and `ProcessPoolExecutor`. Installs them from PyPI once.
    Python,
    /// Services, jobs and pools on one full cluster, against a static split. Installs Pool's dependencies from PyPI once.
    Sharing,
    /// How the cost of the cores' operations grows when there is ten times as much to do.
    Growth,
    /// `arrays` on separate machines as `proffer setup` builds them, against `proffer up`. Needs root and the image of
    /// `tests/site/image.sh`.
    SiteArrays,
}

#[derive(Debug, Parser)]
struct Options {
    #[command(subcommand)]
    command: Option<Command>,
    /// Which; all if none is named.
    names: Vec<Name>,
    /// Have launch-process and offers keep the registry in a real ZooKeeper instead of a directory.
    #[arg(long, global = true)]
    zk: bool,
    /// Number of runs, of which the medians are taken. Benchmarks that time single calls keep their own numbers.
    #[arg(long, global = true, default_value = "5")]
    runs: NonZeroUsize,
    /// Work in this directory, and leave the files there. Default: a temporary one.
    #[arg(long, global = true)]
    directory: Option<PathBuf>,
    /// HyperQueue's program, the peer in `arrays`. Default: hq on the PATH, or else the Python package hyperqueue.
    #[arg(long, value_name = "PROGRAM")]
    hq: Option<PathBuf>,
    /// An operation that `growth` measures, or a part of its name. Default: all.
    #[arg(long, value_name = "NAME")]
    operation: Vec<String>,
    /// A log in the Standard Workload Format, which `trace` replays. Default: a synthetic week.
    #[arg(long, value_name = "FILE")]
    swf: Option<PathBuf>,
    /// One JSON object a line instead of a table.
    #[arg(long, global = true)]
    json: bool,
    /// For `compare`: leave out HyperQueue and the failover of the core, which do not depend on the binary.
    #[arg(long, hide = true)]
    compared: bool,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run benchmarks with the current binary and another one in turns, and print both figures and their ratio.
    Compare {
        /// The other binary, of version 0.1 or later. Rows that need a feature which it lacks are left out.
        binary: PathBuf,
        /// Benchmarks to run.
        #[arg(default_values = ["start-up", "arrays", "launch-process", "offers", "failover"])]
        names: Vec<Name>,
    },
}

/// That of the binary, in which the bundled frameworks run.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<()> {
    environment::remove_variables_of_cargo()?;
    run()
}

#[tokio::main]
async fn run() -> Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    // The echo is a process of its own, as a master is; so are simulated agents.
    match arguments.as_slice() {
        [_, word, address] if word == "echo" => return floor::echo::serve(address).await,
        [_, word, rest @ ..] if word == failover::simulated::WORD => return failover::simulated::run(rest).await,
        [_, word, master] if word == named::standby::WORD => return named::standby::run_scheduler(master).await,
        _ => {}
    }
    let options = Options::parse();
    let _directory = environment::set_directory(options.directory.as_deref())?;
    if let Some(Command::Compare { binary, names }) = &options.command {
        for name in [Name::Growth, Name::Trace] {
            ensure!(!names.contains(&name), "{} does not use the binary, so there is nothing to compare", name.text());
        }
        let names: Vec<String> = names.iter().map(|name| name.text()).collect();
        return compare::run(binary, &names, options.runs.get(), options.zk, options.json);
    }
    let names = if options.names.is_empty() { Name::value_variants() } else { &options.names };
    for &name in names {
        // Neither the user's logins nor the credential of an earlier benchmark are tried.
        Auth::Open.credential().adopt();
        Box::pin(measure(name, &options)).await?;
    }
    Ok(())
}

async fn measure(name: Name, options: &Options) -> Result<()> {
    let figures = |name| Figures::new(name, options.json);
    let runs = options.runs.get();
    match name {
        Name::Arrays => {
            let peer = if options.compared { None } else { HyperQueue::find(options.hq.as_deref())? };
            launch::arrays::run(&figures("arrays"), peer, runs).await
        }
        Name::UnixIds => launch::arrays::run_with_unix_ids(&figures("unix-ids"), runs).await,
        Name::SiteArrays => launch::site_arrays::run(&figures("site-arrays"), runs),
        Name::StartUp => start_up::run(&figures("start-up"), runs),
        Name::LaunchProcess => launch::process::run(&figures("launch-process"), options.zk, runs).await,
        Name::LaunchDocker => launch::docker::run(&figures("launch-docker"), runs).await,
        Name::Docker => docker::run(&figures("docker"), runs),
        Name::Latency => launch::latency::run(&figures("latency")).await,
        Name::Offers => offers::run(&figures("offers"), options.zk, runs).await,
        Name::StoredState => named::stored_state::run(&figures("stored-state"), runs).await,
        Name::Standby => named::standby::run(&figures("standby"), runs).await,
        Name::Idle => idle::run(&figures("idle")).await,
        Name::AgentRestart => restart::agent::run(&figures("agent-restart"), runs).await,
        Name::LargeAgent => restart::large_agent::run(&figures("large-agent")).await,
        Name::Election => failover::election::run(&figures("election"), runs).await,
        Name::Failover => {
            if !options.compared {
                failover::run_core(&figures("failover"), runs)?;
            }
            failover::run(&figures("failover"), runs).await
        }
        Name::Scale => {
            failover::scale::run(&figures("scale"), runs).await?;
            Box::pin(services::idle_site::run(&figures("scale"), runs)).await
        }
        Name::IdleSite => Box::pin(services::idle_site::run(&figures("idle-site"), runs)).await,
        Name::Ageing => ageing::run(&figures("ageing"), runs),
        Name::Nomad => nomad::run(&figures("nomad"), runs),
        Name::Registry => registry::run(&figures("registry")).await,
        Name::Slurm => batch::slurm::run(&figures("slurm")).await,
        Name::Jobs => batch::jobs::run(&figures("jobs"), runs).await,
        Name::Accounting => batch::accounting::run(&figures("accounting"), runs).await,
        Name::Trace => trace::run(&figures("trace"), options.swf.as_deref()),
        Name::Secrets => services::secrets::run(&figures("secrets"), runs).await,
        Name::Services => services::run(&figures("services"), runs).await,
        Name::Autoscaling => Box::pin(services::autoscaling::run(&figures("autoscaling"), runs)).await,
        Name::Traffic => traffic::run(&figures("traffic")).await,
        Name::StableAddresses => Box::pin(traffic::stable_addresses::run(&figures("stable-addresses"))).await,
        Name::Console => Box::pin(console::run(&figures("console"))).await,
        Name::Python => python::run(&figures("python"), runs),
        Name::Sharing => Box::pin(sharing::run(&figures("sharing"), runs)).await,
        Name::Growth => growth::run(&options.operation, options.json),
    }
}

impl Name {
    /// The name on the command line.
    fn text(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}
