//! Launches the last good version while a release is unfinished.
//!
//! An app has one entry in the launch queue, so the two versions take turns. The last good one goes first, but never
//! blocks the release, which may be the fix for it.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::{Decision, ReleaseState},
    run_spec::RunSpec,
    scheduler::{Body, Marathon},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// How long the last good version looks for a place. This lets a drain find out that there is none.
const OLD_TURN: Duration = Duration::from_secs(8);

/// How long the release may look then. This lets it make room.
const NEW_TURN: Duration = Duration::from_secs(40);

/// The state that a new leader finds out again.
#[derive(Debug, Default)]
pub(crate) struct Fallbacks {
    active: BTreeMap<PathId, Turn>,
}

#[derive(Debug)]
struct Turn {
    good: RunSpec,
    /// How many old instances were missing at the last decision.
    missing: u32,
    /// Until then the release goes first.
    paused_until: Timestamp,
}

impl Fallbacks {
    pub(crate) fn of(&self, id: &PathId) -> Option<&RunSpec> {
        self.active.get(id).map(|turn| &turn.good)
    }

    /// Whether there is a last good version, but the upgrade leaves no place for another instance of it.
    pub(super) fn is_idle(&self, id: &PathId) -> bool {
        self.active.get(id).is_some_and(|turn| turn.missing == 0)
    }

    pub(crate) fn apps(&self) -> impl Iterator<Item = &Arc<AppDefinition>> {
        self.active.values().filter_map(|turn| match &turn.good {
            RunSpec::App(app) => Some(app),
            RunSpec::Pod(_) => None,
        })
    }

    pub(crate) fn roles(&self) -> impl Iterator<Item = &str> {
        self.active.values().filter_map(|turn| turn.good.role())
    }
}

impl Marathon {
    pub(super) fn follow_fallback(&mut self, id: &PathId) {
        let good = RunSpec::find(&self.view.root, id).and_then(|spec| {
            // The current definition counts the agents, and stops the instances on others.
            let has_same_agents = |good: &RunSpec| good.is_every_agent() && good.constraints() == spec.constraints();
            self.view.fallback(&spec).filter(|good| !spec.is_every_agent() || has_same_agents(good))
        });
        let (before, config_version) = (self.fallbacks.of(id), good.as_ref().map(RunSpec::config_version));
        if before.map(RunSpec::config_version) == config_version {
            return;
        }
        let mut roles = before.into_iter().chain(&good).filter_map(RunSpec::role);
        let has_own_role = roles.any(|role| self.view.root.roles().all(|named| named != role));
        self.queue.set_fallback(id, config_version);
        self.fallbacks.active.remove(id);
        let turn = good.map(|good| (id.clone(), Turn { good, missing: 0, paused_until: Timestamp::default() }));
        self.fallbacks.active.extend(turn);
        if has_own_role {
            self.outbox.push(Body::SetRoles(self.roles()));
        }
    }

    /// What a deployment to this version has to know about its release.
    pub(crate) fn release_state(&self, spec: &RunSpec) -> ReleaseState {
        let fallback = self.fallbacks.of(spec.id()).map(RunSpec::config_version);
        ReleaseState { fallback, is_unstable: !self.view.is_stable(spec) }
    }

    /// The last good version, if it is its turn in the launch queue.
    pub(crate) fn fallback_in_turn(&mut self, spec: &RunSpec, decision: &Decision) -> Option<RunSpec> {
        let (id, now) = (spec.id(), self.wall());
        let turn = self.fallbacks.active.get_mut(id)?;
        if self.queue.holds(&turn.good) && self.queue.is_unplaced_for(id, OLD_TURN, now) {
            turn.paused_until = now.after(NEW_TURN);
        } else if decision.launch_old > turn.missing {
            turn.paused_until = now;
        }
        turn.missing = decision.launch_old;
        let old_waits = now < turn.paused_until || self.queue.is_delayed(&turn.good, now);
        let new_waits = decision.launch == 0 || self.queue.is_delayed(spec, now);
        (decision.launch_old > 0 && (new_waits || !old_waits)).then(|| turn.good.clone())
    }

    /// Whether the last good version has not looked for a place yet. It may fit where the release does not.
    pub(crate) fn is_fallback_untried(&self, id: &PathId) -> bool {
        let turn = self.fallbacks.active.get(id);
        turn.is_some_and(|turn| !self.queue.holds(&turn.good) && turn.paused_until <= self.wall())
    }
}
