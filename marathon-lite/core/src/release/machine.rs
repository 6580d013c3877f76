//! The states of a release, and every transition between them.
//!
//! ```text
//!   Waiting ──► Trial ◄──► Replacing ──► Watched ──► Done
//!      │          │            │          │   ▲
//!      └──────────┴────────────┴► Failed ◄┘   │
//!                                   └─────────┘ all its instances serve after all
//! ```
//!
//! What happens if the newest release fails now?
//!
//! | State | If its instances keep failing | If its deployment ends early |
//! |---|---|---|
//! | Waiting | It has none. If a migration fails, it fails too | It fails |
//! | Trial | It keeps trying beside the old instances. If those had to stop first, it fails | It fails |
//! | Replacing | It returns to its trial, so no further old instance stops | It fails |
//! | Watched | It fails, and its predecessor is the working release again | Nothing |
//! | Done | It keeps restarting | Nothing |
//!
//! While a release has failed, new instances get the working release. A release keeps restarting instead of failing if
//! an [`Obstacle`] keeps the older one away, or if it is the first one.
//!
//! A deployment ends early if a user cancels it, or if it misses a progress deadline. A failed release ends its
//! deployment only if the app has such a deadline or `rollbackOnFailure`. The latter also restores the earlier
//! definitions, except where an [`Obstacle`] forbids that.

use super::{
    Migrations, Observation, Obstacle, Rollout, Runs, Surroundings,
    trial::{RECHECK_AFTER, Trial, TrialResult},
};
use crate::app::Timestamp;
use proto_types::wording::span;
use std::time::Duration;

/// For this long after its success, a crash loop counts against a release. A later one usually has another cause.
pub(super) const WATCHED_FOR: Duration = Duration::from_secs(600);

/// The releases of one app or pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Releases {
    /// The release of the current definition.
    pub(super) newest: Timestamp,
    pub(super) state: State,
    /// The last release that has succeeded.
    pub(super) working: Option<Success>,
    /// The working release before that one, unless it was rolled back.
    pub(super) predecessor: Option<Success>,
    /// The releases that have succeeded and were not rolled back, in their order.
    pub(super) history: Vec<Timestamp>,
    /// The number of instances without the newest release. Only scaling changes it until that has succeeded.
    pub(super) instances_before: u32,
    /// What kept an older release away at the last observation. It is not stored.
    pub(super) obstacle: Option<Obstacle>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum State {
    /// The deployment changes its dependencies first, or a migration has not succeeded yet.
    Waiting,
    /// Its first instances must stay healthy before they replace old ones.
    Trial(Trial),
    /// It replaces the old instances, in canary steps if it has any. A run-once app runs.
    Replacing,
    /// It is the working release, and a crash loop counts against it until this time. None: it has no instances yet.
    Watched(Option<Timestamp>),
    Done,
    Failed(Failure),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Success {
    pub(super) release: Timestamp,
    pub(super) at: Timestamp,
}

/// Why a release was given up, although its definition is still the current one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub(crate) cause: Cause,
    pub at: Timestamp,
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// A migration that it waited for has failed.
    Migration,
    /// A migration that it needs was rolled back or removed before it had succeeded.
    MigrationUndone,
    /// Its deployment ended while it waited.
    CancelledEarly,
    /// Its deployment ended after it had begun.
    Cancelled,
    /// It took the app down, and did not serve in time.
    Outage,
    /// Its instances kept failing while it was watched.
    CrashLoop,
    /// It is a run-once app that has not succeeded, and does not run again by itself.
    Run,
}

/// A user deploys a release, or deploys a failed one again.
#[derive(Debug, Clone)]
pub(crate) struct Deployed {
    pub(crate) release: Timestamp,
    pub(crate) start: Start,
    pub(crate) now: Timestamp,
    /// The number of instances of the definition that it replaces.
    pub(crate) instances_before: u32,
    /// Whether instances of the replaced release serve, without a crash loop.
    pub(crate) replaced_serves: bool,
    /// Whether the replaced release is in a crash loop.
    pub(crate) replaced_keeps_failing: bool,
    pub(crate) surroundings: Surroundings,
}

/// How a deployed release begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    AfterMigrations,
    /// Its definition has worked before, so it needs no further migration.
    AtOnce,
    /// A rollback has restored a run-once app that had succeeded. It cannot undo a newer migration, so it does not run.
    AsSucceeded,
    /// It is a run-once app that has not succeeded, and does not run for this reason.
    WithoutRun(&'static str),
}

/// What the scheduler has to do after an observation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Actions {
    /// The release has stopped waiting, so its progress deadline starts now.
    pub(crate) starts_deadline: bool,
    /// The state may change at this time, even if nothing happens.
    pub(crate) observe_at: Option<Timestamp>,
}

/// The commands of users.
impl Releases {
    /// The record of a new app or pod.
    pub(crate) const fn new(release: Timestamp) -> Self {
        Self {
            newest: release,
            state: State::Waiting,
            working: None,
            predecessor: None,
            history: Vec::new(),
            instances_before: 0,
            obstacle: None,
        }
    }

    pub(crate) fn deploy(&mut self, deployed: &Deployed) {
        if self.has_succeeded() || self.working.is_none() {
            self.instances_before = deployed.instances_before;
        }
        self.settle_replaced_release(deployed);
        self.newest = deployed.release;
        self.obstacle = None;
        self.state = match deployed.start {
            Start::AsSucceeded => State::Done,
            Start::WithoutRun(reason) => failed(Cause::Run, deployed.now, reason.to_owned()),
            _ if self.working() == Some(deployed.release) => State::Replacing,
            Start::AtOnce => State::Trial(Trial::default()),
            Start::AfterMigrations => State::Waiting,
        };
    }

    /// Decides which release replaces lost instances while the next one is deployed.
    fn settle_replaced_release(&mut self, deployed: &Deployed) {
        let is_unproven = match self.state {
            State::Watched(until) => until.is_none() || deployed.replaced_keeps_failing,
            _ => false,
        };
        if is_unproven && self.obstacle_to_predecessor(&deployed.surroundings).is_none() {
            self.return_to_predecessor();
        } else if self.working.is_none() && deployed.replaced_serves {
            // A first release that works so far is better than none.
            self.record_success(deployed.now);
        }
    }

    pub(crate) const fn scale(&mut self, instances: u32) {
        self.instances_before = instances;
    }

    /// The deployment of the newest release ends before it is finished.
    pub(crate) fn cancel(&mut self, now: Timestamp, reason: String, is_run_once: bool) {
        match self.state {
            State::Waiting => self.state = failed(Cause::CancelledEarly, now, reason),
            // A run has its own result.
            State::Replacing if is_run_once => {}
            State::Trial(_) | State::Replacing => self.state = failed(Cause::Cancelled, now, reason),
            State::Watched(_) | State::Done | State::Failed(_) => {}
        }
    }

    /// A migration that the newest release waits for will never succeed.
    pub(crate) fn lose_migration(&mut self, now: Timestamp, reason: String) {
        if !self.may_start() {
            self.state = failed(Cause::MigrationUndone, now, reason);
        }
    }

    /// A user has rolled this release back, so nothing returns to it by itself or by a further rollback.
    pub(crate) fn undo(&mut self, release: Timestamp) {
        self.history.retain(|earlier| *earlier != release);
        self.predecessor.take_if(|predecessor| predecessor.release == release);
    }

    /// Drops the entries of the history that a rollback could not use.
    pub(crate) fn retain_history(&mut self, is_kept: impl Fn(Timestamp) -> bool) {
        self.history.retain(|release| is_kept(*release));
    }
}

/// What happens to instances.
impl Releases {
    /// An instance of the newest release has stopped serving, although nobody had asked for that.
    pub(crate) const fn count_lost_instance(&mut self) {
        if let State::Trial(trial) = &mut self.state {
            trial.count_lost_instance();
        }
    }

    /// Takes every transition that the observation allows.
    pub(crate) fn observe(&mut self, seen: &Observation) -> Actions {
        let was_waiting = self.is_waiting();
        let mut actions = Actions::default();
        self.obstacle = None;
        while let Some(next) = self.next_state(seen, &mut actions) {
            self.state = next;
        }
        actions.starts_deadline = was_waiting && self.may_roll_out();
        actions
    }

    /// None: the state stays.
    fn next_state(&mut self, seen: &Observation, actions: &mut Actions) -> Option<State> {
        match (&self.state, &seen.runs) {
            (State::Waiting, _) => after_waiting(seen),
            (State::Trial(_) | State::Replacing, Some(runs)) => self.after_runs(runs, seen.now),
            (State::Trial(trial), None) => self.after_trial(*trial, seen, actions),
            (State::Replacing, None) => self.after_replacing(seen),
            (State::Watched(until), _) => self.after_watching(*until, seen, actions),
            (State::Failed(_), None) => self.after_failure(seen, actions),
            (State::Done | State::Failed(_), _) => None,
        }
    }

    fn after_runs(&mut self, runs: &Runs, now: Timestamp) -> Option<State> {
        match runs {
            Runs::Pending => (self.state != State::Replacing).then_some(State::Replacing),
            Runs::Failed(message) => Some(failed(Cause::Run, now, message.clone())),
            Runs::Succeeded => {
                self.record_success(now);
                Some(State::Done)
            }
            Runs::Repeated => {
                self.record_success(self.succeeded_at().unwrap_or(now));
                Some(State::Done)
            }
        }
    }

    fn after_trial(&mut self, mut trial: Trial, seen: &Observation, actions: &mut Actions) -> Option<State> {
        // A first release that has worked until it was suspended is better than none.
        if seen.wanted == 0 && (self.working.is_some() || trial.is_going_well()) {
            return Some(State::Replacing);
        }
        if seen.rollout == Rollout::Over && self.fallback().is_some() {
            return Some(failed(Cause::Cancelled, seen.now, "its deployment did not finish".to_owned()));
        }
        let result = trial.observe(seen);
        self.state = State::Trial(trial);
        match result {
            TrialResult::Passed => seen.crash_loop.is_none().then_some(State::Replacing),
            TrialResult::DownTooLong => {
                self.obstacle = self.obstacle_to_working_release(&seen.surroundings);
                self.obstacle.is_none().then(|| failed(Cause::Outage, seen.now, outage_reason(seen)))
            }
            TrialResult::Open(at) => {
                actions.observe_at = at;
                None
            }
        }
    }

    fn after_replacing(&mut self, seen: &Observation) -> Option<State> {
        if seen.rollout == Rollout::Over {
            return Some(self.succeed(seen.now));
        }
        let is_in_doubt = seen.crash_loop.is_some() && seen.wanted > 0 && self.working() != Some(self.newest);
        is_in_doubt.then_some(State::Trial(Trial::INTERRUPTED))
    }

    fn after_watching(&mut self, until: Option<Timestamp>, seen: &Observation, actions: &mut Actions) -> Option<State> {
        let Some(until) = until else {
            return (seen.wanted > 0).then(|| State::Watched(Some(seen.now.after(WATCHED_FOR))));
        };
        if seen.now >= until {
            return Some(State::Done);
        }
        actions.observe_at = Some(until);
        let crash_loop = seen.crash_loop.as_ref().filter(|crash_loop| !crash_loop.exits_cleanly)?;
        self.obstacle = self.obstacle_to_predecessor(&seen.surroundings);
        let blamed_since = seen.surroundings.dependencies_serve_since.max(self.working?.at);
        if self.obstacle.is_some() || self.predecessor.is_none() || !crash_loop.has_lasted_since(blamed_since) {
            return None;
        }
        self.instances_before = seen.wanted;
        self.return_to_predecessor();
        Some(failed(Cause::CrashLoop, seen.now, "its instances kept failing soon after the deployment".to_owned()))
    }

    /// A release that had to stay, for example on its volume, may work in the end.
    fn after_failure(&mut self, seen: &Observation, actions: &mut Actions) -> Option<State> {
        let Observation { instances, wanted, .. } = seen;
        self.obstacle = self.working().and_then(|working| seen.surroundings.against_release(working));
        if *wanted == 0 || instances.serving < *wanted || instances.old > 0 || !seen.is_health_trusted {
            return None;
        }
        if instances.proven < *wanted || seen.crash_loop.is_some() {
            actions.observe_at = Some(seen.now.after(RECHECK_AFTER));
            return None;
        }
        self.obstacle = None;
        Some(self.succeed(seen.now))
    }

    fn succeed(&mut self, now: Timestamp) -> State {
        let returns = self.working() == Some(self.newest);
        self.record_success(now);
        if returns || self.predecessor.is_none() { State::Done } else { State::Watched(None) }
    }

    fn record_success(&mut self, now: Timestamp) {
        if self.working() != Some(self.newest) {
            self.predecessor = self.working.filter(|working| self.history.contains(&working.release));
            self.working = Some(Success { release: self.newest, at: now });
        }
        self.history.retain(|release| *release != self.newest);
        self.history.push(self.newest);
    }

    fn return_to_predecessor(&mut self) {
        let Some(predecessor) = self.predecessor.take() else { return };
        self.history.retain(|release| ![self.newest, predecessor.release].contains(release));
        self.history.push(predecessor.release);
        self.working = Some(predecessor);
    }

    fn obstacle_to_working_release(&self, surroundings: &Surroundings) -> Option<Obstacle> {
        let working = self.working()?;
        if !self.history.contains(&working) {
            return Some(Obstacle::RolledBack);
        }
        surroundings.against_release(working)
    }

    fn obstacle_to_predecessor(&self, surroundings: &Surroundings) -> Option<Obstacle> {
        surroundings.against_predecessor(self.predecessor?)
    }
}

fn after_waiting(seen: &Observation) -> Option<State> {
    match &seen.migrations {
        Migrations::Failed(id, how) => {
            let reason =
                format!("the run-once app {id} has failed{how}; `proffer logs --stderr {id}` shows its errors");
            Some(failed(Cause::Migration, seen.now, reason))
        }
        Migrations::Succeeded if seen.rollout != Rollout::Ahead => Some(State::Trial(Trial::default())),
        Migrations::Succeeded | Migrations::Pending(_) => None,
    }
}

fn outage_reason(seen: &Observation) -> String {
    let how = match (&seen.crash_loop, &seen.outage) {
        (Some(crash_loop), _) => format!("kept failing ({})", crash_loop.message),
        (None, outage) => format!(
            "did not serve within {} (upgradeStrategy.progressDeadlineSeconds sets that time)",
            span(outage.as_ref().map(|outage| outage.limit).unwrap_or_default())
        ),
    };
    format!("it was down, because the old instances had to stop first and the new ones {how}; the old ones start again")
}

const fn failed(cause: Cause, at: Timestamp, reason: String) -> State {
    State::Failed(Failure { cause, at, reason })
}
