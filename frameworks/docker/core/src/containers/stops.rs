//! Decides whether a container starts again after the kill of its claim.
//!
//! An engine takes a drain's stop for the owner's wish, and would never restart the container. The facts arrive in any
//! order, because reports come through the tunnel, updates from the master, and requests from the owner.

use crate::{Claim, ClaimState, Container, ContainerState, Key, Pool, Stop, store::Object};
use proto_types::{TaskState, TaskStatus, status::Reason};

/// A fact about a container and its present claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StopNews {
    /// The claim is being killed for an unknown reason.
    Killed,
    /// An update says that a drain kills the claim.
    Drained,
    /// An update says that the claim is killed for another reason.
    KilledOtherwise,
    /// The agent reports that the container runs, and that no kill stops it.
    Runs,
    /// The owner stops the container, or the front gives up starting it.
    StaysStopped,
    /// The owner starts the container, or the owner's stop has failed.
    StopWithdrawn,
}

impl StopNews {
    pub(crate) fn of_update(status: &TaskStatus) -> Option<Self> {
        let news = match status.reason {
            Some(Reason::AgentDraining) => Self::Drained,
            // The master has replaced the reason, and such an update can overtake the agent's own.
            Some(Reason::Reconciliation | Reason::AgentReregistered) => Self::Killed,
            _ => Self::KilledOtherwise,
        };
        matches!(status.state, TaskState::Killing | TaskState::Killed).then_some(news)
    }
}

impl Claim {
    /// Records the fact. Returns whether the container should start again after a drain.
    fn note(&mut self, news: StopNews) -> bool {
        let before = self.stop;
        // The front also ends idle claims itself. Such a kill stops no container, even during a drain.
        let is_live = self.state != ClaimState::Ending;
        self.stop = match (before, news) {
            (_, StopNews::StaysStopped) => Some(Stop::Final),
            (None, StopNews::Killed) if is_live => Some(Stop::AwaitsReason),
            // The report of the kill was late, and belonged to an earlier claim.
            (Some(Stop::AwaitsReason), StopNews::Runs) if is_live => None,
            (Some(Stop::AwaitsReason), StopNews::Drained | StopNews::KilledOtherwise)
            | (Some(Stop::Final), StopNews::StopWithdrawn) => None,
            _ => before,
        };
        // A final stop needs no reason, but no start may use the killed claim.
        if self.stop == Some(Stop::Final) && (before == Some(Stop::AwaitsReason) || news == StopNews::Killed) {
            self.state = ClaimState::Ending;
        }
        news == StopNews::Drained && before.map_or(is_live, |stop| stop == Stop::AwaitsReason)
    }

    /// Whether a kill of this claim is known to be under way.
    pub(crate) fn is_killed(&self) -> bool {
        self.state == ClaimState::Ending || self.stop == Some(Stop::AwaitsReason)
    }
}

impl Container {
    /// Whether a drain has stopped the container, or may have, so that the front would start it again.
    #[must_use]
    pub fn may_resume(&self) -> bool {
        self.has_restart_policy && (self.resumes || self.stop() == Some(Stop::AwaitsReason))
    }

    #[must_use]
    pub fn stop(&self) -> Option<Stop> {
        self.claim.as_ref()?.stop
    }
}

impl Pool {
    pub(crate) fn note_stop(&mut self, key: &Key, news: StopNews) {
        let Some(container) = self.view.containers.get(key) else { return };
        let Some(mut claim) = container.claim.clone() else { return };
        let can_resume = container.has_restart_policy && container.state != ContainerState::Created;
        let is_drained = claim.note(news);
        if container.claim.as_ref() != Some(&claim) {
            self.change(key, |container| container.claim = Some(claim));
            self.unsaved.now(Object::Container(key.clone()));
        }
        if is_drained && can_resume {
            self.set_resumes(key, true);
        }
    }
}
