//! The matching state of a queued app, which `/v2/queue` does not show.

use crate::{
    app::Timestamp,
    launch::{Settings, demands::DemandState, matching::needs::Needs},
    run_spec::RunSpec,
};
use std::time::Duration;

/// For this long after it is queued or its delay ends, an app waits for a better agent that is on offer to another framework.
const HELD_OFFER_WAIT: Duration = Duration::from_secs(2);

/// What is worked out once for an app that wants instances, and how long it has waited for a better agent.
#[derive(Debug, Clone)]
pub(crate) struct MatchState {
    pub(crate) needs: Needs,
    /// Since when a place for the next instance is looked for: since the last launch, or since one ended that was there.
    pub(crate) searching_since: Timestamp,
    /// When all agents were last asked for offers again, to find out whether old instances are in the way.
    pub(crate) asked_again: Option<Timestamp>,
    pub(crate) query: QueryState,
    wait: PreferenceWait,
    /// Since when it may launch.
    ready_at: Timestamp,
    /// Whether it declined the last batch for an agent that is on offer to another framework.
    pub(crate) awaits_offer: bool,
    pub(crate) demand: DemandState,
}

/// What the master was asked about free resources during this search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QueryState {
    NotAsked,
    Unanswered { since: Timestamp },
    Answered { at: Timestamp, is_full: bool },
}

/// Whether agents are taken that are not the best that there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PreferenceWait {
    /// The best was taken so far.
    NotWaiting,
    /// A better one is waited for.
    Waiting { since: Timestamp },
    /// None came: what comes is taken, until a best one comes again.
    Over,
}

impl MatchState {
    pub(crate) fn new(spec: &RunSpec, settings: &Settings, now: Timestamp) -> Self {
        let needs = Needs::new(spec, settings);
        Self {
            needs,
            searching_since: now,
            asked_again: None,
            query: QueryState::NotAsked,
            wait: PreferenceWait::NotWaiting,
            ready_at: now,
            awaits_offer: false,
            demand: DemandState::default(),
        }
    }

    /// The search for a place begins anew.
    pub(crate) fn searches(&mut self, now: Timestamp) {
        self.searching_since = now;
        self.asked_again = None;
        self.query = QueryState::NotAsked;
        self.demand.invalidate();
    }

    pub(crate) fn end_delay(&mut self, now: Timestamp) {
        self.ready_at = now;
        self.searches(now);
    }

    pub(crate) fn may_await_offer(&self, now: Timestamp) -> bool {
        (self.ready_at..self.ready_at.after(HELD_OFFER_WAIT)).contains(&now)
    }

    /// Whether it declines usable offers, because it expects a better one.
    pub(crate) fn awaits_better(&self, preference_timeout: Duration, now: Timestamp) -> bool {
        (self.awaits_offer && self.may_await_offer(now))
            || self.accepts_worse_at(preference_timeout).is_some_and(|at| now < at)
    }

    /// The best there is can be had.
    pub(crate) fn reset_wait(&mut self) {
        self.wait = PreferenceWait::NotWaiting;
    }

    /// Something can be had, and something better is known: whether it is taken now.
    pub(crate) fn accepts_worse(&mut self, preference_timeout: Duration, now: Timestamp) -> bool {
        let since = match self.wait {
            PreferenceWait::Over => return true,
            PreferenceWait::NotWaiting => now,
            // A clock that was set back does not make the wait longer.
            PreferenceWait::Waiting { since } => since.min(now),
        };
        let over = now.since(since) >= preference_timeout;
        self.wait = if over { PreferenceWait::Over } else { PreferenceWait::Waiting { since } };
        over
    }

    /// When it takes what it can have, if it waits.
    pub(crate) fn accepts_worse_at(&self, preference_timeout: Duration) -> Option<Timestamp> {
        match self.wait {
            PreferenceWait::Waiting { since } => Some(since.after(preference_timeout)),
            PreferenceWait::NotWaiting | PreferenceWait::Over => None,
        }
    }
}
