//! Handles agent conditions, which are faults of a machine. The master keeps a task off an agent with a condition that
//! affects the task. If a launch fails because of a condition, the master reports the task as DROPPED.

use super::Agent;
use crate::Master;
use proto_types::{
    AgentCondition, AgentId, ConditionKind, FrameworkId, TaskInfo, TaskState, TaskStatus, attributes::DOCKER_ENGINE,
    task::ExecutorInfo, time::Wall,
};
use std::collections::BTreeSet;

/// If this many agents report that an image is too large, the master blames the task and not the agents.
const IMAGE_AGENTS_MAX: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Conditions {
    /// The conditions as the agent has sent them. Some of them may be caused by a user's mistake and not by
    /// the machine.
    pub(super) reported: Vec<AgentCondition>,
    /// The conditions that are really faults of the machine, in the master's judgement. The worst condition comes
    /// first.
    pub(crate) present: Vec<AgentCondition>,
    /// The last time at which one of the [`Conditions::failing`] conditions began or ended.
    pub(super) since: Wall,
    /// The frameworks that get no offers of this agent until its conditions change. Each of them has tried to launch a
    /// task that a condition prevents.
    pub(crate) ignored_by: BTreeSet<FrameworkId>,
}

impl Conditions {
    /// Lists the conditions that prevent some tasks from running. Conditions that are only warnings are left out.
    pub(crate) fn failing(&self) -> impl Iterator<Item = &AgentCondition> {
        self.present.iter().filter(|condition| !condition.kind.is_warning())
    }
}

impl Master {
    pub(super) fn on_conditions(&mut self, id: &AgentId, conditions: Vec<AgentCondition>) {
        let Some(agent) = self.agents.change_unseen(id).filter(|agent| agent.conditions.reported != conditions) else {
            return;
        };
        let before = std::mem::replace(&mut agent.conditions.reported, conditions.clone());
        self.note_unknown_users(id, &before, &conditions);
        self.review_conditions(id);
    }

    /// Decides which of the agent's reported conditions are the machine's fault. If the result changes, the master
    /// rescinds the agent's offers, because each offer lists the conditions.
    pub(super) fn review_conditions(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id) else { return };
        let reported = agent.conditions.reported.iter().filter(|condition| self.is_machine_fault(condition));
        let mut present: Vec<AgentCondition> = reported.chain(agent.copies.condition()).cloned().collect();
        present.sort_by_key(|condition| condition.kind);
        if present == agent.conditions.present {
            return;
        }
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "the agent was found above");
            return;
        };
        let before =
            Conditions { present: std::mem::replace(&mut agent.conditions.present, present), ..Conditions::default() };
        if faults(&before).eq(faults(&agent.conditions)) {
            return;
        }
        agent.conditions.since = self.now.wall;
        agent.conditions.ignored_by.clear();
        let offers: Vec<_> = agent.offers.iter().cloned().collect();
        self.agents.account(id);
        self.rescind(offers);
        self.clear_agent_filters(id);
        self.planner.mark_guarantees_outdated();
    }

    /// Whether a condition is the fault of the agent's machine, and not of the task that has revealed the condition.
    ///
    /// For example, a task needs a container engine, and its agent has none. If another agent has an engine, the
    /// machine is at fault. If no agent has one, the task is at fault, because it could not run anywhere.
    fn is_machine_fault(&self, condition: &AgentCondition) -> bool {
        let has_engine = |agent: &Agent| agent.counts() && agent.info.attributes.named(DOCKER_ENGINE).next().is_some();
        match condition.kind {
            ConditionKind::UnknownUser => self.unknown_users.may_exist(&condition.subject),
            ConditionKind::NoEngine => self.agents.iter().any(|(_, agent)| has_engine(agent)),
            ConditionKind::ImageTooLarge => {
                let reports_it =
                    |agent: &Agent| agent.conditions.reported.iter().any(|reported| reported.is_same(condition));
                let agents = || self.agents.iter().map(|(_, agent)| agent);
                agents().any(|agent| has_engine(agent) && !reports_it(agent))
                    && agents().filter(|agent| reports_it(agent)).count() < IMAGE_AGENTS_MAX
            }
            _ => true,
        }
    }

    /// Changes a failed launch from FAILED to DROPPED if the machine is to blame. Agents always report FAILED, because
    /// only the master can compare machines to find out who is to blame.
    pub(crate) fn drop_if_machine_fault(&self, status: &mut TaskStatus) {
        match status.machine_fault() {
            Some(fault) if self.is_machine_fault(&fault) => status.state = TaskState::Dropped,
            Some(_) => status.set_machine_fault(None),
            None => {}
        }
    }

    /// Returns a condition of the agent that prevents the task from running there, if the agent has one. `executor` is
    /// the task's custom executor, or `None` if the task uses the built-in executor.
    pub(crate) fn condition_against(
        &self,
        agent: &AgentId,
        (id, task): (&FrameworkId, &TaskInfo),
        executor: Option<&ExecutorInfo>,
    ) -> Option<&AgentCondition> {
        let command = executor.map_or(&task.command, |executor| &executor.command);
        let user = || command.user.as_deref().or_else(|| self.frameworks.get(id)?.info.user.as_deref());
        self.agents.get(agent)?.conditions.failing().find(|condition| condition.affects(task.image_name(), user()))
    }
}

fn faults(conditions: &Conditions) -> impl Iterator<Item = (ConditionKind, &str)> {
    conditions.failing().map(|condition| (condition.kind, condition.subject.as_str()))
}
