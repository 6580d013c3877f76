//! The time of one call of Slurm's commands on eight agents, against that of `true` in the same run.

use crate::harness::{
    clusters::{self, size},
    figures::{Figures, median},
};
use anyhow::{Result, ensure};
use e2e::{cluster::running::Running, roles::batch::Batch};
use serde_json::json;
use std::path::Path;
use tokio::process::Command;

/// The jobs that `squeue` lists.
const LISTED: usize = size(10_000);

/// So many of them are submitted with `sbatch`.
const SUBMITTED: usize = size(1000);

/// Calls of the other commands.
const CALLS: usize = 21;

pub(crate) async fn run(figures: &Figures) -> Result<()> {
    let mut plan = clusters::plan(8, "cpus:8;mem:4096");
    for (number, flags) in (1..).zip(&mut plan.agents) {
        flags.push(format!("--hostname=127.0.0.{number}"));
    }
    let cluster = plan.start().await?;
    let batch = Batch::start(&cluster).await?;
    let wait = format!("'{}' job submit -W -- true", cluster.binary().display());
    let calls = [
        ("floor", "env", "/bin/true", CALLS),
        ("submit_and_wait", "env", &wait, CALLS),
        ("sbatch_and_wait", "env", "sbatch -W --wrap true", CALLS),
        ("step", "salloc", "srun true", CALLS),
        ("gang_of_64", "env", "srun -N 8 -n 64 true", CALLS),
        ("sbatch", "env", "sbatch --hold --wrap true", SUBMITTED),
    ];
    for (figure, around, line, count) in calls {
        figures.print(figure, milliseconds(&batch, cluster.home(), around, line, count).await?, "ms");
    }
    for _ in SUBMITTED..LISTED {
        batch.api.post("/v1/jobs", &json!({"command": ["true"], "held": true})).await?;
    }
    figures.print("squeue_of_10000", milliseconds(&batch, cluster.home(), "env", "squeue", CALLS).await?, "ms");
    Ok(())
}

/// The median time of a line, in a shell that the program `around` starts.
pub(super) async fn milliseconds(
    batch: &Batch,
    directory: &Path,
    around: &str,
    line: &str,
    count: usize,
) -> Result<f64> {
    let script = format!("for _ in {{0..{count}}}; do {line} >/dev/null || exit; echo $EPOCHREALTIME; done");
    let mut command = Command::new(around);
    command.env("PATH", format!("{}:/usr/bin:/bin", batch.links.display())).env("LC_ALL", "C");
    let output = command
        .env("PROFFER_BATCH", &batch.api.address)
        .current_dir(directory)
        .args(["bash", "-c", &script])
        .output()
        .await?;
    ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    let ends: Vec<f64> = String::from_utf8(output.stdout)?.lines().map(str::parse).collect::<Result<_, _>>()?;
    Ok(median(&mut ends.windows(2).map(|pair| (pair[1] - pair[0]) * 1000.0).collect::<Vec<_>>()))
}
