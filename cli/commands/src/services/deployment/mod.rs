//! `proffer deployment`: lists, follows, promotes and rolls back deployments.

pub(crate) mod notes;
mod progress;
mod running;
pub mod wait;

use super::{
    app::since,
    client::{Marathon, MarathonOption, Request},
    lists::{self, ListOptions},
    refusal::Refusal,
};
use crate::{
    interrupts::Interrupts,
    output::{self, Listed, Output},
};
use anyhow::Result;
use clap::{Args, Subcommand};
use marathon_lite_api::{
    WithJson,
    deployments::{Deployment, DeploymentStatus},
};
use reqwest::Method;
use serde_json::Value;
use std::process::ExitCode;
use wait::{Limits, WaitOptions};

/// What `deployment` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the running deployments.
    List(ListOptions),
    /// Show a deployment's progress or result.
    Show(Show),
    /// Wait until a deployment has ended.
    Wait(Wait),
    /// Let a deployment go on whose canaries wait for promotion.
    Promote(Named),
    /// Revert a deployment's changes.
    Rollback(Rollback),
    /// Stop a deployment where it is, without reverting it.
    Stop(Named),
}

/// A deployment that is looked at.
#[derive(Debug, Args)]
struct Show {
    #[command(flatten)]
    marathon: MarathonOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// The deployment's id.
    #[arg(value_name = "DEPLOYMENT")]
    id: String,
}

/// A deployment.
#[derive(Debug, Args)]
struct Named {
    #[command(flatten)]
    marathon: MarathonOption,
    /// The deployment's id.
    #[arg(value_name = "DEPLOYMENT")]
    id: String,
}

/// What `deployment wait` takes.
#[derive(Debug, Args)]
struct Wait {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    limits: Limits,
}

/// What `deployment rollback` takes.
#[derive(Debug, Args)]
struct Rollback {
    #[command(flatten)]
    wait: WaitOptions,
    /// The deployment's id.
    #[arg(value_name = "DEPLOYMENT")]
    id: String,
}

/// A running deployment in the list.
struct Row {
    listed: WithJson<Deployment>,
    failure: Option<String>,
}

impl Listed for Row {
    const COLUMNS: &'static [&'static str] = &["deployment", "began", "step", "does"];

    fn cells(&self) -> Vec<String> {
        let listed = &self.listed.value;
        let actions = listed.current_actions.iter().map(|action| format!("{} {}", action.action, action.target));
        vec![
            listed.id.clone(),
            since(&listed.version),
            format!("{}/{}", listed.current_step, listed.total_steps),
            self.failure.clone().unwrap_or_else(|| actions.collect::<Vec<_>>().join(", ")),
        ]
    }

    fn json(&self) -> Value {
        self.listed.json.clone()
    }
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List(options) => lists::show(&options, list).await,
        Action::Show(options) => show(options).await,
        Action::Wait(Wait { named: Named { marathon, id }, limits }) => {
            let mut interrupts = Interrupts::listen()?;
            let marathon = marathon.client()?;
            // One that nobody knows is not waited for.
            marathon.require(format!("deployments/{id}")).await?;
            wait::wait(&marathon, Some(&id), limits, &mut interrupts, &[], &format!("deployment {id} is done")).await
        }
        Action::Promote(Named { marathon, id }) => {
            marathon.client()?.ask(Request::new(Method::POST, format!("deployments/{id}/promote"))).await?;
            eprintln!("deployment {id} is promoted; `proffer deployment wait {id}` follows it");
            Ok(ExitCode::SUCCESS)
        }
        Action::Rollback(Rollback { wait, id }) => {
            let request = Request::new(Method::DELETE, format!("deployments/{id}"));
            wait.submit(request, &[], &format!("deployment {id} is rolled back")).await
        }
        Action::Stop(Named { marathon, id }) => {
            let request = Request::new(Method::DELETE, format!("deployments/{id}")).with("force", true);
            let marathon = marathon.client()?;
            marathon.ask(request).await?;
            if let Ok(stopped) = marathon.get::<DeploymentStatus>(format!("deployments/{id}")).await {
                notes::print(stopped.notes());
            }
            eprintln!("deployment {id} is stopped; its changes so far remain");
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Marathon's list has no field for a failure, so each deployment is asked for its progress.
async fn list(marathon: &Marathon) -> Result<Vec<Row>, Refusal> {
    let deployments: Vec<WithJson<Deployment>> = marathon.get("deployments").await?;
    let mut rows = Vec::new();
    for listed in deployments {
        let failure = match marathon.get(format!("deployments/{}", listed.value.id)).await {
            Ok(DeploymentStatus::Running(running)) => progress::failure(&running.progress),
            // It has just ended, or the server is a real Marathon, which has no such route.
            Ok(_) | Err(_) => None,
        };
        rows.push(Row { listed, failure });
    }
    Ok(rows)
}

async fn show(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let status: WithJson<DeploymentStatus> = marathon.client()?.get(format!("deployments/{id}")).await?;
    if json {
        Output::new(true).value(&status.json)?;
    } else {
        output::text(&wait::describe(&id, &status.value)?)?;
    }
    Ok(ExitCode::SUCCESS)
}
