//! `proffer app show`.

use super::{Show, describe, list::since};
use crate::{
    output::{self, Listed, Output},
    services::explanations::Explained,
};
use anyhow::Result;
use marathon_lite_api::{
    apps::{App, SingleApp, Task},
    explanations::Explanation,
};
use std::process::ExitCode;

const INSTANCE_COLUMNS: [&str; 7] = ["instance", "state", "health", "host", "ports", "since", "version"];

pub(super) async fn run(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let marathon = marathon.client()?;
    let SingleApp { app } = marathon.get(format!("apps/{id}")).await?;
    if json {
        Output::new(true).value(&app.json)?;
        return Ok(ExitCode::SUCCESS);
    }
    let explanation: Explanation = marathon.get(format!("explain/{id}")).await?;
    let app = Explained { listed: app, explanation: explanation.brief.clone() };
    output::text(&output::table(Explained::<App>::COLUMNS, std::iter::once(app.cells())))?;
    output::text(&format!("\n{}\n", describe(&explanation)))?;
    output::text(&output::table(&INSTANCE_COLUMNS, app.listed.value.tasks.iter().map(instance_cells)))?;
    Ok(ExitCode::SUCCESS)
}

fn instance_cells(task: &Task) -> Vec<String> {
    let health = match task.is_healthy() {
        None => "-",
        Some(true) => "healthy",
        Some(false) => "unhealthy",
    };
    let ports: Vec<String> = task.ports.iter().map(u16::to_string).collect();
    vec![
        task.id.clone(),
        task.state.as_deref().unwrap_or("-").replace("TASK_", ""),
        health.to_owned(),
        task.host.as_deref().unwrap_or("-").to_owned(),
        ports.join(","),
        since(task.started_at.as_deref().or(task.staged_at.as_deref()).unwrap_or_default()),
        task.version.as_deref().unwrap_or("-").to_owned(),
    ]
}
