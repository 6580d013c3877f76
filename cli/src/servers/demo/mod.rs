//! `proffer demo`: a real cluster, real work, every result checked.

mod clients;
mod docker;
mod files;
mod health_check;
mod image;
mod map;
mod service;
mod services;
mod sharing;
mod summary;

pub(crate) use service::serve;

use super::up::{cluster::Cluster, layout::Plan};
use anyhow::{Context, Result};
use clap::Args;
use cli_commands::{interrupts::Interrupts, usage};
use files::File;
use image::Image;
use std::{ops::RangeInclusive, path::PathBuf, process::ExitCode};
use summary::{Part, Summary};

/// How many agents the cluster has.
const AGENTS: u16 = 3;

/// So many files are worked on in containers too: the engine starts some ten in a second.
const IN_CONTAINERS_MAX: usize = 20;

/// Above those of `proffer up` and of agents, which may run on this machine too.
const TASK_PORTS: RangeInclusive<u16> = 32100..=32699;

/// What `demo` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Directory with files to checksum and compress. Default: generated sample files.
    #[arg(long, value_name = "DIR")]
    input: Option<PathBuf>,
    /// Print the summary as JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut interrupts = Interrupts::listen()?;
    let samples = tempfile::Builder::new().prefix("proffer-demo-").tempdir();
    let samples = samples.context("cannot create a temporary directory; set TMPDIR to one that you may write to")?;
    let files = match &options.input {
        Some(directory) => files::find(directory).map_err(|error| usage(format!("--input: {error:#}")))?,
        None => files::generate(&samples.path().canonicalize().context("cannot resolve the temporary directory")?)?,
    };
    let bytes: u64 = files.iter().map(|file| file.content.len() as u64).sum();
    say(&format!("{}, {} KiB in total", proto_types::wording::count(files.len() as u64, "input file"), bytes / 1024));
    let image = Image::prepare().await;
    let mut cluster = Cluster::prepare(Plan {
        agents: AGENTS,
        directory: None,
        masters: 1,
        port: 0,
        marathon_port: 0,
        batch_port: 0,
        http_port: Some(0),
        sites: crate::servers::up::layout::Sites::default(),
        dns_port: Some(0),
        task_ports: TASK_PORTS,
        zookeeper: None,
    })
    .await?;
    let worked = tokio::select! {
        worked = work(&mut cluster, &files, &image) => Some(worked),
        () = interrupts.next() => None,
    };
    say("stopping everything");
    cluster.end(&mut interrupts).await;
    image.remove().await;
    let Some(worked) = worked else { return Ok(ExitCode::from(130)) };
    let summary = worked?;
    summary.print(options.json)?;
    Ok(if summary.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// All parts of the demonstration.
async fn work(cluster: &mut Cluster, files: &[File], image: &Image) -> Result<Summary> {
    let mut summary = Summary::default();
    let mut part = Part::begin("start", 2 + usize::from(AGENTS));
    cluster.start().await?;
    let layout = cluster.layout();
    say(&format!("a master at {}, {AGENTS} agents and marathon-lite are up", layout.address));
    part.end(true);
    summary.add(part);
    let master = layout.address.clone();
    summary.add(map::run(&master, files, None).await?);
    match image {
        Image::Ready { name, .. } => {
            let files = &files[..files.len().min(IN_CONTAINERS_MAX)];
            summary.add(map::run(&master, files, Some(name)).await?);
            summary.add(Box::pin(docker::run(cluster.docker_host(), name)).await?);
        }
        Image::Missing(why) => say(&format!("no Docker: {why}; skipping the parts with containers")),
    }
    for part in health_check::run(&master).await? {
        summary.add(part);
    }
    let service = services::Service::at(&layout.marathon)?;
    for part in services::run(&service, layout.http).await? {
        summary.add(part);
    }
    for part in Box::pin(sharing::run(layout, &service)).await? {
        summary.add(part);
    }
    Ok(summary)
}

/// Tells people what happens.
fn say(text: &str) {
    eprintln!("demo: {text}");
}
