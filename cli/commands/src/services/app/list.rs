//! `proffer app list`.

use crate::{
    output::{Listed, ago},
    services::{
        client::Marathon,
        explanations::{self, Explained},
        lists::{ListOptions, show},
        refusal::Refusal,
    },
};
use anyhow::Result;
use marathon_lite_api::apps::{App, AppList};
use serde_json::{Number, Value};
use std::process::ExitCode;

pub(super) async fn run(options: ListOptions) -> Result<ExitCode> {
    show(&options, async |marathon| fetch_list(marathon, "apps").await).await
}

/// The apps that a route lists, with their explanations.
pub(in crate::services) async fn fetch_list(marathon: &Marathon, route: &str) -> Result<Vec<Explained<App>>, Refusal> {
    let list: AppList = marathon.get(route).await?;
    explanations::add_to(marathon, list.apps, |app| &app.id).await
}

impl Explained<App> {
    /// The app's state in one word.
    fn state(&self) -> &'static str {
        let app = &self.listed.value;
        let explanation = &self.explanation;
        let is_deploying = !app.deployments.is_empty();
        let finished_runs = explanation.runs.filter(|runs| runs.ended() >= app.instances);
        match app.instances {
            1.. if finished_runs.is_some_and(|runs| runs.failed > 0) => "FAILED",
            _ if is_deploying && explanation.failed_release.is_some() => "RELEASE_FAILED",
            _ if is_deploying => "DEPLOYING",
            _ if app.tasks_unhealthy > 0 => "UNHEALTHY",
            0 => "SUSPENDED",
            _ if finished_runs.is_some() => "FINISHED",
            _ if explanation.is_crash_loop() => "RESTARTING",
            _ if explanation.requests_fail => "FAILING",
            wanted if app.tasks_running < wanted => "WAITING",
            _ => "RUNNING",
        }
    }
}

impl Listed for Explained<App> {
    const COLUMNS: &'static [&'static str] =
        &["app", "state", "#instances", "#healthy", "#cpus", "#mem", "changed", "runs", "restarts"];

    fn cells(&self) -> Vec<String> {
        let app = &self.listed.value;
        let healthy = if app.health_checks.is_empty() { "-".to_owned() } else { app.tasks_healthy.to_string() };
        let amount = |number: Option<&Number>| number.map_or_else(|| "-".to_owned(), Number::to_string);
        let image = app.docker().and_then(|docker| docker.image.clone());
        let command = app.cmd.clone().or_else(|| app.args.as_ref().map(|words| words.join(" ")));
        let runs: Vec<String> = image.into_iter().chain(command).collect();
        vec![
            app.id.clone(),
            self.state().to_owned(),
            format!("{}/{}", app.tasks_running, app.instances),
            healthy,
            amount(app.cpus.as_ref()),
            amount(app.mem.as_ref()),
            since(&app.version),
            explanations::short(&runs.join(" "), COMMAND_MAX),
            explanations::restarts(&self.explanation),
        ]
    }

    fn json(&self) -> Value {
        self.listed.json.clone()
    }
}

/// The longest command that a list shows as a whole.
const COMMAND_MAX: usize = 50;

/// How long ago a moment of the API was.
pub(in crate::services) fn since(moment: &str) -> String {
    proffer_client::datetime::parse(moment).map_or_else(|| "-".to_owned(), ago)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;
    use serde_json::json;

    /// The JSON has the fields of an app and of its explanation.
    fn explained(json: &Value) -> Explained<App> {
        Explained {
            listed: Deserialize::deserialize(json).unwrap(),
            explanation: Deserialize::deserialize(json).unwrap(),
        }
    }

    #[test]
    fn an_app_is_a_line_with_a_state() {
        let mut app = json!({
            "id": "/web", "cmd": "serve", "cpus": 0.1, "mem": 32, "instances": 3, "tasksRunning": 2,
            "deployments": [{"id": "d-1"}], "container": {"docker": {"image": "web:1"}},
        });
        assert_eq!(explained(&app).cells(), ["/web", "DEPLOYING", "2/3", "-", "0.1", "32", "-", "web:1 serve", "-"]);
        app["failedRelease"] = "its migration has failed".into();
        assert_eq!(explained(&app).state(), "RELEASE_FAILED");
        app["deployments"] = json!([]);
        assert_eq!(explained(&app).state(), "WAITING");
        for (runs, state) in [([1, 1], "WAITING"), ([3, 0], "FINISHED"), ([2, 1], "FAILED")] {
            app["runs"] = json!({"succeeded": runs[0], "failed": runs[1]});
            assert_eq!(explained(&app).state(), state);
        }
        app["runs"] = json!(null);
        app["tasksRunning"] = json!(3);
        assert_eq!(explained(&app).state(), "RUNNING");
        app["restarts"] = json!({"count": 12, "isLoop": true});
        assert_eq!(explained(&app).state(), "RESTARTING");
        app["instances"] = json!(0);
        assert_eq!(explained(&app).state(), "SUSPENDED");
    }
}
