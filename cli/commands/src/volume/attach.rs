//! `proffer volume attach`, `detach` and `keep`.

use super::{apps, find::Named, list::with_apps};
use crate::services::{
    client::{MarathonOption, Request},
    ids::Id,
};
use anyhow::Result;
use clap::Args;
use reqwest::Method;
use serde_json::{Value, json};
use std::process::ExitCode;

/// A volume of an app.
#[derive(Debug, Args)]
pub(crate) struct Target {
    #[command(flatten)]
    cluster: MarathonOption,
    #[command(flatten)]
    named: Named,
}

/// What `volume attach` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    target: Target,
    /// The app or pod. It need not exist yet.
    app: Id,
    /// Full name of the app's volume to detach, or "none". Default: its only one, or after a rename one of its new ones.
    #[arg(long, value_name = "NAME")]
    replace: Option<String>,
}

pub(crate) async fn attach(Options { target, app, replace }: Options) -> Result<ExitCode> {
    change(&target, "attach", json!({"app": app.to_string(), "replace": replace})).await
}

pub(crate) async fn detach(target: Target) -> Result<ExitCode> {
    change(&target, "detach", json!({})).await
}

pub(crate) async fn keep(target: Target) -> Result<ExitCode> {
    change(&target, "keep", json!({})).await
}

async fn change(Target { cluster, named }: &Target, action: &str, mut body: Value) -> Result<ExitCode> {
    let marathon = cluster.client()?;
    let mut volumes = with_apps(cluster.operator()?.volumes().await?, &marathon).await;
    // If two agents have the name, it means the volume that marathon-lite uses.
    if named.agent.is_none() && volumes.iter().any(|one| one.record.id == named.name && one.of_app.is_some()) {
        volumes.retain(|one| one.of_app.is_some());
    }
    let record = named.choose(volumes)?.record;
    body["agentId"] = record.agent_id.into();
    let request = Request::new(Method::POST, format!("volumes/{}/{action}", record.id)).json(body);
    for one in apps::ask(&marathon, request).await?.volumes {
        let path = if one.path.is_empty() { String::new() } else { format!("; its path is {}", one.path) };
        eprintln!("volume {} of {} is {}{path}", one.name, one.app, one.state_text());
        if action == "attach" && one.state == "kept" {
            eprintln!("{} does not exist yet; it gets the volume when you deploy it", one.app);
        }
    }
    Ok(ExitCode::SUCCESS)
}
