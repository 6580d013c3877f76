//! `proffer pod`: containers that live and die together. `proffer apply` makes and changes them.

use super::{
    app::{self, describe},
    client::{MarathonOption, Request},
    deployment::wait::ChangeOptions,
    explanations,
    ids::Id,
    lists::{self, ListOptions},
    versions::{self, Kind},
};
use crate::output::{self, Listed, Output};
use anyhow::Result;
use clap::{Args, Subcommand};
use reqwest::Method;
use serde_json::Value;
use std::process::ExitCode;

/// What `pod` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the pods.
    List(ListOptions),
    /// Show a pod and its instances.
    Show(Show),
    /// Undo the last release, and keep the number of instances.
    Rollback(versions::Rollback),
    /// Remove a pod and stop its instances.
    #[command(visible_alias = "remove")]
    Rm(Named),
}

/// A pod that is looked at.
#[derive(Debug, Args)]
struct Show {
    #[command(flatten)]
    marathon: MarathonOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// The pod.
    #[arg(value_name = "POD")]
    id: Id,
}

/// A pod that is changed.
#[derive(Debug, Args)]
struct Named {
    #[command(flatten)]
    change: ChangeOptions,
    /// The pod.
    #[arg(value_name = "POD")]
    id: Id,
}

/// A pod and how it does, as the server shows it.
struct Pod(Value);

/// An instance of a pod.
struct Instance(Value);

impl Listed for Pod {
    const COLUMNS: &'static [&'static str] = &["pod", "state", "#instances", "changed", "containers", "restarts"];

    fn cells(&self) -> Vec<String> {
        let pod = &self.0;
        let spec = &self.0["spec"];
        let instances = pod["instances"].as_array().cloned().unwrap_or_default();
        let stable = instances.iter().filter(|instance| instance["status"] == "STABLE").count();
        let containers = spec["containers"].as_array().into_iter().flatten().filter_map(|one| one["name"].as_str());
        vec![
            pod["id"].as_str().unwrap_or_default().to_owned(),
            if explanations::is_loop(pod) { "RESTARTING" } else { pod["status"].as_str().unwrap_or_default() }
                .to_owned(),
            format!("{stable}/{}", spec["scaling"]["instances"].as_u64().unwrap_or(1)),
            app::since(&spec["version"]),
            containers.collect::<Vec<_>>().join(","),
            explanations::restarts(pod),
        ]
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}

impl Listed for Instance {
    const COLUMNS: &'static [&'static str] = &["instance", "state", "host", "since", "containers"];

    fn cells(&self) -> Vec<String> {
        let text = |key: &str| self.0[key].as_str().unwrap_or("-").to_owned();
        let container = |container: &Value| {
            let part = |key: &str| container[key].as_str().unwrap_or_default().replace("TASK_", "");
            format!("{} {}", part("name"), part("status"))
        };
        let containers = self.0["containers"].as_array().into_iter().flatten().map(container);
        let since = app::since(&self.0["statusSince"]);
        vec![text("id"), text("status"), text("agentHostname"), since, containers.collect::<Vec<_>>().join(", ")]
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List(options) => {
            let fetch = async |marathon: &super::client::Marathon| {
                let all = marathon.get("pods::status").await?;
                let mut pods: Vec<Pod> = all.as_array().into_iter().flatten().cloned().map(Pod).collect();
                explanations::add_to(marathon, &mut pods.iter_mut().map(|Pod(pod)| pod).collect::<Vec<_>>()).await?;
                Ok(pods)
            };
            lists::show(&options, fetch).await
        }
        Action::Show(options) => show(options).await,
        Action::Rollback(options) => versions::roll_back(options, Kind::Pod).await,
        Action::Rm(Named { change, id }) => {
            let request = Request::new(Method::DELETE, format!("pods/{id}"));
            let done =
                crate::volume::apps::removal_message(&change.wait.marathon.client()?, "pod", &id.to_string()).await?;
            change.submit(request, &[], &done).await
        }
    }
}

async fn show(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let marathon = marathon.client()?;
    let pod = marathon.get(format!("pods/{id}::status")).await?;
    if json {
        Output::new(true).value(&pod)?;
        return Ok(ExitCode::SUCCESS);
    }
    let explanation = marathon.get(format!("explain/{id}")).await?;
    let instances = pod["instances"].as_array().into_iter().flatten().cloned().map(Instance).collect::<Vec<_>>();
    output::text(&format!("{}\n", describe(&explanation)))?;
    Output::new(false).list(&instances)?;
    Ok(ExitCode::SUCCESS)
}
