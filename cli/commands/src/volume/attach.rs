//! `proffer volume attach`, `detach` and `keep`.

use super::{apps, find::Named, list::with_apps};
use crate::services::{
    client::{MarathonOption, Request},
    ids::Id,
};
use anyhow::Result;
use clap::Args;
use marathon_lite_api::volumes::{AppVolumes, VolumeRequest};
use reqwest::Method;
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
    change(&target, "attach", VolumeRequest { app: Some(app.to_string()), replace, ..VolumeRequest::default() }).await
}

pub(crate) async fn detach(target: Target) -> Result<ExitCode> {
    change(&target, "detach", VolumeRequest::default()).await
}

pub(crate) async fn keep(target: Target) -> Result<ExitCode> {
    change(&target, "keep", VolumeRequest::default()).await
}

async fn change(Target { cluster, named }: &Target, action: &str, mut body: VolumeRequest) -> Result<ExitCode> {
    let marathon = cluster.client()?;
    let mut volumes = with_apps(cluster.operator()?.volumes().await?, &marathon).await;
    // If two agents have the name, it means the volume that marathon-lite uses.
    if named.agent.is_none() && volumes.iter().any(|volume| volume.record.id == named.name && volume.of_app.is_some()) {
        volumes.retain(|volume| volume.of_app.is_some());
    }
    let record = named.choose(volumes)?.record;
    body.agent_id = record.agent_id;
    let request = Request::new(Method::POST, format!("volumes/{}/{action}", record.id)).json(body);
    for volume in marathon.fetch::<AppVolumes>(request).await?.volumes {
        let path = if volume.path.is_empty() { String::new() } else { format!("; its path is {}", volume.path) };
        eprintln!("volume {} of {} is {}{path}", volume.name, volume.app, apps::state_text(&volume));
        if action == "attach" && volume.is_kept() {
            eprintln!("{} does not exist yet; it gets the volume when you deploy it", volume.app);
        }
    }
    Ok(ExitCode::SUCCESS)
}
