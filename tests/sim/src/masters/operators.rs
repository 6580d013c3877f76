//! Random actions of operators on agents, such as drains and reservations.

use crate::{
    kernel::{hosts::AgentIndex, rng::SeededRng},
    world::World,
};
use master_core::OperatorCall;
use proto_types::{
    AgentId, ReservationId, ReservationInfo, Resource, ResourceName, Resources, Role, Scalar,
    agent::{AdminState, Unavailability},
    time::Wall,
};
use std::time::Duration;

impl World {
    /// An operator takes an agent out of use or back, or gives it up.
    pub(crate) fn operate_on(&mut self, index: AgentIndex) {
        let Some(agent) = self.agent(index).id.clone() else { return };
        let skew = self.coordination.leader.map_or(0, |leader| self.master(leader).skew_ms);
        let now = self.kernel.now.now(skew).wall.0;
        let rng = &mut self.kernel.rngs.faults;
        let seconds = |count: u64| Duration::from_secs(count);
        let call = match rng.below(18) {
            0..=4 => {
                let max_grace = rng.once_in(2).then(|| seconds(rng.below(5)));
                let deadline = rng.once_in(2).then(|| seconds(rng.below(30)));
                OperatorCall::DrainAgent {
                    agent,
                    max_grace,
                    deadline,
                    mark_gone: rng.once_in(8),
                    let_jobs_finish: rng.once_in(2),
                }
            }
            5..=6 => OperatorCall::DeactivateAgent(agent),
            7 => OperatorCall::MarkAgentGone(agent),
            8..=10 => {
                let start = now + rng.below(10_000);
                let end = Some(Wall(start + 1_000 + rng.below(20_000)));
                let unavailability = Unavailability { start: Wall(start), end };
                OperatorCall::ScheduleMaintenance { agents: vec![agent], unavailability }
            }
            11..=14 => {
                let reservation = reservation(&agent, rng);
                OperatorCall::Reserve { agent, reservation: Box::new(reservation) }
            }
            15..=16 => OperatorCall::Unreserve { reservation: reservation(&agent, rng).id, agent },
            _ => OperatorCall::ReactivateAgent(agent),
        };
        self.operate(call);
    }

    /// An operator drains an agent without a deadline, and lets its jobs finish.
    pub(crate) fn drain_gently(&mut self, index: AgentIndex) {
        let Some(agent) = self.agent(index).id.clone() else { return };
        let max_grace = None;
        let deadline = None;
        self.operate(OperatorCall::DrainAgent { agent, max_grace, deadline, mark_gone: false, let_jobs_finish: true });
    }

    /// After the faults, the operator puts back into use every agent that the leader shows as out of use.
    pub(crate) fn give_agents_back(&mut self) {
        for index in (0..self.agents.len() as u32).map(AgentIndex) {
            let view = self.agent(index).id.as_ref().and_then(|id| self.model.agents.get(id));
            if view.is_some_and(|view| view.duty != AdminState::Active || view.unavailability.is_some()) {
                self.give_agent_back(index);
            }
        }
    }

    /// An operator has an agent offered again.
    pub(crate) fn give_agent_back(&mut self, index: AgentIndex) {
        let Some(agent) = self.agent(index).id.clone() else { return };
        self.operate(OperatorCall::CancelMaintenance(vec![agent.clone()]));
        self.operate(OperatorCall::ReactivateAgent(agent));
    }
}

/// One of a few reservations of the agent, with some of the volumes that it may have.
fn reservation(agent: &AgentId, rng: &mut SeededRng) -> ReservationInfo {
    let number = rng.below(3);
    let volumes =
        (0..2).filter(|_| rng.once_in(2)).filter_map(|index| format!("{agent}-{number}-{index}").parse().ok());
    ReservationInfo {
        id: ReservationId::new(format!("r{number}"))
            .unwrap_or_else(|_| unreachable!("a letter and a number make an id")),
        role: Role::new("prod").unwrap_or_else(|_| Role::any()),
        resources: Resources::from_iter([Resource::scalar(ResourceName::Cpus, Scalar::from_milli(500))]),
        volumes: volumes.map(|id| (id, Scalar::from_units(10))).collect(),
    }
}
