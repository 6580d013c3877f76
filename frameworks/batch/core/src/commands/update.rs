//! Changes the description of a job that has not ended, as `scontrol update` does.

use crate::{
    Answer, Batch, Element, ElementId, Job, JobId, Phase, Refused, Spec,
    commands::invalid,
    scheduler::placement::Shape,
    spec::{Array, Dependencies},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU32,
    sync::Arc,
};
use utoipa::ToSchema;

/// New settings of a job. Those that are missing stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Update {
    /// The name.
    pub name: Option<String>,
    /// The time limit in seconds. 0 means unlimited.
    pub time_limit_seconds: Option<u64>,
    /// The jobs to wait for, which may be later ones.
    #[schema(value_type = Option<String>)]
    pub dependency: Option<Dependencies>,
    /// The earliest start, in milliseconds since 1970.
    pub begin_ms: Option<u64>,
    /// The most elements of its array that run at a time. 0 means unlimited.
    pub at_once: Option<u32>,
    /// Whether it may be requeued.
    pub requeue: Option<bool>,
    /// Elements of its array to hold, such as `1-5`. This goes without other settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub hold: Option<Array>,
    /// Elements of its array to release. This goes without other settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub release: Option<Array>,
    /// New texts for `slurm.labels`. An empty one is removed.
    pub labels: BTreeMap<String, String>,
}

impl Update {
    #[must_use]
    pub fn of_hold(elements: Array, is_held: bool) -> Self {
        let (hold, release) = if is_held { (Some(elements), None) } else { (None, Some(elements)) };
        Self { hold, release, ..Self::default() }
    }

    fn applied_to(self, mut spec: Spec) -> Result<Spec, Refused> {
        spec.name = self.name.unwrap_or(spec.name);
        spec.dependency = self.dependency.unwrap_or(spec.dependency);
        spec.begin_ms = self.begin_ms.or(spec.begin_ms);
        spec.requeue = self.requeue.unwrap_or(spec.requeue);
        spec.time_limit_seconds =
            self.time_limit_seconds.map_or(spec.time_limit_seconds, |limit| (limit > 0).then_some(limit));
        if let Some(at_once) = self.at_once {
            let array = spec.array.as_mut().ok_or_else(|| invalid("at_once", "the job is not an array"))?;
            array.at_once = NonZeroU32::new(at_once);
        }
        if !self.labels.is_empty() {
            let slurm = spec
                .slurm
                .as_mut()
                .ok_or_else(|| invalid("labels", "only jobs submitted with Slurm's commands have labels"))?;
            slurm.labels.extend(self.labels);
            slurm.labels.retain(|_, text| !text.is_empty());
        }
        spec.check()?;
        Ok(spec)
    }
}

impl Batch {
    /// Changes all of these settings or none.
    pub(crate) fn update(&mut self, id: JobId, mut update: Update) -> Result<Answer, Refused> {
        let hold = update.hold.take().map(|elements| (elements, true));
        if let Some((elements, is_held)) = hold.or_else(|| Some((update.release.take()?, false))) {
            if update != Update::default() {
                return Err(invalid("hold", "hold and release cannot be combined with other settings"));
            }
            return self.hold(id, Some(&elements), is_held);
        }
        let job = self.known_job(id)?;
        if let Some(why) = refusal_reason(&job, &update) {
            return Err(Refused::Conflict(why.to_owned()));
        }
        if let Some(dependencies) = &mut update.dependency {
            self.check_dependencies(dependencies)?;
            if self.leads_to(dependencies, id) {
                return Err(invalid("dependency", "Circular job dependency"));
            }
        }
        let spec = update.applied_to((*job.spec).clone())?;
        crate::tasks::check_size(&job.user, &spec)?;
        self.replace_spec(&job, spec);
        Ok(Answer::Done(1))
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
    fn replace_spec(&mut self, before: &Job, spec: Spec) {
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
                let unstarted = before.indices().filter(|index| !before.elements.contains_key(index));
                unstarted.for_each(|index| job.set_ready(index, true));
            }
            (job.dependencies, job.predecessor) = Default::default();
            (job.shape, job.spec) = (Arc::new(Shape::of(&spec)), Arc::new(spec));
        });
    }
}

/// Why a job cannot be changed like this. The first words are Slurm's.
fn refusal_reason(job: &Job, update: &Update) -> Option<&'static str> {
    let runs = || job.elements.values().any(|element| element.phase == Phase::Active { ending: None });
    if job.is_over() {
        Some("Job has already finished")
    } else if update.dependency.is_some() && job.begun_ms.is_some() {
        Some("Job is no longer pending execution")
    } else if update.time_limit_seconds.is_some() && runs() {
        Some("Job is no longer pending execution, so its time limit cannot change; requeue it first")
    } else {
        None
    }
}
