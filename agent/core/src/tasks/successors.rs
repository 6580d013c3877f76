//! Successors wait here until the task before them has ended, and are then launched like any other task.
//!
//! A waiting successor is a launch that is still on its way: it is not in the journal, and it is forgotten with the link to
//! the master. The master drops it when the agent registers without it.

use crate::{
    Agent, LogIndex,
    timers::{Timer, TimerKey},
};
use proto_types::{
    ExecutorId, FrameworkId, Role, TaskId, TaskInfo, TaskKey, TaskState, TaskStatus, link::AgentLaunch, status::Reason,
    succession::WAIT_MAX, task::Launch,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// The lines of successors.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    /// By their first tasks.
    all: BTreeMap<TaskKey, Line>,
    waiting: BTreeMap<TaskKey, Successor>,
    /// The lines that may be able to go on.
    stirred: Vec<TaskKey>,
    /// Updates that the master gets later, together with others.
    gathered: Vec<(FrameworkId, TaskStatus)>,
    /// The last record that these rest on.
    gathered_written: Option<LogIndex>,
}

#[derive(Debug)]
struct Line {
    /// The task that was launched last.
    current: TaskId,
    /// May contain successors that were killed.
    queue: VecDeque<TaskId>,
    expiry: TimerKey,
}

#[derive(Debug)]
struct Successor {
    info: Arc<TaskInfo>,
    role: Role,
    user: Option<String>,
}

/// The first task of the line that this task is part of, or could begin.
fn line_of(framework: &FrameworkId, task: &TaskInfo) -> TaskKey {
    let first = task.successor_of().and_then(|first| TaskId::new(first).ok());
    TaskKey { framework: framework.clone(), task: first.unwrap_or_else(|| task.id.clone()) }
}

impl Lines {
    /// Notes the end of a task.
    pub(crate) fn on_ended(&mut self, framework: &FrameworkId, task: &TaskInfo) {
        if !self.all.is_empty() {
            self.stirred.push(line_of(framework, task));
        }
    }

    /// Whether a successor waits behind this task, so that its end frees nothing for the master.
    pub(crate) fn is_followed(&self, framework: &FrameworkId, task: &TaskInfo) -> bool {
        !self.all.is_empty() && self.all.get(&line_of(framework, task)).is_some_and(|line| !line.queue.is_empty())
    }

    /// Keeps updates until others are sent, the line ends, or the next tick.
    pub(crate) fn gather(&mut self, written: Option<LogIndex>, updates: Vec<(FrameworkId, TaskStatus)>) {
        self.gathered.extend(updates);
        self.gathered_written = self.gathered_written.max(written);
    }

    /// Takes the gathered updates out, with the last record that they rest on.
    pub(crate) fn take_gathered(&mut self) -> (Option<LogIndex>, Vec<(FrameworkId, TaskStatus)>) {
        (self.gathered_written.take(), std::mem::take(&mut self.gathered))
    }
}

impl Agent {
    /// Launches the tasks of a master's message, except for the successors among them, which are lined up.
    pub(crate) fn on_launch(&mut self, mut order: AgentLaunch) {
        let Launch { executor, tasks, group } = &mut order.launch;
        let may_wait = executor.is_none() && !*group;
        let successors: Vec<_> = tasks.extract_if(.., |task| may_wait && task.successor_of().is_some()).collect();
        for info in successors {
            self.line_up(&order.framework, Successor { info, role: order.role.clone(), user: order.user.clone() });
        }
        self.launch(order);
    }

    /// A large launch comes in parts, so the first task may have ended, and its line may exist already.
    fn line_up(&mut self, framework: &FrameworkId, successor: Successor) {
        let key = TaskKey { framework: framework.clone(), task: successor.info.id.clone() };
        if self.lines.waiting.contains_key(&key) || self.frameworks.task(&key).is_some() {
            return;
        }
        let first = line_of(framework, &successor.info);
        let line = self.lines.all.entry(first.clone()).or_insert_with(|| Line {
            current: first.task.clone(),
            queue: VecDeque::new(),
            expiry: self.timers.set(self.now.monotonic + WAIT_MAX, Timer::Line(first.clone())),
        });
        if line.expiry.due() <= self.now.monotonic {
            let expiry = self.timers.set(self.now.monotonic + WAIT_MAX, Timer::Line(first.clone()));
            self.timers.cancel(Some(std::mem::replace(&mut line.expiry, expiry)));
        }
        line.queue.push_back(key.task.clone());
        self.lines.waiting.insert(key, successor);
        self.lines.stirred.push(first);
    }

    /// Launches the next successor of each line whose current task is over.
    pub(crate) fn advance_lines(&mut self) {
        while let Some(first) = self.lines.stirred.pop() {
            let Some(line) = self.lines.all.get_mut(&first) else { continue };
            let key = |task: &TaskId| TaskKey { framework: first.framework.clone(), task: task.clone() };
            if self.frameworks.task(&key(&line.current)).is_some_and(|task| !task.is_over()) {
                continue;
            }
            let next =
                std::iter::from_fn(|| line.queue.pop_front()).find_map(|id| self.lines.waiting.remove(&key(&id)));
            let Some(Successor { info, role, user }) = next else {
                self.timers.cancel(self.lines.all.remove(&first).map(|line| line.expiry));
                self.send_gathered();
                continue;
            };
            line.current = info.id.clone();
            let launch = Launch { executor: None, tasks: vec![info], group: false };
            self.launch(AgentLaunch { framework: first.framework.clone(), user, role, launch });
            // If it was refused, it is the turn of the next one.
            self.lines.stirred.push(first);
        }
    }

    /// Drops the successors of a line that have waited for too long.
    pub(crate) fn on_line_expired(&mut self, first: &TaskKey) {
        let Some(line) = self.lines.all.get_mut(first) else { return };
        let message =
            format!("this task waited {WAIT_MAX:?} for task {} to end, but that task was still running", line.current);
        for task in std::mem::take(&mut line.queue) {
            let key = TaskKey { framework: first.framework.clone(), task };
            self.end_successor(&key, TaskState::Dropped, Reason::ResourcesUnknown, &message);
        }
    }

    /// Reports the end of a waiting successor. Returns false if this is none.
    pub(crate) fn end_successor(&mut self, key: &TaskKey, state: TaskState, reason: Reason, message: &str) -> bool {
        let Some(successor) = self.lines.waiting.remove(key) else { return false };
        self.report_unheld(key, &ExecutorId::built_in(), &successor.role, state, reason, message);
        true
    }

    /// The link to the master has ended. The next registration contains the gathered updates.
    pub(crate) fn forget_lines(&mut self) {
        for line in std::mem::take(&mut self.lines).all.into_values() {
            self.timers.cancel(Some(line.expiry));
        }
    }
}
