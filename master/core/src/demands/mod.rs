//! What frameworks wait for, and the room that the master keeps for it.
//!
//! A paced [`pass`] gives waiting demands *earmarks* on agents. An earmark takes what becomes free there before the
//! allocator sees it. Kept room is charged to its role like a task, so shares, limits and guarantees count it. The
//! allocator offers it to its framework once it is enough. Until then, the demand keeps its right to room. Its
//! earmarks only [move](moves) to better agents, and [lapse] if they are not used.

pub(crate) mod backfill;
mod declare;
mod division;
pub(crate) mod earmarks;
mod fair_shares;
mod fill;
pub(crate) mod guarantees;
mod lapse;
mod moves;
mod pass;
mod periods;
pub(crate) mod placement;
mod places;
mod release;
mod replacements;
pub(crate) mod role_shares;
pub(crate) mod timing;
mod trials;
mod turns;
pub(crate) mod unanswered;
mod undeclared;
mod victims;
mod waits;

use crate::state::collections::Map;
use earmarks::{Earmark, EarmarkId};
use proto_types::{
    AgentId, FrameworkId, Role, TaskKey,
    demand::Demand,
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use timing::{ANSWER_TIME, UPDATE_TIME};

#[derive(Debug, Default)]
pub(crate) struct Demands {
    pub(crate) lists: BTreeMap<FrameworkId, DemandList>,
    pub(crate) earmarks: Map<EarmarkId, Earmark>,
    earmarks_made: u64,
    /// The agents whose kept room the next round may be able to offer.
    pub(crate) to_offer: BTreeSet<AgentId>,
    /// The demands that may use room which is kept for others, as of the last pass.
    pub(crate) timed: Vec<(FrameworkId, String)>,
    /// The tasks that are asked to end, each with the time of its kill if it has one.
    pub(crate) victims: BTreeMap<TaskKey, Option<Monotonic>>,
    /// The tasks that the master has told to stop for a guarantee, with the end of their grace time.
    pub(crate) reclaimed: BTreeMap<TaskKey, Monotonic>,
    /// The executors that have been told to end for a guarantee.
    reclaimed_executors: BTreeSet<victims::ExecutorKey>,
    guarantees: guarantees::Guarantees,
    undeclared: BTreeMap<(FrameworkId, Role), undeclared::Undeclared>,
    turn: Option<turns::Turn>,
    /// The reserved agents whose period has not begun, each with its start.
    pub(crate) period_starts: BTreeMap<AgentId, Wall>,
    /// The frameworks that have raised a time limit on these agents. They get no more room there.
    pub(crate) delaying_periods: BTreeSet<FrameworkId>,
    /// When the next period begins or ends.
    next_period_change: Option<Wall>,
    /// Whether the next pass tries all demands again.
    have_roles_changed: bool,
    next_pass: Monotonic,
    next_wait_check: Monotonic,
    /// The frameworks for which the last check found something.
    with_waits: BTreeSet<FrameworkId>,
    /// How many tasks this master has launched, and how long those took that have ended lately.
    launched: u64,
    mean_task_length: Duration,
    /// Where the next search for agents begins.
    cursor: usize,
}

/// The demands of one framework.
#[derive(Debug, Default)]
pub(crate) struct DemandList {
    /// By id, the most important first.
    pub(crate) waiting: Map<String, PendingDemand>,
    /// The places that its ended tasks keep.
    pub(crate) places: BTreeSet<EarmarkId>,
    /// None: the scheduler has set no demands in this session.
    version: Option<u64>,
    releases_tasks: bool,
    /// A new session has until then to say what it waits for.
    declare_by: Monotonic,
    last_launch: Option<Monotonic>,
    /// When a pass last found its scheduler connected.
    seen: Monotonic,
    /// It has wasted kept room. Until then, it gets no room for its fair share, no victims and no larger replacements.
    pub(crate) paused_until: Monotonic,
    /// It has had kept room. Until then, it leaves a [turn](turns) to schedulers without demands.
    yields_until: Monotonic,
}

/// A demand and its progress.
#[derive(Debug)]
pub(crate) struct PendingDemand {
    pub(crate) demand: Demand,
    pub(crate) role: Role,
    since: Monotonic,
    /// When it was set, or its count last fell.
    progressed: Monotonic,
    /// How many tasks the master had launched by then.
    launched_before: u64,
    /// None: the master has not decided that it gets room.
    right: Option<Right>,
    pub(crate) earmarks: BTreeSet<EarmarkId>,
    /// How many of its earmarks have all that they need.
    full: usize,
    /// The same with those that only wait for a part to return from an offer.
    pub(crate) collected: usize,
    /// How many of its tasks can use the places of ended tasks.
    pub(crate) places: u32,
    /// Whether other tasks in the kept parts would take its framework above its fair share.
    pub(crate) withholds_parts: bool,
    /// Why it has no more earmarks.
    pub(crate) obstacle: Option<Obstacle>,
    pub(crate) retry_at: Monotonic,
    /// The agents on which it has left room unused, and how badly that counts. Other agents are tried first.
    avoided: BTreeSet<AgentId>,
    refusals: u32,
    /// The frameworks that have delayed it by raising a time limit. It lends them no more room.
    pub(crate) delayed_by: BTreeSet<FrameworkId>,
}

/// A demand's right to room. It lasts until a task of the demand starts.
#[derive(Debug, Clone, Copy)]
struct Right {
    since: Monotonic,
    /// Since when room is idle for it because of running tasks.
    idle_since: Monotonic,
    /// When its earmarks last moved.
    moved: Monotonic,
    /// When their agents are compared with others again. None: they have not been yet.
    compare_at: Option<Monotonic>,
}

impl Right {
    const fn new(now: Monotonic) -> Self {
        Self { since: now, idle_since: now, moved: now, compare_at: None }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// No agents would have room, even if all tasks but the services ended.
    NoAgents,
    Limit,
    /// Its owner has reached their budget.
    Budget,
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

impl Demands {
    pub(crate) fn get(&self, framework: &FrameworkId, id: &str) -> Option<&PendingDemand> {
        self.lists.get(framework)?.waiting.get(id)
    }

    fn get_mut(&mut self, framework: &FrameworkId, id: &str) -> Option<&mut PendingDemand> {
        self.lists.get_mut(framework)?.waiting.get_mut(id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&FrameworkId, &PendingDemand)> {
        self.lists.iter().flat_map(|(id, list)| list.waiting.values().map(move |waiting| (id, waiting)))
    }

    /// The demand of an earmark. None for a place.
    pub(crate) fn demand_of(&self, earmark: &Earmark) -> Option<&PendingDemand> {
        self.get(&earmark.framework, earmark.purpose.demand()?)
    }

    /// The earmarks that are only of use together with this one, and the earmark itself.
    fn group_of(&self, id: EarmarkId) -> Vec<EarmarkId> {
        let gang = self.demand_of(&self.earmarks[&id]).filter(|waiting| waiting.demand.all_at_once);
        gang.map_or_else(|| vec![id], |waiting| waiting.earmarks.iter().copied().collect())
    }

    fn releases_tasks(&self, framework: &FrameworkId) -> bool {
        self.lists.get(framework).is_some_and(|list| list.releases_tasks)
    }

    /// The frameworks that release tasks on request.
    fn pools(&self) -> impl Iterator<Item = &FrameworkId> {
        self.lists.iter().filter(|(_, list)| list.releases_tasks).map(|(id, _)| id)
    }

    fn has_pools(&self) -> bool {
        self.pools().next().is_some()
    }

    fn are_declared_by(&self, framework: &FrameworkId) -> bool {
        self.lists.get(framework).is_some_and(|list| list.version.is_some())
    }
}

impl DemandList {
    /// Whether this is the first demand, and the framework keeps filling its share with other tasks. The demand then gets an
    /// earmark at any share. Kept room counts in the ranking, so these other tasks pay for it.
    fn has_passed_over(&self, waiting: &PendingDemand) -> bool {
        self.waiting.get_index_of(&waiting.demand.id) == Some(0)
            && self.last_launch.is_some_and(|launch| launch.since(waiting.progressed) >= ANSWER_TIME)
    }
}

impl PendingDemand {
    fn new(demand: Demand, role: Role, now: Monotonic, launched_before: u64) -> Self {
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
    fn note_start(&mut self, now: Monotonic, launched: u64) {
        if self.obstacle == Some(Obstacle::LongTasks) {
            (self.obstacle, self.retry_at) = (None, now);
        }
        (self.progressed, self.launched_before, self.right) = (now, launched, None);
    }

    fn is_full(&self) -> bool {
        self.full == self.earmarks.len()
    }

    /// Whether its tasks could be launched now, and ordinary offers have not served them.
    fn is_overdue(&self, now: Monotonic) -> bool {
        self.demand.count > 0 && !self.demand.delayed && now.since(self.since) >= UPDATE_TIME
    }

    /// Whether more room would let it start.
    fn can_use_room(&self) -> bool {
        matches!(self.obstacle, None | Some(Obstacle::FairShare | Obstacle::Turn | Obstacle::LongTasks))
    }

    /// How many of its tasks have neither an earmark nor a place.
    fn missing(&self) -> u32 {
        match self.demand.all_at_once {
            true if self.earmarks.is_empty() => self.demand.count,
            true => 0,
            false => self.demand.count.saturating_sub(self.places + self.earmarks.len() as u32),
        }
    }

    /// Its earmarks: all together for a gang, otherwise one by one.
    pub(crate) fn groups(&self) -> Vec<Vec<EarmarkId>> {
        let ids = self.earmarks.iter().copied();
        match self.demand.all_at_once && !self.earmarks.is_empty() {
            true => vec![ids.collect()],
            false => ids.map(|id| vec![id]).collect(),
        }
    }
}
