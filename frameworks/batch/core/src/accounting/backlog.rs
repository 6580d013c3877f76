//! Tracks the records that the database has not confirmed.

use super::{Record, RecordKey};
use crate::{
    Batch, Element, Job, Phase, View,
    slurm::steps::merge,
    store::{self, Key},
};
use batch_api::{ElementId, JobId, slurm::StepRecord};
use imbl::{OrdMap, OrdSet};
use proto_types::Now;
use std::sync::Arc;

/// The stored object of a record stays at least this long, in milliseconds. With SQLite, the next leader may not have
/// copied the record yet.
const KEEP_MS: u64 = 600_000;

/// Within this time after its end, a requeue stores an element's confirmed record. A whole array may be requeued at once.
const REQUEUE_MS: u64 = 10_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct Backlog {
    /// A key without a record is derived from its job.
    unconfirmed: OrdMap<RecordKey, Option<Arc<Record>>>,
    /// The records with stored objects of their own.
    stored: OrdSet<RecordKey>,
}

impl Backlog {
    /// Whether a record of this job is unconfirmed.
    pub(crate) fn has_job(&self, job: JobId) -> bool {
        let first = RecordKey { job, index: None, attempt: 0, end_ms: 0 };
        self.unconfirmed.get_next(&first).is_some_and(|(key, _)| key.job == job)
    }

    fn add(&mut self, key: Option<RecordKey>) {
        if let Some(key) = key {
            self.unconfirmed.entry(key).or_insert(None);
        }
    }
}

impl View {
    /// The number of records that the database has not confirmed.
    #[must_use]
    pub fn unconfirmed_count(&self) -> usize {
        self.backlog.unconfirmed.len()
    }

    /// These records, unless they wait for their steps. Each is derived when the iterator reaches it.
    pub fn unconfirmed_records(&self, now: Now) -> impl Iterator<Item = (RecordKey, Record)> + Send + '_ {
        // The map's own iterator cannot be held across an await.
        let keys: Vec<RecordKey> = self.backlog.unconfirmed.keys().copied().collect();
        keys.into_iter().filter(|key| !self.step_files.contains_key(key)).filter_map(move |key| {
            let stored = self.backlog.unconfirmed.get(&key)?.as_deref().cloned();
            let record = stored.or_else(|| Record::derive(self, key, now))?;
            Some((key, Record { is_restored: self.restore.came_after(key.job, key.attempt), ..record }))
        })
    }
}

impl Batch {
    /// Notes the record that follows from a change of an element. Call it before the change.
    pub(crate) fn account(&mut self, id: ElementId, after: &Element) {
        if !self.config.accounting {
            return;
        }
        let key = |element| RecordKey::of_element(id.job, id.index, element);
        let (replaced, ending) = match (self.element(id).map(|before| (before.phase, before)), after.phase) {
            // A leader of 0.5 would derive a record that bills the wait, so it must find a stored one.
            (Some((Phase::Waiting { .. }, _)), Phase::Over) if !after.ranks.is_empty() => (after.clone(), None),
            (_, Phase::Over) => return self.view.backlog.add(key(after)),
            (Some((Phase::Active { ending }, before)), Phase::Waiting { .. })
                if before.unstarted == after.unstarted =>
            {
                // The next attempt may ask for more, so the rest is taken from before.
                (Element { end: after.end.clone(), consumed: after.consumed, ..before.clone() }, ending)
            }
            (Some((Phase::Over, before)), _) if key(before).is_some_and(|key| self.is_needed(key, REQUEUE_MS)) => {
                (before.clone(), None)
            }
            _ => return,
        };
        let Some(key) = RecordKey::of_element(id.job, id.index, &replaced) else { return };
        if self.view.backlog.stored.contains(&key) {
            return;
        }
        let Some(mut record) = self.job(id.job).and_then(|job| Record::of_attempt(job, key, replaced, self.now)) else {
            return;
        };
        if let Some(run) = &mut record.row.run {
            run.ending = ending;
        }
        self.outbox.put(&Key::Record(key), store::json(&record));
        self.recover_record(key, record);
    }

    /// Completes a record that has a stored object of its own.
    pub(crate) fn add_steps_to_record(&mut self, key: RecordKey, steps: &[StepRecord]) {
        let Some(Some(record)) = self.view.backlog.unconfirmed.get_mut(&key) else { return };
        if let Some(run) = &mut Arc::make_mut(record).row.run {
            merge(&mut run.steps, steps.to_vec());
            run.step_status = run.steps.iter().map(StepRecord::wait_status).max().unwrap_or(0);
        }
        self.outbox.put(&Key::Record(key), store::json(&**record));
    }

    /// Notes the record of the elements that never started, once their job has ended.
    pub(crate) fn account_unstarted(&mut self, job: &Job) {
        if self.config.accounting {
            self.view.backlog.add(RecordKey::of_unstarted(job));
        }
    }

    pub(crate) fn recover_record(&mut self, key: RecordKey, record: Record) {
        self.view.backlog.stored.insert(key);
        if self.config.accounting {
            self.view.backlog.unconfirmed.insert(key, Some(Arc::new(record)));
        }
    }

    /// A new leader may have another database than the one before, so it counts nothing as confirmed.
    pub(crate) fn account_recovered(&mut self) {
        let View { jobs, backlog, .. } = &mut self.view;
        for job in jobs.values().filter(|_| self.config.accounting) {
            for (index, element) in job.elements.iter().filter(|(_, element)| element.phase == Phase::Over) {
                backlog.add(RecordKey::of_element(job.id, *index, element));
            }
            backlog.add(RecordKey::of_unstarted(job));
        }
    }

    pub(crate) fn on_accounted(&mut self, keys: &[RecordKey]) {
        for key in keys {
            self.view.backlog.unconfirmed.remove(key);
        }
    }

    /// Removes the stored objects of records that are confirmed and old enough.
    pub(crate) fn forget_records(&mut self) {
        let old: Vec<RecordKey> = self
            .view
            .backlog
            .stored
            .iter()
            .copied()
            .filter(|key| !self.is_needed(*key, KEEP_MS) && !self.is_derivable(*key))
            .collect();
        for key in old {
            self.view.backlog.stored.remove(&key);
            self.outbox.remove(&Key::Record(key));
        }
    }

    /// Whether the next leader would derive a record with this key. After a cancelled retry, that record bills the wait
    /// if an earlier release has stored the element or reads it.
    fn is_derivable(&self, key: RecordKey) -> bool {
        let id = ElementId { job: key.job, index: key.index.unwrap_or(0) };
        let ended = self.element(id).filter(|element| element.phase == Phase::Over);
        ended.is_some_and(|element| RecordKey::of_element(id.job, id.index, element) == Some(key))
    }

    /// Whether this or the next leader may still have to send a record.
    fn is_needed(&self, key: RecordKey, margin_ms: u64) -> bool {
        self.view.backlog.unconfirmed.contains_key(&key) || self.now.wall.0 < key.end_ms.saturating_add(margin_ms)
    }
}
