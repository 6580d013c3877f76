//! Completes an attempt's steps from its first sandbox. Reports are lost while no leader answers, and with each leader.

use super::steps::merge;
use crate::{
    Batch, Element, Phase, View,
    accounting::RecordKey,
    store::{self, Key},
};
use batch_api::{ElementId, JobId, slurm::StepRecord};
use proto_types::TaskId;

/// An end that arrives this late shows that the framework was out of reach, in milliseconds.
const LATE_MS: u64 = 1000;

/// A [`batch_api::slurm::STEP_FILE`] for the shell to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepFile {
    /// The record that waits for it. Its end is 0 if the attempt still runs.
    pub key: RecordKey,
    pub task: TaskId,
    pub agent: String,
}

impl Element {
    /// Whether there is a sign of a lost report. The ends of short elements are often late without an outage.
    pub(crate) fn may_lack_steps(&self, end_ms: u64, now_ms: u64) -> bool {
        let is_late = now_ms.saturating_sub(end_ms).min(end_ms.saturating_sub(self.begun_ms)) >= LATE_MS;
        is_late || (0..).zip(&self.steps).any(|(number, step): (u32, _)| step.number != number || step.end_ms.is_none())
    }
}

impl View {
    /// The files for which the core expects [`crate::Input::StepFile`].
    pub fn step_files(&self) -> impl Iterator<Item = &StepFile> {
        self.step_files.values()
    }

    /// Whether an ended attempt of this job may still get further steps.
    #[must_use]
    pub fn awaits_steps(&self, job: JobId) -> bool {
        let first = RecordKey { job, index: None, attempt: 0, end_ms: 0 };
        self.step_files.range(first..).take_while(|(key, _)| key.job == job).any(|(key, _)| key.end_ms > 0)
    }
}

impl Batch {
    /// Asks for the file of an element's last attempt.
    pub(crate) fn want_step_file(&mut self, id: ElementId, end_ms: u64) {
        if self.job(id.job).is_some_and(|job| job.spec.slurm.is_some())
            && let Some(element) = self.element(id)
            && let Some((rank, task)) = element.ranks.iter().zip(self.tasks_of(id)).next()
        {
            let key = RecordKey { job: id.job, index: Some(id.index), attempt: element.attempt, end_ms };
            let file = StepFile { key, task, agent: rank.agent.clone() };
            self.view.step_files.insert(key, file);
        }
    }

    pub(crate) fn on_step_file(&mut self, key: RecordKey, mut steps: Vec<StepRecord>) {
        self.view.step_files.remove(&key);
        // The job's owner can write to the file.
        steps.retain(|step| !step.is_too_long());
        if !steps.is_empty() {
            self.add_steps_to_record(key, &steps);
        }
        let id = ElementId { job: key.job, index: key.index.unwrap_or(0) };
        let is_shown = |one: &&Element| one.attempt == key.attempt && !matches!(one.phase, Phase::Waiting { .. });
        let Some(mut element) = self.element(id).filter(is_shown).cloned() else { return };
        merge(&mut element.steps, steps);
        // Only a file that was requested after the attempt's end has all its steps.
        if key.end_ms > 0 {
            element.awaits_steps = false;
        }
        if !element.is_active() {
            self.outbox.put(&Key::Element(id), store::element(&element));
        }
        self.update_element_in_view(id, element);
    }
}
