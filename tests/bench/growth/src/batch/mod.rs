//! Operations of the batch framework's core.

mod cluster;

use crate::{Cost, Operation};
use anyhow::{Result, ensure};
use batch_api::{
    Spec,
    policy::{Account, Limits, Policy},
};
use cluster::Cluster;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        Operation { name: "batch-singletons", size_of: "jobs", usual: 100, run: singletons },
        Operation { name: "batch-job-waits-for-others", size_of: "other jobs", usual: 1000, run: waits_for_others },
        Operation { name: "batch-array-with-dependents", size_of: "elements and jobs", usual: 300, run: dependents },
        Operation { name: "batch-backlog", size_of: "waiting jobs", usual: 2000, run: backlog },
        Operation { name: "batch-ends-on-a-full-cluster", size_of: "running tasks", usual: 100, run: full_cluster },
        Operation { name: "batch-long-scripts", size_of: "elements", usual: 50, run: long_scripts },
        Operation { name: "batch-pass-at-limits", size_of: "waiting jobs", usual: 10_000, run: pass_at_limits },
        Operation { name: "batch-pass-starts-jobs", size_of: "waiting jobs", usual: 10_000, run: pass_starts_jobs },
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

/// A cluster with room, on which each user has 100 waiting jobs of different sizes and may run one of them. Returns the
/// number of users too.
fn queue_with_limits(size: usize) -> Result<(Cluster, usize)> {
    let users = size.div_ceil(100);
    let per_user = Limits { cpus: Some(5), waiting_jobs: Some(100), ..Limits::default() };
    let mut policy = Policy { per_user, ..Policy::default() };
    for user in 0..users {
        let limits = Limits { running_jobs: Some(1000), ..Limits::default() };
        let parent = format!("faculty{}", user / 100);
        policy.accounts.insert(parent.clone(), Account { limits, ..Account::default() });
        let lab = Account { parent: Some(parent), limits, ..Account::default() };
        policy.accounts.entry(format!("lab{}", user / 10)).or_insert(lab).users.push(format!("user{user}"));
    }
    let jobs = (0..size).map(|number| {
        let user = number % users;
        let turn = number / users;
        let spec = Spec { cpus: (3 + turn % 3) as f64, time_limit_seconds: Some(600 + 60 * turn as u64), ..job() };
        (format!("user{user}"), spec)
    });
    let mut cluster = Cluster::new(10 * users)?;
    cluster.fill(policy, jobs)?;
    Ok((cluster, users))
}

/// One scheduling pass, which starts a job of every user.
fn pass_starts_jobs(size: usize) -> Result<Cost> {
    let (cluster, users) = queue_with_limits(size)?;
    measure(cluster, users, Cluster::offer)
}

/// One scheduling pass, in which limits hold every job.
fn pass_at_limits(size: usize) -> Result<Cost> {
    let (mut cluster, users) = queue_with_limits(size)?;
    cluster.offer()?;
    measure(cluster, users, Cluster::offer)
}

/// Starts an array whose script has 110 kB.
fn long_scripts(size: usize) -> Result<Cost> {
    let spec = Spec { script: Some(format!("#!/bin/sh\n{}", "#".repeat(110_000)).into()), ..array(size)? };
    measure(Cluster::new(size)?, size, |cluster| cluster.submit(1, &spec))
}
