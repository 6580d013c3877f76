//! Rebuilds a new leader's state from the stored objects.

use super::{Key, StoredJob};
use crate::{
    Batch, Config, Element, ElementId, Job, JobId, Phase,
    scheduler::placement::Shape,
    spec::{Array, InvalidArray},
    tasks::attempts::{Attempt, RankState},
};
use durable_core::Unreadable;
use proto_types::{FrameworkId, Now, ids::InvalidId};
use serde_json::from_slice;
use std::{num::ParseIntError, str::Utf8Error, sync::Arc};

#[derive(Debug, thiserror::Error)]
enum Malformed {
    #[error(transparent)]
    Text(#[from] Utf8Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Id(#[from] InvalidId),
    #[error(transparent)]
    Indices(#[from] InvalidArray),
    #[error("not a number")]
    Number(#[from] ParseIntError),
}

/// Objects that belong to a job, which may be read after them.
#[derive(Default)]
struct Parts {
    scripts: Vec<(JobId, String)>,
    elements: Vec<(ElementId, Element)>,
}

impl Batch {
    /// Goes on where the leader before was, from everything that is stored.
    pub fn recover<K: AsRef<str>, V: AsRef<[u8]>>(
        config: Config,
        objects: impl IntoIterator<Item = (K, V)>,
        now: Now,
    ) -> Result<Self, Unreadable> {
        let mut batch = Self::new(config, now);
        let (mut parts, mut is_restored) = (Parts::default(), false);
        for (key, bytes) in objects {
            let (key, bytes) = (key.as_ref(), bytes.as_ref());
            let Some(name) = Key::parse(key) else { continue };
            is_restored |= name == Key::Restored;
            batch.recover_object(name, bytes, &mut parts).map_err(|why| Unreadable::new(&key, &why))?;
        }
        for (id, script) in parts.scripts {
            batch.recover_script(id, script);
        }
        for (id, element) in parts.elements {
            batch.recover_element(id, element);
        }
        let jobs: Vec<JobId> = batch.view.jobs.keys().copied().collect();
        for id in jobs {
            batch.recover_job(id);
            batch.dependencies.touch(id);
        }
        batch.account_recovered();
        batch.on_policy_change();
        batch.propagate_changes();
        batch.check.last_recovered = Some(batch.last);
        if is_restored {
            batch.outbox.remove(&Key::Restored);
            batch.hold_queue();
            batch.propagate_changes();
        }
        Ok(batch)
    }

    fn recover_script(&mut self, id: JobId, script: String) {
        // An earlier release forgets a job without its script.
        let Some(job) = self.view.job_mut(id) else { return self.outbox.remove(&Key::Script(id)) };
        Arc::make_mut(&mut job.spec).script = Some(script);
        job.shape = Arc::new(Shape::of(&job.spec));
    }

    fn recover_job(&mut self, id: JobId) {
        let Some(job) = self.view.job_mut(id) else { return };
        // Only now it is known what was begun.
        if let Some(cancelled) = job.cancelled.take() {
            job.cancel(cancelled);
        }
        if !job.is_over() {
            let times = [job.spec.begin_ms, job.next_ms];
            times.into_iter().flatten().for_each(|at| self.queue.wake_at(at, ElementId { job: id, index: 0 }));
        }
    }

    fn recover_object(&mut self, key: Key, bytes: &[u8], parts: &mut Parts) -> Result<(), Malformed> {
        let text = || std::str::from_utf8(bytes);
        match key {
            Key::Framework => {
                self.view.framework = Some(FrameworkId::new(text()?)?);
            }
            Key::Last => self.last = text()?.parse()?,
            Key::OtherWork => self.view.other_work_billed_ms = text()?.parse()?,
            Key::Restored => {}
            Key::AgentPartitions => {
                self.view.agent_partitions = Arc::new(from_slice(bytes)?);
                self.view.knows_agent_partitions = true;
            }
            Key::Policy => self.set_policy(from_slice(bytes)?),
            Key::Restore => self.recover_restore(from_slice(bytes)?),
            Key::Job(id) => {
                let stored: StoredJob<'_> = from_slice(bytes)?;
                let mut job = Job::new(id, stored.user.into_owned(), stored.submitted_ms, stored.spec.into_owned());
                (job.cancelled, job.cancelled_by) = (stored.cancelled, stored.cancelled_by);
                job.submitter = stored.submitter.map(Into::into);
                (job.next_ms, job.last_run) = (stored.next_ms, stored.last_run);
                self.submissions.extend(stored.submission.clone().map(|submission| (submission, id)));
                job.submission = stored.submission;
                if !stored.held_elements.is_empty() {
                    let held = stored.held_elements.parse::<Array>()?;
                    held.indices().for_each(|index| job.set_held(index, true));
                }
                job.admin_holds.all = stored.admin_held;
                if !stored.admin_held_elements.is_empty() {
                    job.admin_holds.elements = stored.admin_held_elements.parse::<Array>()?.indices().collect();
                }
                self.view.jobs.insert(id, Arc::new(job));
            }
            Key::Record(key) => self.recover_record(key, from_slice(bytes)?),
            Key::Script(id) => parts.scripts.push((id, text()?.to_owned())),
            Key::Element(id) => parts.elements.push((id, from_slice(bytes)?)),
            Key::Node(host) => drop(self.view.outages.insert(host, from_slice(bytes)?)),
            Key::Usage(user) => self.view.shares.recover(user, from_slice(bytes)?),
        }
        Ok(())
    }

    /// An element is where it was; what its tasks do is reported soon.
    fn recover_element(&mut self, id: ElementId, element: Element) {
        let Some(job) = self.job(id.job).cloned() else { return };
        match element.phase {
            Phase::Waiting { not_before_ms } => self.queue.wake_at(not_before_ms, id),
            Phase::Active { ending } => {
                let mut attempt = Attempt { is_taken_over: true, ..Attempt::of(&element, &job.spec) };
                attempt.ranks.fill(RankState::Unknown(self.now.monotonic));
                // Whoever was asked to end may not have received the kill.
                attempt.killed = ending.map(|_| self.now.monotonic);
                self.attempts.insert(id, attempt);
            }
            Phase::Over => {}
        }
        self.show_element(id, element);
    }
}
