//! Decides when the next allocation round may start.
//!
//! A pause between rounds collects changes into fewer and larger offers, which cost less. But a timer is only exact to
//! a millisecond, and a short task takes no longer. So resources that a task has freed are offered without a pause if
//! the last offers have been answered: a scheduler that falls behind still gets larger offers.

use master_core::Input;
use proto_types::{link::FromAgent, scheduling::Call};
use std::time::Duration;
use tokio::time::Instant;

const PAUSE_MIN: Duration = Duration::from_micros(500);

/// Rounds may take one part in this many of the time.
const COST_PARTS: u32 = 10;

/// How far rounds without a pause may get ahead of that share.
const ADVANCE_MAX: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(super) struct Pacing {
    /// The operator's minimum time between rounds.
    interval: Duration,
    last_round: Instant,
    /// From this moment on, the rounds so far are within their share of the time.
    within_share: Instant,
    awaits_answer: bool,
    has_ended_task: bool,
}

impl Pacing {
    pub(super) fn new(interval: Duration, now: Instant) -> Self {
        let last_round = now.checked_sub(interval.max(PAUSE_MIN)).unwrap_or(now);
        Self { interval, last_round, within_share: now, awaits_answer: false, has_ended_task: false }
    }

    pub(super) fn on_input(&mut self, input: &Input) {
        match input {
            Input::Call { body: Call::Accept(_) | Call::Decline { .. }, .. } => self.awaits_answer = false,
            Input::Agent { message: FromAgent::Updates(updates), .. } => {
                self.has_ended_task |= updates.iter().any(|(_, status)| status.state.is_terminal());
            }
            _ => {}
        }
    }

    pub(super) fn on_round(&mut self, begin: Instant, cost: Duration, offers: usize) {
        self.last_round = begin;
        self.within_share = self.within_share.max(begin) + cost * COST_PARTS;
        self.awaits_answer |= offers > 0;
        self.has_ended_task = false;
    }

    pub(super) fn next_round(&self) -> Instant {
        if self.has_ended_task && !self.awaits_answer {
            let earliest = self.within_share.checked_sub(ADVANCE_MAX).unwrap_or(self.within_share);
            return earliest.max(self.last_round + self.interval);
        }
        self.within_share.max(self.last_round + self.interval.max(PAUSE_MIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHEAP: Duration = Duration::from_micros(10);

    fn after_round(interval: Duration, cost: Duration) -> (Pacing, Instant) {
        let begin = Instant::now();
        let mut pacing = Pacing::new(interval, begin);
        assert!(pacing.next_round() <= begin, "the first round does not wait");
        pacing.on_round(begin, cost, 1);
        (pacing, begin)
    }

    fn answer_and_end_a_task(pacing: &mut Pacing) {
        pacing.awaits_answer = false;
        pacing.has_ended_task = true;
    }

    #[test]
    fn freed_resources_are_offered_at_once_when_the_last_offers_are_answered() {
        let (mut pacing, begin) = after_round(Duration::ZERO, CHEAP);
        pacing.has_ended_task = true;
        assert_eq!(pacing.next_round(), begin + PAUSE_MIN);
        answer_and_end_a_task(&mut pacing);
        assert_eq!(pacing.next_round(), begin);
    }

    #[test]
    fn a_scheduler_that_only_declines_gets_no_round_without_a_pause() {
        let (mut pacing, begin) = after_round(Duration::ZERO, CHEAP);
        pacing.awaits_answer = false;
        assert_eq!(pacing.next_round(), begin + PAUSE_MIN);
    }

    #[test]
    fn the_operators_interval_always_holds() {
        let interval = Duration::from_millis(100);
        let (mut pacing, begin) = after_round(interval, CHEAP);
        answer_and_end_a_task(&mut pacing);
        assert_eq!(pacing.next_round(), begin + interval);
    }

    #[test]
    fn rounds_without_a_pause_stay_within_their_share_of_the_time() {
        let cost = Duration::from_micros(100);
        let (mut pacing, begin) = after_round(Duration::ZERO, cost);
        for _ in 0..1000 {
            answer_and_end_a_task(&mut pacing);
            pacing.on_round(pacing.next_round(), cost, 1);
        }
        assert_eq!(pacing.last_round - begin, cost * COST_PARTS * 1000 - ADVANCE_MAX);
    }
}
