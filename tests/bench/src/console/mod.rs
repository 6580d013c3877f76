//! The console of a secured master with 1,000 simulated agents and 10,000 tasks: what its pages cost, how soon they
//! show a change, and how long `proffer status` takes.

mod chromium;
mod viewers;

use crate::{
    failover::simulated,
    harness::{
        agents::{Agent, Agents, Lifetime},
        clusters::{RegistryBackend, size},
        enrolment,
        figures::{Figures, median},
        watcher::role,
    },
    idle::processor_seconds,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    clients::scheduler::Scheduler,
    cluster::{Cluster, Security, running::Running},
};
use proffer_proto::v1::{FrameworkInfo, SubscribeRequest};
use std::time::{Duration, Instant};
use tokio::process::Command;
use viewers::Viewers;

const AGENTS: usize = size(1000);

const TASKS_PER_AGENT: usize = 10;

/// Cpus of an agent, of which each task has one.
const CPUS: u64 = 16;

const CONSOLES: usize = 100;

/// Requests or commands per figure.
const SAMPLES: usize = 31;

/// How long the master's processor time is counted.
const WATCH: Duration = viewers::REFRESH;

pub(crate) async fn run(figures: &Figures) -> Result<()> {
    proffer_os::rlimits::raise_open_files();
    let cluster = RegistryBackend::prepare(false).await?.start(Security::Secured, 0, "").await?;
    let (mut scheduler, _agents) = populate(&cluster).await?;
    for (name, path) in [("first_page", "/"), ("task_list", "/ui/tasks"), ("filtered_tasks", "/ui/tasks?q=task-7-")] {
        let (milliseconds, bytes) = page(&cluster, path).await?;
        figures.print(name, milliseconds, "ms");
        figures.print(&format!("{name}_size"), bytes as f64 / 1000.0, "KB");
    }

    let status = command(&cluster, "status").await?;
    let version = command(&cluster, "--version").await?;
    figures.print("status", status, "ms");
    figures.print("version", version, "ms");
    figures.print("status_to_version", status / version, "1");

    figures.print("master_without_consoles", percent_of_a_core(&cluster).await, "%");
    let mut viewers = Viewers::open(&cluster, CONSOLES).await?;
    let before = viewers.loads()?;
    figures.print("master_with_100_consoles", percent_of_a_core(&cluster).await, "%");
    figures.print("pages_for_100_consoles", (viewers.loads()? - before) as f64 / WATCH.as_secs_f64(), "1/s");
    drop(viewers);

    chromium::run(figures, &cluster, &mut scheduler).await
}

/// Adds the agents with their tasks, and a framework that wants no offers, so that the master is quiet.
async fn populate(cluster: &Cluster) -> Result<(Scheduler, Agents)> {
    let framework = Some(FrameworkInfo { name: "bench".to_owned(), roles: vec![role(0)], ..FrameworkInfo::default() });
    let request = SubscribeRequest { framework, suppressed_roles: vec![role(0)], ..SubscribeRequest::default() };
    let scheduler = Scheduler::subscribe_with(&cluster.address, request).await?;
    let frameworks = [scheduler.subscribed.framework_id.clone()];
    let credentials = enrolment::credentials(enrolment::enrol(&cluster.auth, AGENTS).await?)?;
    let agents = credentials.into_iter().enumerate().map(|(index, credential)| {
        let tasks = (0..TASKS_PER_AGENT).map(|number| simulated::task(index, number, &frameworks)).collect();
        Agent::new(index, CPUS).with_tasks(tasks).with_credential(Some(credential))
    });
    let agents = Agents::register(&cluster.address, agents, Lifetime::UntilKilled).await?;
    cluster.wait_for_agents(proffer_proto::v1::AgentState::Connected, AGENTS).await?;
    Ok((scheduler, agents))
}

/// The median time of a page over an open connection in milliseconds, and its size in bytes.
async fn page(cluster: &Cluster, path: &str) -> Result<(f64, usize)> {
    let http = cluster.auth.http();
    let mut times = Vec::new();
    let mut bytes = 0;
    for _ in 0..SAMPLES {
        let start = Instant::now();
        let answer = http.get(&cluster.address, path)?.header("accept", "text/html").send().await?;
        bytes = answer.error_for_status()?.bytes().await?.len();
        times.push(start.elapsed().as_secs_f64() * 1000.0);
    }
    Ok((median(&mut times), bytes))
}

/// The median time of a command from its start to its end, in milliseconds.
async fn command(cluster: &Cluster, word: &str) -> Result<f64> {
    let mut command = Command::new(cluster.binary());
    command.arg(word).envs(cluster.auth.environment()).env("PROFFER_MASTER", &cluster.address);
    let mut times = Vec::new();
    for _ in 0..SAMPLES {
        let start = Instant::now();
        let ended = command.output().await.context("run proffer")?;
        times.push(start.elapsed().as_secs_f64() * 1000.0);
        ensure!(ended.status.success(), "proffer {word}: {ended:?}");
    }
    Ok(median(&mut times))
}

async fn percent_of_a_core(cluster: &Cluster) -> f64 {
    let master = [cluster.master.pid().as_raw().cast_unsigned()];
    let before = processor_seconds(&master);
    let start = Instant::now();
    tokio::time::sleep(WATCH).await;
    (processor_seconds(&master) - before) / start.elapsed().as_secs_f64() * 100.0
}
