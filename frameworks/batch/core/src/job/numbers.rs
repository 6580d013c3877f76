//! Numbers of array elements. Slurm's users expect one for each, so such an array takes the numbers after its own.

use crate::{Job, View};
use batch_api::{JobId, spec::Array};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Which numbers the elements of an array of `sbatch` have. A job keeps the numbering with which it was submitted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Numbering {
    /// All elements have numbers after the job's. Releases up to 0.5 stored no numbering, and used this one.
    #[default]
    AfterJob,
    /// The last element has the job's own number instead, as in Slurm. Snakemake looks for that number.
    LastAsJob,
}

impl Job {
    /// The job's array, if each of its elements has a job number.
    pub(crate) fn numbered_array(&self) -> Option<&Array> {
        self.spec.array.as_ref().filter(|_| self.spec.slurm.is_some())
    }

    /// The number of an element, which is its `SLURM_JOB_ID`. It is the job's number unless this is an array of `sbatch`.
    #[must_use]
    pub fn number(&self, index: u32) -> u64 {
        match self.numbered_array().and_then(|array| array.position(index)) {
            Some(position) if self.index_with_job_number() != Some(index) => self.id.0 + u64::from(position) + 1,
            _ => self.id.0,
        }
    }

    /// The index of the element that has the job's own number, if there is one. Tasks name their element by its number.
    pub(crate) fn index_with_job_number(&self) -> Option<u32> {
        if self.spec.array.is_none() {
            return Some(0);
        }
        let array = self.numbered_array().filter(|_| self.numbering == Numbering::LastAsJob)?;
        Some(array.bounds().1)
    }

    /// The highest number that the job takes. It is the same for both numberings, so release 0.5 can open the store.
    #[must_use]
    pub fn last_number(&self) -> JobId {
        JobId(self.id.0 + self.numbered_array().map_or(0, |array| u64::from(array.count())))
    }

    /// The name of an element: `12`, or `12_3` in an array.
    #[must_use]
    pub fn title(&self, index: u32) -> String {
        if self.spec.array.is_some() { format!("{}_{index}", self.id) } else { self.id.to_string() }
    }
}

impl View {
    /// The job that a number belongs to, with the index if it is the number of one element. As in Slurm, the job's own
    /// number means the whole array.
    #[must_use]
    pub fn resolve(&self, number: JobId) -> Option<(&Arc<Job>, Option<u32>)> {
        let (id, job) = self.jobs.get_prev(&number)?;
        let Some(position) = (number.0 - id.0).checked_sub(1) else { return Some((job, None)) };
        let index = job.numbered_array()?.at(u32::try_from(position).ok()?)?;
        (job.number(index) == number.0).then_some((job, Some(index)))
    }

    /// The job and the index of the element whose `SLURM_JOB_ID` is this number.
    #[must_use]
    pub fn resolve_element(&self, number: JobId) -> Option<(&Arc<Job>, u32)> {
        let (job, index) = self.resolve(number)?;
        Some((job, index.or_else(|| job.index_with_job_number())?))
    }
}
