//! Keeps the steps that a job's first supervisor reports.

use crate::{Answer, Batch, Element, Refused, commands::invalid};
use batch_api::{
    ElementId, JobId,
    slurm::{STEP_TEXT_MAX, STEPS_MAX, ScriptFailure, StepRecord, StepReport},
};

/// The most steps that an attempt keeps. Slurm refuses further ones.
const KEPT_MAX: usize = 40_000;

impl Batch {
    /// Adds to the steps of a running element. They are stored with its next change, at the latest with its end.
    pub(crate) fn record_steps(&mut self, number: JobId, report: StepReport) -> Result<Answer, Refused> {
        let StepReport { key, steps, failure, unstarted } = report;
        if steps.len() > STEPS_MAX || steps.iter().any(StepRecord::is_too_long) {
            return Err(invalid(
                "steps",
                format!("the limits are {STEPS_MAX} steps and {STEP_TEXT_MAX} characters per name or host list"),
            ));
        }
        let (job, index) = self.view.resolve_element(number).ok_or(Refused::NotFound(number))?;
        let id = ElementId { job: job.id, index };
        let has_key = |element: &Element| !key.is_empty() && (self.config.derive_key)(&element.key) == key;
        let element = self.element(id).filter(|element| element.is_active() && has_key(element));
        let element = element.ok_or_else(|| Refused::Forbidden(format!("job {number} does not run with this key")))?;
        let mut element = element.clone();
        merge(&mut element.steps, steps);
        self.update_element_in_view(id, element);
        if let Some((failure, attempt)) = failure.zip(self.attempts.get_mut(&id)) {
            attempt.sent_failure = Some(ScriptFailure::new(&failure, unstarted));
        }
        Ok(Answer::Done(1))
    }
}

/// Adds steps in any order. If there are too many, running steps and the latest ones stay. So does the worst failure,
/// because it is the job's derived exit code.
pub(crate) fn merge(steps: &mut Vec<StepRecord>, more: Vec<StepRecord>) {
    steps.extend(more);
    steps.sort_by_key(|step| (step.number, step.end_ms.is_none()));
    steps.dedup_by_key(|step| step.number);
    if let Some(excess @ 1..) = steps.len().checked_sub(KEPT_MAX) {
        let worst = steps.iter().max_by_key(|step| step.wait_status()).map(|step| step.number);
        steps.extract_if(.., |step| step.end_ms.is_some() && Some(step.number) != worst).take(excess).for_each(drop);
        steps.truncate(KEPT_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::slurm::StepResult;

    #[test]
    fn running_steps_and_the_worst_failure_are_kept_and_the_oldest_ended_ones_make_room() {
        let step = |number: u32| StepRecord {
            number,
            end_ms: (number > 0).then_some(1),
            result: Some(StepResult { exit_code: (number == 1).into(), ..StepResult::default() }),
            ..StepRecord::default()
        };
        let mut steps = Vec::new();
        merge(&mut steps, (0..=KEPT_MAX as u32).map(step).collect());
        assert_eq!((steps.len(), &steps[..3]), (KEPT_MAX, &[0, 1, 3].map(step)[..]));
    }
}
