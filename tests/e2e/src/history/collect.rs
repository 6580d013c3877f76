//! A history from a running cluster.

use super::{Amounts, History, Log, TaskKey, check, evidence};
use crate::cluster::{auth::Auth, running::Running};
use anyhow::{Context, Result};
use proffer_proto::v1::AgentState;
use std::path::PathBuf;

/// Where the tasks of a cluster write their evidence.
#[must_use]
pub fn file(cluster: &impl Running) -> PathBuf {
    cluster.home().join("evidence")
}

/// Asks every connected agent which epoch it obeys, and writes that down.
pub async fn observe(cluster: &impl Running, log: &Log) -> Result<()> {
    for agent in cluster.list_agents().await? {
        if agent.state() != AgentState::Connected {
            continue;
        }
        let address = agent.info.map(|info| info.address).unwrap_or_default();
        let state =
            shown(cluster.auth(), &address).await.with_context(|| format!("ask agent {} at {address}", agent.id))?;
        log.obeys(&agent.id, state["epoch"].as_u64().context("the agent's epoch")?);
    }
    Ok(())
}

/// What an agent shows of itself.
pub async fn shown(auth: &Auth, address: &str) -> Result<serde_json::Value> {
    let answer = auth.http().get(address, "/api/v1/state")?.send().await?;
    let status = answer.status();
    let body = answer.text().await?;
    anyhow::ensure!(status.is_success(), "{status}: {body}");
    Ok(serde_json::from_str(&body)?)
}

/// All that is known: what tasks wrote, what schedulers wrote, what agents and the master say now.
pub async fn collect(cluster: &impl Running, log: &Log) -> Result<History> {
    observe(cluster, log).await?;
    let mut history = log.history();
    // A history without evidence would pass for a sound one.
    let written = std::fs::read_to_string(file(cluster)).context("what the tasks wrote")?;
    history.runs = evidence::read(&written);
    for agent in cluster.list_agents().await? {
        let resources = agent.info.map(|info| info.resources).unwrap_or_default();
        history.totals.insert(agent.id, Amounts::of(&resources));
    }
    let key = |framework, task| TaskKey { framework, task };
    history.known = cluster.list_tasks().await?.into_iter().map(|task| key(task.framework_id, task.id)).collect();
    Ok(history)
}

/// Holds the history of a cluster against all rules.
///
/// # Errors
/// Names every rule that did not hold; or the cluster cannot be asked.
pub async fn assert_sound(cluster: &impl Running, log: &Log) -> Result<()> {
    let history = collect(cluster, log).await?;
    let violations: Vec<String> = check(&history).iter().map(ToString::to_string).collect();
    anyhow::ensure!(violations.is_empty(), "{}", violations.join("\n"));
    Ok(())
}
