//! `proffer pilot`: runs agents as jobs of a real Slurm while jobs wait for machines.
//!
//! The command stores nothing. It recognises its pilots by their names in Slurm's queue, among the agents and among the
//! tokens, so it can continue after a crash. `pool` decides, `supervisor` acts, and `agent` runs on Slurm's nodes.

mod accepted;
pub mod agent;
mod cluster;
mod name;
mod pool;
mod sbatch_options;
mod sizes;
mod slurm;
mod submission;
mod supervisor;

use anyhow::{Context, Result};
use batch_api::{
    pilots::{OWNER_ATTRIBUTE, PILOTS_MAX, USER_ATTRIBUTE},
    policy::Time,
};
use batch_commands::BatchOption;
use clap::{Args, value_parser};
use proffer_client::exit::Usage;
use proffer_process::shutdown::Requests;
use proto_types::resources::parse_attributes;
use std::{io::Write, path::PathBuf, process::ExitCode, time::Duration};
use supervisor::Supervisor;
use tokio::sync::watch;

/// What `pilot` takes.
#[derive(Debug, Args)]
pub struct Options {
    /// Maximum number of pilots, running or queued. Each is one job on one of Slurm's nodes.
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u16).range(1..=PILOTS_MAX as i64))]
    max_nodes: u16,
    /// Time limit of each pilot, such as 4h or 4:00:00. Only jobs with a shorter time limit run on pilots.
    #[arg(long, value_name = "TIME", value_parser = allocation_seconds)]
    time: u64,
    /// Stop a pilot that has been idle for this time.
    #[arg(long, value_name = "TIME", default_value = "1min", value_parser = pause)]
    idle: Duration,
    /// Maximum number of CPUs per pilot. Default: those of a node.
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u64).range(1..))]
    max_cpus: Option<u64>,
    /// Maximum memory for jobs per pilot. Default: nearly all memory of a node.
    #[arg(long, value_name = "MIB", value_parser = value_parser!(u64).range(1..))]
    max_mem: Option<u64>,
    /// Maximum number of GPUs per pilot. Default: those of a node.
    #[arg(long, value_name = "COUNT")]
    max_gpus: Option<u64>,
    /// Slurm's type of GPU to request, such as a100. Default: any.
    #[arg(long, value_name = "TYPE")]
    gpu_type: Option<String>,
    /// Attributes of the pilots' agents, such as `partition:site;ssd:yes`.
    #[arg(long, value_name = "ATTRIBUTES", default_value = "", value_parser = attributes)]
    attributes: String,
    /// User whose jobs the pilots run, on a cluster that gives each user a Unix id. These jobs run as you. Default: you.
    #[arg(long, value_name = "USER", value_parser = owner)]
    owner: Option<String>,
    /// Name of this group of pilots. To run the command several times at once, give each its own name.
    #[arg(long, value_name = "NAME", default_value = "default")]
    name: String,
    /// Directory for the pilots' logs, which Slurm's nodes must reach. Default: ~/.local/state/proffer/pilots.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Path of the proffer program on Slurm's nodes. Default: the same as here.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Addresses at which Slurm's nodes reach the masters, separated by commas. Default: those that the masters advertise.
    #[arg(long, value_name = "HOST:PORT")]
    agent_master: Option<String>,
    /// Interval between checks of both queues.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = pause)]
    interval: Duration,
    #[command(flatten)]
    batch: BatchOption,
    /// Options for Slurm's sbatch, such as -p PARTITION or -A ACCOUNT.
    #[arg(last = true, value_name = "SBATCH_OPTION")]
    sbatch: Vec<String>,
}

pub async fn run(options: Box<Options>) -> Result<ExitCode> {
    sbatch_options::check(&options.sbatch).map_err(usage)?;
    let supervisor = Supervisor::start(*options).await?;
    let mut interrupts = Requests::of_user().context("cannot listen for signals")?;
    let (stop, is_stopping) = watch::channel(false);
    let second_interrupt = async {
        interrupts.next().await;
        say("stopping the pilots; running jobs finish first. Press Ctrl-C again to stop waiting");
        stop.send_replace(true);
        interrupts.next().await;
    };
    tokio::select! {
        ended = Box::pin(supervisor.run(is_stopping)) => ended.map(|()| ExitCode::SUCCESS),
        () = second_interrupt => anyhow::bail!("pilots may be left; `squeue` lists them, and this command takes them over"),
    }
}

fn usage(message: impl Into<String>) -> anyhow::Error {
    Usage(message.into()).into()
}

/// Prints a line of the log. The pilots must also be stopped after the terminal has closed, so errors are ignored.
fn say(text: &str) {
    let time = proffer_client::datetime::show(proffer_client::datetime::now());
    let _ = writeln!(std::io::stderr(), "{time} {}", proffer_client::printable::line(text, 2000));
}

/// Slurm counts whole minutes.
fn allocation_seconds(text: &str) -> Result<u64, String> {
    match text.parse::<Time>().map_err(|_| "write a time such as 4h, 1:30:00 or 2-00:00:00")? {
        Time(0..60) => Err("must be at least one minute".to_owned()),
        Time(seconds) => Ok(seconds.next_multiple_of(60)),
    }
}

fn pause(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|why| why.to_string())?;
    if (1..=86_400).contains(&time.as_secs()) { Ok(time) } else { Err("must be between 1s and 1day".to_owned()) }
}

fn attributes(text: &str) -> Result<String, String> {
    let all = parse_attributes(text).map_err(|why| why.to_string())?;
    let own = [agent::KEY_ATTRIBUTE, agent::END_ATTRIBUTE, USER_ATTRIBUTE, OWNER_ATTRIBUTE];
    match all.0.iter().find(|one| own.contains(&one.name.as_str())) {
        Some(own) => Err(format!("pilots set the attribute {} themselves", own.name)),
        None => Ok(text.to_owned()),
    }
}

fn owner(text: &str) -> Result<String, String> {
    let is_name = !text.trim().is_empty() && !text.contains(';');
    if is_name { Ok(text.trim().to_owned()) } else { Err("write the name of one user".to_owned()) }
}
