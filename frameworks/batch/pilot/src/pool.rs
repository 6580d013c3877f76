//! Decides which pilots to stop, and when another may be submitted. It has no clock and runs no commands.

use batch_api::{
    listing::Amounts,
    pilots::{EmptyPilot, PilotPlan},
};
use std::collections::BTreeMap;

/// The longest time from a pilot's start until its agent has joined.
const JOIN_MS: u64 = 300_000;

/// The pause after a failure. It doubles with each further one.
const BACKOFF_MS: u64 = 10_000;
const BACKOFF_MAX_MS: u64 = 600_000;

/// The scheduler only starts a job that ends two seconds before maintenance.
const LAUNCH_SECONDS: u64 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Idle,
    /// It runs, and its agent has not joined yet.
    Starting,
    Queued,
    /// It has tasks, or its agent is away and may have some.
    Busy,
    /// It has no tasks and gets none, because its maintenance has begun or an operator said so.
    OutOfService,
    /// It ends after its last task.
    Stopping,
}

/// What Slurm and the master say about a pilot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Pilot {
    pub(super) job: u64,
    pub(super) state: State,
    pub(super) size: Amounts,
    /// The start of its agent's maintenance.
    pub(super) ends_ms: Option<u64>,
}

/// Why a pilot is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Unneeded,
    /// Jobs seem to suit it, but the scheduler starts none there.
    Unused,
    NeverJoined,
}

/// What is remembered of a pilot between two checks.
#[derive(Debug, Default)]
struct Record {
    starting_since: Option<u64>,
    unused_since: Option<u64>,
    has_worked: bool,
    is_stopped: bool,
    ends_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Pool {
    idle_ms: u64,
    records: BTreeMap<u64, Record>,
    /// Submissions that failed since the last one that succeeded.
    refusals: u32,
    /// Pilots that failed since the last one that worked.
    failures: u32,
    not_before_ms: u64,
}

/// The pilots without work, in the order in which jobs would get them. A new pilot has `seconds` for jobs.
pub(super) fn empty(pilots: &[Pilot], seconds: u64, now_ms: u64) -> Vec<(Pilot, EmptyPilot)> {
    let left = |ends_ms: u64| (ends_ms.saturating_sub(now_ms) / 1000).saturating_sub(LAUNCH_SECONDS);
    let room = |pilot: &Pilot| (*pilot, EmptyPilot { size: pilot.size, seconds: pilot.ends_ms.map_or(seconds, left) });
    let mut empty: Vec<_> = pilots.iter().filter(|pilot| pilot.state <= State::Queued).map(room).collect();
    empty.sort_by_key(|(pilot, _)| (pilot.state, pilot.job));
    empty
}

impl Pool {
    pub(super) fn new(idle_ms: u64) -> Self {
        Self { idle_ms, ..Self::default() }
    }

    /// Takes note of all present pilots. Returns those that have ended, and whether each has failed.
    pub(super) fn observe(&mut self, pilots: &[Pilot], now_ms: u64) -> Vec<(u64, bool)> {
        let mut before = std::mem::take(&mut self.records);
        for pilot in pilots {
            let mut record = before.remove(&pilot.job).unwrap_or_default();
            record.ends_ms = pilot.ends_ms.or(record.ends_ms);
            record.is_stopped |= pilot.state == State::Stopping;
            record.starting_since = (pilot.state == State::Starting).then_some(record.starting_since.unwrap_or(now_ms));
            if pilot.state == State::Busy {
                record.unused_since = None;
                if !std::mem::replace(&mut record.has_worked, true) {
                    self.failures = 0;
                }
            }
            self.records.insert(pilot.job, record);
        }
        let has_failed = |record: &Record| !record.is_stopped && record.ends_ms.is_none_or(|end| end > now_ms);
        let ended: Vec<(u64, bool)> = before.iter().map(|(job, record)| (*job, has_failed(record))).collect();
        if ended.iter().any(|(_, has_failed)| *has_failed) {
            self.note_failure(now_ms);
        }
        ended
    }

    /// The pilots to stop. `empty` are those that the plan was made with.
    pub(super) fn choose_stops(
        &mut self,
        pilots: &[Pilot],
        empty: &[Pilot],
        plan: &PilotPlan,
        now_ms: u64,
    ) -> Vec<(Pilot, Cause)> {
        let needed = || empty.iter().zip(&plan.needed).filter(|(_, is_needed)| **is_needed).map(|(pilot, _)| pilot);
        // A job with several nodes needs its first pilots to wait for the others.
        let are_more_coming = needed().any(|pilot| pilot.state != State::Idle);
        let mut stopped = Vec::new();
        for pilot in pilots {
            let record = self.records.entry(pilot.job).or_default();
            let is_needed = needed().any(|one| one == pilot);
            let cause = match pilot.state {
                State::Busy | State::Stopping => None,
                State::OutOfService => Some(Cause::Unneeded),
                State::Starting => {
                    record.unused_since = None;
                    record.starting_since.filter(|since| now_ms >= since + JOIN_MS).map(|_| Cause::NeverJoined)
                }
                State::Idle | State::Queued if is_needed && are_more_coming => {
                    record.unused_since = None;
                    None
                }
                // Another size of pilot needs its place.
                State::Idle | State::Queued if !is_needed && plan.is_short => Some(Cause::Unneeded),
                State::Idle | State::Queued => {
                    let is_due = now_ms >= *record.unused_since.get_or_insert(now_ms) + self.idle_ms;
                    is_due.then_some(if is_needed { Cause::Unused } else { Cause::Unneeded })
                }
            };
            stopped.extend(cause.map(|cause| (*pilot, cause)));
        }
        stopped
    }

    pub(super) fn note_stop(&mut self, pilot: &Pilot, cause: Cause, now_ms: u64) {
        self.records.entry(pilot.job).or_default().is_stopped = true;
        match cause {
            Cause::Unused | Cause::NeverJoined => self.note_failure(now_ms),
            // Its jobs may have been too short to be seen.
            Cause::Unneeded if pilot.state == State::Idle => self.failures = 0,
            Cause::Unneeded => {}
        }
    }

    pub(super) const fn may_submit(&self, now_ms: u64) -> bool {
        now_ms >= self.not_before_ms
    }

    /// While pilots fail, each submission is followed by a pause.
    pub(super) fn note_submission(&mut self, job: u64, now_ms: u64) {
        self.records.entry(job).or_default();
        self.refusals = 0;
        self.not_before_ms = now_ms + self.pause_ms();
    }

    pub(super) fn note_refusal(&mut self, now_ms: u64) {
        self.refusals = self.refusals.saturating_add(1);
        self.not_before_ms = now_ms + self.pause_ms();
    }

    fn note_failure(&mut self, now_ms: u64) {
        self.failures = self.failures.saturating_add(1);
        self.not_before_ms = now_ms + self.pause_ms();
    }

    /// The present pause between submissions.
    pub(super) fn pause_ms(&self) -> u64 {
        let doublings = self.refusals.saturating_add(self.failures).checked_sub(1);
        doublings.map_or(0, |doublings| (BACKOFF_MS << doublings.min(16)).min(BACKOFF_MAX_MS))
    }
}

#[cfg(test)]
mod tests {
    use super::{Cause::*, State::*, *};

    fn pilots(states: &[State]) -> Vec<Pilot> {
        let pilot = |(job, state): (u64, &State)| Pilot { job, state: *state, size: Amounts::default(), ends_ms: None };
        (1..).zip(states).map(pilot).collect()
    }

    /// One check at this second. `needed` says it of all empty pilots.
    fn check(pool: &mut Pool, second: u64, states: &[State], needed: bool, is_short: bool) -> Vec<(u64, Cause)> {
        let pilots = pilots(states);
        let now_ms = second * 1000;
        pool.observe(&pilots, now_ms);
        let empty: Vec<Pilot> = empty(&pilots, 0, now_ms).into_iter().map(|(pilot, _)| pilot).collect();
        let plan = PilotPlan { needed: vec![needed; empty.len()], is_short, ..PilotPlan::default() };
        let stopped = pool.choose_stops(&pilots, &empty, &plan, now_ms);
        stopped.iter().for_each(|(pilot, cause)| pool.note_stop(pilot, *cause, now_ms));
        stopped.into_iter().map(|(pilot, cause)| (pilot.job, cause)).collect()
    }

    #[test]
    fn only_pilots_without_work_stop_and_work_restarts_their_timer() {
        let pool = &mut Pool::new(60_000);
        assert_eq!(check(pool, 0, &[Idle, Idle, Queued, Busy, OutOfService], false, false), [(5, Unneeded)]);
        assert_eq!(check(pool, 59, &[Idle, Busy, Queued, Busy, Stopping], false, false), []);
        assert_eq!(check(pool, 60, &[Idle, Idle, Queued, Busy], false, false), [(1, Unneeded), (3, Unneeded)]);
        assert_eq!(check(pool, 61, &[Stopping, Idle, Starting, Busy], false, true), [(2, Unneeded)]);
        assert!(pool.may_submit(61_000));
    }

    #[test]
    fn a_needed_pilot_waits_for_the_others_but_not_for_ever() {
        let pool = &mut Pool::new(60_000);
        assert_eq!(check(pool, 0, &[Idle, Queued], true, true), []);
        assert_eq!(check(pool, 5000, &[Idle, Queued], true, true), []);
        assert_eq!(check(pool, 5010, &[Idle, Idle], true, true), []);
        assert_eq!(check(pool, 5070, &[Idle, Idle], true, true), [(1, Unused), (2, Unused)]);
        assert!(!pool.may_submit(5_071_000));
    }

    #[test]
    fn a_pilot_whose_agent_never_joins_is_stopped() {
        let pool = &mut Pool::new(1000);
        assert_eq!(check(pool, 0, &[Queued], true, false), []);
        assert_eq!(check(pool, 1000, &[Starting], true, false), []);
        assert_eq!(check(pool, 1299, &[Starting], true, false), []);
        assert_eq!(check(pool, 1300, &[Starting], true, false), [(1, NeverJoined)]);
        assert_eq!(pool.pause_ms(), BACKOFF_MS);
    }

    #[test]
    fn the_pause_doubles_until_a_pilot_works() {
        let mut pool = Pool::new(1000);
        let mut pauses = Vec::new();
        for job in 10..18 {
            pool.note_submission(job, 0);
            assert_eq!(pool.observe(&[], 0), [(job, true)]);
            pauses.push(pool.pause_ms() / 1000);
        }
        assert_eq!(pauses, [10, 20, 40, 80, 160, 320, 600, 600]);
        assert!(!pool.may_submit(599_999) && pool.may_submit(600_000));
        pool.observe(&pilots(&[Busy]), 0);
        pool.note_refusal(0);
        pool.observe(&pilots(&[Busy]), 0);
        pool.note_refusal(0);
        assert_eq!(pool.pause_ms(), 20_000, "pilots that work do not end the pause after refusals");
        pool.note_submission(2, 0);
        assert!(pool.may_submit(0));
    }

    #[test]
    fn the_end_of_an_allocation_is_no_failure() {
        let mut pool = Pool::new(1000);
        let pilot = Pilot { ends_ms: Some(50_000), ..pilots(&[Idle])[0] };
        assert_eq!(empty(&[pilot], 3600, 10_000)[0].1.seconds, 37);
        pool.observe(&[pilot], 0);
        assert_eq!(pool.observe(&[], 50_000), [(1, false)]);
    }
}
