//! What the rest of marathon-lite may ask about an app's releases. Nothing here changes a state.

use super::{
    Cause, Failure, Obstacle, Releases, Surroundings,
    machine::{State, Success},
};
use crate::app::Timestamp;

impl Releases {
    /// The word for the state, in the API and in the store.
    #[must_use]
    pub const fn state_name(&self) -> &'static str {
        match self.state {
            State::Waiting => "waiting",
            State::Trial(_) => "trial",
            State::Replacing => "replacing",
            State::Watched(_) => "watched",
            State::Done => "done",
            State::Failed(_) => "failed",
        }
    }

    pub(crate) const fn newest(&self) -> Timestamp {
        self.newest
    }

    pub(crate) fn working(&self) -> Option<Timestamp> {
        self.working.map(|working| working.release)
    }

    pub(crate) fn predecessor(&self) -> Option<Timestamp> {
        self.predecessor.map(|predecessor| predecessor.release)
    }

    pub(crate) fn history(&self) -> &[Timestamp] {
        &self.history
    }

    pub(crate) const fn instances_before(&self) -> u32 {
        self.instances_before
    }

    pub(crate) const fn is_waiting(&self) -> bool {
        matches!(self.state, State::Waiting)
    }

    pub(crate) const fn is_in_trial(&self) -> bool {
        matches!(self.state, State::Trial(_))
    }

    pub(crate) const fn is_done(&self) -> bool {
        matches!(self.state, State::Done)
    }

    pub(crate) const fn has_succeeded(&self) -> bool {
        matches!(self.state, State::Watched(_) | State::Done)
    }

    pub(crate) const fn failure(&self) -> Option<&Failure> {
        match &self.state {
            State::Failed(failure) => Some(failure),
            _ => None,
        }
    }

    /// Whether the instances of the newest release may replace others.
    pub(crate) const fn has_passed_trial(&self) -> bool {
        matches!(self.state, State::Replacing | State::Watched(_) | State::Done)
    }

    /// Whether the first instances serve, and have yet to stay healthy for long enough.
    pub(crate) const fn awaits_healthy_time(&self) -> bool {
        matches!(&self.state, State::Trial(trial) if trial.is_healthy())
    }

    /// Whether the trial only waits for time to pass, and no instance has failed so far.
    pub(crate) const fn is_trial_going_well(&self) -> bool {
        matches!(&self.state, State::Trial(trial) if trial.is_going_well())
    }

    /// Whether a deployment may replace instances by those of the newest release.
    pub(crate) const fn may_roll_out(&self) -> bool {
        match &self.state {
            State::Waiting => false,
            // The counters of its runs keep a run-once app from starting again.
            State::Failed(failure) => matches!(failure.cause, Cause::Run),
            _ => true,
        }
    }

    /// Whether the newest release starts if there is no working release that could.
    pub(crate) const fn may_start(&self) -> bool {
        match &self.state {
            State::Failed(failure) => {
                !matches!(failure.cause, Cause::Migration | Cause::MigrationUndone | Cause::CancelledEarly)
            }
            state => !matches!(state, State::Waiting),
        }
    }

    /// The release that replacements, scaling and drains start instead of the newest one.
    pub(crate) fn fallback(&self) -> Option<Timestamp> {
        self.working().filter(|working| !self.has_succeeded() && *working != self.newest)
    }

    pub(crate) const fn obstacle(&self) -> Option<&Obstacle> {
        self.obstacle.as_ref()
    }

    /// What keeps an automatic rollback from returning to this release.
    pub(crate) fn obstacle_to(&self, release: Timestamp, surroundings: &Surroundings) -> Option<Obstacle> {
        match self.predecessor {
            Some(predecessor) if self.has_succeeded() && release != self.newest => {
                surroundings.against_predecessor(Success { release, ..predecessor })
            }
            _ => surroundings.against_release(release),
        }
    }

    /// When the working release succeeded. For a run-once app, that is the first success of its definition.
    pub(crate) fn succeeded_at(&self) -> Option<Timestamp> {
        self.working.map(|working| working.at)
    }
}
