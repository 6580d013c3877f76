//! Rebuilds a new leader's state from the stored objects.

use super::{Key, job::StoredJob};
use crate::{
    Batch, Config, Element, Phase,
    tasks::attempts::{Attempt, RankState},
};
use batch_api::{ElementId, JobId, spec::InvalidArray};
use durable_core::Unreadable;
use proto_types::{FrameworkId, Now, ids::InvalidId};
use serde_json::from_slice;
use std::{collections::BTreeMap, num::ParseIntError, str::Utf8Error, sync::Arc};

#[derive(Debug, thiserror::Error)]
pub(super) enum Malformed {
    #[error("it has no description")]
    NoDescription,
    #[error("its part shared/{0} is missing")]
    NoPart(u64),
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

/// Objects that can only be completed once all are read.
#[derive(Default)]
struct Parts {
    /// Each with the size of its object.
    jobs: Vec<(JobId, Box<StoredJob<'static>>, usize)>,
    scripts: BTreeMap<JobId, Arc<str>>,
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
        let mut parts = Parts::default();
        let mut is_restored = false;
        for (key, bytes) in objects {
            let key = key.as_ref();
            let bytes = bytes.as_ref();
            let Some(name) = Key::parse(key) else { continue };
            is_restored |= name == Key::Restored;
            batch.recover_object(name, bytes, &mut parts).map_err(|why| Unreadable::new(&key, &why))?;
        }
        for (id, stored, bytes) in parts.jobs {
            let script = parts.scripts.remove(&id);
            batch.recover_record_of(id, *stored, bytes, script).map_err(|why| Unreadable::new(&Key::Job(id), &why))?;
        }
        // An earlier release forgets a job without its script.
        parts.scripts.into_keys().for_each(|id| batch.outbox.remove(&Key::Script(id)));
        for (id, element) in parts.elements {
            batch.recover_element(id, element);
        }
        let jobs: Vec<JobId> = batch.view.jobs.keys().copied().collect();
        for id in jobs {
            batch.recover_job(id);
            batch.dependencies.touch(id);
        }
        batch.restore_check.usage_known_until_ms = batch.view.usage_known_until_ms();
        batch.account_recovered();
        batch.on_policy_change();
        batch.propagate_changes();
        batch.stop_sharing_if_possible();
        batch.restore_check.last_recovered = Some(batch.last_job_id);
        if is_restored {
            batch.outbox.remove(&Key::Restored);
            batch.hold_queue();
            batch.propagate_changes();
        }
        Ok(batch)
    }

    fn recover_record_of(
        &mut self,
        id: JobId,
        mut stored: StoredJob<'_>,
        bytes: usize,
        script: Option<Arc<str>>,
    ) -> Result<(), Malformed> {
        let (mut spec, shared) = stored.take_spec().ok_or(Malformed::NoDescription)?;
        self.shared.recover_use(id, &mut spec, shared).map_err(Malformed::NoPart)?;
        let bytes = bytes + script.as_deref().map_or(0, str::len);
        spec.script = script.or(spec.script);
        self.show_job(Arc::new(stored.into_job(id, spec)?));
        self.count_record(id, bytes);
        Ok(())
    }

    fn recover_job(&mut self, id: JobId) {
        let Some(job) = self.view.job_mut(id) else { return };
        job.count_cancelled();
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
            Key::Last => self.last_job_id = text()?.parse()?,
            Key::OtherWork => self.view.other_work_billed_ms = text()?.parse()?,
            Key::Coverage => self.view.coverage = Arc::new(from_slice(bytes)?),
            Key::Restored => {}
            Key::AgentPartitions => {
                self.view.agent_partitions = Arc::new(from_slice(bytes)?);
                self.view.knows_agent_partitions = true;
            }
            Key::Policy => self.set_policy(from_slice(bytes)?),
            Key::Restore => self.recover_restore(from_slice(bytes)?),
            Key::Job(id) => parts.jobs.push((id, from_slice(bytes)?, bytes.len())),
            Key::Shared(number) => self.recover_part(number, from_slice(bytes)?),
            Key::Record(key) => self.recover_record(key, from_slice(bytes)?),
            Key::Mail(_) => self.spool.insert(from_slice(bytes)?, bytes.len()),
            Key::LastMail => self.last_mail_number = text()?.parse()?,
            Key::Script(id) => drop(parts.scripts.insert(id, text()?.into())),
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
        let awaited_end = element.end.as_ref().filter(|_| element.awaits_steps && element.phase == Phase::Over);
        let awaited_ms = awaited_end.map(|end| end.at_ms);
        self.update_element_in_view(id, element);
        if let Some(end_ms) = awaited_ms {
            self.want_step_file(id, end_ms);
        }
    }
}
