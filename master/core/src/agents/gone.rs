//! Marks agents as permanently gone. This happens at an operator's request, or when an agent has been
//! unreachable for too long.

use super::liveness::CountedAs;
use crate::{Body, Change, LogIndex, Master, effect::AgentState, state::timers::Timer};
use proto_types::{
    AgentId, Principal, TaskState, TaskStatus,
    link::{RefusedReason, ToAgent},
    registry::Fact,
    status::{Reason, Source},
    time::Wall,
    wording::span,
};
use std::time::Duration;

/// A new leader gives each unreachable agent a minimum time before it marks the agent as gone. That time is
/// [`crate::Config::gone_after`] divided by this number.
///
/// The new leader computes from the wall clock how long an agent has been unreachable. Without the minimum, a wall
/// clock that has jumped ahead would make the leader remove the agents at once.
const GONE_AFTER_DIVISOR: u32 = 14;

/// Why an agent is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GoneCause {
    Operator,
    /// The agent was unreachable for too long.
    Timeout,
}

impl GoneCause {
    /// Reads the field `timed_out` of [`Fact::AgentMarkedGone`].
    pub(crate) const fn recovered(timed_out: bool) -> Self {
        if timed_out { Self::Timeout } else { Self::Operator }
    }

    pub(crate) fn fact(self, agent: &AgentId, since: Wall) -> Fact {
        Fact::AgentMarkedGone { agent: agent.clone(), since, timed_out: self == Self::Timeout }
    }

    /// The state of the agent's tasks.
    pub(crate) const fn task_state(self) -> TaskState {
        match self {
            Self::Operator => TaskState::GoneByOperator,
            Self::Timeout => TaskState::Gone,
        }
    }

    const fn reason(self) -> Reason {
        match self {
            Self::Operator => Reason::AgentRemovedByOperator,
            Self::Timeout => Reason::AgentRemoved,
        }
    }
}

impl Master {
    /// Sets the timer that marks an unreachable agent as gone.
    pub(crate) fn arm_gone_timeout(&mut self, id: &AgentId, left: Duration) {
        let timer = self.timers.set(self.now.monotonic + left, Timer::GoneTimeout(id.clone()));
        if let Some(agent) = self.agents.change(id) {
            self.timers.cancel(agent.liveness.timer.replace(timer));
        }
    }

    /// Computes how much longer a new leader waits before it marks an unreachable agent as gone. The agent has been
    /// unreachable since `since`.
    pub(crate) fn gone_timeout_left(&self, since: Wall) -> Duration {
        let away = Duration::from_millis(self.now.wall.0.saturating_sub(since.0));
        self.config.gone_after.saturating_sub(away).max(self.config.gone_after / GONE_AFTER_DIVISOR)
    }

    /// Marks an agent as gone because it has been unreachable for too long, and reports its tasks as GONE.
    ///
    /// While an agent may still return, it may bring tasks that this master does not know. From now on, the master no
    /// longer expects such tasks from this agent.
    pub(crate) fn on_gone_timeout(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id).filter(|agent| agent.state == AgentState::Unreachable) else {
            return;
        };
        let away = Duration::from_millis(self.now.wall.0.saturating_sub(agent.since.0));
        let message = format!("agent {id} ({}) has not answered for {}", agent.info.hostname, span(away));
        self.end_agent(id, &Principal::anonymous(), GoneCause::Timeout, &message);
    }

    /// Marks the agent as gone at an operator's request, and reports the agent's tasks as gone. If the agent is still
    /// running, the master refuses the agent, and the agent kills its tasks. No agent can ever use this agent id again.
    pub(crate) fn mark_gone(&mut self, id: &AgentId, principal: &Principal) -> Option<LogIndex> {
        let agent = self.agents.get(id)?;
        if agent.state == AgentState::Gone {
            return agent.written;
        }
        let message = format!("agent {id} ({}) was marked gone by an operator", agent.info.hostname);
        self.end_agent(id, principal, GoneCause::Operator, &message)
    }

    fn end_agent(&mut self, id: &AgentId, principal: &Principal, cause: GoneCause, message: &str) -> Option<LogIndex> {
        let agent = self.agents.get(id)?;
        let was = CountedAs::of(agent);
        let link = agent.link;
        let wall = self.now.wall;
        let written = self.out.append(principal, cause.fact(id, wall));
        self.last_removal = Some(written);
        if let Some(link) = link {
            let refused = ToAgent::Refused { reason: RefusedReason::Gone, message: message.to_owned() };
            self.out.send_agent(Some(written), link, refused);
            self.out.push(Some(written), Body::CloseLink(link));
        }
        self.agents.set_gone(id, wall, principal, cause);
        if let Some(agent) = self.agents.change(id) {
            agent.written = Some(written);
            agent.kills.clear();
            self.timers.cancel(agent.drain_timer.take());
        }
        self.detach(id, was);
        let lost = |task| {
            TaskStatus::new(task, cause.task_state(), Source::Master, wall).because(cause.reason(), message.to_owned())
        };
        self.report_agent_lost(id, message, lost);
        Some(written)
    }

    /// Forgets the agents that have been gone for longer than `gone_agents_age`. If too many gone agents
    /// remain, this also forgets the oldest. An agent stays in the table until the terminal updates of all
    /// its tasks are acknowledged.
    pub(crate) fn forget_gone(&mut self) {
        let age = u64::try_from(self.config.gone_agents_age.as_millis()).unwrap_or(u64::MAX);
        let excess = self.agents.gone.len().saturating_sub(self.config.gone_agents_max);
        let oldest = self.agents.gone.iter().enumerate();
        let past =
            oldest.take_while(|(index, (since, _))| *index < excess || self.now.wall.0.saturating_sub(since.0) >= age);
        let idle =
            past.map(|(_, (_, id))| id).filter(|id| self.agents.get(id).is_some_and(|agent| agent.tasks.is_empty()));
        let forgotten: Vec<AgentId> = idle.cloned().collect();
        for id in forgotten {
            let written = self.out.append(&Principal::anonymous(), Fact::AgentForgotten { agent: id.clone() });
            self.last_removal = Some(written);
            self.forget_refusals(&id);
            self.agents.remove(&id);
            self.frameworks.forget_agent(&id);
            self.remember_forgotten_agent(&id);
            self.out.push(Some(written), Body::Changed(Change::AgentRemoved(id)));
        }
    }
}
