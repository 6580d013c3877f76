//! The commands that start a long-running process: master, agent, frameworks, haproxy-gen, DNS server and executor.

use anyhow::Result;
use clap::{Args, Subcommand};
use cli_commands::{admin::agent as agent_actions, docker};
use proffer_client::exit::Usage;
use proffer_server::{readiness, telemetry::LogOptions};
use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

/// What `master` takes.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct MasterRole {
    #[command(subcommand)]
    action: Option<MasterAction>,
    #[command(flatten)]
    pub(crate) options: master::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What is done to masters that do not run.
#[derive(Debug, Subcommand)]
enum MasterAction {
    /// Replace a lost registry, so that the masters accept the cluster's agents and tasks again.
    Adopt(master::Adopt),
}

/// What `agent` takes.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct AgentRole {
    #[command(subcommand)]
    action: Option<AgentAction>,
    #[command(flatten)]
    pub(crate) options: agent::Options,
    #[command(flatten)]
    log: LogOptions,
}

#[derive(Debug, Subcommand)]
enum AgentAction {
    #[command(flatten)]
    Client(agent_actions::Action),
    /// Prepare the work directory of a stopped agent for a rollback to version 0.1.
    Downgrade(agent::journal::Downgrade),
}

/// What `agent-network` takes.
#[derive(Debug, Args)]
pub(crate) struct AgentNetworkRole {
    #[command(flatten)]
    options: agent_network::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What `marathon` takes.
#[derive(Debug, Args)]
pub(crate) struct MarathonRole {
    #[command(flatten)]
    pub(crate) options: marathon_lite::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What `batch` takes.
#[derive(Debug, Args)]
pub(crate) struct BatchRole {
    #[command(flatten)]
    pub(crate) options: batch::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What `docker` takes.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct DockerRole {
    #[command(subcommand)]
    action: Option<docker::Action>,
    #[command(flatten)]
    pub(crate) options: docker_front::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What `haproxy-gen` takes.
#[derive(Debug, Args)]
pub(crate) struct HaproxyGenRole {
    #[command(flatten)]
    pub(crate) options: haproxy_gen::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What `dns` takes.
#[derive(Debug, Args)]
pub(crate) struct DnsRole {
    #[command(flatten)]
    pub(crate) options: haproxy_gen_dns::Options,
    #[command(flatten)]
    log: LogOptions,
}

/// What `executor` and `docker-node` take.
#[derive(Debug, Args)]
pub(crate) struct ExecutorRole {
    #[command(flatten)]
    log: LogOptions,
}

/// What `launcher` takes.
#[derive(Debug, Args)]
pub(crate) struct LauncherRole {
    /// The executor's directory.
    #[arg(long)]
    directory: PathBuf,
    /// How to isolate tasks from each other.
    #[arg(long, default_value = "auto")]
    isolation: agent_executor::isolation::Choice,
    #[command(flatten)]
    log: LogOptions,
}

fn on_started(server: &str, address: SocketAddr) {
    tracing::info!(%address, "{server} listens");
    readiness::set_started();
}

/// Runs a master until it is asked to stop, or begins a registry for masters.
pub(crate) async fn master(role: Box<MasterRole>) -> Result<ExitCode> {
    if let Some(MasterAction::Adopt(adopt)) = role.action {
        let cluster = adopt.cluster.clone();
        let above = master::adopt(adopt).await?;
        println!("created a new registry for cluster {cluster}, with epochs above {above}; start its masters now");
        return Ok(ExitCode::SUCCESS);
    }
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    match master::run(role.options, stop, |address| on_started("the master", address)).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_usage() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Runs an agent until it is asked to stop, or does something to agents of the cluster.
pub(crate) async fn agent(role: Box<AgentRole>) -> Result<ExitCode> {
    match role.action {
        Some(AgentAction::Client(action)) => return agent_actions::run(action).await,
        Some(AgentAction::Downgrade(downgrade)) => {
            eprintln!("{}", downgrade.run()?);
            return Ok(ExitCode::SUCCESS);
        }
        None => {}
    }
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    match agent::run(role.options, stop).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_final() => Ok(proffer_client::exit::ended(&error)),
        Err(error) if error.is_misuse() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Runs an agent's resolver and proxy, until the agent stops or replaces them.
pub(crate) async fn agent_network(role: Box<AgentNetworkRole>) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal_except_hangup()?;
    Box::pin(agent_network::run(role.options, stop)).await?;
    Ok(ExitCode::SUCCESS)
}

/// Runs services, until it is asked to stop.
pub(crate) async fn marathon(role: Box<MarathonRole>) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    let ready = |address| on_started("marathon-lite", address);
    match Box::pin(marathon_lite::run(role.options, stop, ready)).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_usage() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Runs batch jobs, until it is asked to stop.
pub(crate) async fn batch(role: Box<BatchRole>) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    let ready = |address| on_started("the batch framework", address);
    match batch::run(role.options, stop, ready).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_usage() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Serves Docker's API until it is asked to stop, or connects clients to it.
pub(crate) async fn docker(role: Box<DockerRole>) -> Result<ExitCode> {
    if let Some(action) = role.action {
        return docker::run(action).await;
    }
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    let ready = |address| on_started("the Docker front", address);
    match Box::pin(docker_front::run(role.options, stop, ready)).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_usage() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Runs the Docker front's executor until its agent shuts it down.
pub(crate) async fn docker_node(role: ExecutorRole) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    match Box::pin(docker_front::node::run()).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Routes traffic to services, until it is asked to stop.
pub(crate) async fn haproxy_gen(role: Box<HaproxyGenRole>) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = match role.options.is_daemon() {
        true => proffer_server::shutdown::on_signal_except_hangup()?,
        false => proffer_server::shutdown::on_signal()?,
    };
    let ready = |address| on_started("haproxy-gen", address);
    match Box::pin(haproxy_gen::run(role.options, stop, ready)).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_usage() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Gives what runs names, until it is asked to stop.
pub(crate) async fn dns(role: Box<DnsRole>) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    let ready = |bound: haproxy_gen_dns::Bound| {
        tracing::info!(dns = %bound.dns, http = %bound.http, "names are served");
        readiness::set_started();
    };
    match Box::pin(haproxy_gen_dns::run(role.options, stop, ready)).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is_usage() => Ok(proffer_client::exit::usage(&error)),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Runs the built-in executor until its agent shuts it down.
pub(crate) async fn executor(role: ExecutorRole) -> Result<ExitCode> {
    proffer_server::telemetry::begin(&role.log).map_err(|error| Usage(proffer_client::exit::chain(&error)))?;
    let options = match agent_executor::Options::from_environment() {
        Ok(options) => options,
        Err(error) => return Ok(proffer_client::exit::usage(&error)),
    };
    match agent_executor::run(options).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}

/// Becomes the program of a task that finds directories at absolute paths.
pub(crate) fn mounted(arguments: &[std::ffi::OsString]) -> ExitCode {
    let arguments: Vec<String> = arguments.iter().map(|argument| argument.to_string_lossy().into_owned()).collect();
    match agent_executor::mounted(&arguments) {
        Ok(never) => match never {},
        Err(error) => proffer_client::exit::failed(&error),
    }
}

/// Runs a launcher until nobody needs it.
pub(crate) fn launcher(role: &LauncherRole) -> ExitCode {
    if let Err(error) = proffer_server::telemetry::begin(&role.log) {
        return proffer_client::exit::usage(&error);
    }
    use batch_steps::forked::{prepare, run};
    agent_executor::BuiltIn { prepare, run }.register();
    match agent_executor::launcher(&role.directory, role.isolation) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => proffer_client::exit::failed(&error),
    }
}
