//! `proffer tasks`.

use super::{
    ListOptions, show,
    usage::{self, Measured},
};
use crate::{
    lookup::{Scope, find_agents, find_framework, look_up, state_name},
    output::{Listed, ago, amounts, resources},
};
use anyhow::Result;
use clap::Args;
use proffer_framework::operator::{Operator, TaskFilter, v1};
use proto_types::subject::SubjectKind;
use serde_json::{Value, json};
use std::process::ExitCode;

/// What `tasks` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    list: ListOptions,
    /// Show only this framework's tasks, by id or name.
    #[arg(long, value_name = "FRAMEWORK", default_value = "")]
    framework: String,
    /// Show only tasks on this agent, by id or hostname.
    #[arg(long, value_name = "AGENT", default_value = "")]
    agent: String,
    /// Leave out ended tasks.
    #[arg(long)]
    active: bool,
}

impl Listed for Measured<v1::TaskRecord> {
    const COLUMNS: &'static [&'static str] = &[
        "task",
        "name",
        "framework",
        "state",
        "since",
        "hostname",
        "resources",
        usage::CPUS,
        usage::MEMORY,
        "message",
    ];

    fn cells(&self) -> Vec<String> {
        let task = &self.item;
        let info = task.info.clone().unwrap_or_default();
        let latest = task.latest.as_ref();
        let condition = match latest.and_then(|status| status.healthy) {
            _ if task.agent_away && latest.is_some_and(|status| status.state() == v1::TaskState::TaskRunning) => {
                ", agent away"
            }
            Some(true) => " healthy",
            Some(false) => " unhealthy",
            None => "",
        };
        vec![
            task.id.clone(),
            info.name,
            task.framework_id.clone(),
            format!("{}{condition}", state_name(latest)),
            latest.map_or_else(|| "-".to_owned(), |status| ago(status.timestamp_ms)),
            task.hostname.clone(),
            amounts(&info.resources),
            usage::cpus(self.usage.as_ref()),
            usage::memory(self.usage.as_ref()),
            latest.map(|status| status.message.clone()).unwrap_or_default(),
        ]
    }

    fn json(&self) -> Value {
        let task = &self.item;
        let info = task.info.clone().unwrap_or_default();
        let latest = task.latest.clone().unwrap_or_default();
        let container = latest.container.clone().unwrap_or_default();
        json!({
            "id": task.id, "name": info.name, "framework_id": task.framework_id, "agent_id": task.agent_id,
            "hostname": task.hostname, "agent_away": task.agent_away,
            "executor_id": task.executor_id, "role": task.role,
            "state": state_name(task.latest.as_ref()), "reason": latest.reason().as_str_name().replace("REASON_", ""),
            "message": latest.message, "timestamp_ms": latest.timestamp_ms, "healthy": latest.healthy,
            "exit_code": latest.exit_code, "signal": latest.signal, "pid": container.pid,
            "container_id": container.container_id, "unacknowledged": task.unacknowledged,
            "resources": resources(&info.resources), "labels": info.labels, "principal": task.principal,
            "usage": self.usage.as_ref().map(usage::json),
        })
    }
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Action {
    /// List the tasks.
    List(Options),
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.list.master.operator();
    let mut filter = TaskFilter { active_only: options.active, ..TaskFilter::default() };
    if !options.framework.is_empty() {
        let by_id = TaskFilter { framework: options.framework.clone(), ..TaskFilter::default() };
        filter.framework = match is_hidden(&mut operator, &options.framework, Scope::Frameworks, &by_id).await? {
            true => by_id.framework,
            false => find_framework(&mut operator, &options.framework).await?.id,
        };
    }
    if !options.agent.is_empty() {
        let by_id = TaskFilter { agent: options.agent.clone(), ..TaskFilter::default() };
        filter.agent = match is_hidden(&mut operator, &options.agent, Scope::Agents, &by_id).await? {
            true => by_id.agent,
            false => {
                find_agents(&mut operator, std::slice::from_ref(&options.agent)).await?.pop().unwrap_or_default().id
            }
        };
    }
    let framework_id = filter.framework.clone();
    let agent_id = filter.agent.clone();
    let request = v1::ListUsageRequest { framework_id, agent_id, ..usage::request(SubjectKind::Task) };
    let fetch = async |operator: &mut Operator| {
        let tasks = operator.tasks(&filter).await?;
        Ok(usage::beside(operator, tasks, &request, |task| (&task.framework_id, &task.id)).await)
    };
    show(&options.list, v1::WatchKind::Tasks, fetch).await
}

/// Users see their own tasks without the agents and frameworks. So an unknown id counts if one of these tasks has it.
async fn is_hidden(operator: &mut Operator, id: &str, scope: Scope, by_id: &TaskFilter) -> Result<bool> {
    let is_unknown = Box::pin(look_up(operator, id, scope)).await?.is_none();
    Ok(is_unknown && operator.tasks(by_id).await.is_ok_and(|tasks| !tasks.is_empty()))
}
