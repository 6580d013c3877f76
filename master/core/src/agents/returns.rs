//! Decides how long a new leader waits for the agents in the registry to register again.
//!
//! While most agents are missing, the leader itself may be at fault. So the leader waits for the long
//! `reregistration_timeout`.
//!
//! Once half of the agents have registered, agents can evidently reach the leader. The remaining agents may have failed
//! together with the previous leader. So they only get about as much time as any agent that stops answering pings.

use crate::{Master, effect::AgentState, state::timers::Timer};
use proto_types::AgentId;
use std::time::Duration;

impl Master {
    pub(crate) fn await_agents(&mut self) {
        let awaited = self.awaited_agents();
        self.returns_needed = awaited.len().div_ceil(2);
        for id in awaited {
            if let Some(agent) = self.agents.get(&id) {
                self.roles.expect(&agent.total);
            }
            self.set_return_deadline(&id);
        }
    }

    /// Records that one more agent from the registry has registered with this leader.
    pub(super) fn count_return(&mut self) {
        let Some(needed) = self.returns_needed.checked_sub(1) else { return };
        self.returns_needed = needed;
        if needed == 0 {
            for id in self.awaited_agents() {
                self.set_return_deadline(&id);
            }
        }
    }

    pub(super) fn return_timeout(&self) -> Duration {
        let longest = self.config.reregistration_timeout;
        match self.returns_needed {
            0 => longest.min(self.config.ping_interval * self.config.ping_misses + self.reconnect_within()),
            _ => longest,
        }
    }

    fn awaited_agents(&self) -> Vec<AgentId> {
        let awaited = self.agents.iter().filter(|(_, agent)| agent.state == AgentState::Recovered);
        awaited.map(|(id, _)| id.clone()).collect()
    }

    fn set_return_deadline(&mut self, id: &AgentId) {
        let due = self.now.monotonic + self.return_timeout();
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "the awaited agents come from the table");
            return;
        };
        if agent.liveness.timer.is_none_or(|timer| due < timer.due()) {
            let timer = self.timers.set(due, Timer::Missing(id.clone()));
            self.timers.cancel(agent.liveness.timer.replace(timer));
        }
    }
}
