//! Handles maintenance windows. An agent's offers announce its planned window. The master drains the agent when the
//! window begins, and offers the agent again when the window ends.

use crate::{LogIndex, Master};
use proto_types::{
    AgentId, Principal,
    agent::{AdminState, Drain, Unavailability},
    attributes::AttributeValue,
    registry::Fact,
    time::Wall,
};

/// The attribute that marks a pilot, which is an agent that runs inside a batch job. The value is the time at which
/// that job's allocation ends, in seconds since 1970.
pub(super) const PILOT_ENDS: &str = "pilot_ends";

impl Master {
    /// Plans the agent's maintenance, and replaces any earlier plan.
    pub(crate) fn schedule_maintenance(
        &mut self,
        id: &AgentId,
        principal: &Principal,
        unavailability: Unavailability,
    ) -> Option<LogIndex> {
        let agent = self.agents.get(id)?;
        if agent.unavailability == Some(unavailability) {
            return agent.written;
        }
        let begun = agent.unavailability.is_some_and(|planned| planned.start <= self.now.wall);
        if begun && unavailability.start > self.now.wall {
            self.end_maintenance(id, principal);
        }
        let fact = Fact::AgentMaintenanceScheduled { agent: id.clone(), unavailability };
        let written = self.out.append(principal, fact);
        self.agents.set_unavailability(id, Some(unavailability), principal);
        // Each offer announces the maintenance window, so the master rescinds the outstanding offers and
        // makes new ones.
        self.rescind_agent_offers(id, written);
        self.run_due_maintenance();
        self.agents.get(id)?.written
    }

    /// If a registering agent is a pilot (an agent inside a batch job), this schedules maintenance for the time when
    /// the job's allocation ends. Every offer of the agent then announces that time.
    pub(crate) fn schedule_end_of_pilot(&mut self, id: &AgentId, principal: &Principal) {
        let Some(agent) = self.agents.get(id).filter(|agent| agent.unavailability.is_none()) else { return };
        let end = agent.info.attributes.named(PILOT_ENDS).next().cloned();
        if let Some(AttributeValue::Scalar(seconds)) = end {
            self.schedule_maintenance(id, principal, Unavailability { start: Wall(seconds.milli()), end: None });
        }
    }

    pub(crate) fn cancel_maintenance(&mut self, id: &AgentId, principal: &Principal) -> Option<LogIndex> {
        match self.agents.get(id)?.unavailability {
            Some(_) => self.end_maintenance(id, principal),
            None => self.agents.get(id)?.written,
        }
    }

    /// Begins and ends the maintenance windows that are due.
    pub(crate) fn run_due_maintenance(&mut self) {
        while let Some((edge, id)) = self.agents.maintenance.first().cloned()
            && edge <= self.now.wall
        {
            self.agents.maintenance.remove(&(edge, id.clone()));
            self.on_maintenance(&id);
        }
    }

    fn on_maintenance(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id) else { return };
        let Some(planned) = agent.unavailability.filter(|planned| planned.start <= self.now.wall) else { return };
        let duty = agent.duty;
        let principal = agent.unavailability_by.clone();
        if planned.end.is_some_and(|end| end <= self.now.wall) {
            self.end_maintenance(id, &principal);
        } else if duty.drain().is_none() {
            let mut drain = Drain::default();
            // With `maintenance` set, the agent goes back into service when the maintenance ends. An agent that an
            // operator has deactivated must stay out of service, so only an active agent gets the flag.
            drain.maintenance = duty == AdminState::Active;
            self.drain(id, &principal, drain);
        } else if let AdminState::Draining(mut drain) = duty {
            // The maintenance has begun, so the existing drain no longer lets jobs finish.
            drain.let_jobs_finish = false;
            self.drain(id, &principal, drain);
        }
    }

    pub(crate) fn end_maintenance(&mut self, id: &AgentId, principal: &Principal) -> Option<LogIndex> {
        let written = self.out.append(principal, Fact::AgentMaintenanceEnded { agent: id.clone() });
        self.agents.end_maintenance(id, principal);
        if self.agents.get(id)?.duty == AdminState::Active {
            self.rescind_agent_offers(id, written);
            self.resume_offers(id, written);
        } else if let Some(agent) = self.agents.change(id) {
            agent.written = Some(written);
        }
        Some(written)
    }
}
