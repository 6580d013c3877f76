//! Pings agents, and marks an agent that does not answer as unreachable. This module also handles the tick,
//! which fires all timers.

use crate::{Body, Master, agents::Agent, effect::AgentState, state::timers::Timer};
use proto_types::{
    AgentCondition, AgentId, Principal, TaskId, TaskState, TaskStatus,
    link::ToAgent,
    registry::Fact,
    scheduling::Event,
    status::{Reason, Source},
    time::Monotonic,
};
use std::collections::BTreeSet;

/// If more than the fraction `1 / MASS_OUTAGE_DIVISOR` of the agents is missing, the master's own network is probably
/// at fault.
///
/// The master then marks only one agent as unreachable per ping interval.
const MASS_OUTAGE_DIVISOR: usize = 5;

/// Says which sums in `Roles` included an agent's resources before the agent became unreachable or gone. The master
/// must subtract the resources from those sums.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CountedAs {
    /// Whether the agent's resources counted towards the cluster's total.
    counted: bool,
    /// Whether the master was waiting for the agent to register after a failover. The master assumes that all resources
    /// of such an agent are in use.
    expected: bool,
}

impl CountedAs {
    pub(crate) fn of(agent: &Agent) -> Self {
        Self { counted: agent.counts(), expected: agent.state == AgentState::Recovered }
    }
}

/// The number of missing agents. The master counts them when it must decide whether to mark an agent as unreachable, so
/// the number may be outdated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MissingAgents {
    at: Monotonic,
    /// The number of agents that should be connected.
    pub agents: usize,
    pub missing: usize,
}

impl MissingAgents {
    fn is_mass_outage(self) -> bool {
        self.missing > 1 && self.missing * MASS_OUTAGE_DIVISOR > self.agents
    }
}

impl Master {
    pub(crate) fn on_tick(&mut self) {
        let now = self.now.monotonic;
        let late = self.last_tick.is_some_and(|last| now.since(last) > self.config.ping_interval);
        self.last_tick = Some(now);
        if late {
            self.restart_clocks();
            self.restart_scheduler_clocks();
        }
        while let Some((expired, id)) = self.offers.first_expired(now) {
            self.on_offer_expired(&id, expired);
        }
        while let Some(timer) = self.timers.pop(now) {
            match timer {
                Timer::Filter(agent, framework, role) => self.on_filter_expired(&agent, &framework, &role),
                Timer::Ping(id) => self.on_ping_due(&id),
                Timer::Missing(id) => self.on_missing(&id),
                Timer::GoneTimeout(id) => self.on_gone_timeout(&id),
                Timer::ForgetCopy(id) => self.forget_copy(&id),
                Timer::DrainDeadline(id) => self.on_drain_deadline(&id),
                Timer::Failover(id) => self.on_failover_timeout(&id),
                Timer::FailoverCheckpoint(id) => self.on_failover_checkpoint(&id),
                Timer::Heartbeat(id) => self.on_heartbeat(&id),
                Timer::ExpiryBackoff(id) => self.on_backoff_over(&id),
            }
        }
        self.review_schedulers();
        self.review_unknown_users();
        self.run_due_maintenance();
        self.keep_room();
        self.forget_gone();
        self.review_demands();
    }

    /// Restarts the agents' timeouts after this master has stalled. The master could not receive answers during the
    /// stall, so it must not count that time against the agents.
    fn restart_clocks(&mut self) {
        let ids: Vec<AgentId> = self.agents.iter().map(|(id, _)| id.clone()).collect();
        let window = self.config.ping_interval * self.config.ping_misses;
        for id in ids {
            let Some(agent) = self.agents.get(&id) else {
                debug_assert!(false, "the ids were just collected from the table");
                continue;
            };
            let timer = match agent.state {
                AgentState::Connected => {
                    self.timers.set(self.now.monotonic + self.config.ping_interval, Timer::Ping(id.clone()))
                }
                AgentState::Disconnected => self.timers.set(self.now.monotonic + window, Timer::Missing(id.clone())),
                AgentState::Recovered => {
                    let due = self.now.monotonic + self.return_timeout();
                    self.timers.set(due, Timer::Missing(id.clone()))
                }
                AgentState::Unreachable | AgentState::Gone => continue,
            };
            if let Some(agent) = self.agents.change(&id) {
                agent.liveness.unanswered = 0;
                agent.liveness.silent_since = None;
                self.timers.cancel(agent.liveness.timer.replace(timer));
            }
        }
    }

    fn on_ping_due(&mut self, id: &AgentId) {
        let misses = self.config.ping_misses;
        let due = self.now.monotonic + self.config.ping_interval;
        let Some(agent) = self.agents.change_unseen(id) else { return };
        agent.liveness.timer = None;
        let Some(link) = agent.link else { return };
        let silent = agent.liveness.unanswered >= misses;
        let is_late = agent.liveness.unanswered > 0;
        if silent && self.may_mark_unreachable_now() {
            self.mark_unreachable(id);
            return;
        }
        self.note_silence(id, is_late);
        // If the master may not mark the agent as unreachable yet, it keeps pinging, because the agent may
        // still answer.
        let Some(agent) = self.agents.change_unseen(id) else {
            debug_assert!(false, "the agent was found above");
            return;
        };
        agent.liveness.number += 1;
        agent.liveness.unanswered = (agent.liveness.unanswered + 1).min(misses);
        let number = agent.liveness.number;
        agent.liveness.timer = Some(self.timers.set(due, Timer::Ping(id.clone())));
        self.out.send_agent(None, link, ToAgent::Ping(number));
    }

    pub(crate) fn on_pong(&mut self, id: &AgentId, number: u64, conditions: Vec<AgentCondition>) {
        self.on_conditions(id, conditions);
        self.note_pong_of_original(id, number);
        self.note_silence(id, false);
        if let Some(agent) = self.agents.change_unseen(id)
            && let Some(later) = agent.liveness.number.checked_sub(number)
        {
            // The pong may answer an older ping, because a ping can wait behind large launches for longer than the ping
            // interval. Such a pong still shows that the agent is alive. Only the pings after `number` stay unanswered.
            agent.liveness.unanswered = agent.liveness.unanswered.min(u32::try_from(later).unwrap_or(u32::MAX));
        }
    }

    /// Records whether an agent has stopped answering pings. The master shows this to users long before it marks the
    /// agent as unreachable, because requests to the agent's tasks already fail.
    fn note_silence(&mut self, id: &AgentId, is_silent: bool) {
        if self.agents.get(id).is_some_and(|agent| agent.liveness.silent_since.is_some() != is_silent)
            && let Some(agent) = self.agents.change(id)
        {
            agent.liveness.silent_since = is_silent.then_some(self.now.wall);
        }
    }

    /// Handles a disconnected agent that has not registered again in time.
    fn on_missing(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.change(id) else { return };
        agent.liveness.timer = None;
        if matches!(agent.state, AgentState::Unreachable | AgentState::Gone) {
            return;
        }
        if !self.may_mark_unreachable_now() {
            let due = self.now.monotonic + self.config.ping_interval;
            let timer = self.timers.set(due, Timer::Missing(id.clone()));
            if let Some(agent) = self.agents.change(id) {
                agent.liveness.timer = Some(timer);
            }
            return;
        }
        self.mark_unreachable(id);
    }

    /// Whether the master may mark an agent as unreachable now. If too many agents are missing at once, the master
    /// marks only one agent per ping interval.
    fn may_mark_unreachable_now(&mut self) -> bool {
        if self.missing_agents.is_none_or(|missing_agents| missing_agents.at != self.now.monotonic) {
            self.missing_agents = Some(self.count_missing_agents());
        }
        let many = self.missing_agents.is_some_and(MissingAgents::is_mass_outage);
        !many
            || self
                .last_marked_unreachable
                .is_none_or(|last| self.now.monotonic.since(last) >= self.config.ping_interval)
    }

    fn count_missing_agents(&self) -> MissingAgents {
        let expected = self.agents.iter().filter(|(_, agent)| agent.counts() || agent.state == AgentState::Recovered);
        let mut counts = MissingAgents { at: self.now.monotonic, agents: 0, missing: 0 };
        for (_, agent) in expected {
            counts.agents += 1;
            if agent.link.is_none() || agent.liveness.unanswered >= self.config.ping_misses {
                counts.missing += 1;
            }
        }
        counts
    }

    /// Returns the number of missing agents if so many are missing that the master marks them as unreachable one at a
    /// time. Otherwise, returns `None`.
    #[must_use]
    pub fn many_missing_agents(&self) -> Option<MissingAgents> {
        self.missing_agents.filter(|missing_agents| missing_agents.is_mass_outage())
    }

    fn mark_unreachable(&mut self, id: &AgentId) {
        self.store_generation(id);
        self.last_marked_unreachable = Some(self.now.monotonic);
        if let Some(missing_agents) = &mut self.missing_agents {
            missing_agents.agents = missing_agents.agents.saturating_sub(1);
            missing_agents.missing = missing_agents.missing.saturating_sub(1);
        }
        let wall = self.now.wall;
        let fact = Fact::AgentMarkedUnreachable { agent: id.clone(), since: wall };
        let principal = Principal::anonymous();
        let written = self.out.append(&principal, fact);
        self.last_removal = Some(written);
        let Some(agent) = self.agents.get(id) else {
            debug_assert!(false, "the callers have just found the agent");
            return;
        };
        let was = CountedAs::of(agent);
        let link = agent.link;
        let message = format!("agent {id} ({}) does not answer", agent.info.hostname);
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "the agent was found above");
            return;
        };
        agent.state = AgentState::Unreachable;
        agent.since = wall;
        agent.written = Some(written);
        agent.marked_by = principal;
        if let Some(link) = link {
            self.out.push(None, Body::CloseLink(link));
        }
        self.detach(id, was);
        self.arm_gone_timeout(id, self.config.gone_after);
        let lost = |task| {
            let mut status = TaskStatus::new(task, TaskState::Unreachable, Source::Master, wall)
                .because(Reason::AgentRemoved, format!("{message}; the task may still run there"));
            status.unreachable_since = Some(wall);
            status
        };
        self.report_agent_lost(id, &message, lost);
    }

    /// Cleans up after an agent that has become unreachable or gone. This drops the agent's link, offers and filters.
    /// It also releases the resources of the agent's executors and orphaned tasks.
    pub(crate) fn detach(&mut self, id: &AgentId, was: CountedAs) {
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "an agent stays in the table when it becomes unreachable or gone");
            return;
        };
        let link = agent.link.take();
        let total = agent.total.clone();
        let offers: Vec<_> = agent.offers.iter().cloned().collect();
        let executors = std::mem::take(&mut agent.executors);
        agent.conditions = Default::default();
        self.timers.cancel(agent.liveness.timer.take());
        if was.counted {
            self.roles.subtract_total(&total);
        }
        if was.expected {
            self.roles.stop_expecting(&total);
        }
        if let Some(link) = link {
            self.agents.unbind(link);
        }
        self.rescind(offers);
        for executor in executors.values() {
            self.discharge(id, &executor.framework, &executor.role, &executor.info.resources);
        }
        self.release_orphans(id);
        self.clear_agent_filters(id);
        self.agents.account(id);
    }

    /// Tells the frameworks with tasks on the agent that the agent is lost. `lost` builds the status update
    /// for each of those tasks.
    pub(crate) fn report_agent_lost(&mut self, id: &AgentId, message: &str, lost: impl Fn(TaskId) -> TaskStatus) {
        let written = self.agents.get(id).and_then(|agent| agent.written);
        let mut frameworks = BTreeSet::new();
        for key in self.tasks_of_agent(id) {
            frameworks.insert(key.framework.clone());
            let status = TaskStatus { agent: Some(id.clone()), ..lost(key.task.clone()) };
            self.queue_master_update(&key, status);
        }
        for framework in frameworks {
            let message = message.to_owned();
            self.send_event(&framework, written, Event::Failure { agent: id.clone(), executor: None, message });
            self.send_updates(&framework);
        }
    }
}
