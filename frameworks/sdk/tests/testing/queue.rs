//! A correct work queue, and switches that give it one typical bug.

use proffer_framework::{
    AgentId, AgentNotices, Context, FrameworkId, Offer, Rejection, Scheduler, TaskId, TaskState, TaskStatus, task,
};
use std::collections::{BTreeMap, VecDeque};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    IgnoresFailures,
    IgnoresUnreachable,
    KeepsReplacedTasks,
    RelaunchesWhenSubscribed,
    IgnoresRejections,
    IgnoresDrains,
}

/// Runs each job on an agent of its own. The task ids are the job's name and the number of the launch.
#[derive(Debug)]
pub(crate) struct Queue {
    bug: Option<Bug>,
    waiting: VecDeque<&'static str>,
    active: BTreeMap<TaskId, (&'static str, AgentId)>,
    launches: u32,
    pub(crate) done: Vec<&'static str>,
}

impl Queue {
    pub(crate) fn new(jobs: &[&'static str], bug: Option<Bug>) -> Self {
        let waiting = jobs.iter().copied().collect();
        Self { bug, waiting, active: BTreeMap::new(), launches: 0, done: Vec::new() }
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn retry(&mut self, context: &mut Context<'_>, task: &TaskId) {
        if let Some((job, _)) = self.active.remove(task) {
            self.waiting.push_back(job);
            context.revive();
        }
    }
}

impl Scheduler for Queue {
    fn subscribed(&mut self, _: &mut Context<'_>, _: &FrameworkId, _: bool) {
        if self.has(Bug::RelaunchesWhenSubscribed) {
            self.waiting.extend(self.active.values().map(|(job, _)| *job));
        }
    }

    fn disconnected(&mut self, _: &mut Context<'_>, _: &str) {}

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        for offer in offers {
            let Some(job) = self.waiting.pop_front() else {
                context.decline(&offer);
                continue;
            };
            self.launches += 1;
            let info = task(format!("{job}{}", self.launches)).shell("work").cpus(1).mem(64).build().unwrap();
            self.active.insert(info.id.clone(), (job, offer.agent.clone()));
            context.launch(&offer, [info]);
        }
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        match status.state {
            TaskState::Finished => self.done.extend(self.active.remove(&status.task).map(|(job, _)| job)),
            TaskState::Running if !self.active.contains_key(&status.task) && !self.has(Bug::KeepsReplacedTasks) => {
                context.kill(status.task);
            }
            TaskState::Unreachable if !self.has(Bug::IgnoresUnreachable) => self.retry(context, &status.task),
            state if state.is_terminal() && !self.has(Bug::IgnoresFailures) => self.retry(context, &status.task),
            _ => {}
        }
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, _: Rejection) {
        if !self.has(Bug::IgnoresRejections) {
            self.retry(context, &task);
        }
    }

    fn agent_notices(&mut self, context: &mut Context<'_>, notices: AgentNotices) {
        if self.has(Bug::IgnoresDrains) {
            return;
        }
        let drains =
            |agent: &AgentId| notices.notices.iter().any(|notice| notice.agent == *agent && notice.drain.is_some());
        let moving = self.active.iter().filter(|(_, (_, agent))| drains(agent));
        for task in moving.map(|(task, _)| task.clone()).collect::<Vec<_>>() {
            self.retry(context, &task);
            context.kill(task);
        }
    }
}
