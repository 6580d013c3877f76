//! Stores the equal scripts and environments of one owner once.
//!
//! Release 0.4 cannot read such jobs, so a job only shares its parts if it arrives while the store is short of room.

use super::{Key, json};
use crate::Batch;
use batch_api::{JobId, Spec, spec::Environment};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

/// An object of its own would save nothing for a smaller part.
const PART_BYTES_MIN: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Part {
    Script(Arc<str>),
    Environment(Environment),
}

/// A part as it is stored. If owners shared parts, the size of the store would tell one what another has.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct OwnedPart {
    owner: String,
    part: Part,
}

#[derive(Debug, Default)]
pub(crate) struct SharedParts {
    numbers: BTreeMap<OwnedPart, u64>,
    /// Each part by its number, with the number of its jobs.
    parts: BTreeMap<u64, (OwnedPart, usize)>,
    of_jobs: BTreeMap<JobId, Vec<u64>>,
}

impl Part {
    /// Takes the large parts out of a description.
    fn take_all(spec: &mut Spec) -> impl Iterator<Item = Self> + use<> {
        let script = spec.script.take_if(|script| script.len() >= PART_BYTES_MIN).map(Self::Script);
        let is_large = spec.environment.bytes() >= PART_BYTES_MIN;
        script.into_iter().chain(is_large.then(|| Self::Environment(std::mem::take(&mut spec.environment))))
    }

    fn put_into(&self, spec: &mut Spec) {
        match self {
            Self::Script(script) => spec.script = Some(Arc::clone(script)),
            Self::Environment(environment) => spec.environment = environment.clone(),
        }
    }

    fn bytes(&self) -> u64 {
        match self {
            Self::Script(script) => script.len() as u64,
            Self::Environment(environment) => environment.bytes() as u64,
        }
    }
}

impl SharedParts {
    pub(super) fn is_used_by(&self, job: JobId) -> bool {
        self.of_jobs.contains_key(&job)
    }

    /// The bytes of a new job's parts that are stored already.
    pub(super) fn bytes_present(&self, owner: &str, spec: &Spec) -> u64 {
        let owned = Part::take_all(&mut spec.clone()).map(|part| OwnedPart { owner: owner.to_owned(), part });
        owned.filter(|owned| self.numbers.contains_key(owned)).map(|owned| owned.part.bytes()).sum()
    }

    /// Completes a stored description. The error is the number of a missing part.
    pub(super) fn recover_use(&mut self, job: JobId, spec: &mut Spec, numbers: Vec<u64>) -> Result<(), u64> {
        for number in &numbers {
            let (owned, jobs) = self.parts.get_mut(number).ok_or(*number)?;
            owned.part.put_into(spec);
            *jobs += 1;
        }
        self.of_jobs.extend((!numbers.is_empty()).then_some((job, numbers)));
        Ok(())
    }
}

impl Batch {
    /// Returns the job's description without the parts that it shares from now on, and their numbers.
    pub(super) fn share_parts(&mut self, id: JobId, shares: bool) -> (Spec, Vec<u64>) {
        let Some((owner, mut rest)) = self.job(id).map(|job| (job.user.clone(), Spec::clone(&job.spec))) else {
            return Default::default();
        };
        let parts: Vec<Part> = if shares { Part::take_all(&mut rest).collect() } else { Vec::new() };
        let numbers: Vec<u64> =
            parts.into_iter().map(|part| self.use_part(OwnedPart { owner: owner.clone(), part })).collect();
        let is_new = self.shared.of_jobs.get(&id) != Some(&numbers);
        self.release_parts(id);
        if !numbers.is_empty() {
            self.shared.of_jobs.insert(id, numbers.clone());
            // The memory is shared too.
            if let Some(job) = self.view.job_mut(id).filter(|_| is_new) {
                numbers
                    .iter()
                    .for_each(|number| self.shared.parts[number].0.part.put_into(Arc::make_mut(&mut job.spec)));
            }
        }
        (rest, numbers)
    }

    /// Removes the parts that only this job has used.
    pub(super) fn release_parts(&mut self, id: JobId) {
        for number in self.shared.of_jobs.remove(&id).unwrap_or_default() {
            let Some((owned, jobs)) = self.shared.parts.remove(&number) else { continue };
            if jobs > 1 {
                self.shared.parts.insert(number, (owned, jobs - 1));
            } else {
                self.outbox.remove(&Key::Shared(number));
                self.count_part(&owned.owner, owned.part.bytes(), 0);
                self.shared.numbers.remove(&owned);
                self.view.shared_parts = self.shared.numbers.len();
            }
        }
    }

    pub(super) fn recover_part(&mut self, number: u64, owned: OwnedPart) {
        self.count_part(&owned.owner, 0, owned.part.bytes());
        self.shared.numbers.insert(owned.clone(), number);
        self.shared.parts.insert(number, (owned, 0));
        self.view.shared_parts = self.shared.numbers.len();
    }

    /// Gives each job its own copies again if there is room for that, so that release 0.4 can read the store.
    pub(super) fn stop_sharing_if_possible(&mut self) {
        let copies = self.shared.parts.values().map(|(owned, jobs)| owned.part.bytes() * jobs.saturating_sub(1) as u64);
        if self.has_room_for_copies(copies.sum()) {
            let jobs: Vec<JobId> = self.shared.of_jobs.keys().copied().collect();
            jobs.into_iter().for_each(|id| self.store_job_as(id, false));
        }
    }

    fn use_part(&mut self, owned: OwnedPart) -> u64 {
        let number = self.shared.numbers.get(&owned).copied().unwrap_or_else(|| {
            let number = self.shared.parts.last_key_value().map_or(1, |(last, _)| last + 1);
            self.outbox.put(&Key::Shared(number), json(&owned));
            self.recover_part(number, owned);
            number
        });
        self.shared.parts.entry(number).and_modify(|(_, jobs)| *jobs += 1);
        number
    }
}
