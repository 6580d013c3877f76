//! Takes an attempt's times from its agents, because their updates may arrive long after the events.

use super::task_end::{TaskEnd, is_from_agent};
use crate::{
    Batch, Element,
    store::{self, Key},
};
use batch_api::{ElementId, RankId};
use proto_types::TaskStatus;
use std::time::Duration;

/// A start is stored after this time, so that short elements cost no further write.
const STORE_AFTER: Duration = Duration::from_secs(1);

impl Batch {
    /// A task starts between its launch and the arrival of the update. Another time shows that its agent's clock is wrong.
    pub(super) fn compare_clocks(&mut self, id: RankId, started: &TaskStatus) {
        let Some(element) = self.element(id.element).filter(|element| element.running_ms.is_none()) else { return };
        let reported_ms = started.timestamp.0;
        let offset_ms = self.within(element, reported_ms).wrapping_sub(reported_ms).cast_signed();
        if offset_ms != 0 {
            let mut element = element.clone();
            element.ranks[id.rank as usize].clock_offset_ms.get_or_insert(offset_ms);
            self.update_element_in_view(id.element, element);
            self.store_start_later(id.element);
        }
    }

    pub(super) fn store_start_later(&mut self, id: ElementId) {
        if let Some(attempt) = self.attempts.get_mut(&id) {
            attempt.store_at = Some(self.now.monotonic + STORE_AFTER);
        }
    }

    /// Stores the starts that the next leader could not tell from the launch.
    pub(crate) fn store_starts(&mut self) {
        for (id, attempt) in &mut self.attempts {
            if attempt.store_at.take_if(|at| *at <= self.now.monotonic).is_some()
                && let Some(element) = self.view.jobs.get(&id.job).and_then(|job| job.elements.get(&id.index))
            {
                self.outbox.put(&Key::Element(*id), store::element(element));
            }
        }
    }

    /// The time of an update by the framework's clock.
    pub(super) fn time_of(&self, element: &Element, status: &TaskStatus) -> u64 {
        if !is_from_agent(status) {
            return self.now.wall.0;
        }
        let rank = RankId::of(&status.task).and_then(|id| element.ranks.get(id.rank as usize));
        let offset_ms = rank.and_then(|rank| rank.clock_offset_ms).unwrap_or(0);
        self.within(element, status.timestamp.0.saturating_add_signed(offset_ms))
    }

    /// The end of a task that an update reports.
    pub(crate) fn end_in(&self, id: RankId, status: &TaskStatus) -> TaskEnd {
        let at_ms = self.element(id.element).map_or(self.now.wall.0, |element| self.time_of(element, status));
        TaskEnd::of(status, at_ms)
    }

    fn within(&self, element: &Element, time_ms: u64) -> u64 {
        time_ms.max(element.begun_ms).min(self.now.wall.0)
    }
}
