//! `proffer volume create`.

use super::apps;
use crate::{
    lookup::find_agents,
    output,
    services::{
        client::{MarathonOption, Request},
        ids::Id,
        refusal::Refusal,
    },
};
use anyhow::{Context, Result};
use clap::Args;
use marathon_lite_api::volumes::{AppVolumes, VolumeRequest};
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use std::{process::ExitCode, time::Duration};
use tokio::time::{Instant, sleep};

/// Another framework may hold an offer of the agent's disk. Offers expire after 30 s by default.
const RETRY_FOR: Duration = Duration::from_secs(40);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// What `volume create` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    cluster: MarathonOption,
    /// The app or pod whose definition gives the paths and sizes.
    app: Id,
    /// The agent, by id or hostname.
    #[arg(long)]
    agent: String,
}

pub(crate) async fn run(Options { cluster, app, agent }: Options) -> Result<ExitCode> {
    let agent = find_agents(&mut cluster.operator()?, &[agent]).await?.pop().context("no agent was named")?;
    let body = VolumeRequest { agent_id: agent.id, app: Some(app.to_string()), replace: None };
    let request = Request::new(Method::POST, "volumes").json(body);
    let marathon = cluster.client()?;
    let deadline = Instant::now() + RETRY_FOR;
    let created = loop {
        match marathon.fetch::<AppVolumes>(request.clone()).await {
            Err(Refusal::Other { code: RefusalCode::Busy, .. }) if Instant::now() < deadline => {
                sleep(RETRY_INTERVAL).await;
            }
            answer => break answer?.volumes,
        }
    };
    for volume in &created {
        eprintln!("the new volume for the path {} is empty and {}", volume.path, apps::state_text(volume));
        output::text(&volume.name)?;
    }
    Ok(ExitCode::SUCCESS)
}
