//! Numbers of array elements. Slurm's users expect one for each, so such an array takes the numbers after its own.

use crate::{Job, JobId, View};
use std::sync::Arc;

impl Job {
    /// The number of an element, which is its `SLURM_JOB_ID`. It is the job's number unless this is an array of `sbatch`.
    #[must_use]
    pub fn number(&self, index: u32) -> u64 {
        let array = self.spec.array.as_ref().filter(|_| self.spec.slurm.is_some());
        self.id.0 + array.and_then(|array| array.position(index)).map_or(0, |position| u64::from(position) + 1)
    }

    /// The highest number that the job takes.
    #[must_use]
    pub fn last_number(&self) -> JobId {
        JobId(self.number(self.spec.array.as_ref().map_or(0, |array| array.bounds().1)))
    }

    /// The name of an element: `12`, or `12_3` in an array.
    #[must_use]
    pub fn title(&self, index: u32) -> String {
        if self.spec.array.is_some() { format!("{}_{index}", self.id) } else { self.id.to_string() }
    }
}

impl View {
    /// The job that a number belongs to, with the index if it is the number of one element.
    #[must_use]
    pub fn resolve(&self, number: JobId) -> Option<(&Arc<Job>, Option<u32>)> {
        let (id, job) = self.jobs.get_prev(&number).filter(|(_, job)| number <= job.last_number())?;
        let Some(position) = (number.0 - id.0).checked_sub(1) else { return Some((job, None)) };
        Some((job, Some(job.spec.array.as_ref()?.at(u32::try_from(position).ok()?)?)))
    }
}
