//! The node executor, `proffer docker-node`: it connects one agent's engine to the front.
//!
//! Its tasks start nothing. They are claims, whose states follow the containers that clients create through the tunnel.
//! Containers survive its death, and the next executor finds them by their labels.

mod copies;
mod copy_changes;
mod engine;
mod interruptions;
mod link;
mod restart_policies;
mod sockets;
#[cfg(test)]
mod tests;
mod watch;

use crate::tunnel::Invitation;
use docker_front_core::{NodeReport, node_executor::State};
use engine::{LocalEngine, Scope};
use futures::StreamExt;
use interruptions::Interruptions;
use proffer_framework::executor::{self, Context, Environment, Executor, InvalidEnvironment, Reporter, TaskLaunch};
use proto_types::{AgentId, GpuDevice, KillPolicy, Labels, TaskId, TaskStatus};
use restart_policies::SuspendedPolicies;
use sockets::Sockets;
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{Notify, broadcast, watch::Sender},
    time::sleep,
};

pub use executor::Error;

const ENGINE_VARIABLE: &str = "PROFFER_DOCKER_SOCKET";

/// Reports that may wait for the front.
const REPORTS_MAX: usize = 4096;

/// How long the engine's event may take after a container was stopped. The task then ends without it.
const EVENT_TIMEOUT: Duration = Duration::from_secs(15);

/// Containers that a shutdown stops at a time.
const STOPS_MAX: usize = 256;

/// Runs the executor until its agent shuts it down.
///
/// # Errors
/// No agent started this process, or the agent refused it.
pub async fn run() -> Result<(), Error> {
    let environment = Environment::read()?;
    let engine = std::env::var_os(ENGINE_VARIABLE)
        .ok_or_else(|| InvalidEnvironment { name: ENGINE_VARIABLE, message: "is not set".to_owned() })?;
    proffer_os::rlimits::raise_open_files();
    let sockets = environment.socket.with_extension("docker");
    let interruptions = Interruptions(sockets.join(environment.framework.as_str()));
    let node = Node::new(environment.executor.to_string(), engine.into(), sockets, interruptions);
    executor::run(&mut Handlers { node, grace: None }).await
}

/// What the executor's async tasks share.
struct Node {
    executor: String,
    engine: LocalEngine,
    sockets: Sockets,
    interruptions: Interruptions,
    suspended_policies: SuspendedPolicies,
    state: Mutex<State>,
    reports: broadcast::Sender<Arc<NodeReport>>,
    has_updates: Notify,
    invitation: Sender<Option<Invitation>>,
}

impl Node {
    fn new(executor: String, engine: PathBuf, sockets: PathBuf, interruptions: Interruptions) -> Arc<Self> {
        Arc::new(Self {
            executor,
            engine: LocalEngine(engine),
            sockets: Sockets::new(sockets),
            state: Mutex::new(State::new(interruptions.read())),
            suspended_policies: SuspendedPolicies::new(interruptions.0.join("restart-policies")),
            interruptions,
            reports: broadcast::Sender::new(REPORTS_MAX),
            has_updates: Notify::new(),
            invitation: Sender::new(None),
        })
    }

    /// Uses the state, and passes on what follows from that, in its order.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let result = change(&mut state);
        for key in std::mem::take(&mut state.unsaved) {
            let is_interrupted = state.is_interrupted(&key);
            self.interruptions.write(&key, is_interrupted);
            if !is_interrupted {
                self.suspended_policies.interruption_ended.notify_one();
            }
        }
        for report in state.reports.drain(..) {
            // Without a tunnel nobody listens, and the next one begins with the whole state.
            let _ = self.reports.send(Arc::new(report));
        }
        for key in state.unused.drain(..) {
            self.sockets.close(&key);
        }
        if !state.updates.is_empty() {
            self.has_updates.notify_one();
        }
        result
    }

    async fn send_updates(self: Arc<Self>, reporter: Reporter) {
        loop {
            self.has_updates.notified().await;
            for status in self.change(|state| std::mem::take(&mut state.updates)) {
                reporter.update(TaskStatus { timestamp: framework_durable::now().wall, ..status }).await;
            }
        }
    }

    async fn stop_container(self: Arc<Self>, task: TaskId, id: String, drain: Duration, grace: Duration) {
        sleep(drain).await;
        let Some(key) = self.change(|state| state.key_of_task(&task).cloned()) else { return };
        self.suspend_restart_policy(&key).await;
        let message = match self.engine.stop(&id, grace).await {
            Ok(()) => {
                sleep(EVENT_TIMEOUT).await;
                "the container was stopped".to_owned()
            }
            Err(error) => format!("cannot stop the container: {error}"),
        };
        self.change(|state| state.killed(&task, &message));
    }

    async fn shut_down(self: Arc<Self>, grace: Duration, removes_containers: bool, reporter: Reporter) {
        let ids = self.change(State::shut_down);
        let engine = &self.engine;
        let end = |id: String| async move {
            let _ = engine.stop(&id, grace).await;
            if removes_containers && let Err(error) = engine.remove(&id).await {
                tracing::warn!(container = id, %error, "cannot remove a container");
            }
        };
        futures::stream::iter(ids).for_each_concurrent(STOPS_MAX, end).await;
        self.change(|state| state.kill_all("the node executor was shut down"));
        self.sockets.close_all();
        reporter.stop().await;
    }
}

/// The GPUs that the agent has put into a task's variables, separated by commas.
fn assigned_gpus(environment: &Labels) -> &str {
    let of_nvidia = environment.get(GpuDevice::RUNTIME_VARIABLE).filter(|gpus| *gpus != "void");
    of_nvidia.or_else(|| environment.get(GpuDevice::ROCM_VARIABLE)).map_or("", String::as_str)
}

struct Handlers {
    node: Arc<Node>,
    /// The agent's grace period. None: the executor has not connected yet.
    grace: Option<Duration>,
}

impl Executor for Handlers {
    fn connected(&mut self, context: &mut Context<'_>, _: &AgentId, _: &str, kill_grace: Duration) {
        if self.grace.replace(kill_grace).is_none() {
            tokio::spawn(Arc::clone(&self.node).send_updates(context.reporter()));
            tokio::spawn(Arc::clone(&self.node).keep_link(context.reporter()));
        }
    }

    fn message(&mut self, _: &mut Context<'_>, data: Vec<u8>) {
        let Ok(invitation) = serde_json::from_slice::<Invitation>(&data) else {
            tracing::warn!("the front sent a message that this release cannot read");
            return;
        };
        let scope = Scope { pool: invitation.pool.clone(), agent: invitation.agent.clone() };
        if self.node.invitation.send_replace(Some(invitation)).is_none() {
            tokio::spawn(Arc::clone(&self.node).watch_engine(scope));
        }
    }

    fn launch(&mut self, _: &mut Context<'_>, tasks: Vec<TaskLaunch>, _: bool) {
        for TaskLaunch { task, .. } in tasks {
            let key = String::from_utf8_lossy(&task.data).into_owned();
            let gpus = assigned_gpus(&task.command.environment);
            self.node.change(|state| state.launch(task.id.clone(), key, gpus, task.kill_policy));
        }
    }

    fn kill(&mut self, _: &mut Context<'_>, task: TaskId, policy: KillPolicy) {
        if let Some((id, policy)) = self.node.change(|state| state.kill(&task, policy)) {
            let drain = policy.drain.unwrap_or_default();
            let grace = policy.grace.or(self.grace).unwrap_or_default();
            tokio::spawn(Arc::clone(&self.node).stop_container(task, id, drain, grace));
        }
    }

    fn shutdown(&mut self, context: &mut Context<'_>, grace: Option<Duration>) {
        let grace = grace.or(self.grace).unwrap_or_default();
        tokio::spawn(Arc::clone(&self.node).shut_down(grace, false, context.reporter()));
    }

    fn framework_removed(&mut self, context: &mut Context<'_>) {
        tokio::spawn(Arc::clone(&self.node).shut_down(self.grace.unwrap_or_default(), true, context.reporter()));
    }
}
