//! Short processes on one agent with ZooKeeper. A scheduler that stores each launch and end in the master runs in turns
//! with one that stores nothing.

use crate::harness::{
    clusters::{self, RegistryBackend, size},
    feeder::{Feeder, Until},
    figures::{Figures, median},
};
use anyhow::Result;
use e2e::cluster::Security;
use proffer_framework::{Scalar, task};

const TASKS: usize = size(10_000);

/// The numbers of tasks that run at a time.
const WIDTHS: [usize; 2] = [20, 100];

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let mut backend = RegistryBackend::prepare(true).await?;
    for width in WIDTHS {
        let mut plain = Vec::new();
        let mut storing = Vec::new();
        for _ in 0..runs {
            plain.push(rate(&mut backend, width, false).await?);
            storing.push(rate(&mut backend, width, true).await?);
        }
        figures.print(&format!("tasks_per_second_{width}"), median(&mut plain), "1/s");
        figures.print(&format!("tasks_per_second_stored_{width}"), median(&mut storing), "1/s");
        figures.print(&format!("ratio_stored_{width}"), median(&mut storing) / median(&mut plain), "1");
    }
    Ok(())
}

async fn rate(backend: &mut RegistryBackend, width: usize, stores_tasks: bool) -> Result<f64> {
    let cluster = backend.start(Security::Open, 1, &format!("cpus:{width};mem:4096")).await?;
    let make = |index| task(format!("t{index}")).command(["true"]);
    let mut feeder = Feeder::new(TASKS, Scalar::from_units(1), Until::Finished, make);
    if stores_tasks {
        feeder = feeder.storing_tasks();
    }
    let rate = feeder.run(&cluster.address).await?.rate();
    clusters::end(cluster);
    Ok(rate)
}
