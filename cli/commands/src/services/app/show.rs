//! `proffer app show`.

use super::{App, Show, describe, list::since};
use crate::{
    output::{self, Listed, Output},
    services::explanations,
};
use anyhow::Result;
use serde_json::Value;
use std::process::ExitCode;

/// An instance as the server shows it.
struct Instance<'a>(&'a Value);

impl Listed for Instance<'_> {
    const COLUMNS: &'static [&'static str] = &["instance", "state", "health", "host", "ports", "since", "version"];

    fn cells(&self) -> Vec<String> {
        let text = |key: &str| self.0[key].as_str().unwrap_or("-").to_owned();
        let results: Vec<bool> = self.0["healthCheckResults"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|result| result["alive"].as_bool())
            .collect();
        let health = match results.as_slice() {
            [] => "-",
            all if all.iter().all(|alive| *alive) => "healthy",
            _ => "unhealthy",
        };
        let ports = self.0["ports"].as_array().into_iter().flatten().map(Value::to_string);
        vec![
            text("id"),
            text("state").replace("TASK_", ""),
            health.to_owned(),
            text("host"),
            ports.collect::<Vec<_>>().join(","),
            since(if self.0["startedAt"].is_null() { &self.0["stagedAt"] } else { &self.0["startedAt"] }),
            text("version"),
        ]
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}

pub(super) async fn run(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let marathon = marathon.client()?;
    let mut app = marathon.get(format!("apps/{id}")).await?["app"].take();
    if json {
        Output::new(true).value(&app)?;
        return Ok(ExitCode::SUCCESS);
    }
    let explanation = marathon.get(format!("explain/{id}")).await?;
    explanations::take(&mut app, &explanation);
    let tasks = app["tasks"].as_array().cloned().unwrap_or_default();
    output::text(&output::table(App::COLUMNS, std::iter::once(App(app).cells())))?;
    output::text(&format!("\n{}\n", describe(&explanation)))?;
    Output::new(false).list(&tasks.iter().map(Instance).collect::<Vec<_>>())?;
    Ok(ExitCode::SUCCESS)
}
