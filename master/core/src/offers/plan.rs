//! The plan of an Accept, which is made before any state changes.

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

/// The path of a field in an Accept. It is only formatted if that part is rejected.
pub(crate) type FieldPath<'a> = fmt::Arguments<'a>;

#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// The agents on which a condition has caused the rejection of a task.
    pub(super) unfit_agents: Vec<AgentId>,
    /// Whether a task was rejected because it would take a reservation that is meant for other work.
    pub(crate) takes_reservations: bool,
    pub(crate) steps: Vec<Step>,
    /// The positions of the malformed tasks, which the request no longer contains. They count as rejected.
    pub(crate) malformed: BTreeSet<TaskPosition>,
    pub(crate) verdicts: Vec<TaskVerdict>,
    pub(crate) task_ids: BTreeSet<TaskId>,
    pub(crate) offers: BTreeSet<OfferId>,
    /// The offered and free resources that are left on each agent.
    pub(crate) pools: BTreeMap<AgentId, Resources>,
    /// The resources that each role and its subroles take in addition to their offers.
    pub(crate) beyond: BTreeMap<Role, Quantities>,
    /// The resources that all roles together take in addition to their offers.
    pub(crate) taken: Quantities,
    /// The resources that count towards the budget of each user and account.
    pub(crate) budget_use: PlannedUse,
    pub(crate) executors: BTreeMap<(AgentId, ExecutorId), ExecutorInfo>,
}

/// The part of a plan for the offers of one acceptance.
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
    /// Whether a task was rejected. The remaining resources are then offered again at once.
    pub(crate) rejected: bool,
    pub(crate) filters: Filters,
}

impl Plan {
    /// Lists the original indexes of a launch's tasks, from before the malformed ones were removed.
    pub(crate) fn numbers(&self, launch: TaskPosition) -> impl Iterator<Item = usize> {
        (0..).filter(move |task| !self.malformed.contains(&TaskPosition { task: *task, ..launch }))
    }
}

/// A copy of the amounts that one task group can change in a plan. They belong to the group's agent and role.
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

    /// Gives back the resources of a rejected group.
    pub(crate) fn restore(self, plan: &mut Plan, step: &mut Step) {
        plan.pools.insert(step.agent.clone(), self.pool);
        plan.beyond.extend(ancestors(&step.role).zip(self.beyond));
        plan.taken = self.taken;
        plan.budget_use = self.budget_use;
        step.left = self.left;
    }
}
