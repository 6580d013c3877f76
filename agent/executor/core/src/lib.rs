//! The built-in executor's logic as a synchronous function. It takes the agent's messages and the events of the tasks'
//! processes, and returns effects. The caller, called the shell, does all I/O.
//!
//! ```text
//! agent: launch, kill, shut down                     shell: prepared, started, exited, probed, adopted
//!            \                                            /
//!             Task { phase, kill, health, updates until acknowledged }
//!            /                                            \
//! updates to the agent                               prepare, start, adopt, signal, probe, release
//! ```
//!
//! **Architecture invariant:** this crate uses no clock, processes or sockets, and stores nothing. The launcher and the
//! engine record the state that must survive a restart, and the executor gets it back as an [`Adoption`].

mod agent_watch;
mod control;
mod health;
mod input;
mod launch;
mod memory;
mod scripts;
mod status_updates;
mod stop_order;
mod task;
mod tasks;
mod termination;

pub use control::ControlAction;
pub use input::{Adoption, Effect, Exit, Input};
pub use memory::{oom_cause, task_oom_cause};
pub use scripts::{Script, ScriptError};
pub use stop_order::StopOrder;

use proto_types::{
    AgentId, ExecutorId, FrameworkId, Now, TaskId, TaskInfo, executor_messages::TaskLaunch, time::Monotonic,
};
use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};
use task::Task;
use tasks::Tasks;

/// How many ids of ended tasks the executor remembers, so that a repeated launch starts nothing. A launch is only
/// repeated within seconds, so more ids would waste memory.
const ENDED_MAX: usize = 10_000;

/// The approximate limit on the message of an update, in bytes. Messages quote commands and paths, and the agent
/// refuses oversized updates.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024;

/// The time between SIGTERM and SIGKILL, until the agent sends its own default.
const KILL_GRACE: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub framework: FrameworkId,
    pub executor: ExecutorId,
    /// Identifies this start of the executor.
    pub token: String,
    pub pid: u32,
}

#[derive(Debug)]
pub struct Executor {
    identity: Identity,
    agent: Option<AgentId>,
    connected: bool,
    /// Whether the agent has accepted the subscription on this connection.
    subscribed: bool,
    /// Whether the agent does not know this executor. If so, its updates will never be acknowledged.
    is_unknown_to_agent: bool,
    agent_watch: agent_watch::AgentWatch,
    kill_grace: Duration,
    /// The scripts that the operator has configured on the agent.
    scripts: Vec<Script>,
    tasks: Tasks,
    ended: BTreeSet<TaskId>,
    ended_order: VecDeque<TaskId>,
    groups: u64,
    shutting_down: bool,
    now: Now,
    effects: Vec<Effect>,
    /// The updates that the current inputs have caused. They are sent together.
    new_updates: Vec<proto_types::executor_messages::NumberedStatus>,
}

impl Executor {
    #[must_use]
    pub fn new(identity: Identity, now: Now) -> Self {
        Self {
            identity,
            agent: None,
            connected: false,
            subscribed: false,
            is_unknown_to_agent: false,
            agent_watch: agent_watch::AgentWatch::default(),
            kill_grace: KILL_GRACE,
            scripts: Vec::new(),
            tasks: Tasks::default(),
            ended: BTreeSet::new(),
            ended_order: VecDeque::new(),
            groups: 0,
            shutting_down: false,
            now,
            effects: Vec::new(),
            new_updates: Vec::new(),
        }
    }

    /// Handles a batch of inputs, and sends the resulting updates together.
    pub fn handle(&mut self, now: Now, inputs: impl IntoIterator<Item = Input>, effects: &mut Vec<Effect>) {
        self.now = now;
        for input in inputs {
            self.on_input(input);
        }
        self.send_new_updates();
        if self.shutting_down && (self.tasks.is_empty() || self.is_unknown_to_agent && self.runs_nothing()) {
            self.effects.push(Effect::Exit);
        }
        effects.append(&mut self.effects);
    }

    fn on_input(&mut self, input: Input) {
        match input {
            Input::FromAgent(message) => {
                self.agent_watch.on_message(&message, self.now.monotonic);
                self.on_agent(message);
            }
            Input::Connected => self.on_connected(),
            Input::Disconnected => {
                self.connected = false;
                self.agent_watch.on_disconnected(self.now.monotonic);
            }
            Input::Tick => self.on_tick(),
            Input::Unreadable { task, message } => self.on_unreadable(task, message),
            Input::Prepared { task, result } => self.on_prepared(&task, result),
            Input::ScriptEnded { task, result } => self.on_script_ended(&task, result),
            Input::Progress { task, message } => self.on_progress(&task, message),
            Input::Warned { task, message } => self.on_warned(&task, message),
            Input::ImageResolved { task, image } => self.on_image_resolved(&task, image),
            Input::Started { task, container } => self.on_running(&task, container, Duration::ZERO),
            Input::StartFailed { task, message } => self.on_start_failed(&task, message),
            Input::MachineFailed { task, kind, message } => self.on_machine_failed(&task, kind, message),
            Input::Measured { task, usage } => self.on_measured(&task, usage),
            Input::TerminationReported { task, report } => self.on_termination_reported(&task, report),
            Input::OomKilled { task, count, is_machine_full } => self.on_oom_killed(&task, count, is_machine_full),
            Input::Exited { task, exit } => self.on_exited(&task, exit),
            Input::Probed { task, result } => self.on_probed(&task, result),
            Input::Adopted { task, adoption } => self.on_adopted(&task, adoption),
        }
    }

    /// When the next [`Input::Tick`] is due, or `None` if no timer is running.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.tasks.next_deadline().into_iter().chain(self.agent_watch.next_deadline()).min()
    }

    /// Whether all tasks have ended. Their last updates may still be unacknowledged.
    #[must_use]
    pub fn runs_nothing(&self) -> bool {
        self.tasks.values().all(Task::is_over)
    }

    /// Returns the launch of a task. The executor keeps it until the agent has acknowledged the task's end.
    #[must_use]
    pub fn launch_of(&self, id: &TaskId) -> Option<&TaskLaunch> {
        self.tasks.get(id).map(|task| &*task.launch)
    }

    /// Returns the tasks of this task's group, with which it may share volumes. The list is empty if the task has no
    /// group or no directories.
    #[must_use]
    pub fn sharing_with(&self, task: &TaskInfo) -> Vec<Arc<TaskLaunch>> {
        if task.command.directories.is_empty() {
            return Vec::new();
        }
        self.tasks.group_of(&task.id).map(|member| Arc::clone(&member.launch)).collect()
    }

    fn remember_ended(&mut self, id: TaskId) {
        if self.ended_order.len() == ENDED_MAX
            && let Some(oldest) = self.ended_order.pop_front()
        {
            self.ended.remove(&oldest);
        }
        self.ended_order.push_back(id.clone());
        self.ended.insert(id);
    }
}

#[cfg(test)]
mod tests;
