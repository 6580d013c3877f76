//! Short elements of an array get successors, which wait on the agent. The next element then starts without a round trip
//! through the master and this framework, which would take longer than the element itself.

use super::attempts::Attempt;
use crate::{
    Batch, Element, ElementId, Job,
    scheduler::round::{Round, TURNS_MAX},
    tasks::Seat,
};
use proto_types::TaskId;

/// The time that a line is meant to take, in milliseconds. Other jobs and frameworks wait that long for its resources.
const LINE_MS: u64 = 200;

/// The most successors of one task.
const SUCCESSORS_MAX: u32 = 127;

/// The number of successors that suits a job's elements. It is not stored: a new leader finds it out again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LineLength {
    successors: u32,
    /// Whether a master or an agent was too old for successors.
    is_refused: bool,
}

impl LineLength {
    /// Notes that a line of so many tasks took this many milliseconds. Lines at most double, so that a few short elements
    /// cause no long lines.
    fn note(&mut self, tasks: u32, took_ms: u64) {
        let fit = u32::try_from(LINE_MS * u64::from(tasks) / took_ms.max(1)).unwrap_or(u32::MAX).saturating_sub(1);
        self.successors = fit.min(self.successors.max(2 * tasks - 1)).min(SUCCESSORS_MAX);
    }

    /// The job gets no more successors.
    pub(crate) const fn refuse(&mut self) {
        self.is_refused = true;
    }
}

/// A task of this round that may get successors.
pub(crate) struct First {
    pub(crate) element: ElementId,
    pub(crate) task: TaskId,
    /// The number of its node in the round.
    pub(crate) node: usize,
    pub(crate) seat: Seat,
}

/// A line that is being filled.
struct Line {
    first: First,
    last: ElementId,
    /// The number of successors that it should get.
    wanted: u32,
}

impl Job {
    /// The number of successors for each task that is launched now.
    ///
    /// Successors would count against a limit of elements at a time. If an agent is lost, nobody knows which of them ran,
    /// so the job must allow running them again.
    pub(crate) fn successors(&self) -> u32 {
        let is_unlimited = self.spec.array.as_ref().is_some_and(|array| array.at_once.is_none());
        let is_single = self.spec.pieces() == 1 && !self.spec.exclusive;
        let LineLength { successors, is_refused } = self.line_length;
        if is_unlimited && is_single && self.spec.requeue && !is_refused { successors } else { 0 }
    }
}

impl Batch {
    /// Puts elements that found no place behind those that did, in turns. Nothing is put in the way of another job that has
    /// the reservation.
    pub(crate) fn add_successors(&mut self, round: &mut Round) {
        let mut firsts = std::mem::take(&mut round.firsts);
        firsts.retain(|first| round.reserved_for.is_none_or(|job| job == first.element.job));
        let count = firsts.len() as u64;
        // Lines of different lengths end at different times, so the others work while one waits for its next offer.
        let line = |(number, first): (u64, First)| {
            let most = self.job(first.element.job).map_or(0, |job| job.successors());
            let less = u32::try_from(u64::from(most) * number / (2 * count)).unwrap_or(0);
            Line { last: first.element, first, wanted: most - less }
        };
        let mut lines: Vec<Line> = (0..).zip(firsts).map(line).collect();
        for position in 0..SUCCESSORS_MAX {
            lines.retain_mut(|line| position < line.wanted && self.add_successor(round, line));
        }
    }

    /// Adds the next element to a line. Returns false if there is none, or no room in the message or the round.
    fn add_successor(&mut self, round: &mut Round, line: &mut Line) -> bool {
        let First { element: ElementId { job, .. }, task, node, seat } = &line.first;
        let has_room = round.nodes[*node].is_open() && round.turns < TURNS_MAX;
        let next = self.job(*job).and_then(|job| job.ready.get_min()).filter(|_| has_room);
        let Some(id) = next.map(|index| ElementId { job: *job, index: *index }) else { return false };
        self.begin_attempt(round, id, (std::slice::from_ref(seat), &[*node]), self.key_for(*job), Some(task));
        round.turns += 1;
        let before = self.attempts.get_mut(&line.last).and_then(|attempt| {
            attempt.is_followed = true;
            attempt.ends_line.take()
        });
        if let Some(attempt) = self.attempts.get_mut(&id) {
            attempt.ends_line = before.map(|tasks| tasks + 1);
        }
        line.last = id;
        true
    }

    /// A successor has started or is ending. From now on it counts for its user's share.
    pub(crate) fn on_turn(&mut self, id: ElementId) {
        if let Some((job, attempt)) = self.view.jobs.get(&id.job).zip(self.attempts.get(&id)) {
            self.view.shares.begin(&job.user, attempt.cost);
        }
        self.waiting.touch_element(id);
    }

    /// Learns from an attempt that ends now. In a line, its run includes neither its own wait nor that of its last update.
    pub(crate) fn note_length(&mut self, id: ElementId, element: &mut Element, attempt: &Attempt) {
        let (now, ran_ms) = (self.now.wall.0, attempt.ran_ms());
        if let Some((tasks, job)) = attempt.ends_line.zip(self.view.job_mut(id.job)) {
            job.line_length.note(tasks, ran_ms.map_or(u64::MAX, |_| now.saturating_sub(element.begun_ms)));
        }
        if element.is_successor || attempt.is_followed {
            element.running_ms = ran_ms.map(|ran| now.saturating_sub(ran).max(element.begun_ms)).or(element.running_ms);
            element.begun_ms = element.running_ms.unwrap_or(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_double_until_they_take_their_time() {
        let mut length = LineLength::default();
        let mut after = |tasks, took_ms| {
            length.note(tasks, took_ms);
            length.successors
        };
        assert_eq!([after(1, LINE_MS), after(1, 0), after(2, 4), after(4, 8)], [0, 1, 3, 7]);
        assert_eq!([after(1, 2), after(100, 100)], [7, SUCCESSORS_MAX], "a short line does not shorten the next");
        assert_eq!([after(100, 4 * LINE_MS), after(25, u64::MAX)], [24, 0]);
    }
}
