//! Script commands for the calls of operators.

use super::{
    CommandError, Runner,
    words::{Words, role},
};
use master_core::{Audience, OperatorCall, RoleChange};
use proto_types::{
    AgentId, FrameworkId, KillPolicy, ReservationInfo, Resources, Scalar, agent::Unavailability, time::Wall,
};
use std::time::Duration;

impl Runner {
    /// An operator asks the leader for something.
    pub(super) fn operate(&mut self, mut words: Words<'_>) -> Result<(), CommandError> {
        let call = match words.word("what the operator does")? {
            "limits" => {
                let role = role(words.word("a role")?)?;
                let limit: Resources = words.value("limit")?;
                let limit = limit.quantities().iter().map(|(name, amount)| (name.clone(), *amount)).collect();
                OperatorCall::UpdateRole {
                    role,
                    change: Box::new(RoleChange { limit: Some(limit), ..RoleChange::default() }),
                }
            }
            "guarantees" => {
                let role = role(words.word("a role")?)?;
                let guarantee: Resources = words.value("guarantee")?;
                let guarantee = Some(guarantee.quantities());
                OperatorCall::UpdateRole { role, change: Box::new(RoleChange { guarantee, ..RoleChange::default() }) }
            }
            "reserves" => {
                let agent = self.agent_id(words.word("an agent")?)?;
                let reservation = Box::new(ReservationInfo {
                    id: words.value("id")?,
                    role: role(words.word("a role")?)?,
                    volumes: words.option_value("volume")?.map(|id| (id, Scalar::from_units(10))).into_iter().collect(),
                    resources: words.value("resources")?,
                });
                OperatorCall::Reserve { agent, reservation }
            }
            "unreserves" => {
                let agent = self.agent_id(words.word("an agent")?)?;
                OperatorCall::Unreserve { agent, reservation: words.value("id")? }
            }
            "weighs" => {
                let role = role(words.word("a role")?)?;
                let weight = words.value("weight in thousandths")?;
                let change = RoleChange { weight_milli: Some(weight), ..RoleChange::default() };
                OperatorCall::UpdateRole { role, change: Box::new(change) }
            }
            "kills" => {
                OperatorCall::KillTask { framework: None, task: words.value("task")?, policy: KillPolicy::default() }
            }
            "locates" => OperatorCall::LocateTask { framework: None, task: words.value("task")?, agent: None },
            "removes" => OperatorCall::TeardownFramework(self.framework_id(words.word("a framework")?)?),
            "explains" => {
                OperatorCall::ExplainFramework(self.framework_id(words.word("a framework")?)?, Audience::Viewer)
            }
            "drains" => OperatorCall::DrainAgent {
                agent: self.agent_id(words.word("an agent")?)?,
                max_grace: words.option_duration("grace")?,
                deadline: words.option_duration("deadline")?,
                mark_gone: words.flag("gone"),
                let_jobs_finish: false,
            },
            "deactivates" => OperatorCall::DeactivateAgent(self.agent_id(words.word("an agent")?)?),
            "reactivates" => OperatorCall::ReactivateAgent(self.agent_id(words.word("an agent")?)?),
            "abandons" => OperatorCall::MarkAgentGone(self.agent_id(words.word("an agent")?)?),
            "maintains" => {
                let agents = vec![self.agent_id(words.word("an agent")?)?];
                let now = self.world.kernel.now.now(0).wall.0;
                let at = |after: Duration| Wall(now + after.as_millis() as u64);
                let start = words.option_duration("in")?.unwrap_or_default();
                let end = words.option_duration("for")?.map(|length| at(start + length));
                OperatorCall::ScheduleMaintenance { agents, unavailability: Unavailability { start: at(start), end } }
            }
            "cancels" => OperatorCall::CancelMaintenance(vec![self.agent_id(words.word("an agent")?)?]),
            other => return Err(CommandError::Excess(other.to_owned())),
        };
        words.end()?;
        self.world.operate(call);
        Ok(())
    }

    /// The id of an agent by its machine's name, or the id itself.
    fn agent_id(&self, name: &str) -> Result<AgentId, CommandError> {
        let unknown = || CommandError::Value { what: "agent", text: name.to_owned() };
        match self.agent(name) {
            Ok(index) => self.world.agent(index).id.clone().ok_or_else(unknown),
            Err(_) => AgentId::new(name).map_err(|_| unknown()),
        }
    }

    /// The id of a framework by its name, or the id itself.
    fn framework_id(&self, name: &str) -> Result<FrameworkId, CommandError> {
        let unknown = || CommandError::Value { what: "framework", text: name.to_owned() };
        match self.framework(name) {
            Ok(index) => self.world.framework(index).id.clone().ok_or_else(unknown),
            Err(_) => FrameworkId::new(name).map_err(|_| unknown()),
        }
    }
}
