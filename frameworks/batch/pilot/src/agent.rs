//! `proffer pilot-agent`: runs an agent with the resources of the Slurm job in which it is started.

use super::{say, slurm};
use anyhow::{Context, Result, ensure};
use clap::Args;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_client::datetime;
use proffer_os::temporary_directory::TemporaryDirectory;
use proffer_process::shutdown::Requests;
use std::{path::Path, process::ExitCode, time::Duration};
use tokio::{process::Command, time::timeout};

/// The attribute with the key of the pilot's name.
pub(super) const KEY_ATTRIBUTE: &str = "pilot";

/// The attribute from which the master plans the agent's maintenance, in seconds since 1970.
pub(super) const END_ATTRIBUTE: &str = "pilot_ends";

/// The variable with the agent's join token. Other users of a node could read an argument.
pub(super) const TOKEN_VARIABLE: &str = "PROFFER_AGENT_JOIN";

/// The variables in which Slurm lists a job's GPUs.
const GPU_VARIABLES: [&str; 3] = ["CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL"];

/// The exit code of an agent that was removed from the cluster, which is how idle pilots end.
const REMOVED: i32 = 3;

/// The longest wait for `squeue`, which a node may not be able to use.
const SQUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// What `pilot-agent` takes.
#[derive(Debug, Args)]
pub struct Options {
    /// Addresses of the masters.
    #[arg(long)]
    master: String,
    /// Attributes of the agent.
    #[arg(long)]
    attributes: String,
    /// Memory for jobs, in MiB.
    #[arg(long)]
    mem: u64,
    /// Requested time limit of the allocation.
    #[arg(long)]
    seconds: u64,
}

/// The seconds between the agent's maintenance and the end of its allocation. They cover the grace period of a job at its
/// time limit, the agent's own stop, and clocks that differ.
pub(super) fn margin(allocation_seconds: u64) -> u64 {
    (allocation_seconds / 10).clamp(15, 120)
}

pub async fn run(options: Options) -> Result<ExitCode> {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let (job, cpus) =
        number("SLURM_JOB_ID").zip(number("SLURM_CPUS_ON_NODE")).context("this command only runs in a job of Slurm")?;
    let started = datetime::now() / 1000;
    // A prolog may have used some of the time, and --time-min may have shortened it.
    let left = timeout(SQUEUE_TIMEOUT, slurm::seconds_left(job)).await.ok().and_then(Result::ok);
    let end = started + left.unwrap_or(options.seconds);
    let margin = margin(options.seconds);
    let mut interrupts = Requests::of_user()?;
    let directory = TemporaryDirectory::new("proffer-pilot-").context("cannot write to TMPDIR")?;
    let mut command = command(&options, job, cpus, end.saturating_sub(margin), directory.path())?;
    let mut agent = command.spawn().context("cannot start the agent")?;
    let last_moment = Duration::from_secs(end.saturating_sub(margin / 3).saturating_sub(datetime::now() / 1000));
    let why = tokio::select! {
        status = agent.wait() => {
            let status = status?;
            // The agent has said why, and the last line of the log should stay that one.
            return Ok(if status.success() || status.code() == Some(REMOVED) { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        _ = interrupts.next() => "Slurm is ending the pilot",
        () = tokio::time::sleep(last_moment) => "the allocation is about to end",
    };
    if let Some(pid) = agent.id().and_then(|pid| i32::try_from(pid).ok()) {
        kill(Pid::from_raw(pid), Signal::SIGTERM)?;
    }
    let status = agent.wait().await?;
    say(why);
    ensure!(status.success() || status.code() == Some(REMOVED), "{why}, and the agent ended with {status}");
    Ok(ExitCode::SUCCESS)
}

fn command(options: &Options, job: u64, cpus: u64, maintenance: u64, directory: &Path) -> Result<Command> {
    let gpus = gpus(|name| std::env::var(name).ok());
    // Several pilots may share a node.
    let port = 20_000 + job % 100 * 100;
    let resources = format!("cpus:{cpus};mem:{};gpus:{};ports:[{port}-{}]", options.mem, gpus.len(), port + 99);
    let attributes = format!("{};{END_ATTRIBUTE}:{maintenance}", options.attributes);
    let mut command = Command::new(proffer_os::program::own()?);
    // With control groups of their own, tasks would leave the limits and the accounting of Slurm's job.
    command.args(["agent", "--stop-tasks", "--isolation=posix", "--listen=127.0.0.1:0"]);
    command.args(["--master", &options.master, "--resources", &resources, "--attributes", &attributes]);
    command.arg("--gpu-devices").arg(if gpus.is_empty() { "none".to_owned() } else { gpus.join(",") });
    command.arg("--dir").arg(directory);
    // Proffer's jobs must not take themselves for a part of Slurm's job.
    for name in slurm::variables().filter(|name| name != TOKEN_VARIABLE).chain(GPU_VARIABLES.map(Into::into)) {
        command.env_remove(name);
    }
    Ok(command)
}

/// The GPUs of Slurm's job. Its list alone does not tell, because the job inherits the variables of the login node.
fn gpus(variable: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let count = variable("SLURM_GPUS_ON_NODE").and_then(|count| count.parse::<u16>().ok()).unwrap_or(0);
    match GPU_VARIABLES.into_iter().find_map(variable).filter(|list| list != "NoDevFiles") {
        Some(list) => list.split(',').take(count.into()).map(str::to_owned).collect(),
        // Slurm lists no GPUs if it does not know their device files.
        None => (0..count).map(|index| index.to_string()).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_agent_gets_only_the_gpus_that_slurm_has_assigned() {
        let with = |all: &[(&str, &str)]| {
            gpus(|name| all.iter().find(|(one, _)| *one == name).map(|(_, value)| (*value).to_owned())).join(",")
        };
        assert_eq!(with(&[("SLURM_GPUS_ON_NODE", "2"), ("CUDA_VISIBLE_DEVICES", "3,5")]), "3,5");
        assert_eq!(with(&[("SLURM_GPUS_ON_NODE", "2")]), "0,1");
        assert_eq!(with(&[("CUDA_VISIBLE_DEVICES", "0")]), "");
    }
}
