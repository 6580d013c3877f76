//! The plan for a scheduler's Accept call, which says which tasks the master will launch and which it rejects. The
//! master makes the whole plan before it changes any state.

use crate::{budgets::PlannedUse, roles::ancestors};
use proto_types::{
    AgentId, ExecutorId, Filters, OfferId, Resources, Role, TaskId,
    resources::Quantities,
    scheduling::TaskPosition,
    task::{ExecutorInfo, Launch},
    verdict::TaskVerdict,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The path of a field in an Accept. The master only formats the path if it rejects that part of the request.
pub(crate) type FieldPath<'a> = fmt::Arguments<'a>;

#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// The agents on which the master has rejected a task because of a fault of the machine (an agent condition).
    pub(super) unfit_agents: Vec<AgentId>,
    /// Whether the master has rejected a task because the task would use a reservation that this framework may not use.
    pub(crate) takes_reservations: bool,
    pub(crate) steps: Vec<Step>,
    /// The original positions of the malformed tasks, which were removed from the request. These tasks
    /// count as rejected.
    pub(crate) malformed: BTreeSet<TaskPosition>,
    pub(crate) verdicts: Vec<TaskVerdict>,
    pub(crate) task_ids: BTreeSet<TaskId>,
    pub(crate) offers: BTreeSet<OfferId>,
    /// For each agent, the offered and free resources that no planned task has taken yet.
    pub(crate) pools: BTreeMap<AgentId, Resources>,
    /// Tasks may take free resources of their agent that were not in their offers. This is the sum of those extra
    /// resources for each role, including the role's subroles.
    pub(crate) beyond: BTreeMap<Role, Quantities>,
    /// The free resources that all planned tasks together take in addition to their offers.
    pub(crate) taken: Quantities,
    /// The resources that the planned tasks add to the budget of each user and account.
    pub(crate) budget_use: PlannedUse,
    pub(crate) executors: BTreeMap<(AgentId, ExecutorId), ExecutorInfo>,
}

/// The part of a plan that handles one acceptance. An acceptance consists of some offers of one agent, and the launches
/// that use those offers.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) agent: AgentId,
    pub(crate) role: Role,
    pub(crate) offers: Vec<OfferId>,
    pub(crate) launches: Vec<Launch>,
    pub(crate) new_executors: Vec<ExecutorInfo>,
    /// The offered resources that no task has taken.
    pub(crate) left: Resources,
    /// The amount by which the role is over its limit. Tasks must leave this much of the offers unused.
    pub(crate) barred: Quantities,
    /// Whether the master has rejected a task of this step. If so, the master offers the unused resources
    /// again at once.
    pub(crate) rejected: bool,
    pub(crate) filters: Filters,
}

impl Plan {
    /// Lists the indexes that a launch's tasks had in the request, before the malformed tasks were removed.
    pub(crate) fn numbers(&self, launch: TaskPosition) -> impl Iterator<Item = usize> {
        (0..).filter(move |task| !self.malformed.contains(&TaskPosition { task: *task, ..launch }))
    }
}

/// A copy of the plan's amounts for one agent and one role, taken before a task group is planned. If the master rejects
/// the group, it restores these amounts.
pub(crate) struct Savepoint {
    pool: Resources,
    beyond: Vec<Quantities>,
    taken: Quantities,
    budget_use: PlannedUse,
    left: Resources,
}

impl Savepoint {
    pub(crate) fn of(plan: &Plan, step: &Step) -> Self {
        Self {
            pool: plan.pools.get(&step.agent).cloned().unwrap_or_default(),
            beyond: ancestors(&step.role).map(|role| plan.beyond.get(&role).cloned().unwrap_or_default()).collect(),
            taken: plan.taken.clone(),
            budget_use: plan.budget_use.clone(),
            left: step.left.clone(),
        }
    }

    /// Restores the saved amounts, which undoes the planning of a rejected task group.
    pub(crate) fn restore(self, plan: &mut Plan, step: &mut Step) {
        plan.pools.insert(step.agent.clone(), self.pool);
        plan.beyond.extend(ancestors(&step.role).zip(self.beyond));
        plan.taken = self.taken;
        plan.budget_use = self.budget_use;
        step.left = self.left;
    }
}
