//! Tells a waiting client how far its job has come.

use crate::{Caller, DeriveKey, Element, Job, Refused, View};
use batch_api::{
    End, JobId, Outcome, Progress,
    slurm::{STEP_KEY, Variables},
};

impl View {
    /// The progress of a job or of one element, as far as the caller may know it. Without `derive_key`, it has no key.
    pub fn progress(
        &self,
        caller: &Caller,
        number: JobId,
        derive_key: Option<&DeriveKey>,
    ) -> Result<Progress, Refused> {
        caller.require_lists(self)?;
        let (job, index) = self.resolve(number).ok_or(Refused::NotFound(number))?;
        caller.require_view(self, job)?;
        Ok(job.progress(index, |index, element| {
            let is_shown = !caller.only_views(self, job);
            let options = job.spec.environment.iter().filter(|(name, _)| is_shown && name.starts_with("SLURM_"));
            let options = options.map(|(name, value)| (name.clone(), value.clone()));
            let key = derive_key.filter(|_| caller.may_start_steps(self, job)).map(|derive| derive(&element.key));
            let options = options.chain([self.policy.mpi_default.variable()]);
            options.chain(job.variables(index, element)).chain(key.map(|key| (STEP_KEY.to_owned(), key))).collect()
        }))
    }
}

impl Job {
    fn progress(&self, index: Option<u32>, variables: impl FnOnce(u32, &Element) -> Variables) -> Progress {
        let is_whole_array = index.is_none() && self.spec.array.is_some();
        // An array's number also leads to the running element that has it, but only the whole array ends it.
        let index = index.or_else(|| self.index_with_job_number());
        let element = index.and_then(|index| self.elements.get(&index));
        match index.zip(element) {
            Some((_, element)) if element.outcome().is_some() && !is_whole_array => {
                self.over(element.outcome(), element.end.iter())
            }
            Some((index, element)) if element.is_active() && element.running_ms.is_some() => {
                let variables = self.spec.slurm.as_ref().map(|_| variables(index, element));
                Progress::Running { variables: variables.unwrap_or_default() }
            }
            _ if self.is_over() => self.over(self.outcome(), self.elements.values().flat_map(|element| &element.end)),
            _ => Progress::Waiting,
        }
    }

    fn over<'a>(&self, outcome: Option<Outcome>, ends: impl Iterator<Item = &'a End>) -> Progress {
        let worst = ends.max_by_key(|end| end.exit_code);
        let exit_code =
            worst.and_then(|end| end.exit_code).unwrap_or(0).max((outcome != Some(Outcome::Completed)).into());
        let why = self.cancelled.as_ref().map(|cancelled| cancelled.why.clone()).or(worst.map(End::describe));
        Progress::Over { exit_code, why: why.unwrap_or_default() }
    }
}
