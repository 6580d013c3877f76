//! A loaded cluster is upgraded from the past release role by role, and rolled back. No request fails and no task is lost.

mod installation;
mod jobs;

use super::RELEASE;
use anyhow::{Context, Result, ensure};
use e2e::{
    binary::{self, Profile, past_release},
    clients::load::Load,
    roles::balancer::web,
};
use installation::{Installation, Role};
use jobs::Jobs;
use serde_json::json;
use std::{collections::BTreeSet, path::Path, time::Instant};

/// Instances of the app that the clients ask.
const INSTANCES: u32 = 4;

#[harness::test(multi_thread)]
async fn a_loaded_cluster_is_upgraded_and_rolled_back_masters_first() -> Result<()> {
    upgrades_and_rolls_back([Role::Masters, Role::Agents, Role::Marathon, Role::Batch, Role::HaproxyGen]).await
}

#[harness::test(multi_thread)]
async fn a_loaded_cluster_is_upgraded_and_rolled_back_masters_last() -> Result<()> {
    upgrades_and_rolls_back([Role::HaproxyGen, Role::Batch, Role::Marathon, Role::Agents, Role::Masters]).await
}

/// Both directions take the same order, so each pair of roles meets in both mixtures of versions.
async fn upgrades_and_rolls_back(order: [Role; 5]) -> Result<()> {
    let past = past_release::proffer(RELEASE)?;
    let today = binary::proffer(Profile::Dev)?;
    let mut cluster = Installation::start(&past).await?;
    let mut jobs = Jobs::new(&cluster);
    deploy(&cluster, "1").await?;
    let load = Load::start(cluster.balancer.http, "web.org")?;

    let upgrade = change(&mut cluster, &today, order, &mut jobs, &load).await.context("the upgrade")?;
    // A new agent has never had anything of the past release, and must roll back too.
    let host = cluster.add_agent().await?;
    let mut late = web("late", "1", 1);
    late["constraints"] = json!([["hostname", "CLUSTER", host]]);
    cluster.marathon.api.post("/v2/apps", &late).await?;
    cluster.balancer.served_by("/late", 1).await?;
    deploy(&cluster, "2").await?;
    load.goes_on_without_failure().await.context("the deployment after the upgrade")?;
    let rollback = change(&mut cluster, &past, order, &mut jobs, &load).await.context("the rollback")?;
    deploy(&cluster, "3").await?;

    load.goes_on().await?;
    let requests = load.end().await.context("the deployment after the rollback")?;
    let tasks = jobs.finish().await?;
    println!(
        "{order:?}: {requests} requests, none failed; {tasks} tasks of jobs ran once each; upgrade {upgrade:.1} s, \
         rollback {rollback:.1} s"
    );
    cluster.stop().await
}

/// Restarts one role after the other from this binary while jobs run. Returns how many seconds that took.
async fn change(cluster: &mut Installation, to: &Path, order: [Role; 5], jobs: &mut Jobs, load: &Load) -> Result<f64> {
    let began = Instant::now();
    let before = instances(cluster).await?;
    cluster.install(to)?;
    for role in order {
        jobs.submit().await?;
        cluster.restart(role).await?;
        jobs.arrays_complete().await?;
        cluster.balancer.served_by("/web", INSTANCES.into()).await?;
        load.goes_on_without_failure().await.with_context(|| format!("the restart of {role:?}"))?;
        let after = instances(cluster).await?;
        ensure!(after == before, "after {role:?}, the instances are {after:?} instead of {before:?}");
    }
    Ok(began.elapsed().as_secs_f64())
}

/// Replaces all instances of the app with this version.
async fn deploy(cluster: &Installation, version: &str) -> Result<()> {
    cluster.marathon.api.put("/v2/apps/web", &web("web", version, INSTANCES)).await?;
    cluster.marathon.api.settles().await?;
    cluster.balancer.served_by("/web", INSTANCES.into()).await
}

/// The ids of the tasks of all apps, once all of them are known to run.
async fn instances(cluster: &Installation) -> Result<BTreeSet<String>> {
    let ids = |answer: &serde_json::Value| {
        let tasks = answer["tasks"].as_array()?.iter();
        tasks.map(|task| task["id"].as_str().filter(|_| task["state"] == "TASK_RUNNING").map(str::to_owned)).collect()
    };
    cluster.marathon.api.shows("all instances run", "/v2/tasks", ids).await
}
