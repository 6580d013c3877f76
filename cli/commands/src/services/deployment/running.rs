//! Checks that apps and pods run as they are defined. A request that changes nothing says nothing about that.

use crate::{
    output::polling::RetryableError,
    services::{client::Marathon, explanations},
};
use anyhow::{Result, bail};
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Creating and scaling do not wait for the minimum healthy time. Most instances that fail do so within this shorter one.
const RECHECK_DELAY: Duration = Duration::from_millis(500);

/// An app may be replacing or moving an instance just now.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A standby leads well within this time.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(30);

const WARNINGS_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks again while the leader changes.
async fn get(marathon: &Marathon, path: &str) -> Result<Value> {
    let start = Instant::now();
    loop {
        match marathon.get(path).await {
            Err(error) if error.is_passing() && start.elapsed() < FAILOVER_TIMEOUT => sleep(RECHECK_DELAY).await,
            answer => return Ok(answer?),
        }
    }
}

/// The running deployments that change any of these apps and pods.
pub(super) async fn deployments_of(marathon: &Marathon, apps: &[String]) -> Result<Vec<String>> {
    if apps.is_empty() {
        return Ok(Vec::new());
    }
    let is_concerned = |one: &&Value| {
        let affected = ["affectedApps", "affectedPods"].into_iter().filter_map(|key| one[key].as_array());
        affected.flatten().any(|id| apps.iter().any(|app| id == app))
    };
    let all = get(marathon, "deployments").await?;
    let concerned = all.as_array().into_iter().flatten().filter(is_concerned);
    Ok(concerned.filter_map(|one| one["id"].as_str().map(str::to_owned)).collect())
}

/// Prints the server's warnings about these apps and pods, if it answers at once.
pub(super) async fn print_warnings(marathon: &Marathon, apps: &[String]) {
    if apps.is_empty() {
        return;
    }
    let Ok(Ok(all)) = timeout(WARNINGS_TIMEOUT, marathon.get("explain")).await else { return };
    for one in all["explanations"].as_array().into_iter().flatten() {
        let Some(id) = apps.iter().find(|app| one["id"] == **app) else { continue };
        for warning in one["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            eprintln!("proffer: warning: {id}: {warning}");
        }
    }
}

/// An error if any of these apps and pods does not run.
pub(super) async fn check(marathon: &Marathon, apps: &[String]) -> Result<()> {
    let start = Instant::now();
    let mut open = apps.iter().map(|app| (app, false)).collect::<Vec<_>>();
    while !open.is_empty() {
        sleep(RECHECK_DELAY).await;
        for (app, was_well) in std::mem::take(&mut open) {
            let one = get(marathon, &format!("explain/{app}")).await?;
            // Instances that autoscaling adds are no part of the user's change, and may wait for room for a long time.
            let is_well = one["reasons"].as_array().is_none_or(Vec::is_empty) || one["isScalingUp"] == true;
            let summary = one["summary"].as_str().unwrap_or_default();
            if one["failedRelease"].is_string() {
                bail!("{app} does not run as it is defined: {summary}");
            }
            let has_failed = explanations::is_loop(&one) || one["runs"]["failed"].as_u64() > Some(0);
            if !is_well && (has_failed || start.elapsed() >= TIMEOUT) {
                let has_run = has_failed || was_well || !one["restarts"].is_null();
                let fault = if has_run { "did not keep running" } else { "does not run yet" };
                bail!("{app} was deployed, but {fault}: {summary}");
            }
            // The successor of a failed instance may have started only a moment ago.
            if !(is_well && (was_well || one["restarts"].is_null())) {
                open.push((app, is_well));
            }
        }
    }
    Ok(())
}
