//! Carries out the commands of clients: submit, cancel, requeue, hold and update.

pub(crate) mod hold;
mod suspend;
pub(crate) mod update;

use crate::{Answer, Batch, Caller, Cancelled, Command, Job, Phase, Refused, job::CancelCause};
use batch_api::{
    ElementId, Ending, JobId, Outcome, Spec,
    slurm::is_credential,
    spec::{Array, Condition, Dependencies, Dependency, InvalidSpec},
};
use hold::HoldChange;
use std::sync::Arc;

/// The longest name of a user, in bytes.
const USER_BYTES_MAX: usize = 128;

impl From<InvalidSpec> for Refused {
    fn from(InvalidSpec { field, message }: InvalidSpec) -> Self {
        invalid(field, message)
    }
}

/// The refusal of a wrong field.
pub(crate) fn invalid(field: &str, message: impl Into<String>) -> Refused {
    Refused::Invalid { field: field.to_owned(), message: message.into() }
}

impl Job {
    #[must_use]
    pub fn can_be_requeued(&self) -> bool {
        self.cancelled.is_none() && !self.is_interactive() && self.tally.active + self.tally.over() > 0
    }

    pub(crate) fn is_interactive(&self) -> bool {
        self.spec.slurm.is_some() && self.spec.script.is_none()
    }
}

impl Batch {
    pub(crate) fn command(&mut self, command: Command) -> Result<Answer, Refused> {
        self.command_of(&Caller::Unknown, command)
    }

    /// Carries out a command that its caller may give.
    pub(crate) fn command_of(&mut self, caller: &Caller, command: Command) -> Result<Answer, Refused> {
        match command {
            Command::As { caller, mut command } => {
                self.authorise(&caller, &mut command)?;
                self.command_of(&caller, *command)
            }
            Command::With { ended, command } => self.command_with(caller, *ended, *command),
            Command::Once { id, command } => self.submit_once(caller, id, *command),
            Command::Submit { user, spec } => {
                let spec = self.checked_spec(&user, *spec)?;
                Ok(Answer::Submitted(self.add_job(user, caller.submitter(&self.view), spec)))
            }
            Command::Test { user, spec } => {
                self.checked_spec(&user, *spec).map(|_| Answer::Submitted(JobId(self.last_job_id.0 + 1)))
            }
            Command::Cancel { job, elements } => self.cancel(caller, job, elements),
            Command::Hold(number) => self.hold(caller, number, None, HoldChange::Hold),
            Command::Release(number) => self.hold(caller, number, None, HoldChange::Release),
            Command::UpdateNodes(change) => self.update_nodes(*change),
            Command::ApplyPolicy(change) => self.apply_policy(*change),
            Command::ReleaseQueue => Ok(self.release_queue()),
            Command::Prioritise { job, priority } => self.set(job, |spec| spec.priority = priority),
            Command::RecordSteps { job, report } => self.record_steps(job, report),
            Command::Update { job, update } => self.update(caller, job, *update),
            Command::Requeue { job, elements } => {
                let (job, elements) = self.resolve_target(job, elements);
                self.requeue(job, elements.as_ref())
            }
        }
    }

    fn submit_once(&mut self, caller: &Caller, id: String, command: Command) -> Result<Answer, Refused> {
        if let Some(job) = self.submissions.get(&id) {
            return Ok(Answer::Submitted(*job));
        }
        let answer = self.command_of(caller, command)?;
        if let Answer::Submitted(job) = answer {
            self.submissions.insert(id.clone(), job);
            self.change_job(job, |job| job.submission = Some(id));
        }
        Ok(answer)
    }

    /// Checks a submission, and returns the description to store.
    fn checked_spec(&self, user: &str, mut spec: Spec) -> Result<Spec, Refused> {
        spec.check()?;
        if user.is_empty() || user.len() > USER_BYTES_MAX || user.contains(['/', '\0']) {
            return Err(invalid("user", "must have 1 to 128 bytes, and no slash"));
        }
        spec.environment.retain(|name, _| !is_credential(name));
        spec.admit_further_hosts();
        self.check_dependencies(user, &mut spec.dependency, spec.array.is_some())?;
        self.admit(user, &mut spec)?;
        // The defaults of the policy have become a part of it.
        spec.check()?;
        crate::tasks::check_size(user, &spec)?;
        if spec.schedule.as_ref().is_some_and(|schedule| schedule.next(self.now.wall.0).is_none()) {
            return Err(invalid("schedule", "all scheduled times are in the past"));
        }
        self.require_room(user, &spec)?;
        Ok(spec)
    }

    /// Checks that the jobs of dependencies exist, and resolves the numbers of elements.
    pub(crate) fn check_dependencies(
        &self,
        user: &str,
        dependencies: &mut Dependencies,
        is_array: bool,
    ) -> Result<(), Refused> {
        for dependency in &mut dependencies.jobs {
            *dependency = self.checked(*dependency, is_array)?;
        }
        self.require_room_again(user, dependencies.jobs.iter().map(|dependency| dependency.job))
    }

    /// A dependency with the number of an element replaced by its job and index.
    fn checked(&self, dependency: Dependency, is_array: bool) -> Result<Dependency, Refused> {
        let missing = |hint: &str| invalid("dependency", format!("there is no job {}{hint}", dependency.target()));
        if dependency.job > self.last_job_id {
            return Err(missing(" yet; jobs can only depend on earlier ones, to prevent cycles"));
        }
        let found =
            self.view.resolve(dependency.job).filter(|(job, _)| dependency.index.is_none_or(|index| job.has(index)));
        let (job, index) = found.ok_or_else(|| missing(""))?;
        // As in Slurm, only two arrays have corresponding elements.
        let is_whole = dependency.condition == Condition::AfterCorr && !(is_array && job.spec.array.is_some());
        let condition = if is_whole { Condition::AfterOk } else { dependency.condition };
        Ok(Dependency { job: job.id, index: index.or(dependency.index), condition, ..dependency })
    }

    /// The job and elements that a request means, whose number may be that of one element.
    fn resolve_target(&self, number: JobId, elements: Option<Array>) -> (JobId, Option<Array>) {
        match self.view.resolve(number) {
            Some((job, Some(index))) if elements.is_none() => (job.id, Some(index.into())),
            _ => (number, elements),
        }
    }

    /// A job, or the refusal that names its number.
    pub(crate) fn known_job(&self, id: JobId) -> Result<Arc<Job>, Refused> {
        self.job(id).cloned().ok_or(Refused::NotFound(id))
    }

    /// A job, unless it has ended.
    pub(crate) fn unended_job(&self, id: JobId) -> Result<Arc<Job>, Refused> {
        let job = self.known_job(id)?;
        if job.is_over() { Err(Refused::Conflict(format!("job {id} has already ended"))) } else { Ok(job) }
    }

    fn set(&mut self, id: JobId, change: impl FnOnce(&mut Spec)) -> Result<Answer, Refused> {
        self.unended_job(id)?;
        self.change_job(id, |job| change(Arc::make_mut(&mut job.spec)));
        Ok(Answer::Done(1))
    }

    fn cancel(&mut self, caller: &Caller, number: JobId, elements: Option<Array>) -> Result<Answer, Refused> {
        match self.resolve_target(number, elements) {
            (job, None) => self.cancel_all(job, caller.uid()),
            (job, Some(elements)) => self.cancel_some(job, &elements, caller.uid()),
        }
    }

    /// Cancels with SIGKILL, which also ends a grace period that has begun.
    fn cancel_at_once(&mut self, caller: &Caller, number: JobId, elements: Option<Array>) -> Result<Answer, Refused> {
        let (job, elements) = self.resolve_target(number, elements);
        if let Some(elements) = &elements {
            self.chosen(&*self.known_job(job)?, elements)?;
        }
        let is_meant = |id: &ElementId| elements.as_ref().is_none_or(|elements| elements.has(id.index));
        for id in self.active_elements(job).filter(is_meant).collect::<Vec<_>>() {
            let Some(element) = self.element(id).cloned() else { continue };
            let element = element.asked_to_end(Ending::Cancelled, self.now.wall.0);
            self.control(id, element, |control| control.skips_grace = true);
            self.kill(id);
        }
        self.cancel(caller, job, elements)
    }

    fn cancel_all(&mut self, id: JobId, uid: Option<u32>) -> Result<Answer, Refused> {
        let job = self.known_job(id)?;
        let left = job.tally.total.saturating_sub(job.tally.over());
        if left > 0 {
            self.cancel_job(id, CancelCause::Request, "cancelled on request");
            self.note_canceller(id, uid);
        }
        Ok(Answer::Done(left))
    }

    /// Ends everything of a job that is not over.
    pub(crate) fn cancel_job(&mut self, id: JobId, cause: CancelCause, why: &str) {
        let cancelled = Cancelled { why: why.to_owned(), at_ms: self.now.wall.0, cause: Some(cause) };
        self.change_job(id, |job| job.cancel(cancelled));
        let Some(job) = self.job(id).cloned() else { return };
        for index in job.elements.keys() {
            self.end_element(ElementId { job: id, index: *index }, why);
        }
    }

    fn cancel_some(&mut self, id: JobId, elements: &Array, uid: Option<u32>) -> Result<Answer, Refused> {
        let job = self.known_job(id)?;
        let chosen = self.chosen(&job, elements)?;
        let mut ended = 0;
        for index in chosen {
            ended += u32::from(self.end_element(ElementId { job: id, index }, "cancelled on request"));
        }
        self.note_canceller(id, uid.filter(|_| ended > 0));
        Ok(Answer::Done(ended))
    }

    fn note_canceller(&mut self, id: JobId, uid: Option<u32>) {
        if uid.is_some() && self.job(id).is_some_and(|job| job.cancelled_by != uid) {
            self.change_job(id, |job| job.cancelled_by = uid);
        }
    }

    /// The indices that a job has of those that are named.
    pub(crate) fn chosen(&self, job: &Job, elements: &Array) -> Result<Vec<u32>, Refused> {
        let Some(array) = &job.spec.array else {
            return Err(Refused::Conflict(format!("job {} is not an array; leave out the index", job.id)));
        };
        match elements.indices().find(|index| !array.has(*index)) {
            Some(other) => Err(Refused::Conflict(format!("job {} has the indices {array}, not {other}", job.id))),
            None => Ok(elements.indices().collect()),
        }
    }

    /// Ends an element, whether it runs or waits; false: it was over.
    fn end_element(&mut self, id: ElementId, why: &str) -> bool {
        let is_cancelled = self.job(id.job).is_none_or(|job| job.cancelled.is_some());
        match self.element(id).map(|element| element.phase) {
            Some(Phase::Over) => false,
            // Over with its job.
            None if is_cancelled => false,
            Some(Phase::Active { .. }) => {
                self.end_attempt(id, Ending::Cancelled);
                true
            }
            Some(Phase::Waiting { .. }) | None => {
                self.cancel_element(id, why);
                true
            }
        }
    }

    /// Has the tasks of an element ended, which then is what this says.
    pub(crate) fn end_attempt(&mut self, id: ElementId, ending: Ending) {
        let Some(element) = self.element(id).cloned() else { return };
        // A script that requeues itself on SIGTERM must not undo its cancellation.
        if element.ending() != Some(ending) && element.ending() != Some(Ending::Cancelled) {
            self.put_element(id, element.asked_to_end(ending, self.now.wall.0));
            self.kill(id);
        }
    }

    fn requeue(&mut self, id: JobId, elements: Option<&Array>) -> Result<Answer, Refused> {
        let job = self.known_job(id)?;
        if let Some(Cancelled { why, .. }) = &job.cancelled {
            return Err(Refused::Conflict(format!("job {id} cannot be requeued: {why}; submit it again")));
        }
        if let Some(why) = self.view.lost_permission(&job) {
            return Err(Refused::Forbidden(format!("job {id} cannot be requeued: {why}")));
        }
        if job.spec.has_secrets() && self.view.restore.has_lost(id) {
            return Err(Refused::Conflict(format!(
                "job {id} is newer than the restored backup, so the versions of its secrets may have other values now; \
                 submit it again"
            )));
        }
        if job.is_interactive() {
            return Err(Refused::Conflict(format!("job {id} is interactive; only jobs with a script can be requeued")));
        }
        self.require_room_again(
            &job.user,
            job.spec.dependency.jobs.iter().map(|dependency| dependency.job).chain([id]),
        )?;
        let chosen = match elements {
            Some(elements) => self.chosen(&job, elements)?,
            None => job.elements.keys().copied().filter(|index| self.unmet_aftercorr(&job, *index).is_none()).collect(),
        };
        if let Some((index, why)) = chosen.iter().find_map(|index| Some((index, self.unmet_aftercorr(&job, *index)?))) {
            return Err(Refused::Conflict(format!("{id}_{index} cannot be requeued: {why}")));
        }
        let mut again = 0;
        for index in chosen {
            let element = ElementId { job: id, index };
            match self.element(element).cloned() {
                Some(known) if known.is_active() => self.end_attempt(element, Ending::Requeued),
                Some(known) if known.phase == Phase::Over => {
                    // The requeue takes a cancellation back, so its reason no longer describes the element.
                    let end = known.end.clone().filter(|end| end.outcome != Outcome::Cancelled);
                    let fresh = crate::Element { failures: 0, end, ..known };
                    self.retry_at(element, fresh, self.now.wall.0);
                    self.await_aftercorr_again(&job, index);
                }
                Some(_) | None => continue,
            }
            again += 1;
        }
        if again > 0 {
            self.record_requeue(&job, again);
        }
        Ok(Answer::Done(again))
    }
}
