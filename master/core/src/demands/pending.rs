//! Stores the demands of each framework, and the progress of each demand.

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
    /// The earmarks that keep the resources of the framework's ended tasks for their replacements.
    pub(super) places: BTreeSet<EarmarkId>,
    /// The version of the list. It is `None` until the scheduler has set demands in its present session.
    pub(super) version: Option<u64>,
    pub(super) releases_tasks: bool,
    /// After a new session begins, the scheduler must set its demands by this time.
    pub(super) declare_by: Monotonic,
    pub(super) last_launch: Option<Monotonic>,
    /// When a pass last found the scheduler connected.
    pub(super) seen: Monotonic,
    /// The end of the pause for a framework that has left kept resources unused. During the pause, the framework gets
    /// no earmarks for its fair share, and the master kills no tasks for it. Its replacement tasks only get the
    /// resources of the tasks that they replace.
    pub(super) paused_until: Monotonic,
    /// Until this time at the latest, the framework makes no new earmarks while schedulers without demands have their
    /// [turn](super::turns).
    pub(super) yields_until: Monotonic,
}

/// A demand and its progress.
#[derive(Debug)]
pub(crate) struct PendingDemand {
    pub(crate) demand: Demand,
    pub(crate) role: Role,
    /// When the scheduler set the demand, or when a task last started with the demand's earmarked resources.
    pub(super) since: Monotonic,
    /// When the scheduler set the demand, or when one of the demand's tasks last started.
    pub(super) progressed: Monotonic,
    /// How many tasks the master had launched at the time `progressed`.
    pub(super) launched_before: u64,
    /// Set once the planner has decided to keep resources for the demand.
    pub(super) right: Option<Right>,
    pub(crate) earmarks: BTreeSet<EarmarkId>,
    /// How many of the demand's earmarks have all the resources that they need.
    pub(super) full: usize,
    /// How many of the demand's earmarks have collected enough, even if some of their resources are currently on offer.
    pub(crate) collected: usize,
    /// How many of the demand's tasks can start with the kept resources of the framework's ended tasks.
    pub(crate) places: u32,
    /// If true, the master does not offer the resources that the demand has collected so far, although the demand sets
    /// `offer_parts`. The framework could otherwise launch other tasks with them, and exceed its fair share.
    pub(crate) withholds_parts: bool,
    /// Why the demand has no earmarks.
    pub(crate) obstacle: Option<Obstacle>,
    pub(super) retry_at: Monotonic,
    /// The agents on which the scheduler has left this demand's earmarked resources unused. Searches try
    /// other agents first.
    pub(super) avoided: BTreeSet<AgentId>,
    /// How often the scheduler has left the resources unused that were kept for this demand. Each time adds
    /// `WEIGHT_OF_KILLS` instead of 1 if the master had killed tasks to free the resources.
    pub(super) refusals: u32,
    /// The frameworks that have delayed this demand by raising a task's time limit. They may no longer borrow the
    /// resources that are kept for this demand.
    pub(crate) delayed_by: BTreeSet<FrameworkId>,
}

/// The planner's decision to keep resources for a demand. The decision holds until a task of the demand starts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Right {
    pub(super) since: Monotonic,
    /// Since when the demand's kept resources have been idle because the demand waits for running tasks to end.
    pub(super) idle_since: Monotonic,
    /// When the demand's earmarks last moved to other agents.
    pub(super) moved: Monotonic,
    /// When the planner next looks for better agents for the demand's earmarks. This is `None` before the
    /// first such search.
    pub(super) compare_at: Option<Monotonic>,
}

impl Right {
    pub(super) const fn new(now: Monotonic) -> Self {
        Self { since: now, idle_since: now, moved: now, compare_at: None }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// The demand would not fit, even if all tasks ended except the instances of services.
    NoAgents,
    /// The demand would exceed a limit of its role.
    Limit,
    /// The user who owns the demand has used up their budget.
    Budget,
    /// The demand's framework already has its fair share.
    FairShare,
    /// The demand's framework must let a scheduler without demands go first for a while. See [`super::turns`].
    Turn,
    /// The guarantees of other roles leave too few resources for the demand.
    Guarantees,
    /// The tasks that block the demand have no time limit, and have run longer than [`crate::Config::keep_room_for`].
    LongTasks,
    /// The scheduler did not use the resources that the planner had kept for it.
    Unused,
}

impl DemandList {
    /// Whether `waiting` is the framework's most important demand, and the framework goes on launching other tasks
    /// instead. Such a demand gets an earmark even if the framework is above its fair share. This is fair because kept
    /// resources count in the allocator's ranking, so the framework is offered less for its other tasks.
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

    /// Records that one of the demand's tasks has started.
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

    /// Whether the demand has tasks to launch now, and has waited long enough to get earmarks. During that short wait,
    /// ordinary offers can serve the demand.
    pub(super) fn is_overdue(&self, now: Monotonic) -> bool {
        self.demand.count > 0 && !self.demand.delayed && now.since(self.since) >= UPDATE_TIME
    }

    /// Whether more free resources would let the demand start.
    pub(super) fn can_use_room(&self) -> bool {
        matches!(self.obstacle, None | Some(Obstacle::FairShare | Obstacle::Turn | Obstacle::LongTasks))
    }

    /// Whether one of the demand's tasks can start by itself with the resources `room`.
    pub(super) fn can_start_in(&self, room: &Quantities) -> bool {
        !self.demand.all_at_once && !self.demand.whole_agents && self.demand.resources.fits_in(room)
    }

    /// How many of the demand's tasks have to start together.
    pub(crate) fn tasks_at_once(&self) -> u32 {
        if self.demand.all_at_once { self.demand.count } else { 1 }
    }

    /// How many of the demand's tasks still need an earmark. A task needs none if it can use the kept resources of
    /// an ended task.
    pub(super) fn missing(&self) -> u32 {
        if !self.demand.all_at_once {
            return self.demand.count.saturating_sub(self.places + self.earmarks.len() as u32);
        }
        if self.earmarks.is_empty() { self.demand.count } else { 0 }
    }

    /// Groups the demand's earmarks. If the tasks must start together (a gang), all earmarks form one group. Otherwise,
    /// each earmark is its own group.
    pub(crate) fn groups(&self) -> Vec<Vec<EarmarkId>> {
        let ids = self.earmarks.iter().copied();
        if self.demand.all_at_once && !self.earmarks.is_empty() {
            return vec![ids.collect()];
        }
        ids.map(|id| vec![id]).collect()
    }
}
