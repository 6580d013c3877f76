//! The process of the simulated agents: each with a connection, a link and tasks, as real ones would have; only the eyes
//! on ZooKeeper are shared, for real agents are on machines of their own.

use crate::harness::{
    agents::{Agent, Lifetime, Link, connect},
    enrolment,
    watcher::role,
};
use anyhow::{Context, Result, bail};
use coordination::Detector;
use futures::future::{join_all, try_join_all};
use proffer_proto::v1::{AgentTask, Command, Resource, TaskInfo, TaskState, TaskStatus, resource};
use std::{sync::Arc, time::Duration};
use tokio::{task::JoinSet, time::timeout};

/// The word after which this program is the agents.
pub(crate) const WORD: &str = "agents";

/// The file in the working directory with the agents' certificates. Without any, they use no TLS.
pub(super) const CERTIFICATES_FILE: &str = "certificates.json";

/// Between two agents that start, so that a cluster is built and not stormed.
const START_PAUSE: Duration = Duration::from_micros(500);

/// Until an agent that got no link tries again, at most.
const RETRY: Duration = Duration::from_secs(1);

/// A leader that has not been replaced by then has only closed the link. An election takes at most 12 s.
const ELECTION_MAX: Duration = Duration::from_secs(15);

/// A process may be unable to open more files, so further agents share these connections.
const CONNECTIONS_MAX: usize = 12_500;

/// With what this program is started to be so many agents.
pub(super) fn arguments(
    address: &str,
    agents: usize,
    cpus: u64,
    tasks_per_agent: usize,
    frameworks: &[String],
) -> Vec<String> {
    let mut arguments = vec![WORD.to_owned(), address.to_owned()];
    arguments.extend([agents.to_string(), cpus.to_string(), tasks_per_agent.to_string()]);
    arguments.extend(frameworks.iter().cloned());
    arguments
}

/// Is the agents, for ever.
pub(crate) async fn run(arguments: &[String]) -> Result<()> {
    let [address, agents, cpus, tasks, frameworks @ ..] = arguments else {
        bail!("the agents need an address, their number, cpus, tasks and frameworks")
    };
    proffer_os::rlimits::raise_open_files();
    let agents: usize = agents.parse()?;
    let cpus: u64 = cpus.parse()?;
    let tasks: usize = tasks.parse()?;
    let detector = Arc::new(Detector::new(address.parse().context("address of ZooKeeper")?));
    let certificates = std::fs::read(CERTIFICATES_FILE).context("read the agents' certificates")?;
    let mut credentials = enrolment::credentials(serde_json::from_slice(&certificates)?)?;
    let mut living = JoinSet::new();
    let mut all = (0..agents).map(|index| {
        let held = (0..tasks).map(|number| task(index, number, frameworks)).collect();
        Agent::new(index, cpus).with_tasks(held).with_credential(credentials.pop())
    });
    let sharing = agents.div_ceil(CONNECTIONS_MAX);
    for _ in 0..agents.div_ceil(sharing) {
        living.spawn(live(all.by_ref().take(sharing).collect(), Arc::clone(&detector)));
        tokio::time::sleep(START_PAUSE).await;
    }
    living.join_all().await;
    Ok(())
}

/// Comes back to whoever leads, as an agent does: not at the same moment as all others.
async fn live(mut agents: Vec<Agent>, detector: Arc<Detector>) {
    let mut home = String::new();
    loop {
        let Ok(leader) = timeout(ELECTION_MAX, detector.other_than(&home)).await else {
            eprintln!("the link to {home} has ended, and no other master was elected; registering there again");
            home.clear();
            continue;
        };
        let leader = leader.address;
        tokio::time::sleep(agents[0].reconnect_within.mul_f64(rand::random())).await;
        match link(&mut agents, &leader).await {
            Ok(links) => {
                home = leader;
                join_all(links.into_iter().map(|link| link.serve(Lifetime::None))).await;
            }
            Err(error) => {
                eprintln!("{error:#}");
                tokio::time::sleep(RETRY.mul_f64(rand::random())).await;
            }
        }
    }
}

async fn link(agents: &mut [Agent], leader: &str) -> Result<Vec<Link>> {
    if let [agent] = agents {
        return Ok(vec![agent.link(leader).await?]);
    }
    let channel = connect(leader).await?;
    try_join_all(agents.iter_mut().map(|agent| agent.register(channel.clone()))).await
}

/// A running task with one cpu, of one of these frameworks.
pub(crate) fn task(agent: usize, number: usize, frameworks: &[String]) -> AgentTask {
    let framework = (agent + number) % frameworks.len();
    let id = format!("task-{agent}-{number}");
    let resources = [("cpus", 1000), ("mem", 1_000_000)].map(|(name, milli)| Resource {
        name: name.to_owned(),
        value: Some(resource::Value::ScalarMilli(milli)),
        ..Resource::default()
    });
    let command = Some(Command { value: "sleep 1000".to_owned(), shell: true, ..Command::default() });
    let mut latest = TaskStatus { task_id: id.clone(), sequence: 2, ..TaskStatus::default() };
    latest.set_state(TaskState::TaskRunning);
    latest.set_source(proffer_proto::v1::Source::Executor);
    let info = TaskInfo { id: id.clone(), resources: resources.into(), command, ..TaskInfo::default() };
    AgentTask {
        framework_id: frameworks[framework].clone(),
        executor_id: "built-in".to_owned(),
        task: Some(info),
        task_id: id,
        latest: Some(latest),
        unacknowledged: Vec::new(),
        role: role(framework),
    }
}
