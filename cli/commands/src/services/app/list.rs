//! `proffer app list`.

use crate::{
    output::{Listed, ago},
    services::{
        client::Marathon,
        explanations,
        lists::{ListOptions, show},
        refusal::Refusal,
    },
};
use anyhow::Result;
use serde_json::Value;
use std::process::ExitCode;

pub(in crate::services) struct App(pub(in crate::services) Value);

pub(super) async fn run(options: ListOptions) -> Result<ExitCode> {
    show(&options, async |marathon| all(marathon, &marathon.get("apps").await?["apps"]).await).await
}

/// The apps of a list, with what is known of them beyond it.
pub(in crate::services) async fn all(marathon: &Marathon, apps: &Value) -> Result<Vec<App>, Refusal> {
    let mut apps: Vec<App> = apps.as_array().into_iter().flatten().cloned().map(App).collect();
    explanations::add_to(marathon, &mut apps.iter_mut().map(|App(app)| app).collect::<Vec<_>>()).await?;
    Ok(apps)
}

impl App {
    fn count(&self, key: &str) -> u64 {
        self.0[key].as_u64().unwrap_or(0)
    }

    fn text(&self, key: &str) -> String {
        self.0[key].as_str().unwrap_or("-").to_owned()
    }

    /// The runs that are over, and whether any failed for good; those of a service are not counted.
    fn over(&self) -> Option<(u64, bool)> {
        let count = |key: &str| self.0["runs"][key].as_u64();
        let succeeded = count("succeeded")?;
        let failed = count("failed")?;
        Some((succeeded + failed, failed > 0))
    }

    /// How it does, in a word.
    pub(super) fn state(&self) -> &'static str {
        let is_deploying = self.0["deployments"].as_array().is_some_and(|deployments| !deployments.is_empty());
        match self.count("instances") {
            wanted @ 1.. if self.over().is_some_and(|(over, has_failed)| over >= wanted && has_failed) => "FAILED",
            _ if is_deploying && self.0["failedRelease"].is_string() => "RELEASE_FAILED",
            _ if is_deploying => "DEPLOYING",
            _ if self.count("tasksUnhealthy") > 0 => "UNHEALTHY",
            0 => "SUSPENDED",
            wanted if self.over().is_some_and(|(over, _)| over >= wanted) => "FINISHED",
            _ if explanations::is_loop(&self.0) => "RESTARTING",
            _ if self.0["requestsFail"] == true => "FAILING",
            wanted if self.count("tasksRunning") < wanted => "WAITING",
            _ => "RUNNING",
        }
    }
}

impl Listed for App {
    const COLUMNS: &'static [&'static str] =
        &["app", "state", "#instances", "#healthy", "#cpus", "#mem", "changed", "runs", "restarts"];

    fn cells(&self) -> Vec<String> {
        let app = &self.0;
        let has_checks = app["healthChecks"].as_array().is_some_and(|checks| !checks.is_empty());
        let healthy = if has_checks { self.count("tasksHealthy").to_string() } else { "-".to_owned() };
        let image = app["container"]["docker"]["image"].as_str();
        let command = app["cmd"].as_str().map(str::to_owned).or_else(|| {
            let words = app["args"].as_array()?.iter().filter_map(Value::as_str).collect::<Vec<_>>();
            Some(words.join(" "))
        });
        let runs: Vec<String> = image.map(str::to_owned).into_iter().chain(command).collect();
        vec![
            self.text("id"),
            self.state().to_owned(),
            format!("{}/{}", self.count("tasksRunning"), self.count("instances")),
            healthy,
            app["cpus"].to_string(),
            app["mem"].to_string(),
            since(&app["version"]),
            explanations::short(&runs.join(" "), COMMAND_MAX),
            explanations::restarts(app),
        ]
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}

/// The longest command that a list shows as a whole.
const COMMAND_MAX: usize = 50;

/// How long ago a moment of the API was.
pub(in crate::services) fn since(moment: &Value) -> String {
    moment.as_str().and_then(proffer_client::datetime::parse).map_or_else(|| "-".to_owned(), ago)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_app_is_a_line_with_a_state() {
        let cells = |body: Value| App(body).cells();
        let mut app = json!({
            "id": "/web", "cmd": "serve", "cpus": 0.1, "mem": 32, "instances": 3, "tasksRunning": 2,
            "deployments": [{"id": "d-1"}], "container": {"docker": {"image": "web:1"}},
        });
        assert_eq!(cells(app.clone()), ["/web", "DEPLOYING", "2/3", "-", "0.1", "32", "-", "web:1 serve", "-"]);
        app["failedRelease"] = "its migration has failed".into();
        assert_eq!(App(app.clone()).state(), "RELEASE_FAILED");
        app["deployments"] = json!([]);
        assert_eq!(App(app.clone()).state(), "WAITING");
        for (runs, state) in [([1, 1], "WAITING"), ([3, 0], "FINISHED"), ([2, 1], "FAILED")] {
            app["runs"] = json!({"succeeded": runs[0], "failed": runs[1]});
            assert_eq!(App(app.clone()).state(), state);
        }
        app["runs"] = json!(null);
        app["tasksRunning"] = json!(3);
        assert_eq!(App(app.clone()).state(), "RUNNING");
        app["restarts"] = json!({"count": 12, "isLoop": true});
        assert_eq!(App(app.clone()).state(), "RESTARTING");
        app["instances"] = json!(0);
        assert_eq!(App(app).state(), "SUSPENDED");
    }
}
