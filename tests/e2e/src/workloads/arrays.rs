//! Many runs of `true` with one CPU each, through the commands that users type.

use crate::{
    cluster::{Cluster, auth::logins_below, running::Running},
    roles::batch::Batch,
};
use anyhow::{Context, Result, ensure};
use std::{path::Path, process::Stdio};
use tokio::process::Command;

/// A command that runs many short processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Array {
    /// `proffer job submit --array`.
    JobSubmit,
    /// `sbatch --array --wrap true`.
    Sbatch,
    /// `proffer map -- true`.
    Map,
}

impl Array {
    /// Starts the batch framework, with Slurm's commands only if this command needs them.
    pub async fn start_batch(self, cluster: &Cluster) -> Result<Batch> {
        match self {
            Self::Sbatch => Batch::start(cluster).await,
            Self::JobSubmit | Self::Map => Batch::start_without_links(cluster).await,
        }
    }

    /// Runs so many elements as the administrator, and waits until all have succeeded. `prefix` is a program
    /// with its arguments that starts the command, or empty.
    pub async fn run(self, cluster: &Cluster, batch: &Batch, elements: usize, prefix: &[String]) -> Result<()> {
        self.run_in(cluster.home(), (cluster, batch), elements, prefix).await
    }

    /// The same in a directory, where `sbatch` leaves its output files.
    pub async fn run_in(
        self,
        directory: &Path,
        (cluster, batch): (&Cluster, &Batch),
        elements: usize,
        prefix: &[String],
    ) -> Result<()> {
        let (program, arguments) = match self {
            Self::JobSubmit => (cluster.binary().to_owned(), format!("job submit --wait --array 1-{elements} -- true")),
            Self::Sbatch => (batch.links.join("sbatch"), format!("--wait --array 1-{elements} --wrap true")),
            Self::Map => (cluster.binary().to_owned(), format!("map --cpus 1 -- true :::{}", " y".repeat(elements))),
        };
        let words = [prefix, &[program.display().to_string()]].concat();
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).args(arguments.split(' ')).current_dir(directory).envs(cluster.auth.environment());
        command.env("PROFFER_MASTER", &cluster.address).env("PROFFER_BATCH", &batch.api.address);
        command.envs([logins_below(cluster.home())]).stdin(Stdio::null()).kill_on_drop(true);
        let output = command.output().await.with_context(|| format!("start {}", words[0]))?;
        ensure!(output.status.success(), "{self:?}: {}: {}", output.status, String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}
