//! Takes over the attempts that started or ended after the backup, so that they need not run again.

use super::SeenTask;
use crate::{
    Batch, Element, Job, Phase, Rank,
    tasks::{attempts::Attempt, task_end::Verdict},
};
use batch_api::{ElementId, RankId};
use proto_types::TaskStatus;
use std::{collections::BTreeMap, sync::Arc};

/// The tasks of one attempt, by rank.
type Ranks = BTreeMap<u32, SeenTask>;

impl Batch {
    /// Brings the store in line with the tasks that the master lists.
    pub(super) fn compare(&mut self, tasks: Vec<SeenTask>) {
        let mut attempts: BTreeMap<(ElementId, u32), Ranks> = BTreeMap::new();
        for task in tasks {
            if let Some(id) = RankId::of(&task.status.task) {
                attempts.entry((id.element, id.attempt)).or_default().insert(id.rank, task);
            }
        }
        for ((element, attempt), ranks) in attempts {
            let id = |rank: &u32| RankId { element, attempt, rank: *rank };
            if !self.is_missing(id(&0)) {
                for (rank, SeenTask { status, .. }) in ranks {
                    if status.state.is_terminal() && self.is_inherited(id(&rank)) {
                        self.take_update(TaskStatus { sequence: 0, ..status });
                    }
                }
                continue;
            }
            self.note_missing(id(&0));
            if !self.adopt(element, attempt, &ranks) {
                ranks.iter().for_each(|(rank, task)| self.kill_unadopted(id(rank), &task.status));
            }
        }
    }

    /// The job of an element, unless it was submitted in this term: then its number may have been used twice.
    pub(super) fn backed_up_job(&self, id: ElementId) -> Option<&Arc<Job>> {
        self.job(id.job).filter(|job| Some(job.id) <= self.restore_check.last_recovered && job.has(id.index))
    }

    /// Makes these tasks the element's current attempt. Returns false if the element has ended, or tasks are missing.
    fn adopt(&mut self, id: ElementId, number: u32, ranks: &Ranks) -> bool {
        if self.backed_up_job(id).is_none() {
            return false;
        }
        self.end_earlier_attempt(id);
        let Some(job) = self.job(id.job).cloned() else { return false };
        let before = self.element(id).cloned().unwrap_or(Element::new(self.now.wall.0));
        if job.cancelled.is_some() || !matches!(before.phase, Phase::Waiting { .. }) {
            return false;
        }
        if !is_whole(&job, ranks) {
            self.report_repeated(id);
            return false;
        }
        let slots = if job.spec.has_launcher() { job.spec.tasks().div_ceil(ranks.len() as u32) } else { 1 };
        // The last update of a running task is its start. Only the accounting may know when an ended task started.
        let first_ms = ranks.values().map(|task| task.status.timestamp.0).min().unwrap_or(u64::MAX);
        let element = Element {
            phase: Phase::Active { ending: None },
            ranks: ranks.values().map(|task| rank(task, slots)).collect(),
            // The real key is lost. The tasks still know it, so only steps from outside the job fail.
            key: self.key_for(job.id),
            ..before.next_attempt(number, first_ms.max(job.submitted_ms).min(self.now.wall.0))
        };
        let attempt = Attempt { is_taken_over: true, ..Attempt::of(&element, &job.spec) };
        self.attempts.insert(id, attempt);
        self.put_element(id, element);
        self.count_begin(id, None);
        for task in ranks.values() {
            self.take_update(TaskStatus { sequence: 0, ..task.status.clone() });
        }
        self.hold_mut().into_iter().for_each(|hold| hold.adopted += 1);
        true
    }

    /// Ends the stored attempt without a result, because a later one exists.
    fn end_earlier_attempt(&mut self, id: ElementId) {
        for task in self.tasks_of(id) {
            if let Some(rank) = RankId::of(&task).filter(|rank| self.is_current(*rank)) {
                let message = "a later attempt started after the backup".to_owned();
                self.conclude_end(rank, Verdict::NeverRan, message);
            }
        }
    }
}

/// Whether these tasks are enough to tell what becomes of their attempt.
fn is_whole(job: &Job, ranks: &Ranks) -> bool {
    let count = ranks.len() as u32;
    // A job whose first task starts the others has one task per agent, and ends with the first.
    let is_over = || ranks.values().all(|task| task.status.state.is_terminal());
    let is_complete =
        count == job.spec.pieces() || job.spec.has_launcher() && (job.spec.nodes == Some(count) || is_over());
    is_complete && ranks.keys().copied().eq(0..count)
}

fn rank(task: &SeenTask, slots: u32) -> Rank {
    let agent = task.status.agent.as_ref().map(ToString::to_string).unwrap_or_default();
    Rank {
        agent,
        host: task.host.clone(),
        launch_host: None,
        slots,
        port: None,
        cpus: 0,
        mem: 0,
        gpus: 0,
        clock_offset_ms: None,
    }
}
