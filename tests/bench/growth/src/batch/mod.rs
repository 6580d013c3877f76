//! Operations of the batch framework's core.

mod cluster;

use crate::{Cost, Operation};
use anyhow::{Result, ensure};
use batch_core::Spec;
use cluster::Cluster;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        Operation { name: "batch-singletons", size_of: "jobs", usual: 100, run: singletons },
        Operation { name: "batch-job-waits-for-others", size_of: "other jobs", usual: 1000, run: waits_for_others },
        Operation { name: "batch-array-with-dependents", size_of: "elements and jobs", usual: 300, run: dependents },
        Operation { name: "batch-backlog", size_of: "waiting jobs", usual: 2000, run: backlog },
        Operation { name: "batch-ends-on-a-full-cluster", size_of: "running tasks", usual: 100, run: full_cluster },
        Operation { name: "batch-long-scripts", size_of: "elements", usual: 50, run: long_scripts },
    ]
}

fn job() -> Spec {
    Spec { command: vec!["true".to_owned()], ..Spec::default() }
}

fn array(size: usize) -> Result<Spec> {
    Ok(Spec { array: Some(format!("1-{size}").parse()?), ..job() })
}

/// Measures the work, after which this number of tasks must run.
fn measure(mut cluster: Cluster, running: usize, work: impl FnOnce(&mut Cluster) -> Result<()>) -> Result<Cost> {
    let mut done = Ok(());
    let cost = Cost::time(|| done = work(&mut cluster));
    done?;
    ensure!(cluster.running.len() == running, "{} tasks run instead of {running}", cluster.running.len());
    Ok(cost)
}

/// Submits the jobs and runs them one after the other.
fn singletons(size: usize) -> Result<Cost> {
    let spec = Spec { dependency: "singleton".parse()?, ..job() };
    measure(Cluster::new(4)?, 1, |cluster| {
        cluster.submit(size, &spec)?;
        cluster.finish(size - 1)
    })
}

/// Submits a job that depends on running jobs, and ends those.
fn waits_for_others(size: usize) -> Result<Cost> {
    let mut cluster = Cluster::new(size)?;
    cluster.submit(size, &job())?;
    let others: String = (1..=size).map(|id| format!(":{id}")).collect();
    let spec = Spec { dependency: format!("afterok{others}").parse()?, ..job() };
    measure(cluster, 1, |cluster| {
        cluster.submit(1, &spec)?;
        cluster.finish(size)
    })
}

/// Submits jobs that depend on a running array, and ends its elements.
fn dependents(size: usize) -> Result<Cost> {
    let mut cluster = Cluster::new(size)?;
    cluster.submit(1, &array(size)?)?;
    let spec = Spec { dependency: "afterok:1".parse()?, cpus: size as f64, ..job() };
    measure(cluster, 1, |cluster| {
        cluster.submit(size, &spec)?;
        cluster.finish(size)
    })
}

/// Submits jobs to a full cluster, and runs one in a hundred.
fn backlog(size: usize) -> Result<Cost> {
    measure(Cluster::new(4)?, 4, |cluster| {
        cluster.submit(size, &job())?;
        cluster.finish(size / 100)
    })
}

/// Replaces each running task by a waiting one. Each round computes a reservation.
fn full_cluster(size: usize) -> Result<Cost> {
    let mut cluster = Cluster::new(size)?;
    cluster.submit(1, &array(3 * size)?)?;
    measure(cluster, size, |cluster| cluster.finish(size))
}

/// Starts an array whose script has 110 kB.
fn long_scripts(size: usize) -> Result<Cost> {
    let spec = Spec { script: Some(format!("#!/bin/sh\n{}", "#".repeat(110_000))), ..array(size)? };
    measure(Cluster::new(size)?, size, |cluster| cluster.submit(1, &spec))
}
