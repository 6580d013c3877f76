//! The invariants of the batch framework.

use super::{Checker, invariants::Invariant, job_results::shows_success};
use crate::{agents::executors::PLAN_VARIABLE, durable::users::policy::is_preemptible, world::World};
use batch_api::{ElementId, JobId, Outcome, RankId, Spec, spec::Condition};
use batch_core::{Answer, Body, Command, Input, RequestId, RestoreCheck, View};
use proto_types::{SchedulerEvent, TaskId, TaskState, status::Reason};
use std::collections::{BTreeMap, BTreeSet};

/// What users asked of the batch framework, and what became of each attempt.
#[derive(Debug, Default)]
pub struct JobHistory {
    /// The jobs whose submission was acknowledged.
    pub submitted: BTreeMap<JobId, Spec>,
    /// The numbers of all jobs that were acknowledged, also of those that a restore has removed.
    numbers: BTreeSet<JobId>,
    queue: Queue,
    unanswered: BTreeMap<RequestId, Spec>,
    cancelled: BTreeSet<JobId>,
    unanswered_holds: BTreeMap<RequestId, JobId>,
    /// The jobs whose hold was acknowledged, and whose release nobody has asked for since.
    held: BTreeSet<JobId>,
    requeues: BTreeMap<JobId, u32>,
    attempts: BTreeMap<ElementId, BTreeMap<u32, Attempt>>,
}

/// Where the queue stands with restores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Queue {
    #[default]
    NeverRestored,
    /// The store is restored, and no leader has read it yet.
    Restored,
    Held,
    Released,
}

/// One attempt at an element, with the ranks of its tasks.
#[derive(Debug, Default)]
struct Attempt {
    launched: BTreeSet<u32>,
    finished: BTreeSet<u32>,
    /// A scheduler has acknowledged that these have finished. Later reports on them are no reason for another run.
    acknowledged: BTreeSet<u32>,
    has_failed: bool,
    has_timed_out: bool,
    is_lost: bool,
}

impl JobHistory {
    fn attempt(&mut self, task: &TaskId) -> Option<(RankId, &mut Attempt)> {
        let id = RankId::of(task)?;
        Some((id, self.attempts.entry(id.element).or_default().entry(id.attempt).or_default()))
    }

    /// Why this attempt is one too many, if it is. Each earlier run must have been lost, retried or requeued.
    fn judge_launch(&self, id: RankId) -> Option<String> {
        // A preempted job runs again even if it exits with 0, because that is how it reports a checkpoint.
        let retries = self.submitted.get(&id.element.job).filter(|spec| !is_preemptible(spec))?.retries;
        let earlier = self.attempts.get(&id.element)?.range(..id.attempt).map(|(_, attempt)| attempt);
        let runs: Vec<&Attempt> = earlier.filter(|one| !one.launched.is_empty() && !one.is_lost).collect();
        let failures = runs.iter().filter(|one| one.has_failed).count() as u32;
        let requeues = self.requeues.get(&id.element.job).copied().unwrap_or(0);
        let allowed = requeues + failures.min(retries * (requeues + 1));
        (runs.len() as u32 > allowed).then(|| format!("after {runs:?}, with {retries} retries and {requeues} requeues"))
    }

    fn first_lost(&self, view: &View) -> Option<String> {
        let is_kept = |id: &JobId, spec: &Spec| view.jobs.get(id).is_some_and(|job| job.spec.name == spec.name);
        let (id, spec) = self.submitted.iter().find(|(id, spec)| !is_kept(id, spec))?;
        Some(format!("job {id}, {}, is gone", spec.name))
    }

    fn has_finished(&self, element: ElementId) -> bool {
        let has_script = self.submitted.get(&element.job).is_some_and(|spec| spec.script.is_some());
        let is_finished = |attempt: &Attempt| match has_script {
            true => attempt.finished.contains(&0),
            false => !attempt.launched.is_empty() && attempt.finished == attempt.launched,
        };
        self.attempts.get(&element).into_iter().flat_map(BTreeMap::values).any(is_finished)
    }

    /// Why a job may not start an element now, if it may not.
    fn too_early(&self, job: JobId) -> Option<String> {
        if self.held.contains(&job) {
            return Some("while it is held".to_owned());
        }
        let awaited = afterok(self.submitted.get(&job)?)?;
        let mut elements = (0..elements(self.submitted.get(&awaited)?)).map(|index| ElementId { job: awaited, index });
        let unfinished = elements.find(|element| !self.has_finished(*element))?;
        Some(format!("before {awaited}_{} has succeeded", unfinished.index))
    }

    fn has_timed_out(&self, element: ElementId) -> bool {
        self.attempts.get(&element).into_iter().flat_map(BTreeMap::values).any(|attempt| attempt.has_timed_out)
    }
}

fn elements(spec: &Spec) -> u32 {
    spec.array.as_ref().map_or(1, |array| array.count())
}

/// The job that must have succeeded before this one starts.
fn afterok(spec: &Spec) -> Option<JobId> {
    let dependency = spec.dependency.jobs.iter().find(|dependency| dependency.condition == Condition::AfterOk)?;
    Some(dependency.job)
}

impl Checker {
    /// A user sends a request to the batch framework.
    pub fn job_requested(&mut self, request: RequestId, command: &Command) {
        match command {
            Command::Submit { spec, .. } => drop(self.jobs.unanswered.insert(request, Spec::clone(spec))),
            Command::Cancel { job, .. } => drop(self.jobs.cancelled.insert(*job)),
            Command::Hold(job) => drop(self.jobs.unanswered_holds.insert(request, *job)),
            Command::Release(job) => {
                self.jobs.held.remove(job);
                self.jobs.unanswered_holds.retain(|_, held| held != job);
            }
            Command::ReleaseQueue if self.jobs.queue == Queue::NeverRestored => {
                let detail = "the queue is held, and there was no restore".to_owned();
                self.violate(Invariant::OnlyARestoreHoldsTheQueue, detail);
            }
            Command::ReleaseQueue => self.jobs.queue = Queue::Released,
            Command::Requeue { job, .. } => *self.jobs.requeues.entry(*job).or_default() += 1,
            _ => {}
        }
    }

    /// The store was replaced by a backup. If results may be lost with it, every element may run once more.
    pub fn batch_restored(&mut self, may_lose_results: bool) {
        self.jobs.queue = Queue::Restored;
        self.jobs.held.clear();
        self.jobs.unanswered_holds.clear();
        self.policy.restored();
        for attempt in self.jobs.attempts.values_mut().flat_map(BTreeMap::values_mut) {
            attempt.is_lost |= may_lose_results;
        }
    }

    /// A new leader has read the store.
    pub fn batch_recovered(&mut self, view: &View) {
        if self.jobs.queue == Queue::Restored {
            self.jobs.queue = Queue::Held;
            self.jobs.submitted.retain(|id, _| view.jobs.contains_key(id));
        }
        if let Some(detail) = self.jobs.first_lost(view) {
            self.violate(Invariant::NoAcknowledgedJobIsLost, detail);
        }
    }

    /// The session reports something to the batch framework. Other invariants check that these reports are true.
    pub fn batch_receives(&mut self, input: &Input) {
        match input {
            Input::Scheduler(SchedulerEvent::Update(status)) => {
                let state = if shows_success(status) { TaskState::Finished } else { status.state };
                self.note_report(&status.task, state, status.reason);
            }
            Input::Scheduler(SchedulerEvent::Rejected { task, .. }) => self.note_report(task, TaskState::Dropped, None),
            Input::RestoreCheck(RestoreCheck::Evidence(evidence)) => {
                for status in evidence.tasks.iter().map(|task| &task.status) {
                    self.note_report(&status.task, status.state, status.reason);
                }
            }
            _ => {}
        }
    }

    fn note_report(&mut self, task: &TaskId, state: TaskState, reason: Option<Reason>) {
        if !matches!(state, TaskState::Staging | TaskState::Starting | TaskState::Running | TaskState::Killing) {
            self.policy.task_ended(task);
        }
        let Some((id, attempt)) = self.jobs.attempt(task) else { return };
        match (state, reason) {
            // A reclaimed job runs again even if it exits with 0, like a preempted one.
            (TaskState::Killing, Some(Reason::ContainerPreempted)) => attempt.is_lost = true,
            (TaskState::Staging | TaskState::Starting | TaskState::Running | TaskState::Killing, _) => {}
            (TaskState::Finished, _) => drop(attempt.finished.insert(id.rank)),
            (TaskState::Failed, Some(Reason::CommandExecutorFailed)) => attempt.has_failed = true,
            (TaskState::Failed, Some(Reason::MaxCompletionTimeReached)) => attempt.has_timed_out = true,
            _ => attempt.is_lost |= !attempt.acknowledged.contains(&id.rank),
        }
    }

    /// The batch framework carries out an action.
    pub fn batch_does(&mut self, body: &Body, view: &View) {
        match body {
            Body::Accept { acceptances, .. } => {
                let launches = acceptances.iter().flat_map(|acceptance| &acceptance.launches);
                for task in launches.flat_map(|launch| &launch.tasks) {
                    self.batch_launches(&task.id);
                    self.launch_under_policy(task, view);
                }
            }
            Body::Acknowledge(status) if status.state == TaskState::Finished => {
                let Some((id, attempt)) = self.jobs.attempt(&status.task) else { return };
                attempt.acknowledged.insert(id.rank);
            }
            Body::Reply(request, Ok(Answer::Submitted(id))) => {
                let Some(spec) = self.jobs.unanswered.remove(request) else { return };
                if !self.jobs.numbers.insert(*id) {
                    self.violate(Invariant::JobNumbersNeverRepeat, format!("{} gets {id} again", spec.name));
                }
                self.jobs.submitted.insert(*id, spec);
            }
            Body::Reply(request, Ok(_)) => self.jobs.held.extend(self.jobs.unanswered_holds.remove(request)),
            _ => {}
        }
    }

    fn batch_launches(&mut self, task: &TaskId) {
        let Some((id, attempt)) = self.jobs.attempt(task) else { return };
        if !attempt.launched.insert(id.rank) {
            self.violate(Invariant::TaskIdsNeverRepeat, format!("{task} is launched again"));
        }
        if self.jobs.queue == Queue::Held {
            let detail = format!("{task} is launched before the queue is released");
            self.violate(Invariant::TheQueueWaitsAfterARestore, detail);
        }
        if let Some(why) = self.jobs.too_early(id.element.job) {
            self.violate(Invariant::NoJobStartsTooEarly, format!("{task} is launched {why}"));
        }
        if let Some(why) = self.jobs.judge_launch(id) {
            self.violate(Invariant::EveryElementRunsOnce, format!("{task} is launched {why}"));
        }
    }
}

pub(super) fn no_acknowledged_job_is_lost(world: &World) -> Option<String> {
    world.checker.jobs.first_lost(world.batch()?.1)
}

pub(super) fn every_job_ends(world: &World) -> Option<String> {
    let Some((_, view)) = world.batch() else {
        return (!world.checker.jobs.submitted.is_empty()).then(|| "the batch framework has no leader".to_owned());
    };
    let job = view.jobs.values().find(|job| !job.is_over())?;
    Some(format!("job {}, {}: {:?}", job.id, job.spec.name, job.tally))
}

/// Each element has run to its end and is shown so, unless it was cancelled, fails, ran too long or lost its dependency.
pub(super) fn every_element_has_run(world: &World) -> Option<String> {
    let history = &world.checker.jobs;
    let (_, view) = world.batch()?;
    let succeeds = |spec: &Spec| spec.environment.get(PLAN_VARIABLE).is_some_and(|plan| plan.ends_with(" 0"));
    let has_succeeded = |id: JobId| view.jobs.get(&id).is_some_and(|job| job.outcome() == Some(Outcome::Completed));
    let must_run = |id: &JobId, spec: &Spec| !history.cancelled.contains(id) && afterok(spec).is_none_or(has_succeeded);
    let mut jobs = history.submitted.iter().filter(|(id, spec)| succeeds(spec) && must_run(id, spec));
    jobs.find_map(|(id, spec)| {
        (0..elements(spec)).find_map(|index| {
            let element = view.jobs.get(id)?.elements.get(&index);
            let is_completed = element.is_some_and(|element| element.outcome() == Some(Outcome::Completed));
            let is_timeout = element.is_some_and(|element| element.outcome() == Some(Outcome::Timeout));
            if is_timeout && history.has_timed_out(ElementId { job: *id, index }) {
                return None;
            }
            let has_finished = history.has_finished(ElementId { job: *id, index });
            (!is_completed || !has_finished).then(|| format!("{id}_{index} is {element:?}; finished: {has_finished}"))
        })
    })
}
