//! Compares the result that the batch framework gives a script with what has really happened to that script.

use super::{Checker, invariants::Invariant};
use crate::{kernel::hosts::SchedulerIndex, world::World};
use batch_api::{CLOCK_TOLERANCE_MS, Ending, Outcome, RankId};
use batch_core::{Element, Input, Job, View};
use proto_types::{SchedulerEvent, TaskId, TaskState, TaskStatus, status::Reason};
use std::collections::BTreeMap;

/// The state of a job's other agents when its script exited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptEnd {
    /// All were undisturbed, and have said so.
    Confirmed,
    /// All were undisturbed, but the script's agent does not know that.
    Unconfirmed,
    /// One had not started its task yet, or was stopping it.
    Uncertain,
    /// The script has exited because the task on another agent had ended.
    AfterBrokenStep,
}

#[derive(Debug, Default)]
pub struct JobResults {
    scripts: BTreeMap<TaskId, ScriptEnd>,
    /// The scripts that a leader knows to have exited with 0, and whose attempts it has not ended yet.
    successes: BTreeMap<(SchedulerIndex, RankId), Success>,
    /// When each attempt may have been disturbed on an agent without its script. 0: nobody knows when.
    disturbed_ms: BTreeMap<RankId, u64>,
    /// How many results of scripts were compared.
    pub compared: u64,
}

#[derive(Debug)]
struct Success {
    end: ScriptEnd,
    at_ms: u64,
    /// The element when its attempt was last seen running.
    before: Element,
}

impl Success {
    /// What is wrong with the element that follows the attempt.
    fn judge(&self, job: &Job, after: &Element, disturbed_ms: Option<u64>) -> Option<String> {
        let end = after.end.as_ref().filter(|_| after.attempt == self.before.attempt);
        let is_completed = end.is_some_and(|end| end.outcome == Outcome::Completed);
        let is_right = match self.end {
            ScriptEnd::AfterBrokenStep => !is_completed,
            _ if self.was_stopped_in_time() => true,
            ScriptEnd::Confirmed => is_completed && end.is_some_and(|end| end.at_ms == self.at_ms),
            // Without a confirmation, the loss of another machine may have come first.
            ScriptEnd::Unconfirmed if disturbed_ms.is_some_and(|disturbed_ms| disturbed_ms < self.at_ms) => true,
            ScriptEnd::Unconfirmed if self.is_clearly_in_time(job) => is_completed,
            ScriptEnd::Unconfirmed | ScriptEnd::Uncertain => true,
        };
        (!is_right).then(|| format!("exited with 0 at {} ({:?}), and is {after:?}", self.at_ms, self.end))
    }

    /// Whether a user has requeued the job, or has cancelled it before its end.
    fn was_stopped_in_time(&self) -> bool {
        let is_requeued = self.before.phase == batch_core::Phase::Active { ending: Some(Ending::Requeued) };
        is_requeued || self.before.ending_ms.is_some_and(|ending_ms| ending_ms <= self.at_ms + CLOCK_TOLERANCE_MS)
    }

    fn is_clearly_in_time(&self, job: &Job) -> bool {
        let limit_ms = job.spec.time_limit_seconds.map_or(u64::MAX, |limit| self.before.begun_ms + 1000 * limit);
        self.at_ms + CLOCK_TOLERANCE_MS < limit_ms
    }
}

impl JobResults {
    fn note_disturbance(&mut self, status: &TaskStatus) {
        let Some(id) = RankId::of(&status.task).filter(|id| id.rank > 0) else { return };
        let at_ms = match (status.state, status.reason) {
            (_, Some(Reason::ContainerPreempted)) => 0,
            (TaskState::Killed, _) => status.timestamp.0,
            (TaskState::Staging | TaskState::Starting | TaskState::Running | TaskState::Killing, _)
            | (TaskState::Finished, _)
            | (_, Some(Reason::MaxCompletionTimeReached)) => return,
            _ => 0,
        };
        let earliest = self.disturbed_ms.entry(RankId { rank: 0, ..id }).or_insert(at_ms);
        *earliest = at_ms.min(*earliest);
    }
}

/// Whether an update says that a task has exited with 0. Its epilog may still run.
pub(crate) fn shows_success(status: &TaskStatus) -> bool {
    status.state == TaskState::Finished || (status.exit_code == Some(0) && status.sequence != 0)
}

fn element_of(view: &View, id: RankId) -> Option<(&Job, &Element)> {
    let job = view.jobs.get(&id.element.job)?;
    Some((job, job.elements.get(&id.element.index)?))
}

fn is_running(element: &Element, id: RankId) -> bool {
    element.is_active() && element.attempt == id.attempt
}

impl Checker {
    pub fn script_exits(&mut self, task: &TaskId, end: ScriptEnd) {
        self.job_results.scripts.insert(task.clone(), end);
    }

    /// A leader is about to get an input. `view` returns what it knows now.
    pub fn note_script_success(&mut self, leader: SchedulerIndex, input: &Input, view: impl FnOnce() -> View) {
        let Input::Scheduler(SchedulerEvent::Update(status)) = input else { return };
        self.job_results.note_disturbance(status);
        let end = self.job_results.scripts.get(&status.task).filter(|_| shows_success(status));
        let Some((end, id)) = end.copied().zip(RankId::of(&status.task)) else { return };
        let view = view();
        if let Some((_, element)) = element_of(&view, id).filter(|(_, element)| is_running(element, id)) {
            let success = Success { end, at_ms: status.timestamp.0, before: element.clone() };
            // A new executor reports the exit again, with a later time.
            self.job_results.successes.entry((leader, id)).or_insert(success);
        }
    }

    /// A leader has handled an input. `view` returns what it knows now.
    pub fn check_job_results(&mut self, leader: SchedulerIndex, view: impl FnOnce() -> View) {
        let known = self.job_results.successes.keys().filter(|(index, _)| *index == leader);
        let scripts: Vec<RankId> = known.map(|(_, id)| *id).collect();
        if scripts.is_empty() {
            return;
        }
        let view = view();
        for id in scripts {
            let Some(mut success) = self.job_results.successes.remove(&(leader, id)) else { continue };
            let Some((job, element)) = element_of(&view, id) else { continue };
            if is_running(element, id) {
                success.before = element.clone();
                self.job_results.successes.insert((leader, id), success);
                continue;
            }
            self.job_results.compared += 1;
            if let Some(why) = success.judge(job, element, self.job_results.disturbed_ms.get(&id).copied()) {
                self.violate(Invariant::AJobKeepsItsTrueResult, format!("{} {why}", id.task(false)));
            }
        }
    }
}

/// Every script that has completed has its step, although leaders were away or died.
pub(super) fn every_step_is_recorded(world: &World) -> Option<String> {
    let (_, view) = world.batch()?;
    let lacks_step = |element: &Element| element.outcome() == Some(Outcome::Completed) && element.steps.is_empty();
    let mut scripts = view.jobs.values().filter(|job| job.spec.slurm.is_some() && !view.restore.has_restored(job.id));
    let job = scripts.find(|job| job.elements.values().any(|element| lacks_step(element)))?;
    Some(format!("job {} has completed without its step", job.id))
}
