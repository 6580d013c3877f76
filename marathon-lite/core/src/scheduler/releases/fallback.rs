//! Launches the working release while a release is unfinished.
//!
//! An app has one entry in the launch queue, so the two releases take turns. The working one goes first, but never
//! blocks the release, which may be the fix for it.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::Decision,
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{Body, Marathon},
};
use proto_types::TaskId;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// How long the working release looks for a place. This lets a drain find out that there is none.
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
    /// Whether the missing instances have looked for a place in vain.
    is_unplaced: bool,
}

impl Fallbacks {
    pub(crate) fn of(&self, id: &PathId) -> Option<&RunSpec> {
        self.active.get(id).map(|turn| &turn.good)
    }

    /// Whether there is a working release, but the upgrade leaves no place for another instance of it.
    /// `has_new_instance` says whether an instance of the upgrade may occupy the place that it has not found.
    pub(super) fn has_no_place(&self, id: &PathId, has_new_instance: bool) -> bool {
        self.active.get(id).is_some_and(|turn| turn.missing == 0 || (turn.is_unplaced && has_new_instance))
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
            let may_differ = !spec.is_every_agent() || !self.view.may_start(&spec);
            self.view.fallback(&spec).filter(|good| may_differ || has_same_agents(good))
        });
        let before = self.fallbacks.of(id);
        let config_version = good.as_ref().map(RunSpec::config_version);
        if before.map(RunSpec::config_version) == config_version {
            return;
        }
        let mut roles = before.into_iter().chain(&good).filter_map(RunSpec::role);
        let has_own_role = roles.any(|role| self.view.root.roles().all(|named| named != role));
        self.queue.set_fallback(id, config_version);
        self.fallbacks.active.remove(id);
        if let Some(good) = good {
            let turn = Turn { good, missing: 0, paused_until: Timestamp::default(), is_unplaced: false };
            self.fallbacks.active.insert(id.clone(), turn);
        }
        if has_own_role {
            self.outbox.push(Body::SetRoles(self.roles()));
        }
    }

    /// An instance that has never served would keep the place of a working one for ever, unless its volume needs it.
    pub(crate) fn stop_instances_of_failed_releases(&mut self, spec: &RunSpec) {
        let id = spec.id();
        let is_held = self.view.releases_of(spec).is_some_and(|releases| !releases.may_roll_out());
        if !is_held || self.fallbacks.of(id).is_none() || self.must_delay_stops(id) {
            return;
        }
        let is_useless = |instance: &&Arc<Instance>| {
            let volume = instance.reservation.as_ref().and_then(|id| self.reservations.get(id));
            instance.has_yet_to_serve() && self.view.release_on(spec, volume) != Some(instance.config_version)
        };
        let useless: Vec<TaskId> =
            self.instances.of_app(id).filter(is_useless).map(|useless| useless.id.clone()).collect();
        for instance in &useless {
            self.stop_undrained(instance);
        }
    }

    /// The working release, if it is its turn in the launch queue.
    pub(crate) fn fallback_in_turn(&mut self, spec: &RunSpec, decision: &Decision) -> Option<RunSpec> {
        let id = spec.id();
        let now = self.wall();
        let turn = self.fallbacks.active.get_mut(id)?;
        let before = (turn.missing, turn.is_unplaced);
        if self.queue.holds(&turn.good) && self.queue.is_unplaced_for(id, OLD_TURN, now) {
            turn.paused_until = now.after(NEW_TURN);
            turn.is_unplaced = true;
        } else if decision.launch_old > turn.missing {
            turn.paused_until = now;
        }
        turn.is_unplaced &= turn.missing == decision.launch_old;
        turn.missing = decision.launch_old;
        if (turn.missing, turn.is_unplaced) != before {
            // The state machine must see whether the app is down without a place for an old instance.
            self.dirty.insert(id.clone());
        }
        let old_waits = now < turn.paused_until || self.queue.is_delayed(&turn.good, now);
        let new_waits = decision.launch == 0 || self.queue.is_delayed(spec, now);
        (decision.launch_old > 0 && (new_waits || !old_waits)).then(|| turn.good.clone())
    }

    /// Whether the working release has not looked for a place yet. It may fit where the release does not.
    pub(crate) fn is_fallback_untried(&self, id: &PathId) -> bool {
        let turn = self.fallbacks.active.get(id);
        turn.is_some_and(|turn| !self.queue.holds(&turn.good) && turn.paused_until <= self.wall())
    }
}
