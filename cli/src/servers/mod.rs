//! The commands that need the servers' code. A build without the feature `servers` leaves this folder out.

mod backup;
mod control_machine;
mod daemons;
mod demo;
mod settings_check;
mod setup_command;
mod test_world;
mod up;

pub(crate) use settings_check::check_role;

use anyhow::Result;
use clap::Subcommand;
use cli_commands::{Lazy, Threads};
use std::{ffi::OsString, process::ExitCode};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a demo cluster, run example workloads and check their results.
    Demo(Lazy<demo::Options>),
    /// Run a whole cluster on this machine until Ctrl-C.
    Up(Lazy<up::Options>),
    /// Make this machine a control machine, an agent or a load balancer of a cluster.
    #[command(subcommand)]
    Setup(Lazy<Box<setup::Action>>),
    /// Check this machine's settings before a restart, and wait for its servers afterwards.
    #[command(subcommand)]
    Machine(Lazy<setup::machine::Action>),
    /// Run agents as jobs of a real Slurm while jobs wait.
    Pilot(Lazy<Box<batch_pilot::Options>>),
    /// Back up the cluster, and restore it.
    #[command(subcommand)]
    Backup(Lazy<Box<backup::Action>>),
    /// Run a master, the frameworks and ZooKeeper together, or manage such control machines.
    Control(Lazy<Box<control_machine::Options>>),
    /// Run a master.
    Master(Lazy<Box<daemons::MasterRole>>),
    /// Run an agent, or manage agents: list, drain, reactivate, reserve and more.
    Agent(Lazy<Box<daemons::AgentRole>>),
    /// Run marathon-lite, which keeps services running (Marathon's REST API).
    Marathon(Lazy<Box<daemons::MarathonRole>>),
    /// Run the batch framework, which runs jobs.
    Batch(Lazy<Box<daemons::BatchRole>>),
    /// Serve Docker's API for the whole cluster, or connect Docker's clients to it.
    Docker(Lazy<Box<daemons::DockerRole>>),
    /// Route traffic to services through HAProxy.
    #[command(after_long_help = haproxy_gen::LABELS)]
    HaproxyGen(Lazy<Box<daemons::HaproxyGenRole>>),
    /// Serve DNS names for services, agents and masters.
    Dns(Lazy<Box<daemons::DnsRole>>),
    /// Run tasks for an agent; agents start this.
    #[command(hide = true)]
    Executor(Lazy<daemons::ExecutorRole>),
    /// Link an agent's Docker engine to `proffer docker`; agents start this.
    #[command(hide = true)]
    DockerNode(Lazy<daemons::ExecutorRole>),
    /// Serve names and stable addresses to an agent's tasks; agents start this.
    #[command(hide = true)]
    AgentNetwork(Lazy<Box<daemons::AgentNetworkRole>>),
    /// Start processes for an executor; executors start this.
    #[command(hide = true)]
    Launcher(Lazy<daemons::LauncherRole>),
    /// Run an agent inside a job of a real Slurm; pilots start this.
    #[command(hide = true)]
    PilotAgent(Lazy<batch_pilot::agent::Options>),
    /// Serve the demonstration's web pages; its instances run this.
    #[command(hide = true)]
    DemoService,
    /// Serve simulated clusters on standard input and output; Python's `proffer.testing` starts this.
    #[command(hide = true)]
    TestWorld,
}

impl Command {
    /// An agent has one thread: its messages pass through several tasks, and waking another thread for each costs more
    /// than the work.
    pub(crate) fn threads(&self) -> Threads {
        match self {
            Self::Master(Lazy(role)) if role.options.zk.is_none() => Threads::HalfOfTheCores,
            Self::Batch(Lazy(role)) if role.options.instance.zk.is_none() => Threads::HalfOfTheCores,
            // With fewer threads, thousands of returning agents would delay a failover.
            Self::Master(_)
            | Self::Batch(_)
            | Self::Marathon(_)
            | Self::Docker(_)
            | Self::HaproxyGen(_)
            | Self::Dns(_)
            | Self::Demo(_) => Threads::AllCores,
            _ => Threads::One,
        }
    }

    /// Runs a launcher, if this is one. A launcher forks, which only a process of one thread may do.
    pub(crate) fn run_without_runtime(&self) -> Option<ExitCode> {
        let Self::Launcher(Lazy(role)) = self else { return None };
        Some(daemons::launcher(role))
    }
}

/// Runs the programs that an agent starts in a task, if the arguments name one. They read no settings.
pub(crate) fn run_in_task(arguments: &[OsString]) -> Option<ExitCode> {
    let command = arguments.get(1)?;
    if command == agent_executor::MOUNTED {
        // It becomes a task's program, whose environment says nothing of this one's settings.
        return Some(daemons::mounted(&arguments[2..]));
    }
    // It enters a task's namespaces, which only a process of one thread may do.
    (command == agent_executor::exec::COMMAND).then(agent_executor::exec::run)
}

pub(crate) async fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::Control(Lazy(options)) => Box::pin(control_machine::run(*options)).await,
        Command::Setup(Lazy(action)) => Box::pin(setup_command::run(*action)).await,
        Command::Machine(Lazy(action)) => Box::pin(setup::machine::run(action)).await.map(|()| ExitCode::SUCCESS),
        Command::Master(Lazy(options)) => daemons::master(options).await,
        Command::Agent(Lazy(role)) => daemons::agent(role).await,
        Command::Marathon(Lazy(role)) => daemons::marathon(role).await,
        Command::Batch(Lazy(role)) => daemons::batch(role).await,
        Command::Docker(Lazy(role)) => daemons::docker(role).await,
        Command::DockerNode(Lazy(role)) => daemons::docker_node(role).await,
        Command::HaproxyGen(Lazy(role)) => daemons::haproxy_gen(role).await,
        Command::Dns(Lazy(role)) => daemons::dns(role).await,
        Command::Executor(Lazy(role)) => daemons::executor(role).await,
        Command::AgentNetwork(Lazy(role)) => daemons::agent_network(role).await,
        Command::Launcher(Lazy(role)) => Ok(daemons::launcher(&role)),
        Command::Demo(Lazy(options)) => demo::run(options).await,
        Command::Up(Lazy(options)) => up::run(options).await,
        Command::Pilot(Lazy(options)) => batch_pilot::run(options).await,
        Command::PilotAgent(Lazy(options)) => batch_pilot::agent::run(options).await,
        Command::TestWorld => test_world::run(),
        Command::DemoService => demo::serve().await,
        Command::Backup(Lazy(action)) => backup::run(*action).await,
    }
}

/// Whether this cause of a failure means that a server's command was used wrongly.
pub(crate) fn is_usage(cause: &(dyn std::error::Error + 'static)) -> bool {
    matches!(cause.downcast_ref(), Some(control::Error::Usage(_)))
}
