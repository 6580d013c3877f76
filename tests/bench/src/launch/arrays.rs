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
use anyhow::Result;
use e2e::workloads::arrays::Array;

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
    let (mut floors, mut peers) = (Vec::new(), Vec::new());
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
