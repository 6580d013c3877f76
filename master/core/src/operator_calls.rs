//! Dispatches the calls of operators, updates roles and locates tasks.

use crate::{
    CallId, LogIndex, Master, OperatorCall, OperatorReply,
    effect::AgentState,
    input::RoleChange,
    roles::{Node, Settings},
};
use proto_types::{
    AgentId, FrameworkId, Principal, Role, TaskId, TaskKey,
    agent::{Drain, Unavailability},
    scheduling::Refusal,
    time::Wall,
};
use std::time::Duration;

impl Master {
    pub(crate) fn on_operate(&mut self, call: CallId, principal: &Principal, body: OperatorCall) {
        let is_about_task = matches!(body, OperatorCall::KillTask { .. } | OperatorCall::LocateTask { .. });
        let reply = match body {
            OperatorCall::ExplainFramework(id, to) => self.explain_framework(&id, &to).map(OperatorReply::Explanation),
            OperatorCall::ExplainTask { framework, task } => {
                let explained = self.find_task(framework, task).and_then(|key| self.explain_task(&key));
                explained.map(OperatorReply::Explanation)
            }
            OperatorCall::ExplainDemand(id, query, to) => {
                self.explain_demand(&id, &query, &to).map(OperatorReply::Demand)
            }
            OperatorCall::ExplainRole(role, to) => self.explain_role(&role, &to).map(OperatorReply::Explanation),
            OperatorCall::ExplainAgent(id) => self.explain_agent(&id).map(OperatorReply::Explanation),
            OperatorCall::SetBudgets(policies) => {
                self.set_budgets(policies);
                Ok(OperatorReply::Done)
            }
            OperatorCall::BillOtherWork { after, framework, ends_period } => {
                Ok(OperatorReply::OtherWork(self.budgets.meter.bill(&framework, ends_period, after, self.now.wall)))
            }
            OperatorCall::ReadOtherWork(after) => {
                Ok(OperatorReply::OtherWork(self.budgets.meter.read(after, self.now.wall)))
            }
            OperatorCall::ListShares => Ok(OperatorReply::Shares(self.planner.role_shares(self.as_cluster()))),
            OperatorCall::UpdateRole { role, change } => {
                let written = self.update_role(principal, &role, *change);
                return self.answer_written(call, written);
            }
            OperatorCall::Reserve { agent, reservation } => {
                let written = self.reserve(None, principal, &agent, *reservation);
                return self.answer_written(call, written);
            }
            OperatorCall::Unreserve { agent, reservation } => {
                let written = self.unreserve(None, principal, &agent, &reservation);
                return self.answer_written(call, written);
            }
            OperatorCall::CheckVolumeReports if self.expects_lost_volumes() => Ok(OperatorReply::VolumesIncomplete),
            OperatorCall::CheckVolumeReports => Ok(OperatorReply::Done),
            OperatorCall::RemoveVolume(agent, volume) => {
                let written = self.remove_volume(principal, &agent, &volume);
                return self.answer_written(call, written);
            }
            OperatorCall::KillTask { framework, task, policy } => self.find_task(framework, task).map(|key| {
                let owner = key.framework.clone();
                self.kill(vec![key], policy);
                OperatorReply::Killed(owner)
            }),
            OperatorCall::TeardownFramework(id) => {
                let known = self.frameworks.get(&id).is_some_and(|framework| !framework.removed);
                if known {
                    let written = self.remove_framework(&id, principal);
                    return self.out.operator_reply(written, call, Ok(OperatorReply::Done));
                }
                Err(Refusal::NotFound(format!("there is no framework {id}")))
            }
            OperatorCall::HandOverFramework(id, to) => {
                let written = self.hand_over_framework(&id, &to);
                return self.answer_written(call, written);
            }
            OperatorCall::HandOverOwnFramework(id, to) => {
                let written = self.hand_over_own_framework(&id, &to);
                return self.answer_written(call, written);
            }
            OperatorCall::AcceptFramework(id) => self.accept_framework(&id, principal).map(|()| OperatorReply::Done),
            OperatorCall::HandOverAll { from, to } => {
                let written = self.hand_over_all(&from, &to);
                return self.answer_written(call, written);
            }
            OperatorCall::DeactivateAgent(id) => {
                return self.apply_to_agents(call, &[id], "agent_id", |master, id| master.deactivate(id, principal));
            }
            OperatorCall::DrainAgent { agent, max_grace, deadline, mark_gone, let_jobs_finish } => {
                let mut drain = Drain::default();
                drain.deadline = deadline.map(|left| Wall(self.now.wall.0.saturating_add(millis(left))));
                drain.max_grace = max_grace;
                drain.mark_gone = mark_gone;
                drain.let_jobs_finish = let_jobs_finish;
                return self
                    .apply_to_agents(call, &[agent], "agent_id", |master, id| master.drain(id, principal, drain));
            }
            OperatorCall::ReactivateAgent(id) => {
                return self.apply_to_agents(call, &[id], "agent_id", |master, id| master.reactivate(id, principal));
            }
            OperatorCall::MarkAgentGone(id) => {
                if !self.is_gone(&id) {
                    return self.apply_to_agents(call, &[id], "agent_id", |master, id| master.mark_gone(id, principal));
                }
                let written = self.agents.get(&id).and_then(|agent| agent.written);
                return self.out.operator_reply(written, call, Ok(OperatorReply::Done));
            }
            OperatorCall::ScheduleMaintenance { agents, unavailability } => {
                return self.on_schedule_maintenance(call, principal, &agents, unavailability);
            }
            OperatorCall::CancelMaintenance(agents) => {
                return self.apply_to_agents(call, &agents, "agent_ids", |master, id| {
                    master.cancel_maintenance(id, principal)
                });
            }
            OperatorCall::StoreAccess(records) => {
                let written = self.store_access(principal, records);
                return self.out.operator_reply(written, call, Ok(OperatorReply::Done));
            }
            OperatorCall::StoreServers(changes) => {
                let written = self.store_servers(principal, changes);
                return self.answer_written(call, Ok(written));
            }
            OperatorCall::LocateVolume { agent, volume } => self.locate_volume(&agent, &volume),
            OperatorCall::LocateTask { framework, task, agent } => {
                let found = self.find_task(framework.clone(), task).and_then(|key| self.locate(&key));
                found.or_else(|refusal| self.locate_by_hint(framework, agent).ok_or(refusal))
            }
        };
        let reply = match reply {
            Err(Refusal::NotFound(_)) if is_about_task && (self.agents.are_awaited() || self.expects_lost_agents()) => {
                Ok(OperatorReply::Recovering)
            }
            reply => reply,
        };
        self.out.operator_reply(self.last_removal, call, reply);
    }

    /// Applies `act` to each agent, and replies. If any agent is unknown or gone, it refuses the whole call.
    fn apply_to_agents(
        &mut self,
        call: CallId,
        agents: &[AgentId],
        field: &str,
        mut act: impl FnMut(&mut Self, &AgentId) -> Option<LogIndex>,
    ) {
        let invalid = |message: String| Err(Refusal::Invalid { field: field.to_owned(), message });
        if agents.is_empty() {
            return self.out.operator_reply(None, call, invalid("must name at least one agent".to_owned()));
        }
        if let Some(id) = agents.iter().find(|id| self.agents.get(id).is_none()) {
            let refusal = Refusal::NotFound(format!("there is no agent {id}"));
            return self.out.operator_reply(None, call, Err(refusal));
        }
        if let Some(id) = agents.iter().find(|id| self.is_gone(id)) {
            let written = self.agents.get(id).and_then(|agent| agent.written);
            let message = format!("agent {id} was marked gone and cannot return");
            return self.out.operator_reply(written, call, invalid(message));
        }
        let written = agents.iter().filter_map(|id| act(self, id)).max();
        self.out.operator_reply(written, call, Ok(OperatorReply::Done));
    }

    fn is_gone(&self, id: &AgentId) -> bool {
        self.agents.get(id).is_some_and(|agent| agent.state == AgentState::Gone)
    }

    fn on_schedule_maintenance(
        &mut self,
        call: CallId,
        principal: &Principal,
        agents: &[AgentId],
        unavailability: Unavailability,
    ) {
        if let Some(end) = unavailability.end.filter(|end| *end <= self.now.wall) {
            let message = format!(
                "is in the past: the value is {} and the current time is {}, both in ms since 1970",
                end, self.now.wall
            );
            let refusal = Refusal::Invalid { field: "unavailability.end_ms".to_owned(), message };
            return self.out.operator_reply(None, call, Err(refusal));
        }
        self.apply_to_agents(call, agents, "agent_ids", |master, id| {
            master.schedule_maintenance(id, principal, unavailability)
        });
    }

    fn answer_written(&mut self, call: CallId, written: Result<Option<LogIndex>, Refusal>) {
        match written {
            Ok(written) => self.out.operator_reply(written, call, Ok(OperatorReply::Done)),
            Err(refusal) => self.out.operator_reply(None, call, Err(refusal)),
        }
    }

    fn update_role(
        &mut self,
        principal: &Principal,
        role: &Role,
        change: RoleChange,
    ) -> Result<Option<LogIndex>, Refusal> {
        let RoleChange { weight_milli, limit, guarantee, reclaimable, force } = change;
        let invalid = |field: &str, message: String| Err(Refusal::Invalid { field: field.to_owned(), message });
        if weight_milli == Some(0) {
            return invalid("weight_milli", "must be at least 0.001".to_owned());
        }
        if reclaimable.flatten().is_some_and(|time| time.as_secs() > 86_400) {
            return invalid("reclaimable_ms", "must be at most one day".to_owned());
        }
        let old = self.roles.get(role).map(Node::settings).unwrap_or_default();
        let settings = Settings {
            weight_milli: weight_milli.unwrap_or(old.weight_milli),
            limit: limit.unwrap_or(old.limit),
            guarantee: guarantee.clone().unwrap_or(old.guarantee),
            reclaimable: reclaimable.unwrap_or(old.reclaimable),
        };
        if !settings.limit.admit(&settings.guarantee) {
            let message = format!("{} is more than the role's limit, {}", settings.guarantee, settings.limit);
            return invalid("guarantee", message);
        }
        let together = self.roles.guaranteed_with(role, &settings.guarantee);
        let total = self.roles.capacity();
        if guarantee.is_some() && !force && !together.fits_in(&total) {
            let has = if total.is_empty() { "no resources".to_owned() } else { format!("only {total}") };
            let message = format!(
                "all guarantees together would be {together}, but the cluster has {has}; add agents first, or \
                 use --force"
            );
            return invalid("guarantee", message);
        }
        let written = self.out.append(principal, settings.clone().fact(role));
        self.roles.configure(role, settings, principal.clone());
        self.plan(|planner, _| planner.review_demands_in(role));
        self.planner.mark_guarantees_outdated();
        if reclaimable.is_some() {
            self.plan(|planner, _| planner.offer_guarantees_again());
        }
        Ok(Some(written))
    }

    fn locate(&self, key: &TaskKey) -> Result<OperatorReply, Refusal> {
        let active = self.frameworks.task(key).map(|task| &task.agent);
        let agent = active.or_else(|| self.past_task(key).map(|past| &past.agent));
        let agent = agent.ok_or_else(|| Refusal::NotFound(format!("there is no task {key}")))?.clone();
        let link = self.agents.get(&agent).and_then(|agent| agent.link);
        Ok(OperatorReply::Located { framework: key.framework.clone(), agent, link })
    }

    /// Answers with the agent that the caller names, because the master itself does not know the task.
    ///
    /// The task may have ended before this master became the leader, and the agent may still have the task's files.
    fn locate_by_hint(&self, framework: Option<FrameworkId>, agent: Option<AgentId>) -> Option<OperatorReply> {
        let framework = framework?;
        let agent = agent?;
        let link = self.agents.get(&agent)?.link;
        Some(OperatorReply::Located { framework, agent, link })
    }

    /// Finds the key of an active or ended task. If `framework` is `None`, exactly one framework must have
    /// a task with this id.
    fn find_task(&self, framework: Option<FrameworkId>, task: TaskId) -> Result<TaskKey, Refusal> {
        if let Some(framework) = framework {
            let key = TaskKey { framework, task };
            return if self.frameworks.task(&key).is_some() || self.past_task(&key).is_some() {
                Ok(key)
            } else {
                Err(Refusal::NotFound(format!("there is no task {key}")))
            };
        }
        let present = self.frameworks.iter().filter(|(_, framework)| framework.had_task(&task)).map(|(id, _)| id);
        let is_present = |id: &FrameworkId| self.frameworks.get(id).is_some_and(|framework| framework.had_task(&task));
        let past = self.history.owners(&task).filter(|id| !is_present(id));
        let owners: Vec<FrameworkId> = present.chain(past).take(2).cloned().collect();
        match owners.as_slice() {
            [] => Err(Refusal::NotFound(format!("there is no task {task}"))),
            [owner] => Ok(TaskKey { framework: owner.clone(), task }),
            [first, second, ..] => Err(Refusal::Ambiguous(format!(
                "frameworks {first} and {second} both have a task {task}; name the framework, as in {first}/{task}"
            ))),
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
