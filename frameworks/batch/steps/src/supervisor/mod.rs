//! The process that runs a job on one agent.

mod environment;
mod error_file;
pub(crate) mod forked;
mod mirror;
mod own_output;
mod process;
mod records;
mod script;
mod server;
mod slots;
mod spawn_hint;
mod streams;
mod subreaper;
mod task;
mod time_limit;
mod usage;

#[cfg(test)]
pub(crate) use process::command;

use crate::{
    Error, allocation,
    forked::handover::{self, Handover},
    process::{JOB_SIGNALS, inherited},
    protocol::{
        connection::{self, Link},
        messages::SignalScope,
    },
    release,
    task_control::is_preempted,
};
use batch_api::slurm::{
    Release, SUPERVISOR_CONFIG, ScriptFailure, SupervisorConfig, TerminationReport, Variables, Warning,
};
use environment::NodeEnvironment;
use forked::Started;
use nix::{
    libc,
    sys::signal::{SigHandler, Signal},
};
use records::Records;
use slots::Slots;
use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    os::unix::process::ExitStatusExt,
    process::ExitStatus,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use time_limit::TimeLimit;
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::Notify,
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// Time that the processes of a job without Slurm's conventions have between SIGTERM and SIGKILL.
const END_TIMEOUT: Duration = Duration::from_secs(3);

/// The agent signals a job's processes one by one, so the script may end this long before the supervisor's SIGTERM arrives.
const SIGNAL_SPREAD: Duration = Duration::from_millis(100);

/// The time between two looks for a new time limit, while a signal has to announce it.
const LIMIT_POLL: Duration = Duration::from_secs(1);

struct Supervisor {
    key: String,
    node_env: NodeEnvironment,
    state: Mutex<State>,
    /// Notified when a step starts or ends, and when PMIx variables or an exit code arrive.
    changed: Notify,
    ending: CancellationToken,
    connections: TaskTracker,
}

#[derive(Default)]
struct State {
    /// The process of the script, while it runs.
    script: Option<i32>,
    has_script_started: bool,
    /// The running tasks with their step and rank. Each leads a session.
    tasks: BTreeMap<i32, Option<(u32, u32)>>,
    slots: Slots,
    records: Records,
    /// Variables for tasks by step and rank, with the connection of their placeholder.
    pmix_variables: BTreeMap<(u32, u32), (Variables, Link)>,
    /// The output files that a step has opened. Only its first task may truncate one.
    opened: BTreeSet<(u32, String)>,
    /// The kills for lack of memory that tasks of steps have reported.
    oom_kills_claimed: u64,
    is_held: bool,
    /// Whether the allocation outlives its holder.
    is_kept: bool,
    /// The exit code with which the holder or the first agent has released the allocation.
    released: Option<i32>,
}

/// Runs a job that follows Slurm's conventions on this agent, and returns its exit code. If a signal ends the script, the
/// same signal ends this process.
///
/// # Errors
/// The process is no task of such a job, or the job's files cannot be opened.
pub async fn supervise() -> Result<i32, Error> {
    let mut own = inherited::variables();
    let now = Instant::now();
    let running = Handover::<Started>::take(&mut own)?;
    let started = running.as_ref().and_then(|running| now.checked_sub(running.state.elapsed)).unwrap_or(now);
    let config = own.get(SUPERVISOR_CONFIG).and_then(|text| serde_json::from_str::<SupervisorConfig>(text).ok());
    let config = config.ok_or(Error::Outside(SUPERVISOR_CONFIG))?;
    let supervisor = Supervisor::listen(own, config.node, running.as_ref())?;
    supervisor.state().slots = Slots::new(config.capacities.clone());
    // A framework on loopback has no users on other machines.
    let is_alone = config.capacities.len() == 1 && supervisor.node_env.variable("PROFFER_BATCH").starts_with("127.");
    tokio::spawn(server::listen_on_port(Arc::clone(&supervisor), is_alone));
    let limit = TimeLimit { started, launch_seconds: config.time_limit_seconds };
    let work = async {
        match (&config.script, running) {
            (Some(script), Some(running)) => script::take_over(&supervisor, script, limit, running).await,
            (Some(script), None) => script::run(&supervisor, script, limit).await,
            (None, _) => Ok(supervisor.wait_for_end(config.node == 0).await),
        }
    };
    let status = tokio::select! {
        status = work => status,
        never = supervisor.warn(config.warning, limit) => match never {},
        never = Box::pin(supervisor.report_changes()) => match never {},
    };
    Box::pin(supervisor.end(config.node, status.as_ref().err(), limit)).await;
    Ok(exit_with_status(status?))
}

/// Runs shell lines for a job without Slurm's conventions until its script ends or SIGTERM arrives, and then ends them.
pub async fn serve() -> Result<(), Error> {
    let supervisor = Supervisor::start(NodeEnvironment::bare(inherited::variables()))?;
    tokio::spawn(server::listen_on_port(Arc::clone(&supervisor), false));
    supervisor.ending.run_until_cancelled(supervisor.until(|state| state.released)).await;
    supervisor.connections.close();
    // Agents of earlier releases only reach other sessions where they have cgroups.
    let signal_all = |signal| supervisor.state().tasks.keys().for_each(|group| process::signal(-group, signal));
    signal_all(libc::SIGTERM);
    let _ = timeout(END_TIMEOUT, supervisor.connections.wait()).await;
    signal_all(libc::SIGKILL);
    Ok(())
}

impl Supervisor {
    /// Starts one that serves the processes on this machine. `running` is the script, if the fork has started it.
    fn listen(own: Variables, node: u32, running: Option<&Handover<Started>>) -> Result<Arc<Self>, Error> {
        let supervisor = Self::start(match running {
            Some(running) => NodeEnvironment::with_commands(own, node, running.state.commands.clone()),
            None => NodeEnvironment::with_tools(own, node)?,
        })?;
        supervisor.state().script = running.map(|running| running.child.as_raw());
        if handover::unblock_signals() {
            supervisor.ending.cancel();
        }
        let listener = match running {
            Some(running) => handover::adopt(running.state.listener),
            None => server::bind_locally(&supervisor.key, node as usize),
        };
        let listening = listener.and_then(|listener| server::listen_locally(&supervisor, listener));
        listening.map_err(Error::here("cannot listen"))?;
        Ok(supervisor)
    }

    fn start(node_env: NodeEnvironment) -> Result<Arc<Self>, Error> {
        let mut terminate = signal(SignalKind::terminate()).map_err(Error::here("cannot listen for signals"))?;
        for handled in JOB_SIGNALS {
            drop(signal(SignalKind::from_raw(handled as i32)).map_err(Error::here("cannot listen for signals"))?);
        }
        let key = allocation::key(&node_env.own)?;
        let ending = CancellationToken::new();
        let cancel = ending.clone();
        tokio::spawn(async move { terminate.recv().await.map(|()| cancel.cancel()) });
        Ok(Arc::new(Self {
            key,
            node_env,
            state: Mutex::default(),
            changed: Notify::new(),
            ending,
            connections: TaskTracker::new(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the state and wakes all that wait for it.
    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state());
        self.changed.notify_waiters();
    }

    /// Waits until `take` finds something.
    async fn until<T>(&self, mut take: impl FnMut(&mut State) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = take(&mut self.state()) {
                return found;
            }
            changed.await;
        }
    }

    /// Whether the whole job is ending, or starts to end within a moment. Its tasks then have their SIGTERM from the agent,
    /// and a second one would interrupt their handlers.
    async fn is_ending(&self) -> bool {
        timeout(SIGNAL_SPREAD, self.ending.cancelled()).await.is_ok()
    }

    /// Whether the job's processes are in their grace period. A preemption may begin that with another signal than SIGTERM.
    fn is_stopping(&self) -> bool {
        self.ending.is_cancelled() || is_preempted(self.node_env.sandbox())
    }

    /// Serves steps until the job ends. A job that is stopped ends by the signal, whichever of its agents reports first.
    async fn wait_for_end(&self, needs_holder: bool) -> ExitStatus {
        let abandoned = async {
            sleep(connection::CONNECT_TIMEOUT).await;
            if !needs_holder || self.state().is_held {
                pending::<()>().await;
            }
            eprintln!("the srun or salloc that requested this job did not connect to it");
        };
        tokio::select! {
            code = self.until(|state| state.released) => ExitStatus::from_raw(code << 8),
            () = self.ending.cancelled() => ExitStatus::from_raw(libc::SIGTERM),
            () = abandoned => ExitStatus::from_raw(1 << 8),
        }
    }

    /// Ends the job on all its agents, and reports what the framework needs for its result.
    async fn end(&self, node: u32, error: Option<&Error>, limit: TimeLimit) {
        let is_unstarted = !self.state().has_script_started;
        let failure = error.map(|error| ScriptFailure::new(&proffer_client::exit::chain(error), is_unstarted));
        let release = match node {
            0 => self.ending.run_until_cancelled(release::other_agents(&self.node_env.own)).await.unwrap_or_default(),
            _ => Release::Unanswered,
        };
        self.connections.close();
        if !self.connections.is_empty() && (self.is_stopping() || self.is_ending().await) {
            // Steps may use the grace period to write a checkpoint. The agent kills what is left after it.
            self.connections.wait().await;
        }
        let has_unreported_steps = !self.report_end(failure.as_ref(), limit).await;
        let report = TerminationReport { release, has_unreported_steps, failure };
        release::write_report(self.node_env.sandbox(), &report);
    }

    /// Sends the signal that announces the time limit. It is sent again before a new limit.
    async fn warn(&self, warning: Option<Warning>, limit: TimeLimit) -> std::convert::Infallible {
        let Some(warning) = warning else { pending::<!>().await };
        let mut is_sent = false;
        loop {
            // A signal at the very start would kill the job before it has installed its handler.
            let due = |limit: u64| if warning.seconds < limit { limit - warning.seconds } else { (limit / 2).min(30) };
            let due = limit.seconds(self.node_env.sandbox()).map(due).map(Duration::from_secs);
            let left = due.map(|due| due.saturating_sub(limit.started.elapsed()));
            let was_sent = is_sent;
            is_sent = left.map_or(was_sent, |left| left.is_zero());
            if is_sent && !was_sent {
                self.signal(warning.signal, if warning.to_script { SignalScope::Script } else { SignalScope::Steps });
            }
            sleep(left.filter(|left| !left.is_zero()).map_or(LIMIT_POLL, |left| left.min(LIMIT_POLL))).await;
        }
    }

    fn signal(&self, signal: i32, scope: SignalScope) {
        let state = self.state();
        match (scope, state.script) {
            (SignalScope::Script, script) => script.into_iter().for_each(|pid| process::signal(pid, signal)),
            (SignalScope::All, Some(script)) => process::signal(-script, signal),
            (SignalScope::All | SignalScope::Steps | SignalScope::Step(_), _) => {
                let is_meant = |step| !matches!(scope, SignalScope::Step(meant) if meant != step);
                let tasks = state.tasks.iter().filter(|(_, place)| place.is_some_and(|(step, _)| is_meant(step)));
                tasks.for_each(|(group, _)| process::signal(-group, signal));
            }
        }
    }
}

/// Ends this process by the signal in `status`, so that the agent reports it. Returns the exit code otherwise.
pub(crate) fn exit_with_status(status: ExitStatus) -> i32 {
    if let Some(signal) = status.signal().and_then(|number| Signal::try_from(number).ok()) {
        let _ = nix::sys::prctl::set_dumpable(false);
        // SAFETY: the default action runs no code of this program.
        let _ = unsafe { nix::sys::signal::signal(signal, SigHandler::SigDfl) };
        let _ = nix::sys::signal::raise(signal);
    }
    crate::exit_code(status)
}
