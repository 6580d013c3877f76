//! `proffer frameworks`.

use super::{
    ListOptions, show,
    usage::{self, Measured},
};
use crate::output::{Listed, ago, amounts, resources};
use anyhow::Result;
use clap::Args;
use proffer_framework::operator::{Operator, v1};
use proto_types::subject::SubjectKind;
use serde_json::{Value, json};
use std::process::ExitCode;

/// What `frameworks` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    list: ListOptions,
    /// Include removed frameworks.
    #[arg(long)]
    all: bool,
}

impl Listed for Measured<v1::FrameworkRecord> {
    const COLUMNS: &'static [&'static str] =
        &["framework", "name", "state", "roles", "#tasks", "used", "offered", "registered", usage::CPUS, usage::MEMORY];

    fn cells(&self) -> Vec<String> {
        let framework = &self.item;
        let info = framework.info.clone().unwrap_or_default();
        vec![
            framework.id.clone(),
            info.name,
            match framework.standby_hostnames.len() {
                0 => state(framework).to_owned(),
                standbys => {
                    format!("{}, {}", state(framework), proto_types::wording::count(standbys as u64, "standby"))
                }
            },
            info.roles.join(","),
            framework.tasks.to_string(),
            amounts(&framework.used),
            amounts(&framework.offered),
            ago(framework.registered_ms),
            usage::cpus(self.usage.as_ref()),
            usage::memory(self.usage.as_ref()),
        ]
    }

    fn json(&self) -> Value {
        let framework = &self.item;
        let info = framework.info.clone().unwrap_or_default();
        json!({
            "id": framework.id, "name": info.name, "state": state(framework), "roles": info.roles,
            "suppressed_roles": framework.suppressed_roles, "tasks": framework.tasks, "used": resources(&framework.used),
            "offered": resources(&framework.offered), "principal": framework.principal, "hostname": info.hostname,
            "webui_url": info.webui_url, "failover_timeout_ms": info.failover_timeout_ms,
            "incarnation": framework.incarnation, "deadline_ms": framework.deadline_ms, "registered_ms": framework.registered_ms,
            "labels": info.labels, "named": framework.named, "standby_hostnames": framework.standby_hostnames,
            "state_bytes": framework.state_bytes,
            "usage": self.usage.as_ref().map(usage::json),
        })
    }
}

fn state(framework: &v1::FrameworkRecord) -> &'static str {
    match (framework.removed, framework.connected) {
        (true, _) => "REMOVED",
        (false, true) => "CONNECTED",
        (false, false) => "DISCONNECTED",
    }
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Action {
    /// List the frameworks.
    List(Options),
    /// Give a framework with its state, tasks and reservations to another user.
    HandOver(crate::admin::hand_over::Options),
    /// Agree to get a framework from its owner.
    Accept(crate::admin::hand_over::AcceptOptions),
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let fetch = async |operator: &mut Operator| {
        let mut frameworks = operator.frameworks().await?;
        frameworks.retain(|framework| options.all || !framework.removed);
        let request = usage::request(SubjectKind::Framework);
        Ok(usage::beside(operator, frameworks, &request, |framework| ("", &framework.id)).await)
    };
    show(&options.list, v1::WatchKind::Frameworks, fetch).await
}
