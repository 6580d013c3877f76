//! Pauses and continues running jobs. They keep their resources, and their time limits wait.

use crate::{Answer, Batch, Element, Phase, Refused};
use batch_api::{ElementId, JobId, spec::Array};

impl Batch {
    /// Suspends or resumes a job, or some elements of its array. The first words of the refusals are Slurm's.
    pub(crate) fn suspend(
        &mut self,
        number: JobId,
        elements: Option<&Array>,
        suspends: bool,
    ) -> Result<Answer, Refused> {
        let (job, index) = self.view.resolve(number).ok_or(Refused::NotFound(number))?;
        let indices = match elements {
            Some(elements) => self.chosen(job, elements)?,
            None => {
                index.map_or_else(|| self.active_elements(job.id).map(|id| id.index).collect(), |index| vec![index])
            }
        };
        let running = indices.into_iter().filter_map(|index| {
            let element = job.elements.get(&index).filter(|one| one.phase == Phase::Active { ending: None })?;
            Some((ElementId { job: job.id, index }, Element::clone(element)))
        });
        let (changed, others): (Vec<_>, Vec<_>) = running.partition(|(_, element)| element.is_suspended() != suspends);
        if changed.is_empty() {
            let why = match (suspends, others.is_empty()) {
                _ if job.is_over() => "Job has already finished",
                (true, true) => "Job is pending execution",
                (true, false) => "Job is already suspended",
                (false, _) => "Job is not suspended",
            };
            return Err(Refused::Conflict(why.to_owned()));
        }
        let now_ms = self.now.wall.0;
        let count = u32::try_from(changed.len()).unwrap_or(u32::MAX);
        for (id, element) in changed {
            let suspended_ms = element.suspended_ms(now_ms);
            self.control(id, element, |control| {
                control.suspended_ms = suspended_ms;
                control.suspended_since_ms = suspends.then_some(now_ms);
            });
        }
        Ok(Answer::Done(count))
    }

    /// The elements of a job that are launched or run.
    pub(crate) fn active_elements(&self, job: JobId) -> impl Iterator<Item = ElementId> {
        self.attempts.range(ElementId { job, index: 0 }..=ElementId { job, index: u32::MAX }).map(|(id, _)| *id)
    }
}
