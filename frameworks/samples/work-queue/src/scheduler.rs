//! The scheduler. Three rules make it safe to kill: store a launch and its agent before it is sent, store a task's end
//! before it is acknowledged, and reconcile the stored launches after a restart.

use crate::queue::{DONE, FAILED, Queue, RUNNING, WAITING};
use anyhow::Result;
use proffer_framework::{
    AgentId, Context, Demand, FrameworkId, Offer, Packing, Query, Reason, Rejection, RejectionKind, Resources,
    Scheduler, TaskId, TaskInfo, TaskState, TaskStatus, task,
};
use std::{ffi::OsStr, fs, time::Duration};

/// How often the scheduler looks for new jobs.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

fn job_size() -> Resources {
    "cpus:1;mem:128".parse().expect("the text is valid")
}

/// A task's id is `JOB.RANDOM@AGENT`, so one rename stores a launch with its agent.
fn agent_of(task: &TaskId) -> Option<AgentId> {
    AgentId::new(task.as_str().rsplit_once('.')?.1.split_once('@')?.1).ok()
}

pub(crate) struct WorkQueue {
    queue: Queue,
    until_empty: bool,
    has_started: bool,
    wants_offers: bool,
}

impl WorkQueue {
    pub(crate) fn new(queue: Queue, until_empty: bool) -> Self {
        Self { queue, until_empty, has_started: false, wants_offers: true }
    }

    /// Stores the launch of a job and returns its task. A job that is not a valid script fails instead.
    fn start(&self, job: &OsStr, agent: &AgentId, resources: &Resources) -> Option<TaskInfo> {
        let path = self.queue.path(WAITING, job);
        let describe = || -> Result<TaskInfo> {
            // Every attempt needs a new task id.
            let id = format!("{}.{:08x}@{agent}", job.display(), rand::random::<u32>());
            Ok(task(id).shell(fs::read_to_string(&path)?).resources(resources).build()?)
        };
        match describe() {
            Ok(task) => {
                self.queue.move_to(&path, RUNNING, task.id.as_str());
                Some(task)
            }
            Err(error) => {
                println!("{} {FAILED}: {error}", job.display());
                if path.symlink_metadata().is_ok() {
                    self.queue.move_to(&path, FAILED, job);
                }
                None
            }
        }
    }

    /// Stores the end of a task.
    fn end(&self, task: &TaskId, state: &str, message: &str) {
        let path = self.queue.path(RUNNING, task.as_str());
        // After a restart, an update that was stored but not acknowledged arrives again.
        if let Some(job) = path.file_stem().filter(|_| path.exists()) {
            self.queue.move_to(&path, state, job);
            println!("{task} {state}: {message}");
        }
    }

    fn want_offers(&mut self, context: &mut Context<'_>, backlog: usize) {
        // On a full cluster, the master keeps room for these jobs.
        context.set_demands([Demand::new("backlog", &job_size(), backlog)]);
        let wanted = backlog > 0;
        match (std::mem::replace(&mut self.wants_offers, wanted), wanted) {
            (false, true) => context.revive(),
            (true, false) => context.suppress(),
            _ => {}
        }
    }
}

impl Scheduler for WorkQueue {
    fn subscribed(&mut self, context: &mut Context<'_>, _framework: &FrameworkId, _resumed: bool) {
        if std::mem::replace(&mut self.has_started, true) {
            return;
        }
        // The previous scheduler may have died between storing a launch and sending it. The answer is then GONE.
        // Without the task's agent, the master could not answer while any other agent is missing.
        let running = self.queue.list(RUNNING).into_iter().filter_map(|id| TaskId::new(id.to_str()?).ok());
        context.reconcile(running.map(|task| Query { agent: agent_of(&task), task }));
        context.after(Duration::ZERO, 0);
    }

    fn timer(&mut self, context: &mut Context<'_>, _token: u64) {
        let backlog = self.queue.list(WAITING).len();
        if self.until_empty && backlog == 0 && self.queue.list(RUNNING).is_empty() {
            return context.teardown();
        }
        self.want_offers(context, backlog);
        context.after(POLL_INTERVAL, 0);
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        let needed = job_size();
        let mut backlog = self.queue.list(WAITING).into_iter();
        for offer in &offers {
            let mut packing = Packing::new(offer);
            let mut tasks = Vec::new();
            let mut free = packing.take(&needed);
            while let Some(resources) = &free
                && let Some(job) = backlog.next()
            {
                if let Some(task) = self.start(&job, &offer.agent, resources) {
                    tasks.push(task);
                    free = packing.take(&needed);
                }
            }
            if tasks.is_empty() {
                context.decline(offer);
            } else {
                context.launch(offer, tasks);
            }
        }
        self.want_offers(context, backlog.len());
    }

    fn update(&mut self, _context: &mut Context<'_>, status: TaskStatus) {
        let state = match status.state {
            TaskState::Finished => DONE,
            // The task never started, or its machine is gone.
            TaskState::Unknown | TaskState::Dropped | TaskState::Gone | TaskState::GoneByOperator => WAITING,
            // The master has taken its room back for another role.
            TaskState::Killed if matches!(status.reason, Some(Reason::ContainerPreempted | Reason::AgentDraining)) => {
                WAITING
            }
            state if state.is_terminal() => FAILED,
            TaskState::Unreachable => return println!("{} may still run: {}", status.task, status.message),
            _ => return,
        };
        self.end(&status.task, state, &status.message);
    }

    fn rejected(&mut self, _context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        let is_final = matches!(rejection.kind, RejectionKind::Invalid | RejectionKind::Unauthorized);
        self.end(&task, if is_final { FAILED } else { WAITING }, &rejection.message);
    }
}
