//! Short processes as fast as they go, on one agent that offers just the machine's cores, journal on, from the first
//! offer to the last acknowledged FINISHED; against what `xargs` does in the same run. In turns with a secured
//! cluster, where the tasks run as nobody.

use crate::{
    floor::xargs,
    harness::{
        clusters::{self, RegistryBackend, size},
        feeder::{Feeder, Until},
        figures::{Figures, median},
    },
};
use anyhow::{Context, Result};
use e2e::cluster::{
    Cluster,
    Security::{self, Open, Secured},
};
use proffer_framework::{Scalar, task};

const TASKS: usize = size(10_000);

pub(crate) async fn run(figures: &Figures, zookeeper: bool, runs: usize) -> Result<()> {
    let mut backend = RegistryBackend::prepare(zookeeper).await?;
    let figures = backend.figures(figures);
    let mut rates = Vec::new();
    let mut floors = Vec::new();
    let mut wide = Vec::new();
    let has_tls = clusters::has_tls()?;
    let mut secured = Vec::new();
    let mut queued = [Vec::new(), Vec::new()];
    for _ in 0..runs {
        floors.push(xargs::processes_per_second(TASKS)?);
        rates.push(rate(&mut backend, Open, Scalar::from_milli(100), TASKS).await?);
        if has_tls {
            secured.push(rate(&mut backend, Secured, Scalar::from_milli(100), TASKS).await?);
        }
        wide.push(rate(&mut backend, Open, Scalar::from_units(1), TASKS / 4).await?);
        let state = tempfile::tempdir()?;
        for (rates, state) in queued.iter_mut().zip([None, Some(state.path())]) {
            let cluster = start(&mut backend, Open).await?;
            rates.push(super::queue::rate(&cluster.address, TASKS / 2, state).await?);
            clusters::end(cluster);
        }
    }
    let rate = median(&mut rates);
    let floor = median(&mut floors);
    let wide = median(&mut wide);
    figures.print("tasks_per_second", rate, "1/s");
    figures.print("floor_per_second", floor, "1/s");
    figures.print("ratio_to_floor", rate / floor, "1");
    figures.print("tasks_per_second_cpus_1", wide, "1/s");
    figures.print("ratio_to_floor_cpus_1", wide / floor, "1");
    for (name, rates) in ["queue", "stored_queue"].into_iter().zip(&mut queued) {
        figures.print(&format!("tasks_per_second_{name}"), median(rates), "1/s");
        figures.print(&format!("ratio_to_floor_{name}"), median(rates) / floor, "1");
    }
    if has_tls {
        let secured = median(&mut secured);
        figures.print("tasks_per_second_tls", secured, "1/s");
        figures.print("ratio_tls_to_plain", secured / rate, "1");
    }
    Ok(())
}

async fn rate(backend: &mut RegistryBackend, security: Security, cpus: Scalar, tasks: usize) -> Result<f64> {
    let cluster = start(backend, security).await?;
    let feeder = Feeder::new(tasks, cpus, Until::Finished, |index| task(format!("t{index}")).command(["true"]));
    let rate = feeder.run(&cluster.address).await?.rate();
    clusters::end(cluster);
    Ok(rate)
}

async fn start(backend: &mut RegistryBackend, security: Security) -> Result<Cluster> {
    let cores = std::thread::available_parallelism().context("count the cores")?;
    backend.start(security, 1, &format!("cpus:{cores};mem:4096")).await
}
