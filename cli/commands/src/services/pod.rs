//! `proffer pod`: containers that live and die together. `proffer apply` makes and changes them.

use super::{
    app::{self, describe},
    client::{Marathon, MarathonOption, Request},
    deployment::wait::ChangeOptions,
    explanations::{self, Explained},
    ids::Id,
    lists::{self, ListOptions},
    versions::{self, Kind},
};
use crate::output::{self, Listed, Output};
use anyhow::Result;
use clap::{Args, Subcommand};
use marathon_lite_api::{
    WithJson,
    explanations::Explanation,
    pods::{ContainerStatus, InstanceStatus, PodStatus},
};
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

const INSTANCE_COLUMNS: [&str; 5] = ["instance", "state", "host", "since", "containers"];

impl Listed for Explained<PodStatus> {
    const COLUMNS: &'static [&'static str] = &["pod", "state", "#instances", "changed", "containers", "restarts"];

    fn cells(&self) -> Vec<String> {
        let pod = &self.listed.value;
        let state = if self.explanation.is_crash_loop() { "RESTARTING" } else { &pod.status };
        let stable = pod.instances.iter().filter(|instance| instance.is_stable()).count();
        let containers: Vec<&str> = pod.spec.containers.iter().map(|container| container.name.as_str()).collect();
        vec![
            pod.id.clone(),
            state.to_owned(),
            format!("{stable}/{}", pod.spec.instances()),
            app::since(&pod.spec.version),
            containers.join(","),
            explanations::restarts(&self.explanation),
        ]
    }

    fn json(&self) -> Value {
        self.listed.json.clone()
    }
}

fn instance_cells(instance: &InstanceStatus) -> Vec<String> {
    let with_state =
        |container: &ContainerStatus| format!("{} {}", container.name, container.status.replace("TASK_", ""));
    let containers: Vec<String> = instance.containers.iter().map(with_state).collect();
    vec![
        instance.id.clone(),
        instance.status.clone(),
        instance.agent_hostname.as_deref().unwrap_or("-").to_owned(),
        app::since(&instance.status_since),
        containers.join(", "),
    ]
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List(options) => {
            let fetch = async |marathon: &Marathon| {
                let pods: Vec<WithJson<PodStatus>> = marathon.get("pods::status").await?;
                explanations::add_to(marathon, pods, |pod| &pod.id).await
            };
            lists::show(&options, fetch).await
        }
        Action::Show(options) => show(options).await,
        Action::Rollback(options) => versions::roll_back(options, Kind::Pod).await,
        Action::Rm(Named { change, id }) => {
            let request = Request::new(Method::DELETE, format!("pods/{id}")).about(&id);
            let done =
                crate::volume::apps::removal_message(&change.wait.marathon.client()?, "pod", &id.to_string()).await?;
            change.submit(request, &[], &done).await
        }
    }
}

async fn show(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let marathon = marathon.client()?;
    let pod: WithJson<PodStatus> = marathon.get(format!("pods/{id}::status")).await?;
    if json {
        Output::new(true).value(&pod.json)?;
        return Ok(ExitCode::SUCCESS);
    }
    let explanation: Explanation = marathon.get(format!("explain/{id}")).await?;
    output::text(&format!("{}\n", describe(&explanation)))?;
    output::text(&output::table(&INSTANCE_COLUMNS, pod.value.instances.iter().map(instance_cells)))?;
    Ok(ExitCode::SUCCESS)
}
