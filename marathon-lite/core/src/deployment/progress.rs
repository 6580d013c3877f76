//! How far a deployment is.

use super::{Action, ActionKind, Canary, Decision, Deployment, Room, Step};
use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::wording::count;
use std::time::Duration;

/// How far a step is: its actions that are not finished. They finish in any order, and none becomes unfinished again.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Progress {
    open: OrdMap<PathId, OpenAction>,
}

/// An action that is not finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenAction {
    pub kind: ActionKind,
    /// The least work that was ever left; none: nobody looked yet.
    pub least_remaining: Option<u32>,
    /// Since when there is no progress, for the progress deadline.
    pub progressed_at: Timestamp,
    /// How far the careful steps are.
    pub canary: Canary,
    /// How many new instances were in service when old ones last ended to make room; none: never. Others end for that only
    /// when more are in service: somebody else may have taken the room.
    pub room_made: Option<u32>,
    /// How many old instances were left when others gave their room or their volumes to new ones. The working release
    /// does not take those back.
    pub old_max: Option<u32>,
}

/// An app or pod for which its deployment waits no longer, for example after its `progressDeadlineSeconds`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overdue {
    pub id: PathId,
    /// Whether what the deployment changed is to be set back.
    pub rollback: bool,
    /// Why, in words with numbers.
    pub reason: String,
}

impl Progress {
    #[must_use]
    pub fn begin(step: &Step, now: Timestamp) -> Self {
        let open = |action: &Action| {
            let open = OpenAction {
                kind: action.kind,
                least_remaining: None,
                progressed_at: now,
                canary: Canary::default(),
                room_made: None,
                old_max: None,
            };
            (action.id.clone(), open)
        };
        Self { open: step.actions.iter().map(open).collect() }
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// The action of an app or pod, if it is not finished.
    #[must_use]
    pub fn open(&self, id: &PathId) -> Option<&OpenAction> {
        self.open.get(id)
    }

    pub fn all_open(&self) -> impl Iterator<Item = (&PathId, &OpenAction)> {
        self.open.iter()
    }

    /// A step of which these actions are not finished.
    pub(super) fn of(open: impl IntoIterator<Item = (PathId, OpenAction)>) -> Self {
        Self { open: open.into_iter().collect() }
    }
}

impl OpenAction {
    /// What it is after a decision.
    fn after(&self, decision: &Decision, now: Timestamp) -> Self {
        let mut next = *self;
        let least = self.least_remaining.unwrap_or(decision.remaining);
        next.least_remaining = Some(least.min(decision.remaining));
        next.canary = decision.canary;
        if let Room::Made(in_service) = decision.room {
            next.room_made = Some(in_service);
        }
        if decision.remaining < least || decision.canary.step > self.canary.step {
            next.progressed_at = now;
        } else if let (Some(since), None) = (self.canary.good_since, decision.canary.good_since) {
            // The pause was broken off; the time that it took does not count.
            next.progressed_at = next.progressed_at.after(now.since(since.max(next.progressed_at)));
        }
        next
    }
}

impl Deployment {
    /// Remembers what was decided for an app or pod. Says whether that has to be stored.
    pub fn record(&mut self, id: &PathId, decision: &Decision, now: Timestamp) -> bool {
        let Some(open) = self.progress.open.get(id) else { return false };
        if decision.is_finished() {
            self.progress.open.remove(id);
            return true;
        }
        let next = open.after(decision, now);
        if next == *open {
            return false;
        }
        self.progress.open.insert(id.clone(), next);
        true
    }

    /// Sets [`OpenAction::old_max`].
    pub(crate) fn limit_old(&mut self, id: &PathId, left: u32) {
        if let Some(open) = self.progress.open.get_mut(id) {
            open.old_max = Some(left);
        }
    }

    /// Whether all actions of the current step are finished.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.progress.is_done()
    }

    /// Goes on to the next step if all actions of this one are finished. Says whether it did; the last one leads to the end.
    pub fn advance(&mut self, now: Timestamp) -> bool {
        if self.is_over() || !self.is_done() {
            return false;
        }
        self.current_step += 1;
        self.progress = self.step().map_or_else(Progress::default, |step| Progress::begin(step, now));
        true
    }

    /// A new leader takes over: the time without one does not count.
    pub fn resume(&mut self, now: Timestamp) {
        let resumed = |open: &OpenAction| OpenAction { progressed_at: now.max(open.progressed_at), ..*open };
        self.progress = Progress::of(self.progress.open.iter().map(|(id, open)| (id.clone(), resumed(open))));
    }

    /// Whether the new instances of an app's canary step serve, and only a person can end the step.
    #[must_use]
    pub fn awaits_promotion(&self, id: &PathId) -> bool {
        let is_manual = |canary: Canary| {
            let wanted = RunSpec::find(&self.target, id);
            wanted.is_some_and(|spec| {
                spec.upgrade_strategy().canary_steps.get(canary.step).is_some_and(|step| step.manual)
            })
        };
        self.progress.open(id).is_some_and(|open| open.canary.good_since.is_some() && is_manual(open.canary))
    }

    /// Ends an app's canary step. Its progress deadline begins again.
    pub(crate) fn promote(&mut self, id: &PathId, now: Timestamp) {
        if let Some(open) = self.progress.open.get_mut(id) {
            open.canary = Canary { step: open.canary.step + 1, good_since: None };
            open.progressed_at = now;
        }
    }

    /// An action has stopped waiting for run-once apps. The wait does not count for its progress deadline.
    pub fn restart_deadline(&mut self, id: &PathId, now: Timestamp) {
        if let Some(open) = self.progress.open.get_mut(id) {
            open.progressed_at = now;
        }
    }

    /// An app or pod that made no progress for too long. Its deployment is to end, and to be set back if it says so. The
    /// pause of a careful step is no lack of progress, and neither is the wait of those for which `waits` is true.
    #[must_use]
    pub fn overdue(&self, now: Timestamp, waits: impl Fn(&PathId) -> bool) -> Option<Overdue> {
        self.progress.open.iter().filter(|(id, _)| !waits(id)).find_map(|(id, open)| {
            let wanted = RunSpec::find(&self.target, id)?;
            let strategy = wanted.upgrade_strategy();
            // While an instance is drained nothing moves, and nothing is wrong.
            let drains = [&self.original, &self.target].map(|root| RunSpec::find(root, id)?.drain());
            let deadline = strategy.progress_deadline?;
            let drain = drains.into_iter().flatten().max().unwrap_or_default();
            let idle = now.since(open.progressed_at);
            let is_paused = open.canary.good_since.is_some();
            if idle < deadline.saturating_add(drain) || is_paused || open.kind == ActionKind::StopApplication {
                return None;
            }
            let rollback = strategy.rollback_on_failure && !self.is_rollback;
            Some(Overdue { id: id.clone(), rollback, reason: why(id, open, idle, deadline, drain) })
        })
    }
}

fn why(id: &PathId, open: &OpenAction, idle: Duration, deadline: Duration, drain: Duration) -> String {
    let drain = if drain.is_zero() { String::new() } else { format!(", plus {} s for draining", drain.as_secs()) };
    let idle = idle.as_secs();
    let deadline = deadline.as_secs();
    let left = match open.least_remaining {
        Some(left) => format!("{} must still start or stop", count(left.into(), "instance")),
        None => "nothing was started".to_owned(),
    };
    format!("{id} made no progress for {idle} s, and its progress deadline is {deadline} s{drain}; {left}")
}

#[cfg(test)]
mod tests;
