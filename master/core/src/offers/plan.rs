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

/// Where in an Accept something is. It only becomes text if that part is refused.
pub(crate) type FieldPath<'a> = fmt::Arguments<'a>;

#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// The agents whose conditions have refused a task.
    pub(super) unfit_agents: Vec<AgentId>,
    /// Whether a task was refused because it would take a reservation that is meant for other work.
    pub(crate) takes_reservations: bool,
    pub(crate) steps: Vec<Step>,
    /// Tasks that were left out as malformed: they count as refused.
    pub(crate) malformed: BTreeSet<TaskPosition>,
    pub(crate) verdicts: Vec<TaskVerdict>,
    pub(crate) task_ids: BTreeSet<TaskId>,
    pub(crate) offers: BTreeSet<OfferId>,
    /// What is left on each agent.
    pub(crate) pools: BTreeMap<AgentId, Resources>,
    /// What each role, with those below it, gets beyond what was offered.
    pub(crate) beyond: BTreeMap<Role, Quantities>,
    /// What is taken beyond what was offered, by all of them.
    pub(crate) taken: Quantities,
    /// What counts towards the budget of each user and account.
    pub(crate) of_budgets: PlannedUse,
    pub(crate) executors: BTreeMap<(AgentId, ExecutorId), ExecutorInfo>,
}

/// What is done with the offers of one acceptance.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) agent: AgentId,
    pub(crate) role: Role,
    pub(crate) offers: Vec<OfferId>,
    pub(crate) launches: Vec<Launch>,
    pub(crate) new_executors: Vec<ExecutorInfo>,
    /// What of the offers no task took.
    pub(crate) left: Resources,
    /// What of them no task may take, because the role is over its limit by so much.
    pub(crate) barred: Quantities,
    /// Whether a task was refused: then what is left is offered again at once.
    pub(crate) rejected: bool,
    pub(crate) filters: Filters,
}

impl Plan {
    /// The numbers that the tasks of a launch had before some were left out.
    pub(crate) fn numbers(&self, launch: TaskPosition) -> impl Iterator<Item = usize> {
        (0..).filter(move |task| !self.malformed.contains(&TaskPosition { task: *task, ..launch }))
    }
}

/// The amounts of a plan that one task group can change: those of its agent and its role.
pub(crate) struct Savepoint {
    pool: Resources,
    beyond: Vec<Quantities>,
    taken: Quantities,
    of_budgets: PlannedUse,
    left: Resources,
}

impl Savepoint {
    pub(crate) fn of(plan: &Plan, step: &Step) -> Self {
        Self {
            pool: plan.pools.get(&step.agent).cloned().unwrap_or_default(),
            beyond: ancestors(&step.role).map(|role| plan.beyond.get(&role).cloned().unwrap_or_default()).collect(),
            taken: plan.taken.clone(),
            of_budgets: plan.of_budgets.clone(),
            left: step.left.clone(),
        }
    }

    /// Gives back the resources of a refused group.
    pub(crate) fn restore(self, plan: &mut Plan, step: &mut Step) {
        plan.pools.insert(step.agent.clone(), self.pool);
        plan.beyond.extend(ancestors(&step.role).zip(self.beyond));
        plan.taken = self.taken;
        plan.of_budgets = self.of_budgets;
        step.left = self.left;
    }
}
