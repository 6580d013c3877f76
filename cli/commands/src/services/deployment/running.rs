//! Checks that apps and pods run as they are defined. A request that changes nothing says nothing about that.

use crate::{output::polling::RetryableError, services::client::Marathon};
use anyhow::{Result, bail};
use marathon_lite_api::{
    deployments::Deployment,
    explanations::{Explanation, ExplanationList},
};
use serde::de::DeserializeOwned;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// Creating and scaling do not wait for the minimum healthy time. Most instances that fail do so within this shorter one.
const RECHECK_DELAY: Duration = Duration::from_millis(500);

/// An app may be replacing or moving an instance just now.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A standby leads well within this time.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(30);

const WARNINGS_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks again while the leader changes.
async fn get<T: DeserializeOwned>(marathon: &Marathon, path: &str) -> Result<T> {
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
    let mut deployments: Vec<Deployment> = get(marathon, "deployments").await?;
    deployments.retain(|deployment| deployment.affected().any(|id| apps.contains(id)));
    Ok(deployments.into_iter().map(|deployment| deployment.id).collect())
}

/// Prints the server's warnings about these apps and pods, if it answers at once.
pub(super) async fn print_warnings(marathon: &Marathon, apps: &[String]) {
    if apps.is_empty() {
        return;
    }
    let Ok(Ok(list)) = timeout(WARNINGS_TIMEOUT, marathon.get::<ExplanationList>("explain")).await else { return };
    let explanations = list.explanations.iter().map(|explanation| &explanation.value);
    for explanation in explanations.filter(|explanation| apps.contains(&explanation.id)) {
        for warning in &explanation.warnings {
            eprintln!("proffer: warning: {}: {warning}", explanation.id);
        }
    }
}

/// An error if any of these apps and pods does not run.
///
/// It waits for the end of a migration until `deadline`, because a deployment only does so for another app's release.
/// It waits just as long for a run that has failed and has attempts left.
pub(super) async fn check(marathon: &Marathon, apps: &[String], deadline: Option<Instant>) -> Result<()> {
    let mut start = Instant::now();
    let mut shown = BTreeMap::new();
    let mut open = apps.iter().map(|app| (app, false)).collect::<Vec<_>>();
    while !open.is_empty() {
        sleep(RECHECK_DELAY).await;
        for (app, was_well) in std::mem::take(&mut open) {
            let Explanation { brief, summary, reasons, is_scaling_up, is_migrating, .. } =
                get(marathon, &format!("explain/{app}")).await?;
            // Instances that autoscaling adds are no part of the user's change, and may wait for room for a long time.
            let is_well = reasons.is_empty() || is_scaling_up;
            if brief.failed_release.is_some() {
                bail!("{app} does not run as it is defined: {summary}");
            }
            // A run only fails with its last attempt, although its earlier attempts count as a crash loop.
            let has_failed = brief.runs.map_or_else(|| brief.is_crash_loop(), |runs| runs.failed > 0);
            let is_retrying = brief.runs.is_some() && brief.restarts.is_some() && !is_well;
            if (is_migrating || is_retrying) && !has_failed {
                let awaited = if is_migrating { "the end of the migration" } else { "a working attempt of" };
                if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                    bail!("timed out while waiting for {awaited} {app}, which continues: {summary}");
                }
                let state = (is_well, brief.restarts.as_ref().map(|restarts| restarts.count));
                if shown.insert(app, state) != Some(state) {
                    eprintln!("waiting for {awaited} {app}: {summary}");
                }
                start = Instant::now();
                open.push((app, false));
                continue;
            }
            if !is_well && (has_failed || start.elapsed() >= TIMEOUT) {
                let has_run = has_failed || was_well || brief.restarts.is_some();
                let fault = match brief.runs {
                    Some(_) if has_failed => "a run has failed",
                    _ if has_run => "did not keep running",
                    _ => "does not run yet",
                };
                bail!("{app} was deployed, but {fault}: {summary}");
            }
            // The successor of a failed instance may have started only a moment ago.
            if !(is_well && (was_well || brief.restarts.is_none())) {
                open.push((app, is_well));
            }
        }
    }
    Ok(())
}
