//! Short processes, two at a time, through the commands that users type, from the start of the command to its end.
//! Against `xargs -P2` and HyperQueue in the same run.

use crate::{
    floor::{hyperqueue::HyperQueue, xargs},
    harness::{
        clusters::{self, size},
        figures::Figures,
        stopwatch::{Stopwatch, Timing, print_medians},
    },
};
use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Plan, Security},
    workloads::arrays::Array,
};
use std::{fs::Permissions, os::unix::fs::PermissionsExt, process::Command};

const SLOTS: usize = 2;

/// Elements of `job submit`, of xargs and of HyperQueue.
const ELEMENTS: usize = size(5000);

/// Name, command and number of elements.
const ROWS: [(&str, Array, usize); 3] = [
    ("job_submit", Array::JobSubmit, ELEMENTS),
    ("sbatch", Array::Sbatch, size(2500)),
    ("map", Array::Map, size(2500)),
];

pub(crate) async fn run(figures: &Figures, peer: Option<HyperQueue>, runs: usize) -> Result<()> {
    let has_slurm = clusters::has_slurm()?;
    let rows = ROWS.into_iter().filter(|(_, array, _)| has_slurm || *array != Array::Sbatch);
    let mut rows: Vec<_> = rows.map(|row| (row, Vec::new())).collect();
    let mut floors = Vec::new();
    let mut peers = Vec::new();
    for _ in 0..runs {
        let stopwatch = Stopwatch::start()?;
        xargs::run(ELEMENTS, SLOTS)?;
        floors.push(stopwatch.stop(ELEMENTS)?);
        for ((_, array, elements), timings) in &mut rows {
            timings.push(measure(*array, *elements).await?);
        }
        if let Some(peer) = &peer {
            peers.push(peer.run(ELEMENTS, SLOTS)?);
        }
    }
    let floor = print_medians(figures, "floor", &floors);
    let print = |name: &str, timings: &[Timing]| {
        let rate = print_medians(figures, name, timings);
        figures.print(&format!("{name}_ratio_to_floor"), rate / floor, "1");
    };
    for ((name, ..), timings) in &rows {
        print(name, timings);
    }
    if let Some(peer) = peer {
        print(peer.name(), &peers);
    }
    Ok(())
}

async fn measure(array: Array, elements: usize) -> Result<Timing> {
    let cluster = clusters::plan(1, &format!("cpus:{SLOTS};mem:4096")).start().await?;
    let batch = array.start_batch(&cluster).await?;
    // After a first small array, the start of the cluster is over. HyperQueue runs one too.
    array.run(&cluster, &batch, SLOTS, &[]).await?;
    let stopwatch = Stopwatch::start()?;
    array.run(&cluster, &batch, elements, &[]).await?;
    let timing = stopwatch.stop(elements)?;
    drop(batch);
    clusters::end(cluster);
    Ok(timing)
}

/// The same commands on a secured cluster, in turns as `nobody` and under their owner's Unix id.
pub(crate) async fn run_with_unix_ids(figures: &Figures, runs: usize) -> Result<()> {
    // Tasks with their own /tmp cannot write to the machine's.
    let directory = tempfile::tempdir_in("/srv").context("make a directory in /srv, which needs root")?;
    for (name, array, elements) in ROWS {
        let mut timings = [Vec::new(), Vec::new()];
        for run in 0..runs {
            // Each goes first in turns, so that a machine that slows down favours neither.
            for index in [run % 2, 1 - run % 2] {
                let setting = ["shared", "separate"][index];
                let output = directory.path().join(format!("{name}-{run}-{setting}"));
                std::fs::create_dir(&output)?;
                [directory.path(), &output]
                    .iter()
                    .try_for_each(|path| std::fs::set_permissions(path, Permissions::from_mode(0o1777)))?;
                timings[index].push(measure_secured(array, elements, setting, &output).await?);
            }
        }
        let shared = print_medians(figures, &format!("{name}_shared"), &timings[0]);
        let separate = print_medians(figures, &format!("{name}_separate"), &timings[1]);
        figures.print(&format!("{name}_ratio_to_shared"), separate / shared, "1");
    }
    Ok(())
}

async fn measure_secured(array: Array, elements: usize, setting: &str, output: &std::path::Path) -> Result<Timing> {
    let plan = Plan { security: Security::Secured, ..clusters::plan(1, &format!("cpus:{SLOTS};mem:4096")) };
    let cluster = plan.start().await?;
    let mut command = Command::new(cluster.binary());
    command.args(["task-users", setting]).env("PROFFER_MASTER", &cluster.address).envs(cluster.auth.environment());
    let set = command.output()?;
    ensure!(set.status.success(), "{set:?}");
    let batch = array.start_batch(&cluster).await?;
    array.run_in(output, (&cluster, &batch), SLOTS, &[]).await?;
    let stopwatch = Stopwatch::start()?;
    array.run_in(output, (&cluster, &batch), elements, &[]).await?;
    let timing = stopwatch.stop(elements)?;
    drop(batch);
    clusters::end(cluster);
    Ok(timing)
}
