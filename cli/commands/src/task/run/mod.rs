//! `proffer run`.

pub(crate) mod environment;
mod follow;
mod input;
mod left_files;
mod placement;
mod scheduler;
pub(crate) mod tasks;

use crate::{interrupts::Interrupts, lookup::find_agents, master_option::MasterOption, task::directory};
use anyhow::Result;
use clap::Args;
use environment::{DockerOption, Network, Variable, Volume};
use placement::Placement;
use proffer_framework::{
    AgentId, Framework, Handle,
    constraints::{Constraint, OfferConstraints, Predicate, Selector},
    placement::Strategy,
};
use scheduler::RunScheduler;
use std::{os::fd::AsFd, process::ExitCode, time::Duration};
use tokio::{sync::mpsc, task::LocalSet};

/// How long a master may take to answer at first.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// What `run` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    pub(crate) master: MasterOption,
    /// Task name for `logs` and `kill`. Default: derived from the command.
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Pass the standard input to the command. A container needs sh, mkfifo and cat for that.
    #[arg(short, long)]
    pub(crate) interactive: bool,
    /// Run in the current directory, which the agent must have on a shared disk. Default: in the task's sandbox.
    #[arg(long)]
    pub(crate) here: bool,
    /// Run on this agent, given by hostname or id.
    #[arg(long)]
    pub(crate) agent: Option<String>,
    /// Number of instances.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) instances: u32,
    /// Which agents to choose: spread, binpack (the fullest) or random. Default: fill the offers as they come.
    #[arg(long, value_name = "NAME")]
    pub(crate) strategy: Option<Strategy>,
    /// Run in a Docker container of this image.
    #[arg(long, value_name = "IMAGE")]
    pub(crate) docker: Option<String>,
    /// CPUs.
    #[arg(long, default_value_t = 0.1, allow_negative_numbers = true)]
    pub(crate) cpus: f64,
    /// Memory, in MiB or with a unit, as in 2G.
    #[arg(long, default_value_t = 32.0, allow_negative_numbers = true, value_parser = tasks::mebibytes)]
    pub(crate) mem: f64,
    /// Disk space, in MiB or with a unit.
    #[arg(long, default_value_t = 0.0, allow_negative_numbers = true, value_parser = tasks::mebibytes)]
    pub(crate) disk: f64,
    /// GPUs.
    #[arg(long, default_value_t = 0.0, allow_negative_numbers = true)]
    pub(crate) gpus: f64,
    /// Environment variable, as NAME=VALUE.
    #[arg(short, long = "env", value_name = "NAME=VALUE")]
    pub(crate) environment: Vec<Variable>,
    /// Container network: host, bridge, none, or the name of a Docker network.
    #[arg(long, default_value = "host", requires = "docker")]
    pub(crate) network: Network,
    /// Container mount, as SOURCE:PATH or SOURCE:PATH:ro.
    #[arg(long = "volume", value_name = "SOURCE:PATH", requires = "docker")]
    pub(crate) volumes: Vec<Volume>,
    /// Option of `docker run`, such as shm-size=1g.
    #[arg(long = "docker-option", value_name = "NAME=VALUE", requires = "docker")]
    pub(crate) docker_options: Vec<DockerOption>,
    /// Maximum number of processes and threads. 0: unlimited. Default: the agent's setting.
    #[arg(long, value_name = "COUNT")]
    pub(crate) pids_max: Option<u32>,
    /// Role to run in. Default: the first role in your permissions, otherwise the role *.
    #[arg(long)]
    pub(crate) role: Option<String>,
    /// User to run as. Default: your Unix user on a secured cluster, otherwise the agent's user.
    #[arg(long)]
    pub(crate) user: Option<String>,
    /// Run the command in a shell.
    #[arg(long)]
    pub(crate) shell: bool,
    /// Time between SIGTERM and SIGKILL.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub(crate) kill_grace: Option<Duration>,
    /// Time limit. Default: none.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub(crate) timeout: Option<Duration>,
    /// Command. With --docker, the default is the image's own command.
    #[arg(trailing_var_arg = true, required_unless_present = "docker")]
    pub(crate) command: Vec<String>,
}

pub(crate) async fn run(options: Box<Options>) -> Result<ExitCode> {
    let tasks = tasks::describe(&options)?;
    let name = options.name.clone().unwrap_or_else(|| tasks::title(&options));
    let mut builder = Framework::builder(format!("run {name}"))
        .skip_reservations()
        .failover_timeout(framework_map::FAILOVER)
        .connect_timeout(CONNECT_TIMEOUT);
    for master in options.master.masters.iter() {
        builder = builder.master(master.as_str());
    }
    options.master.await_leader().await?;
    if let Some(image) = &options.docker {
        crate::docker::api::warn_of_own_image(&options.master.operator(), image).await;
    }
    let role = crate::security::role_or_own(options.role.clone(), &options.master).await;
    if let Some(role) = &role {
        builder = builder.roles([role]);
    }
    let mut placement = Placement::new(options.strategy, uuid::Uuid::new_v4().as_u64_pair().0);
    if let Some(name) = &options.agent {
        let agent = find_agents(&mut options.master.operator(), std::slice::from_ref(name)).await?.remove(0);
        builder =
            builder.constraints(role.as_deref().unwrap_or("*"), only_host(agent.info.unwrap_or_default().hostname));
        placement.only_agent = Some(AgentId::new(agent.id)?);
    }
    if !options.interactive && input::is_provided(std::io::stdin().as_fd()) {
        eprintln!("proffer: the command does not get your standard input; add -i to pass it on");
    }
    let framework = builder.build()?;
    let handle = framework.handle();
    let signals = Interrupts::listen()?;
    let (interrupts, interrupted) = mpsc::channel(4);
    let mut scheduler =
        RunScheduler::new(tasks, placement, options.master.operator(), handle.clone(), interrupted, &options);
    let listening = tokio::spawn(interrupt(handle, signals, interrupts));
    let ended = LocalSet::new().run_until(framework.run(&mut scheduler)).await;
    listening.abort();
    match ended {
        // The tasks' result stands, and the failover timeout removes the framework.
        Err(error @ proffer_framework::Error::TeardownUnconfirmed(_)) => eprintln!("proffer: warning: {error}"),
        Err(proffer_framework::Error::Removed(_)) => return Err(framework_map::Error::Removed.into()),
        ended => drop(ended?),
    }
    if let Some(task) = left_files::first_task(options.master.operator(), scheduler.sandboxes()).await {
        directory::note_left_files(&task);
    }
    scheduler.exit_code()
}

/// With these constraints, the master offers no other machine, and explains a wait with this one.
fn only_host(hostname: String) -> OfferConstraints {
    let constraint = Constraint { selector: Selector::Hostname, predicate: Predicate::Equals(hostname) };
    OfferConstraints { groups: vec![vec![constraint]], ..OfferConstraints::default() }
}

/// The first Ctrl-C, or another request to end, kills the tasks and waits for them; after the second nobody waits.
async fn interrupt(handle: Handle, mut signals: Interrupts, interrupts: mpsc::Sender<()>) {
    loop {
        signals.next().await;
        if interrupts.try_send(()).is_err() {
            return;
        }
        handle.wake();
    }
}
