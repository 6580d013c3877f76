//! The records of a job's steps. Its first supervisor reports them, and `sacct` and `squeue` show them.

use super::ScriptFailure;
use crate::{Answer, Batch, Element, ElementId, JobId, Refused, ResourceUsage, commands::invalid};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The most steps in one report.
pub const STEPS_MAX: usize = 100;

/// The most steps that an attempt keeps. Slurm refuses further ones.
const KEPT_MAX: usize = 40_000;

pub const STEP_TEXT_MAX: usize = 100;

/// One call of `srun`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StepRecord {
    /// Its number in the job, from 0.
    pub number: u32,
    pub name: String,
    /// The positions of its agents in the job, such as `0-2,5`.
    pub nodes: String,
    /// The number of its tasks.
    pub tasks: u32,
    /// Its cpus on all agents.
    pub cpus: u32,
    /// When it started, in milliseconds since 1970.
    pub start_ms: u64,
    /// When it ended, likewise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_ms: Option<u64>,
    /// How it ended. None while it runs, and if its `srun` was killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<StepResult>,
}

impl StepRecord {
    pub(crate) fn is_too_long(&self) -> bool {
        self.name.chars().count().max(self.nodes.len()) > STEP_TEXT_MAX
    }

    /// Its exit code and signal as `wait` combines them. 0 without a result.
    #[must_use]
    pub fn wait_status(&self) -> i32 {
        self.result.map_or(0, |result| if result.signal == 0 { (result.exit_code & 0xff) << 8 } else { result.signal })
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StepResult {
    /// The exit code of `srun`.
    pub exit_code: i32,
    /// The signal that this exit code stands for, or 0.
    pub signal: i32,
    /// The usage of its tasks and of the children that they waited for. The peak is that of the largest process.
    pub consumed: Option<ResourceUsage>,
    /// Whether the kernel killed one of its processes for lack of memory.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub out_of_memory: bool,
}

/// The changed and the latest steps of a running job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StepReport {
    /// The key of the attempt, which proves that the report is from there.
    pub key: String,
    /// The steps by number.
    pub steps: Vec<StepRecord>,
    /// Why the script could not be started or completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether that failure came before the script's start, so that another agent may try.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unstarted: bool,
}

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
        self.show_element(id, element);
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
