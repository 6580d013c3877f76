//! Changes the description of a job that has not ended, as `scontrol update` does.

use crate::{
    Answer, Batch, Caller, Element, Job, Phase, Refused,
    commands::{hold::HoldChange, invalid},
    job::earlier::TimeChange,
    scheduler::placement::Shape,
};
use batch_api::{ElementId, JobId, Spec, Update, spec::Dependencies};
use std::{collections::BTreeSet, num::NonZeroU32, sync::Arc};

/// The labels that refer to the policy.
const NAMES: [&str; 4] = ["partition", "account", "qos", "reservation"];

/// The part of an update that only operators may ask for.
pub(crate) fn needs_operator(update: &Update, job: &Job) -> Option<&'static str> {
    if update.suspended.is_some() {
        return Some("suspend or resume a job");
    }
    (extends_running(update, job) && !job.has_waiting_elements()).then_some("raise the time limit of a running job")
}

/// Whether the new time limit is longer than that of a running element.
fn extends_running(update: &Update, job: &Job) -> bool {
    let Ok(Some(limit)) = new_time_limit(update, job) else { return false };
    let is_shorter = |before: u64| limit.is_none_or(|limit| before < limit);
    job.active().any(|element| element.time_limit_seconds(&job.spec).is_some_and(is_shorter))
}

/// The new time limit, if there is one. The inner None is unlimited.
#[expect(clippy::option_option, reason = "a limit may stay, change or go")]
fn new_time_limit(update: &Update, job: &Job) -> Result<Option<Option<u64>>, Refused> {
    let absolute = update.time_limit_seconds.map(|limit| (limit > 0).then_some(limit));
    let Some(added) = update.add_seconds else { return Ok(absolute) };
    let element = job.elements.get(&0).filter(|_| job.spec.array.is_none());
    let present = element.map_or(job.spec.time_limit_seconds, |element| element.time_limit_seconds(&job.spec));
    let before =
        absolute.unwrap_or(present).ok_or_else(|| Refused::Conflict("There is no time limit to change".to_owned()))?;
    let after = before.checked_add_signed(added).filter(|after| *after > 0);
    let too_short = || Refused::Conflict(format!("The time limit is only {before} s"));
    Ok(Some(Some(after.ok_or_else(too_short)?)))
}

fn updated_spec(mut update: Update, job: &Job) -> Result<Spec, Refused> {
    let mut spec = Spec::clone(&job.spec);
    spec.time_limit_seconds = new_time_limit(&update, job)?.unwrap_or(spec.time_limit_seconds);
    update.resources.into_iter().for_each(|resources| resources.apply(&mut spec));
    for (kind, name) in NAMES.into_iter().filter_map(|kind| update.labels.remove_entry(kind)) {
        spec.set_name(&kind, name);
    }
    spec.slurm.iter_mut().for_each(|slurm| slurm.labels.retain(|_, text| !text.is_empty()));
    spec.name = update.name.unwrap_or(spec.name);
    spec.dependency = update.dependency.unwrap_or(spec.dependency);
    spec.begin_ms = update.begin_ms.or(spec.begin_ms);
    spec.requeue = update.requeue.unwrap_or(spec.requeue);
    if let Some(at_once) = update.at_once {
        let array = spec.array.as_mut().ok_or_else(|| invalid("at_once", "the job is not an array"))?;
        array.at_once = NonZeroU32::new(at_once);
    }
    if !update.labels.is_empty() {
        let slurm = spec
            .slurm
            .as_mut()
            .ok_or_else(|| invalid("labels", "only jobs submitted with Slurm's commands have labels"))?;
        slurm.labels.extend(update.labels);
        slurm.labels.retain(|_, text| !text.is_empty());
    }
    spec.check()?;
    Ok(spec)
}

impl Job {
    /// Its elements that are launched or run.
    fn active(&self) -> impl Iterator<Item = &Element> {
        self.elements.values().map(|element| &**element).filter(|element| element.is_active())
    }
}

impl Batch {
    pub(crate) fn update(&mut self, caller: &Caller, id: JobId, mut update: Update) -> Result<Answer, Refused> {
        let hold = update.hold.take().map(|elements| (elements, HoldChange::Hold));
        if let Some((elements, change)) = hold.or_else(|| Some((update.release.take()?, HoldChange::Release))) {
            if update != Update::default() {
                return Err(invalid("hold", "hold and release cannot be combined with other settings"));
            }
            return self.hold(caller, id, Some(elements), change);
        }
        let elements = update.elements.take();
        let alone = |field, expected: Update| match update == expected {
            true => Ok(()),
            false => Err(invalid(field, "cannot be combined with other settings")),
        };
        if let suspended @ Some(suspends) = update.suspended {
            alone("suspended", Update { suspended, ..Update::default() })?;
            self.suspend(id, elements.as_ref(), suspends)
        } else if update.kill {
            alone("kill", Update { kill: true, ..Update::default() })?;
            self.cancel_at_once(caller, id, elements)
        } else if update.user_hold {
            alone("user_hold", Update { user_hold: true, ..Update::default() })?;
            self.hold(caller, id, elements, HoldChange::UserHold)
        } else if elements.is_some() {
            Err(invalid("elements", "only goes with suspended, kill or user_hold"))
        } else {
            self.change_settings(caller, id, update)
        }
    }

    /// Changes all of these settings or none.
    fn change_settings(&mut self, caller: &Caller, id: JobId, mut update: Update) -> Result<Answer, Refused> {
        let job = self.known_job(id)?;
        if let Some(why) = self.refusal_reason(&job, &update) {
            return Err(Refused::Conflict(why));
        }
        if let Some(dependencies) = &mut update.dependency {
            self.check_dependencies(&job.user, dependencies, job.spec.array.is_some())?;
            if self.leads_to(dependencies, id) {
                return Err(invalid("dependency", "Circular job dependency"));
            }
        }
        let sets_time = new_time_limit(&update, &job)?.is_some();
        let resizes = update.resources.is_some();
        let is_operator = caller.require_operator(&self.view, "extend running elements").is_ok();
        let time = match sets_time {
            false => TimeChange::None,
            true if extends_running(&update, &job) && !is_operator => TimeChange::OnlyShorter,
            true => TimeChange::All,
        };
        let mut spec = updated_spec(update, &job)?;
        self.admit_change(&job, &mut spec, time == TimeChange::OnlyShorter)?;
        crate::tasks::check_size(&job.user, &spec)?;
        if job.has_waiting_elements() {
            self.keep_settings(&job, &spec, time);
        }
        let job = self.known_job(id)?;
        self.replace_spec(&job, spec);
        if sets_time || resizes {
            self.update_elements(&job, time, resizes);
        }
        Ok(Answer::Done(1))
    }

    /// Why a job cannot be changed like this. The first words are Slurm's.
    fn refusal_reason(&self, job: &Job, update: &Update) -> Option<String> {
        // Without a policy, the names are only shown.
        let renames = NAMES.iter().any(|kind| update.labels.contains_key(*kind))
            && (self.view.has_partitions() || !self.view.policy.is_empty());
        if job.is_over() {
            Some("Job has already finished".to_owned())
        } else if (update.dependency.is_some() && job.begun_ms.is_some())
            || (((renames && !job.has_waiting_elements()) || update.resources.is_some()) && job.tally.active > 0)
        {
            Some("Job is no longer pending execution".to_owned())
        } else {
            None
        }
    }

    /// New settings replace what retries have learned, and running elements get the new time limit unless they keep theirs.
    fn update_elements(&mut self, job: &Job, time: TimeChange, resizes: bool) {
        for (index, before) in job.elements.iter().filter(|(_, element)| element.phase != Phase::Over) {
            let grown = before.grown.map(|grown| crate::Grown {
                mem: grown.mem.filter(|_| !resizes),
                time_limit_seconds: grown.time_limit_seconds.filter(|_| time == TimeChange::None),
            });
            let id = ElementId { job: job.id, index: *index };
            let mut element = Element { grown, ..Element::clone(before) };
            if let Some(earlier) = element.earlier.as_mut().filter(|_| time == TimeChange::All) {
                earlier.time_limit_seconds = None;
            }
            match element.phase {
                Phase::Active { ending: None } => self.control(id, element, |_| {}),
                Phase::Waiting { not_before_ms } if grown != before.grown => self.retry_at(id, element, not_before_ms),
                _ => {}
            }
        }
    }

    /// Whether these dependencies wait for a job, directly or through others.
    fn leads_to(&self, dependencies: &Dependencies, wanted: JobId) -> bool {
        let mut next: Vec<JobId> = dependencies.jobs.iter().map(|one| one.job).collect();
        let mut seen = BTreeSet::new();
        while let Some(id) = next.pop() {
            if id == wanted {
                return true;
            }
            if let Some(job) = self.job(id).filter(|job| seen.insert(id) && !job.is_begun()) {
                next.extend(job.spec.dependency.jobs.iter().map(|one| one.job).chain(job.predecessor));
            }
        }
        false
    }

    /// Takes a job out of everything that is ordered by its description, and lets it enter anew.
    pub(crate) fn replace_spec(&mut self, before: &Job, spec: Spec) {
        let id = before.id;
        self.dependencies.remove(before);
        self.queue.remove(id);
        for (index, element) in before.elements.iter().filter(|(_, element)| element.is_active()) {
            let element_id = ElementId { job: id, index: *index };
            self.end_times.replace(element_id, &before.spec, Some(element), &Element::new(0));
            self.end_times.replace(element_id, &spec, None, element);
        }
        if let Some(begin) = spec.begin_ms.filter(|begin| *begin > self.now.wall.0) {
            self.queue.wake_at(begin, ElementId { job: id, index: 0 });
        }
        self.change_job(id, |job| {
            if !job.spec.dependency.aftercorr_jobs().is_empty() && job.cancelled.is_none() {
                let unstarted = before.indices().filter(|index| before.awaits_first_start(*index));
                unstarted.for_each(|index| job.set_ready(index, true));
            }
            (job.dependencies, job.predecessor) = Default::default();
            let spec = spec.owned_by(&job.user);
            job.shape = Arc::new(Shape::of(&spec));
            job.spec = Arc::new(spec);
        });
    }
}
