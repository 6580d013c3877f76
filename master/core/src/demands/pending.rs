//! The demands of each framework, and how far each one has come.

use super::{
    earmark::EarmarkId,
    timing::{ANSWER_TIME, UPDATE_TIME},
};
use crate::state::collections::Map;
use proto_types::{AgentId, FrameworkId, Role, demand::Demand, resources::Quantities, time::Monotonic};
use std::collections::BTreeSet;

/// The demands of one framework.
#[derive(Debug, Default)]
pub(super) struct DemandList {
    /// The demands by id, the most important first.
    pub(super) waiting: Map<String, PendingDemand>,
    /// The places that its ended tasks keep.
    pub(super) places: BTreeSet<EarmarkId>,
    /// The version of the list. It is `None` until the scheduler has set demands in its present session.
    pub(super) version: Option<u64>,
    pub(super) releases_tasks: bool,
    /// A new session has until then to say what it waits for.
    pub(super) declare_by: Monotonic,
    pub(super) last_launch: Option<Monotonic>,
    /// When a pass last found the scheduler connected.
    pub(super) seen: Monotonic,
    /// A framework that has wasted kept room is paused. Until then, it gets no room for its fair share, no victims and
    /// no larger replacements.
    pub(super) paused_until: Monotonic,
    /// Until then, the framework leaves a [turn](super::turns) to schedulers without demands, because it has had kept
    /// room.
    pub(super) yields_until: Monotonic,
}

/// A demand and its progress.
#[derive(Debug)]
pub(crate) struct PendingDemand {
    pub(crate) demand: Demand,
    pub(crate) role: Role,
    /// When the demand was set, or a task last started in its kept room.
    pub(super) since: Monotonic,
    /// When the demand was set, or any of its tasks last started.
    pub(super) progressed: Monotonic,
    /// How many tasks the master had launched by then.
    pub(super) launched_before: u64,
    /// The demand has a right once the planner has decided that it gets room.
    pub(super) right: Option<Right>,
    pub(crate) earmarks: BTreeSet<EarmarkId>,
    /// How many of its earmarks have all that they need.
    pub(super) full: usize,
    /// How many of its earmarks are full, or only wait for a part to return from an offer.
    pub(crate) collected: usize,
    /// How many of its tasks can use the places of ended tasks.
    pub(crate) places: u32,
    /// Whether its partly collected room is not offered, because other tasks there would take its framework above its
    /// fair share.
    pub(crate) withholds_parts: bool,
    /// Why the demand has no earmarks.
    pub(crate) obstacle: Option<Obstacle>,
    pub(super) retry_at: Monotonic,
    /// The agents on which it has left room unused. Other agents are tried first.
    pub(super) avoided: BTreeSet<AgentId>,
    /// How often it has left room unused. Room for which tasks were killed counts several times.
    pub(super) refusals: u32,
    /// The frameworks that have delayed it by raising a time limit. It lends them no more room.
    pub(crate) delayed_by: BTreeSet<FrameworkId>,
}

/// A demand's right to room. It lasts until a task of the demand starts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Right {
    pub(super) since: Monotonic,
    /// Since when its kept room has been idle because of running tasks.
    pub(super) idle_since: Monotonic,
    /// When its earmarks last moved.
    pub(super) moved: Monotonic,
    /// When the agents of its earmarks are next compared with others. It is `None` before the first comparison.
    pub(super) compare_at: Option<Monotonic>,
}

impl Right {
    pub(super) const fn new(now: Monotonic) -> Self {
        Self { since: now, idle_since: now, moved: now, compare_at: None }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// No agents would have room, even if all tasks but the services ended.
    NoAgents,
    /// The demand would exceed a limit of its role.
    Limit,
    /// Its owner has reached their budget.
    Budget,
    /// Its framework already has its fair share.
    FairShare,
    /// A scheduler without demands comes first.
    Turn,
    /// The guarantees of other roles leave too little.
    Guarantees,
    /// The tasks in its way have no time limit, and have outlasted [`crate::Config::keep_room_for`].
    LongTasks,
    /// Its scheduler did not use the kept room.
    Unused,
}

impl DemandList {
    /// Whether this is the framework's first demand, and the framework keeps launching other tasks instead. The demand
    /// then gets an earmark at any share. Kept room counts in the ranking, so the framework gets less for those other
    /// tasks.
    pub(super) fn has_passed_over(&self, waiting: &PendingDemand) -> bool {
        self.waiting.get_index_of(&waiting.demand.id) == Some(0)
            && self.last_launch.is_some_and(|launch| launch.since(waiting.progressed) >= ANSWER_TIME)
    }
}

impl PendingDemand {
    pub(super) fn new(demand: Demand, role: Role, now: Monotonic, launched_before: u64) -> Self {
        Self {
            demand,
            role,
            since: now,
            progressed: now,
            launched_before,
            right: None,
            earmarks: BTreeSet::new(),
            full: 0,
            collected: 0,
            places: 0,
            withholds_parts: false,
            obstacle: None,
            retry_at: now,
            avoided: BTreeSet::new(),
            refusals: 0,
            delayed_by: BTreeSet::new(),
        }
    }

    /// One of its tasks has started.
    pub(super) fn note_start(&mut self, now: Monotonic, launched: u64) {
        if self.obstacle == Some(Obstacle::LongTasks) {
            self.obstacle = None;
            self.retry_at = now;
        }
        self.progressed = now;
        self.launched_before = launched;
        self.right = None;
    }

    pub(super) fn is_full(&self) -> bool {
        self.full == self.earmarks.len()
    }

    /// Whether its tasks could be launched now, and ordinary offers have not served them.
    pub(super) fn is_overdue(&self, now: Monotonic) -> bool {
        self.demand.count > 0 && !self.demand.delayed && now.since(self.since) >= UPDATE_TIME
    }

    /// Whether more room would let it start.
    pub(super) fn can_use_room(&self) -> bool {
        matches!(self.obstacle, None | Some(Obstacle::FairShare | Obstacle::Turn | Obstacle::LongTasks))
    }

    /// Whether one of its tasks can start alone in this room.
    pub(super) fn can_start_in(&self, room: &Quantities) -> bool {
        !self.demand.all_at_once && !self.demand.whole_agents && self.demand.resources.fits_in(room)
    }

    /// How many of its tasks have to start together.
    pub(crate) fn tasks_at_once(&self) -> u32 {
        if self.demand.all_at_once { self.demand.count } else { 1 }
    }

    /// How many of its tasks have neither an earmark nor a place.
    pub(super) fn missing(&self) -> u32 {
        if !self.demand.all_at_once {
            return self.demand.count.saturating_sub(self.places + self.earmarks.len() as u32);
        }
        if self.earmarks.is_empty() { self.demand.count } else { 0 }
    }

    /// The earmarks of a gang form one group. Each earmark of another demand is a group by itself.
    pub(crate) fn groups(&self) -> Vec<Vec<EarmarkId>> {
        let ids = self.earmarks.iter().copied();
        if self.demand.all_at_once && !self.earmarks.is_empty() {
            return vec![ids.collect()];
        }
        ids.map(|id| vec![id]).collect()
    }
}
