//! Deactivates, drains and reactivates agents.

use crate::{LogIndex, Master, agents::Agent, effect::AgentState, state::timers::Timer};
use proto_types::{
    AgentId, FrameworkId, KillPolicy, Principal, TaskId, TaskKey,
    agent::{AdminState, Drain},
    drain::DrainPolicy,
    link::{KillCause, ToAgent},
    registry::Fact,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

impl Master {
    /// Stops offering the agent's resources. If the agent is draining or drained for a maintenance window, the agent
    /// will stay out of service when that window ends.
    pub(crate) fn deactivate(&mut self, id: &AgentId, principal: &Principal) -> Option<LogIndex> {
        let agent = self.agents.get(id)?;
        if let Some(mut drain) = agent.duty.drain().filter(|drain| drain.maintenance) {
            drain.maintenance = false;
            return Some(self.begin_drain(id, principal, drain));
        }
        if agent.duty != AdminState::Active {
            return agent.written;
        }
        let written = self.out.append(principal, Fact::AgentDeactivated { agent: id.clone() });
        self.agents.set_admin_state(id, AdminState::Deactivated, principal);
        self.rescind_agent_offers(id, written);
        Some(written)
    }

    /// Puts the agent back into service. If a maintenance window has begun, this ends the window. Tasks that the master
    /// has already told to stop still stop.
    pub(crate) fn reactivate(&mut self, id: &AgentId, principal: &Principal) -> Option<LogIndex> {
        let agent = self.agents.get(id)?;
        let mut written = agent.written;
        if agent.unavailability.is_some_and(|planned| planned.start <= self.now.wall) {
            written = self.end_maintenance(id, principal);
        }
        let agent = self.agents.get(id)?;
        if agent.duty == AdminState::Active {
            return written;
        }
        let written = self.out.append(principal, Fact::AgentReactivated { agent: id.clone() });
        self.agents.set_admin_state(id, AdminState::Active, principal);
        self.resume_offers(id, written);
        Some(written)
    }

    pub(crate) fn drain(&mut self, id: &AgentId, principal: &Principal, drain: Drain) -> Option<LogIndex> {
        let agent = self.agents.get(id)?;
        if agent.duty.drain() == Some(drain) {
            return agent.written;
        }
        Some(self.begin_drain(id, principal, drain))
    }

    fn begin_drain(&mut self, id: &AgentId, principal: &Principal, drain: Drain) -> LogIndex {
        let written = self.out.append(principal, Fact::AgentDrainBegun { agent: id.clone(), drain });
        self.agents.set_admin_state(id, AdminState::Draining(drain), principal);
        self.rescind_agent_offers(id, written);
        self.arm_drain(id);
        self.kill_for_drain(id);
        written
    }

    /// Continues the drain of an agent that has registered again. If an agent that was already drained reports running
    /// tasks, the master drains the agent again.
    pub(crate) fn resume_drain(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id) else { return };
        match agent.duty {
            AdminState::Drained(drain) if !agent.is_idle() => {
                let principal = agent.admin_state_by.clone();
                self.begin_drain(id, &principal, drain);
            }
            _ => self.kill_for_drain(id),
        }
    }

    /// Rescinds all offers of the agent, because the log entry `written` has changed the agent. Later messages about
    /// the agent wait until that entry is stored.
    pub(crate) fn rescind_agent_offers(&mut self, id: &AgentId, written: LogIndex) {
        let Some(agent) = self.agents.change(id) else { return };
        agent.written = Some(written);
        let offers: Vec<_> = agent.offers.iter().cloned().collect();
        self.agents.account(id);
        self.rescind(offers);
    }

    pub(crate) fn resume_offers(&mut self, id: &AgentId, written: LogIndex) {
        let Some(agent) = self.agents.change(id) else { return };
        agent.written = Some(written);
        self.timers.cancel(agent.drain_timer.take());
        self.agents.account(id);
    }

    /// Sets the timer for the deadline of the agent's drain.
    ///
    /// The deadline is a time on the wall clock, but the timer uses the monotonic clock. So a later jump of the wall
    /// clock does not move the timer.
    pub(crate) fn arm_drain(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.change(id) else { return };
        self.timers.cancel(agent.drain_timer.take());
        let deadline = agent.duty.drain().and_then(|drain| drain.deadline);
        if let Some(deadline) = deadline.filter(|_| matches!(agent.duty, AdminState::Draining(_))) {
            let left = Duration::from_millis(deadline.0.saturating_sub(self.now.wall.0));
            agent.drain_timer = Some(self.timers.set(self.now.monotonic + left, Timer::DrainDeadline(id.clone())));
        }
    }

    pub(crate) fn on_drain_deadline(&mut self, id: &AgentId) {
        if let Some(agent) = self.agents.change(id) {
            agent.drain_timer = None;
        }
        self.kill_for_drain(id);
    }

    /// Stores the drain policy that the framework's latest scheduler has declared. The registry must have the policy,
    /// because a new leader needs it before the scheduler subscribes again.
    pub(crate) fn set_drain_policy(&mut self, id: &FrameworkId, policy: DrainPolicy) {
        let Some(framework) = self.frameworks.change(id).filter(|framework| framework.drain_policy != policy) else {
            return;
        };
        let before = std::mem::replace(&mut framework.drain_policy, policy);
        framework.written = Some(self.out.append(&framework.principal, framework.fact()));
        if before != DrainPolicy::StopTasks {
            // The old policy may have let this framework's tasks keep running on draining agents. The new policy may
            // not allow that, so check each draining agent again.
            for agent in self.agents.draining.clone() {
                self.kill_for_drain(&agent);
            }
        }
    }

    /// Whether the agent's drain lets this task keep running for now, because the framework will stop the task itself.
    pub(crate) fn is_spared_by_drain(&self, agent: &Agent, key: &TaskKey) -> bool {
        let (Some(drain), Some(framework)) = (agent.duty.drain(), self.frameworks.get(&key.framework)) else {
            return false;
        };
        framework.drain_policy.keeps_tasks(drain) && !framework.removed && !is_overdue(agent, drain)
    }

    /// Tells a draining agent to kill its tasks. The master repeats the kills whenever the agent registers again.
    ///
    /// A framework's drain policy can let its tasks keep running. This function skips such tasks until the drain's
    /// deadline.
    pub(crate) fn kill_for_drain(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id) else { return };
        let AdminState::Draining(drain) = agent.duty else { return };
        // An agent without a link gets the kills when it registers again.
        let Some(link) = agent.link else { return };
        let after = agent.written;
        // After the deadline, the tasks get no grace period. `max_grace` is zero as well, so that not even a custom
        // executor can delay the kill.
        let (policy, max_grace) = if is_overdue(agent, drain) {
            (KillPolicy::HARD, Some(Duration::ZERO))
        } else {
            (KillPolicy::default(), drain.max_grace)
        };
        let mut kills: BTreeMap<FrameworkId, Vec<TaskId>> = BTreeMap::new();
        // A task that the drain lets run may already be stopping, because its framework has killed it. Send a kill for
        // that task too, so that the task gets no longer than the drain's `max_grace` to stop.
        let is_due = |key: &TaskKey| !self.is_spared_by_drain(agent, key) || agent.kills.contains_key(key);
        for key in self.tasks_of_agent(id).into_iter().filter(is_due).chain(agent.orphans.keys().cloned()) {
            kills.entry(key.framework).or_default().push(key.task);
        }
        for (framework, tasks) in kills {
            let kill = ToAgent::Kill { framework, tasks, policy, max_grace, cause: Some(KillCause::Drain) };
            self.out.send_agent(after, link, kill);
        }
    }

    /// Marks each draining agent that has no tasks left as drained.
    pub(crate) fn conclude_drains(&mut self) {
        if self.agents.draining.is_empty() {
            return;
        }
        let touched = self.agents.touched.iter().filter(|id| self.agents.draining.contains(*id));
        let idle: BTreeSet<AgentId> = touched.filter(|id| self.is_drained(id)).cloned().collect();
        for id in idle {
            let Some(agent) = self.agents.get(&id) else {
                debug_assert!(false, "a drained agent was just found in the table");
                continue;
            };
            let AdminState::Draining(drain) = agent.duty else {
                debug_assert!(false, "the set of draining agents only holds agents that drain");
                continue;
            };
            let principal = agent.admin_state_by.clone();
            let written = self.out.append(&principal, Fact::AgentDrained { agent: id.clone() });
            self.agents.set_admin_state(&id, AdminState::Drained(drain), &principal);
            if let Some(agent) = self.agents.change(&id) {
                agent.written = Some(written);
                self.timers.cancel(agent.drain_timer.take());
            }
            if drain.mark_gone {
                self.mark_gone(&id, &principal);
            }
        }
    }

    /// Whether the drain is complete, which means that the agent is connected and runs no tasks.
    ///
    /// A drain with `mark_gone` also waits until the frameworks have acknowledged the last updates of the agent's
    /// tasks. The reason is that the agent cannot resend those updates once it is gone. The drain stops waiting for the
    /// acknowledgements at its deadline.
    fn is_drained(&self, id: &AgentId) -> bool {
        let Some(agent) = self.agents.get(id).filter(|agent| agent.state == AgentState::Connected) else {
            return false;
        };
        let waits = |drain: Drain| drain.mark_gone && !is_overdue(agent, drain) && !agent.tasks.is_empty();
        agent.is_idle() && !agent.duty.drain().is_some_and(waits)
    }
}

/// Whether the deadline of the agent's drain has passed.
fn is_overdue(agent: &Agent, drain: Drain) -> bool {
    drain.deadline.is_some() && agent.drain_timer.is_none()
}
