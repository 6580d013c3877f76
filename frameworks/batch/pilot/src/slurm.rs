//! Runs the commands of the real Slurm.

use super::{name::Name, sizes::SINFO_FORMAT};
use anyhow::{Context, Result, anyhow, ensure};
use batch_api::policy::Time;
use std::{
    ffi::OsString,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use tokio::{io::AsyncWriteExt, process::Command, time::timeout};

/// The longest wait for a command. Slurm's own retries end earlier.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(180);

/// The starts of the names of variables that belong to Slurm, to a job of it, or to Proffer.
const PREFIXES: [&str; 9] =
    ["SLURM", "SBATCH_", "SRUN_", "SALLOC_", "SQUEUE_", "SINFO_", "SCANCEL_", "PMI", "PROFFER_"];

/// The variables among them that tell how to reach Slurm, and a user's defaults for it.
const KEPT: [&str; 12] = [
    "SLURM_CONF",
    "SLURM_CONF_SERVER",
    "SLURM_JWT",
    "SLURM_CLUSTERS",
    "SBATCH_CLUSTERS",
    "SBATCH_CONSTRAINT",
    "SBATCH_EXCLUSIVE",
    "SBATCH_WCKEY",
    "SBATCH_ACCOUNT",
    "SBATCH_PARTITION",
    "SBATCH_QOS",
    "SBATCH_RESERVATION",
];

/// A pilot in Slurm's queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Job {
    pub(super) id: u64,
    pub(super) name: Name,
    /// Slurm's reason for which it waits. None once it has its node.
    pub(super) waits_for: Option<String>,
}

/// The variables of this process that belong to Slurm or Proffer.
pub(super) fn variables() -> impl Iterator<Item = OsString> {
    let is_named = |name: &OsString| PREFIXES.iter().any(|start| name.as_encoded_bytes().starts_with(start.as_bytes()));
    std::env::vars_os().map(|(name, _)| name).filter(is_named)
}

/// The first command of this name in `PATH` that is not a link to Proffer.
fn find(name: &str) -> Result<PathBuf> {
    let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    let own = identity(Path::new("/proc/self/exe"));
    let is_real = |path: &PathBuf| {
        let target = path.canonicalize().unwrap_or_default();
        target.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
            && identity(&target) != own
            && !target.file_name().is_some_and(|file| file.as_encoded_bytes().starts_with(b"proffer"))
    };
    let directories = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&directories).map(|directory| directory.join(name)).find(is_real);
    found.with_context(|| format!("PATH has no {name} of a real Slurm; run this on a login node of the Slurm cluster"))
}

/// Runs a command with this input, and returns its output.
async fn run(name: &str, arguments: &[String], input: &str) -> Result<String> {
    let mut command = Command::new(find(name)?);
    // Slurm would store Proffer's tokens with the job, and the other variables would change what the command does.
    for variable in variables().filter(|variable| !KEPT.iter().any(|kept| variable == kept)) {
        command.env_remove(variable);
    }
    // Only sbatch reads the first name, and the pilots must be looked for where they were sent.
    command.envs(std::env::var_os("SBATCH_CLUSTERS").map(|cluster| ("SLURM_CLUSTERS", cluster)));
    // In its own process group, the command is not interrupted by Ctrl-C.
    command.args(arguments).process_group(0).kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("cannot run {name}"))?;
    let finished = async {
        if let Some(mut stdin) = child.stdin.take() {
            // A command that refuses its options does not read its input, and says why below.
            let _ = stdin.write_all(input.as_bytes()).await;
        }
        child.wait_with_output().await
    };
    let late = |_| anyhow!("{name} did not answer within {} s", COMMAND_TIMEOUT.as_secs());
    let output = timeout(COMMAND_TIMEOUT, finished).await.map_err(late)??;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{name} failed: {}", said.split_whitespace().collect::<Vec<_>>().join(" "));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// This user's pilots with that prefix, the oldest first.
pub(super) async fn jobs(prefix: &str) -> Result<Vec<Job>> {
    let user = format!("--user={}", nix::unistd::getuid());
    let arguments = ["--noheader", "--all", &user, "--format=%i|%T|%j|%r"].map(str::to_owned);
    let job = |line: &str| {
        let fields: Vec<&str> = line.trim().splitn(4, '|').collect();
        let [id, state, name, reason] = fields[..] else { return None };
        let waits_for = ["PENDING", "CONFIGURING"].contains(&state).then(|| reason.to_owned());
        Some(Job { id: id.parse().ok()?, name: Name::parse(prefix, name)?, waits_for })
    };
    let mut jobs: Vec<Job> = run("squeue", &arguments, "").await?.lines().filter_map(job).collect();
    jobs.sort_by_key(|job| job.id);
    Ok(jobs)
}

/// One line for each node of these partitions, or of all.
pub(super) async fn nodes(partitions: Option<&str>) -> Result<String> {
    let mut arguments = vec!["--noheader".to_owned(), "--Node".to_owned(), format!("--format={SINFO_FORMAT}")];
    arguments.extend(partitions.map(|list| format!("--partition={list}")));
    run("sinfo", &arguments, "").await
}

/// Submits a script, and returns the job's number.
pub(super) async fn submit(options: &[String], script: &str) -> Result<u64> {
    let output = run("sbatch", &[&["--parsable".to_owned()], options].concat(), script).await?;
    // A site's wrapper may print more than the number.
    let id = output.lines().rev().find_map(|line| line.split(';').next()?.trim().parse().ok());
    id.with_context(|| format!("sbatch printed no job number: {:.200}", output.trim()))
}

/// Checks that Slurm would accept a job with these options.
pub(super) async fn test(options: &[String]) -> Result<()> {
    run("sbatch", &[&["--test-only".to_owned()], options].concat(), "#!/bin/sh\ntrue\n").await.map(drop)
}

/// Cancels jobs. With `only_pending`, those that have started meanwhile keep running.
pub(super) async fn cancel(jobs: &[u64], only_pending: bool) -> Result<()> {
    if jobs.is_empty() {
        return Ok(());
    }
    let mut arguments = vec!["--quiet".to_owned()];
    arguments.extend(only_pending.then(|| "--state=PENDING".to_owned()));
    arguments.extend(jobs.iter().map(u64::to_string));
    run("scancel", &arguments, "").await.map(drop)
}

/// The seconds until a running job reaches its time limit.
pub(super) async fn seconds_left(job: u64) -> Result<u64> {
    let arguments = ["--noheader".to_owned(), format!("--jobs={job}"), "--format=%L".to_owned()];
    Ok(run("squeue", &arguments, "").await?.parse::<Time>()?.0)
}
