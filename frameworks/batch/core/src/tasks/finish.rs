//! Ends an attempt whose tasks are all over: records its result, bills it, and decides whether it runs again.

use super::{
    attempts::Attempt,
    result::{AttemptResult, Circumstances, Stop},
    task_end::{Verdict, is_from_agent},
};
use crate::{Batch, Element, Grown, Job, Phase, status::statistics::note_end};
use batch_api::{ElementId, Ending, Outcome, ResourceUsage, Spec};
use std::time::Duration;

/// The attempt that follows another.
#[derive(Debug, Clone, Copy, Default)]
struct Retry {
    wait: Duration,
    /// Its larger request.
    grown: Option<Grown>,
}

impl Element {
    fn circumstances(&self, spec: &Spec) -> Circumstances {
        let stop = self.ending().map(|ending| Stop {
            ending,
            // Release 0.5 did not store the time.
            since_ms: self.ending_ms.unwrap_or(0),
            is_preemption: self.preemption().is_some(),
        });
        let allowed_ms = self.allowed_seconds(spec).map(|seconds| seconds.saturating_mul(1000));
        let limit_from = |start_ms: u64| Some(start_ms.saturating_add(allowed_ms?));
        Circumstances {
            has_launcher: spec.has_launcher(),
            earliest_limit_ms: limit_from(self.begun_ms),
            latest_limit_ms: limit_from(self.running_ms.unwrap_or(self.begun_ms)),
            stop,
        }
    }

    /// Why the attempt ended, for people.
    fn explain(&self, spec: &Spec, attempt: &Attempt, result: &AttemptResult) -> String {
        if let Some(preempted) = self.preemption().filter(|_| result.end.outcome == Outcome::Preempted) {
            return format!("preempted by job {}", preempted.by);
        }
        if let Some(failure) = attempt.script_failure() {
            return failure.message.clone();
        }
        match result.end.exit_code.and_then(|code| super::explain_exit(spec, code)) {
            Some(hint) => format!("{}; {hint}", result.end.message),
            None => result.end.message.clone(),
        }
    }
}

impl Batch {
    /// All tasks of an attempt are over: the element is, or it is tried again.
    pub(super) fn finish_attempt(&mut self, id: ElementId) {
        if self.element(id).is_some_and(Element::waits_on_agent) {
            self.on_successor_start(id);
        }
        let Some(attempt) = self.attempts.remove(&id) else { return };
        let Some(mut element) = self.element(id).cloned() else { return };
        let Some(circumstances) = self.job(id.job).map(|job| element.circumstances(&job.spec)) else { return };
        let Some(mut result) = attempt.ends.result(circumstances) else {
            unreachable!("every task of a finished attempt has an end")
        };
        let end_ms = result.end.at_ms;
        let chain_started = self.leave_chain(id.job, &attempt);
        self.update_chain_length(id, &mut element, &attempt, chain_started, end_ms);
        let Some(job) = self.job(id.job).cloned() else { return };
        element.awaits_steps = job.spec.slurm.is_some() && attempt.may_lack_steps(&element, end_ms, self.now.wall.0);
        if element.awaits_steps {
            self.want_step_file(id, end_ms);
        }
        self.end_share(&job.for_element(Some(&element)), &attempt, end_ms.saturating_sub(element.begun_ms));
        let is_unasked = element.ending().is_none() || element.preemption().is_some();
        // Attempts that count as unstarted are not limited.
        let is_unstarted = element.running_ms.is_none()
            && (result.verdict == Verdict::NeverRan || (element.is_successor && attempt.was_killed_unstarted()));
        let retry = self.next_attempt(&job, &mut element, &attempt, &result);
        element.unstarted += u32::from(is_unstarted);
        result.end.message = element.explain(&job.spec, &attempt, &result);
        note_end(&mut self.view.statistics, result.end.outcome);
        element.end = Some(result.end);
        element.consumed = ResourceUsage::of(attempt.terminal_updates.iter());
        if !attempt.is_followed {
            self.free(id, &element.spec_for_attempt(&job.spec), &element);
        }
        if is_unstarted && element.is_successor {
            element.ranks.clear();
        }
        self.count_end(id);
        // While it is shared, changing the job would copy it.
        drop(job);
        match retry {
            Some(retry) => {
                element.grown = retry.grown.or(element.grown);
                if is_unasked && !is_unstarted {
                    self.record_retry(id, &element, retry.wait);
                }
                let wait_ms = u64::try_from(retry.wait.max(attempt.least_pause).as_millis()).unwrap_or(u64::MAX);
                self.retry_at(id, element, self.now.wall.0.saturating_add(wait_ms));
            }
            None => self.put_element(id, Element { phase: Phase::Over, ..element }),
        }
        for status in attempt.exit_updates.into_values().chain(attempt.terminal_updates) {
            self.acknowledge(status);
        }
    }

    /// Decides whether the element runs again, and counts its failure.
    fn next_attempt(
        &mut self,
        job: &Job,
        element: &mut Element,
        attempt: &Attempt,
        result: &AttemptResult,
    ) -> Option<Retry> {
        // A cancellation that came after the attempt's end still prevents the next one.
        if element.ending() == Some(Ending::Cancelled) {
            return None;
        }
        let at_once = Retry::default();
        if result.stop.is_some() {
            return Some(at_once);
        }
        match result.verdict {
            Verdict::Succeeded | Verdict::Impossible => None,
            Verdict::NeverRan => Some(at_once),
            Verdict::Lost | Verdict::Killed | Verdict::Drained => job.spec.requeue.then_some(at_once),
            Verdict::Reclaimed => (job.spec.requeue && !job.is_interactive()).then_some(at_once),
            Verdict::Ended(outcome) => {
                let unstarted = attempt.script_failure().filter(|failure| failure.is_unstarted);
                if outcome == Outcome::Failed
                    && unstarted.is_some_and(|failure| self.note_start_failure(&job.spec, element, &failure.message))
                {
                    return Some(at_once);
                }
                self.retry_after_failure(job, element, outcome)
            }
        }
    }

    fn retry_after_failure(&self, job: &Job, element: &mut Element, outcome: Outcome) -> Option<Retry> {
        let grown = self.grow(job, element, outcome);
        if outcome == Outcome::Timeout && grown.is_none() {
            return None;
        }
        element.failures += 1;
        let has_retries = grown.is_some() || element.failures <= job.spec.retries;
        has_retries.then(|| Retry { wait: job.spec.retry_delay(element.failures), grown })
    }
}

impl Attempt {
    /// Whether its sandbox may have steps that were not reported.
    fn may_lack_steps(&self, element: &Element, end_ms: u64, now_ms: u64) -> bool {
        let is_reported = self.ends.first_task().is_some_and(|end| end.report.has_unreported_steps);
        let may_lack = is_reported || self.is_taken_over || element.may_lack_steps(end_ms, now_ms);
        may_lack && self.terminal_updates.iter().any(is_from_agent)
    }
}
