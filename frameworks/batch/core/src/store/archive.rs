//! Moves ended jobs from the store to the archive, and takes them back for the commands that name them.
//!
//! The core chooses the jobs, the shell writes them, and only [`crate::Input::Archived`] removes them from the store.

use super::{job::StoredJob, json, recover::Malformed};
use crate::{Answer, Batch, Caller, Command, Element, Job, Refused, UserState, View};
use batch_api::{
    ElementId, JobId, Spec,
    spec::{Dependencies, Environment},
};
use durable_core::Unreadable;
use serde::{Deserialize, Serialize};
use serde_json::from_str;
use std::{collections::BTreeMap, sync::Arc};

/// An ended job stays in the store for so long if there is room, because most commands come soon after its end.
const STAY_MS: u64 = 3_600_000;

/// The most jobs and bytes that move at a time.
const MOVE_JOBS_MAX: usize = 2000;
const MOVE_BYTES_MAX: u64 = 32 << 20;

/// A job as the archive keeps it. Later releases must be able to read both texts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackedJob {
    /// The job with its elements.
    pub body: String,
    /// Its script and environment. Lists leave it empty.
    pub input: String,
}

/// The ended jobs that a command names, with what the master says about their users.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct EndedJobs {
    pub jobs: Vec<Arc<Job>>,
    pub users: BTreeMap<String, UserState>,
}

#[derive(Serialize, Deserialize)]
struct Body<'a> {
    job: StoredJob<'a>,
    elements: Vec<(u32, Arc<Element>)>,
}

#[derive(Serialize, Deserialize)]
struct JobInput {
    script: Option<Arc<str>>,
    environment: Environment,
}

impl PackedJob {
    #[must_use]
    pub fn of(job: &Job) -> Self {
        let text = |bytes| String::from_utf8(bytes).unwrap_or_else(|_| unreachable!("JSON is text"));
        let input = JobInput { script: job.spec.script.clone(), environment: job.spec.environment.clone() };
        // Lists only ask whether there is a script.
        let script = input.script.as_ref().map(|_| "".into());
        let spec = Spec { script, environment: Environment::default(), ..Spec::clone(&job.spec) };
        let body =
            Body { job: StoredJob::new(job, spec, Vec::new()), elements: job.elements.clone().into_iter().collect() };
        Self { body: text(json(&body)), input: text(json(&input)) }
    }

    pub fn unpack(&self, id: JobId) -> Result<Job, Unreadable> {
        self.read(id).map_err(|why| Unreadable::new(&format!("archived job {id}"), &why))
    }

    fn read(&self, id: JobId) -> Result<Job, Malformed> {
        let Body { job: mut stored, elements } = from_str(&self.body)?;
        let (mut spec, _) = stored.take_spec().ok_or(Malformed::NoDescription)?;
        if !self.input.is_empty() {
            JobInput { script: spec.script, environment: spec.environment } = from_str(&self.input)?;
        }
        let mut job = stored.into_job(id, spec)?;
        elements.into_iter().for_each(|(index, element)| job.put(index, Arc::unwrap_or_clone(element)));
        job.count_cancelled();
        Ok(job)
    }
}

impl Job {
    #[must_use]
    pub fn submission(&self) -> Option<&str> {
        self.submission.as_deref()
    }
}

impl Command {
    /// The numbers of the jobs that it needs. A requeue also needs the dependencies of its job, if the view has that.
    #[must_use]
    pub fn jobs_named(&self, view: &View) -> Vec<JobId> {
        let awaited = |dependencies: &Dependencies| dependencies.jobs.iter().map(|one| one.job).collect::<Vec<_>>();
        let (job, further) = match self {
            Self::As { command, .. } | Self::Once { command, .. } | Self::With { command, .. } => {
                return command.jobs_named(view);
            }
            Self::Submit { spec, .. } | Self::Test { spec, .. } => return awaited(&spec.dependency),
            Self::ReleaseQueue | Self::ApplyPolicy(_) | Self::UpdateNodes(_) | Self::RecordSteps { .. } => {
                return Vec::new();
            }
            Self::Cancel { job, .. } | Self::Hold(job) | Self::Release(job) | Self::Prioritise { job, .. } => {
                (job, None)
            }
            Self::Requeue { job, .. } => (job, view.resolve(*job).map(|(job, _)| &job.spec.dependency)),
            Self::Update { job, update } => (job, update.dependency.as_ref()),
        };
        [*job].into_iter().chain(further.into_iter().flat_map(awaited)).collect()
    }
}

impl View {
    /// The jobs that should move to the archive now.
    pub fn to_archive(&self) -> impl Iterator<Item = &Arc<Job>> {
        self.to_archive.iter().filter_map(|id| self.jobs.get(id)).filter(|job| job.is_over())
    }

    /// Shows a job of the archive too, unless the store has it.
    pub fn add_archived(&mut self, job: Job) {
        self.jobs.entry(job.id).or_insert_with(|| Arc::new(job));
    }
}

impl Batch {
    pub(crate) fn choose_for_archive(&mut self) {
        // Shared parts count as live until their last job has left.
        let excess = if self.is_short_of_room() { u64::MAX } else { self.excess_of_ended() };
        let mut bytes = 0;
        let mut chosen = Vec::new();
        let is_on = self.config.archives && !self.view.restore.stops_queue();
        for (ended_ms, id) in self.sizes.ended.iter().filter(|(_, id)| self.may_leave(*id)).take(MOVE_JOBS_MAX) {
            if !is_on || bytes >= MOVE_BYTES_MAX || (bytes >= excess && ended_ms + STAY_MS > self.now.wall.0) {
                break;
            }
            bytes += self.sizes.of(*id);
            chosen.push(*id);
        }
        self.view.to_archive = chosen.into();
    }

    pub(crate) fn on_archived(&mut self, jobs: &[Arc<Job>]) {
        for job in jobs {
            if self.job(job.id).is_some_and(|now| Arc::ptr_eq(now, job)) && self.may_leave(job.id) {
                self.remove_job(job.id);
            }
        }
        self.choose_for_archive();
    }

    /// Carries out a command as if these jobs were in the store. Only those stay that it changes or makes a job wait for.
    pub(crate) fn command_with(
        &mut self,
        caller: &Caller,
        ended: EndedJobs,
        command: Command,
    ) -> Result<Answer, Refused> {
        let EndedJobs { mut jobs, users } = ended;
        // After a restore, a later job may get the number of a lost one.
        jobs.retain(|job| self.job(job.id).is_none() && job.last_number() <= self.last_job_id);
        jobs.iter().for_each(|job| self.show_job(Arc::clone(job)));
        self.view.users.add_missing(users);
        let answer = self.command_of(caller, command);
        self.propagate_changes();
        for before in jobs {
            let Some(job) = self.job(before.id).cloned() else { continue };
            if Arc::ptr_eq(&job, &before) && !self.dependencies.is_awaited(job.id) {
                self.hide_job(job.id);
                continue;
            }
            self.store_job(job.id);
            for (index, element) in &job.elements {
                self.outbox
                    .put(&super::Key::Element(ElementId { job: job.id, index: *index }), super::element(element));
            }
        }
        answer
    }
}
