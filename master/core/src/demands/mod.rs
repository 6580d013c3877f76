//! The planner knows which tasks the frameworks are waiting to launch (their demands). It decides which resources the
//! master keeps for those tasks instead of offering them to other frameworks.
//!
//! The planner can only read the cluster. Each of its stages returns [changes](change::ClusterChange), which the
//! [`adapter`] applies. `docs/internals/planner.md` defines the words of this module, and explains the stages.

mod adapter;
mod backfill;
mod candidates;
mod change;
mod declare;
mod division;
pub(crate) mod earmark;
mod earmark_table;
mod fair_shares;
mod fill;
pub(crate) mod guarantees;
pub(crate) mod holders;
mod lapse;
pub(crate) mod launches;
mod members;
mod moves;
mod pass;
pub(crate) mod pending;
mod periods;
pub(crate) mod placement;
mod places;
pub(crate) mod priority;
mod release;
mod replacements;
pub(crate) mod role_shares;
mod serve;
mod sources;
pub(crate) mod timing;
mod trials;
mod turns;
mod unanswered;
mod undeclared;
mod victims;
mod wait_times;
mod waits;

use earmark::Earmark;
use earmark_table::Earmarks;
use pending::{DemandList, PendingDemand};
use proto_types::{
    AgentId, FrameworkId, Role, TaskKey,
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

#[derive(Debug, Default)]
pub(crate) struct Planner {
    lists: BTreeMap<FrameworkId, DemandList>,
    earmarks: Earmarks,
    /// The agents whose kept resources the next allocation round should try to offer.
    to_offer: BTreeSet<AgentId>,
    /// The demands whose short tasks may borrow the resources that are kept for other demands. Each pass
    /// updates this list.
    backfill: Vec<(FrameworkId, String)>,
    /// The tasks that the master has asked their schedulers to end. If the master will kill a task that does not end,
    /// the value is the time of the kill.
    victims: BTreeMap<TaskKey, Option<Monotonic>>,
    /// The tasks that the master is killing to meet a guarantee. The value is the end of the task's grace period.
    reclaimed: BTreeMap<TaskKey, Monotonic>,
    /// The executors that the master has told to shut down in order to meet a guarantee.
    reclaimed_executors: BTreeSet<victims::ExecutorKey>,
    guarantees: guarantees::Guarantees,
    undeclared: BTreeMap<(FrameworkId, Role), undeclared::Undeclared>,
    /// The frameworks that have lost an offer because they did not answer it.
    slow_schedulers: BTreeMap<FrameworkId, unanswered::Slowness>,
    turn: Option<turns::Turn>,
    /// The agents that are reserved for a period that has not begun yet. The value is the start of the period.
    period_starts: BTreeMap<AgentId, Wall>,
    /// The frameworks that have raised a task's time limit on an agent that another framework has reserved for a
    /// period. These frameworks may no longer borrow reserved agents before a period begins.
    delaying_periods: BTreeSet<FrameworkId>,
    /// The next time at which a reservation of whole agents for a period takes effect or ends.
    next_period_change: Option<Wall>,
    /// Whether a role's settings have changed since the last pass. If so, the next pass tries all demands again.
    have_roles_changed: bool,
    next_pass: Monotonic,
    next_wait_check: Monotonic,
    /// The frameworks that the last run of `show_waits` looked at. The next run clears the published waits of those
    /// that no longer wait.
    with_waits: BTreeSet<FrameworkId>,
    /// How many tasks this master has launched.
    launched: u64,
    /// The moving average of the run time of ended tasks.
    mean_task_length: Duration,
    /// The position in the table of agents at which the next search begins.
    cursor: usize,
}

impl Planner {
    pub(crate) fn demand(&self, framework: &FrameworkId, id: &str) -> Option<&PendingDemand> {
        self.lists.get(framework)?.waiting.get(id)
    }

    fn demand_mut(&mut self, framework: &FrameworkId, id: &str) -> Option<&mut PendingDemand> {
        self.lists.get_mut(framework)?.waiting.get_mut(id)
    }

    /// The framework's demands, the most important first.
    pub(crate) fn demands_of(&self, framework: &FrameworkId) -> impl Iterator<Item = &PendingDemand> + use<'_> {
        self.lists.get(framework).into_iter().flat_map(|list| list.waiting.values())
    }

    pub(crate) fn demands(&self) -> impl Iterator<Item = (&FrameworkId, &PendingDemand)> {
        self.lists.iter().flat_map(|(id, list)| list.waiting.values().map(move |waiting| (id, waiting)))
    }

    /// The demand that the earmark is for. Returns `None` for a place, which is an earmark that keeps the resources of
    /// an ended task.
    pub(crate) fn demand_of(&self, earmark: &Earmark) -> Option<&PendingDemand> {
        self.demand(&earmark.framework, earmark.purpose.demand()?)
    }

    pub(crate) fn earmarks(&self) -> &Earmarks {
        &self.earmarks
    }

    fn releases_tasks(&self, framework: &FrameworkId) -> bool {
        self.lists.get(framework).is_some_and(|list| list.releases_tasks)
    }

    /// The frameworks that end tasks when the master asks them to.
    fn pools(&self) -> impl Iterator<Item = &FrameworkId> {
        self.lists.iter().filter(|(_, list)| list.releases_tasks).map(|(id, _)| id)
    }

    fn has_pools(&self) -> bool {
        self.pools().next().is_some()
    }

    /// Whether the framework's scheduler has set demands in its present session.
    fn has_declared(&self, framework: &FrameworkId) -> bool {
        self.lists.get(framework).is_some_and(|list| list.version.is_some())
    }
}
