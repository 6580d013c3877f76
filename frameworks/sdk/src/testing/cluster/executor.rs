//! A simulated executor, which runs the real logic of the built-in executor with simulated processes. The same code
//! also stands in for custom executors.

use super::Environment;
use crate::testing::{StartedTask, TaskEnd};
use executor_core::{Adoption, Effect, Identity, Input};
use proto_types::{
    Now, TaskId, TaskInfo,
    executor_messages::{FromExecutor, TaskLaunch, ToExecutor},
    status::ContainerStatus,
    time::Monotonic,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

const SIGKILL: i32 = 9;
const SIGTERM: i32 = 15;

#[derive(Debug)]
pub(super) struct Executor {
    core: executor_core::Executor,
    pub(super) identity: Identity,
    hostname: String,
    pub(super) processes: BTreeMap<TaskId, Process>,
    /// The results of the processes that have ended. Each result stays here until the executor sends the task's
    /// terminal update, which then gets the result's output and data.
    ends: BTreeMap<TaskId, TaskEnd>,
    /// The original descriptions of a custom executor's tasks, before `receive` removed their health checks and time
    /// limits. Each description stays here until its task starts.
    received: BTreeMap<TaskId, Arc<TaskInfo>>,
    inputs: VecDeque<Input>,
    pub(super) has_exited: bool,
}

/// A task's simulated process. The process runs until the test or a signal ends it.
#[derive(Debug)]
pub(super) struct Process {
    /// The task's position in the list of all started tasks. This is `None` for a task of a competing framework.
    pub(super) number: Option<usize>,
    pub(super) is_healthy: bool,
    pub(super) ignores_sigterm: bool,
}

impl Executor {
    pub(super) fn start(identity: Identity, hostname: String, now: Now) -> Self {
        Self {
            core: executor_core::Executor::new(identity.clone(), now),
            identity,
            hostname,
            processes: BTreeMap::new(),
            ends: BTreeMap::new(),
            received: BTreeMap::new(),
            inputs: VecDeque::from([Input::Connected]),
            has_exited: false,
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Monotonic> {
        self.core.next_deadline()
    }

    pub(super) fn push(&mut self, input: Input) {
        self.inputs.push_back(input);
    }

    /// Queues a message from the agent. For a custom executor, this removes the health checks and time limits from the
    /// tasks, because a real custom executor would have to enforce these itself.
    pub(super) fn receive(&mut self, mut message: ToExecutor) {
        if let ToExecutor::Launch { tasks, .. } = &mut message
            && !self.identity.executor.is_built_in()
        {
            for TaskLaunch { task, .. } in tasks {
                let plain = TaskInfo { health_check: None, max_completion_time: None, ..TaskInfo::clone(task) };
                self.received.insert(plain.id.clone(), std::mem::replace(task, Arc::new(plain)));
            }
        }
        if let ToExecutor::Launch { tasks, .. } = &mut message {
            for TaskLaunch { task, .. } in tasks {
                if let Some(duration) = super::competitor::duration_of(task) {
                    Arc::make_mut(task).max_completion_time = Some(duration);
                }
            }
        }
        self.push(Input::FromAgent(message));
    }

    pub(super) fn end_process(&mut self, task: TaskId, end: TaskEnd) {
        if self.processes.remove(&task).is_some() {
            self.push(Input::Exited { task: task.clone(), exit: end.exit.clone() });
            self.ends.insert(task, end);
        }
    }

    /// Handles all inputs and expired timers. Returns the messages for the agent.
    pub(super) fn settle(&mut self, environment: &mut Environment) -> Vec<FromExecutor> {
        if self.next_deadline().is_some_and(|due| due <= environment.now.monotonic) {
            self.push(Input::Tick);
        }
        let mut messages = Vec::new();
        while !self.inputs.is_empty() {
            let mut effects = Vec::new();
            self.core.handle(environment.now, self.inputs.drain(..), &mut effects);
            for effect in effects {
                messages.extend(self.carry_out(effect, environment));
            }
        }
        messages
    }

    fn carry_out(&mut self, effect: Effect, environment: &mut Environment) -> Option<FromExecutor> {
        match effect {
            Effect::ToAgent(message) => return Some(self.with_ends(message)),
            Effect::Prepare(launch) => self.push(Input::Prepared { task: launch.task.id.clone(), result: Ok(()) }),
            Effect::Start(launch) => self.start_process(&launch, environment),
            Effect::Adopt(launch) => {
                let adoption = Adoption::Lost("the task ended with its executor".to_owned());
                self.push(Input::Adopted { task: launch.task.id.clone(), adoption });
            }
            Effect::Signal { task, hard } => {
                if hard || self.processes.get(&task).is_some_and(|process| !process.ignores_sigterm) {
                    self.end_process(task, TaskEnd::signal(if hard { SIGKILL } else { SIGTERM }));
                }
            }
            Effect::Probe(launch, _) => {
                let task = launch.task.id.clone();
                let is_healthy = self.processes.get(&task).is_some_and(|process| process.is_healthy);
                let result = if is_healthy { Ok(()) } else { Err("the test made it fail".to_owned()) };
                self.push(Input::Probed { task, result });
            }
            Effect::Abandon(_) | Effect::Control(..) | Effect::Release(_) | Effect::RunScript(..) => {}
            Effect::Exit => self.has_exited = true,
        }
        None
    }

    fn start_process(&mut self, launch: &TaskLaunch, environment: &mut Environment) {
        let task = launch.task.id.clone();
        let number = (!environment.is_competitor(&self.identity.framework)).then_some(environment.started.len());
        let sent = self.received.remove(&task).unwrap_or_else(|| Arc::clone(&launch.task));
        if number.is_some() {
            let info = crate::TaskInfo::from_typed(Arc::unwrap_or_clone(sent)).into();
            environment.started.push(StartedTask { info, hostname: self.hostname.clone() });
        }
        self.processes.insert(task.clone(), Process { number, is_healthy: true, ignores_sigterm: false });
        self.push(Input::Started { task, container: ContainerStatus::default() });
    }

    fn with_ends(&mut self, mut message: FromExecutor) -> FromExecutor {
        if let FromExecutor::Updates(updates) = &mut message {
            for update in updates.iter_mut().filter(|update| update.status.state.is_terminal()) {
                if let Some(end) = self.ends.remove(&update.status.task) {
                    end.add_to(&mut update.status);
                }
            }
        }
        message
    }
}
