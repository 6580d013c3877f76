//! Registers new and returning agents, and handles closed links.

use crate::{
    Body, LinkId, Master,
    agents::Agent,
    effect::{AgentState, LogIndex},
    state::timers::Timer,
};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, KillPolicy, Principal, TaskKey,
    link::{ExecutorMessage, KillCause, RefusedReason, Registration, ToAgent},
    registry::Fact,
    release,
    scheduling::Event,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The average time between the registrations of two agents after a failover. A master needs about this long to
/// register one agent with its tasks. So 10,000 agents register within 2.5 seconds.
const REGISTRATION_PAUSE: Duration = Duration::from_micros(250);

impl Master {
    pub(crate) fn on_register(&mut self, link: LinkId, principal: Principal, registration: Registration) {
        if let Err((reason, message)) = self.may_register(&registration) {
            if reason == RefusedReason::NotLeader {
                self.on_later_epoch(&principal, registration.epoch);
            }
            // An agent kills all its tasks when the master refuses it as gone. So the refusal waits until the log entry
            // that marked the agent as gone is stored.
            let written = registration.id.as_ref().and_then(|id| self.agents.get(id)).and_then(|agent| agent.written);
            self.out.send_agent(written, link, ToAgent::Refused { reason, message });
            self.out.push(written, Body::CloseLink(link));
            return;
        }
        let newest = registration.id.as_ref().and_then(|id| self.agents.get(id)).and_then(|agent| agent.link);
        if newest.is_some_and(|newest| link < newest) {
            // This registration arrived late on an older link, so its list of tasks is outdated.
            self.out.push(None, Body::CloseLink(link));
            return;
        }
        if self.refuse_copy(link, &registration) {
            return;
        }
        let id = registration.id.clone().unwrap_or_else(|| self.ids.agent());
        let state_before = self.agents.get(&id).map(|agent| agent.state);
        let written = self.admit_agent(&id, &principal, Arc::new(registration.info));
        if state_before == Some(AgentState::Recovered) {
            self.count_return();
        }
        self.bind_link(&id, link);
        self.admit_generation(&id, registration.boot.generation);
        if let Some(agent) = self.agents.change(&id) {
            agent.task_format = registration.task_format;
            agent.capabilities = registration.capabilities;
            agent.copies.admit(registration.boot.id);
        }
        let message = ToAgent::Registered {
            id: id.clone(),
            cluster: self.cluster.clone(),
            ping_interval: self.config.ping_interval,
            ping_misses: self.config.ping_misses,
            reconnect_within: self.reconnect_within(),
            past_tasks_max: self.past_tasks_wanted(),
        };
        self.out.send_agent(written, link, message);
        self.on_conditions(&id, registration.conditions);
        self.adopt_lost_frameworks(&principal, &registration.executors, &registration.tasks);
        self.record_reported_frameworks(&id, link, &registration.executors, &registration.tasks);
        self.record_reported_executors(&id, registration.executors);
        self.reconcile_reported_tasks(&id, registration.tasks, state_before == Some(AgentState::Unreachable));
        // Each place has the resources of an ended task, which the master keeps free for the task's replacement. The
        // agent lists the oldest place first. Start with the newest, because the master may have given the resources of
        // older places to other tasks long ago.
        for place in registration.places.into_iter().rev() {
            self.plan(|planner, cluster| planner.keep_reported_place(cluster, &id, place));
        }
        self.plan(|planner, cluster| planner.reserve_agent(cluster, &id));
        self.planner.mark_guarantees_outdated();
        self.resend_kills(&id, link);
        self.resume_drain(&id);
        self.record_reported_volumes(&id, registration.volumes);
        if registration.id.is_none() {
            self.find_lost_volumes(&id, &principal);
        }
        self.wipe_volumes(&id);
        self.schedule_end_of_pilot(&id, &principal);
        self.agents.account(&id);
    }

    /// Returns the time over which the agents should spread their registrations after the next failover, so that they
    /// do not all reach the new leader at once.
    pub(super) fn reconnect_within(&self) -> Duration {
        let agents = u32::try_from(self.agents.iter().len()).unwrap_or(u32::MAX);
        REGISTRATION_PAUSE * agents
    }

    fn may_register(&self, registration: &Registration) -> Result<(), (RefusedReason, String)> {
        if let Some(theirs) = registration.cluster.as_ref().filter(|theirs| **theirs != self.cluster) {
            let message = format!(
                "the master belongs to cluster {}, but the agent belongs to cluster {theirs}; check the master's \
                 address, and whether the masters' registry was moved or wiped",
                self.cluster
            );
            return Err((RefusedReason::WrongCluster, message));
        }
        let theirs = &registration.info.version;
        let own = &self.config.version;
        if release::are_far_apart(theirs, own) {
            let message = format!(
                "the agent has version {theirs}, which is more than one release away from the master's version, {own}. \
                 Its tasks keep running. Upgrade or roll back the agent or the masters, one release at a time"
            );
            return Err((RefusedReason::Invalid, message));
        }
        if self.is_impossible_epoch(registration.epoch) {
            let message = format!(
                "the agent says that it has seen epoch {}, but the cluster is in epoch {}; the agent's work directory is damaged",
                registration.epoch, self.epoch
            );
            return Err((RefusedReason::Invalid, message));
        }
        if self.knows_later_leader(registration) {
            let message = format!(
                "the agent knows a newer state of the cluster than this master (the agent has seen epoch {}, the \
                 master is in epoch {}); the agent can register when a leader starts a later epoch",
                registration.epoch, self.epoch
            );
            return Err((RefusedReason::NotLeader, message));
        }
        // An agent only knows the cluster's id if a master has admitted the agent before. If this master has no record
        // of such an agent, there are two possible causes. Either the record was lost with the registry, or the agent
        // was marked as gone and later forgotten. In the second case, the agent is still gone.
        let gone = |id: &AgentId| match self.agents.get(id) {
            Some(agent) => agent.state == AgentState::Gone,
            None => registration.cluster.is_some() && !self.may_be_lost_agent(id),
        };
        if let Some(id) = registration.id.as_ref().filter(|id| gone(id)) {
            return Err((
                RefusedReason::Gone,
                format!("agent {id} is gone: an operator marked it as gone, or it was unreachable for too long"),
            ));
        }
        if registration.info.resources.as_registered() != registration.info.resources {
            let message = "agent.resources: must not contain dynamic reservations, which only masters make; use the \
                 agent's --resources for static reservations"
                .to_owned();
            return Err((RefusedReason::Invalid, message));
        }
        if registration.info.hostname.is_empty() {
            return Err((RefusedReason::Invalid, "agent.hostname: must not be empty".to_owned()));
        }
        Ok(())
    }

    /// Stores the agent's new or changed description, and marks the agent as connected. Returns the last log entry
    /// about the agent.
    fn admit_agent(
        &mut self,
        id: &AgentId,
        principal: &Principal,
        info: Arc<proto_types::AgentInfo>,
    ) -> Option<LogIndex> {
        let old = self.agents.get(id).map(|agent| (Arc::clone(&agent.info), agent.state));
        let mut written = None;
        // If the agent registers with a verified principal that differs from the stored one, the master stores the new
        // principal. From then on, only that principal may register with this agent id.
        let is_claimed =
            principal.is_verified() && self.agents.get(id).is_some_and(|agent| agent.principal != *principal);
        if is_claimed || old.as_ref().is_none_or(|(old, _)| **old != *info) {
            let fact = Fact::AgentAdmitted { agent: id.clone(), info: Arc::clone(&info) };
            written = Some(self.out.append(principal, fact));
        }
        if old.as_ref().is_some_and(|(_, state)| *state == AgentState::Unreachable) {
            written = Some(self.out.append(principal, Fact::AgentMarkedReachable { agent: id.clone() }));
        }
        match self.agents.get(id) {
            None => {
                let agent = Agent::new(Arc::clone(&info), principal.clone(), AgentState::Recovered, self.now.wall);
                self.agents.insert(id.clone(), agent);
            }
            Some(agent) if agent.counts() => self.roles.subtract_total(&agent.total),
            Some(agent) if agent.state == AgentState::Recovered => self.roles.stop_expecting(&agent.total),
            Some(_) => {}
        }
        let wall = self.now.wall;
        if let Some(agent) = self.agents.change(id) {
            if is_claimed || agent.info != info {
                agent.info = info;
                agent.principal = principal.clone();
                agent.recompute_total();
            }
            self.roles.add_total(&agent.total);
            agent.written = written.or(agent.written);
            if agent.state != AgentState::Connected {
                agent.state = AgentState::Connected;
                agent.since = wall;
            }
            agent.known = true;
            return agent.written;
        }
        written
    }

    /// Binds the agent to its new link. This closes the older link, and rescinds the agent's offers.
    fn bind_link(&mut self, id: &AgentId, link: LinkId) {
        let due = self.now.monotonic + self.config.ping_interval;
        let ping = self.timers.set(due, Timer::Ping(id.clone()));
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "an agent is admitted before it gets a link");
            return;
        };
        self.timers.cancel(agent.liveness.timer.replace(ping));
        agent.liveness.unanswered = 0;
        agent.liveness.silent_since = None;
        let old = agent.link.replace(link).filter(|old| *old != link);
        let offers: Vec<_> = agent.offers.iter().cloned().collect();
        if let Some(old) = old {
            self.agents.unbind(old);
            self.out.push(None, Body::CloseLink(old));
        }
        self.agents.bind(link, id);
        self.rescind(offers);
        self.clear_agent_filters(id);
    }

    fn resend_kills(&mut self, id: &AgentId, link: LinkId) {
        let Some(agent) = self.agents.get(id) else { return };
        let mut kills: BTreeMap<(FrameworkId, KillPolicy, Option<KillCause>), Vec<_>> = BTreeMap::new();
        for (key, policy) in &agent.kills {
            let cause = self.planner.is_reclaimed(key).then_some(KillCause::Reclaim);
            kills.entry((key.framework.clone(), *policy, cause)).or_default().push(key.task.clone());
        }
        for ((framework, policy, cause), tasks) in kills {
            self.out.send_agent(None, link, ToAgent::Kill { framework, tasks, policy, max_grace: None, cause });
        }
    }

    pub(crate) fn on_link_closed(&mut self, link: LinkId) {
        // The link has no agent if its registration was refused, or if the master has closed the link itself.
        let Some(id) = self.agents.unbind(link) else { return };
        self.store_generation(&id);
        // Pings that were unanswered before the link broke count towards the timeout.
        let unanswered = self.agents.get(&id).map_or(0, |agent| agent.liveness.unanswered);
        let window = self.config.ping_interval * self.config.ping_misses.saturating_sub(unanswered);
        let missing = self.timers.set(self.now.monotonic + window, Timer::Missing(id.clone()));
        let wall = self.now.wall;
        let Some(agent) = self.agents.change(&id) else { return };
        agent.link = None;
        agent.state = AgentState::Disconnected;
        agent.since = wall;
        self.timers.cancel(agent.liveness.timer.replace(missing));
        let offers: Vec<_> = agent.offers.iter().cloned().collect();
        self.agents.account(&id);
        self.rescind(offers);
    }

    pub(crate) fn on_executor_message(&mut self, id: &AgentId, message: ExecutorMessage) {
        let event = Event::Message { agent: id.clone(), executor: message.executor, data: message.data };
        self.send_event(&message.framework, None, event);
    }

    pub(crate) fn on_executor_exited(
        &mut self,
        id: &AgentId,
        framework: FrameworkId,
        executor: ExecutorId,
        message: String,
    ) {
        // If a launch for this executor is on its way to the agent, the agent will start the executor again. The
        // executor's resources then stay charged.
        if !self.has_unreported_launch(id, &framework, &executor)
            && let Some(agent) = self.agents.change(id)
            && let Some(held) = agent.executors.remove(&(framework.clone(), executor.clone()))
        {
            self.discharge(id, &framework, &held.role, &held.info.resources);
        }
        let event = Event::Failure { agent: id.clone(), executor: Some(executor), message };
        self.send_event(&framework, None, event);
    }

    /// Whether the framework was removed or was never registered. The master must kill the tasks of such a framework.
    pub(crate) fn is_removed_framework(&self, framework: &FrameworkId) -> bool {
        self.frameworks.get(framework).is_none_or(|framework| framework.removed)
    }

    /// Lists the agent's tasks that have not ended, as far as the master knows.
    pub(crate) fn tasks_of_agent(&self, id: &AgentId) -> Vec<TaskKey> {
        let tasks = self.agents.get(id).map(|agent| &agent.tasks).into_iter().flatten();
        let active = |key: &&TaskKey| self.frameworks.task(key).is_some_and(|task| !task.state().is_terminal());
        tasks.filter(active).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Input};
    use proto_types::{
        AgentInfo, ClusterId, Epoch, Now,
        link::FromAgent,
        time::{Monotonic, Wall},
    };

    /// Registers an agent of this version with a master of version 0.3.1. Returns the master's answer, and whether the
    /// master has written anything to the log.
    fn answer(version: &str) -> (ToAgent, bool) {
        let now = Now { monotonic: Monotonic(Duration::ZERO), wall: Wall(0) };
        let config = Config { version: "0.3.1".to_owned(), ..Config::default() };
        let mut master = Master::recover(config, ClusterId::new("c").unwrap(), Epoch(1), [], now);
        let info = AgentInfo { hostname: "host".to_owned(), version: version.to_owned(), ..AgentInfo::default() };
        let tasks = Vec::new();
        let executors = Vec::new();
        let registration = Registration {
            id: None,
            cluster: None,
            info,
            epoch: Epoch(0),
            tasks,
            executors,
            task_format: 0,
            capabilities: Default::default(),
            places: Vec::new(),
            volumes: Vec::new(),
            conditions: Vec::new(),
            boot: Default::default(),
        };
        let message = FromAgent::Register(Box::new(registration));
        let mut effects = Vec::new();
        master.handle(now, Input::Agent { link: LinkId(1), principal: Principal::anonymous(), message }, &mut effects);
        let stores = effects.iter().any(|effect| matches!(effect.body, Body::Append(..)));
        let sent = effects.into_iter().find_map(|effect| match effect.body {
            Body::ToAgent(_, message) => Some(message),
            _ => None,
        });
        (sent.unwrap(), stores)
    }

    #[test]
    fn only_agents_of_neighbouring_releases_register() {
        for near in ["0.2.0", "0.3.0", "0.4.7"] {
            assert!(matches!(answer(near), (ToAgent::Registered { .. }, true)), "{near}");
        }
        for far in ["0.1.0", "0.5.0"] {
            // An agent ends its tasks only if it is refused as gone.
            let (ToAgent::Refused { reason: RefusedReason::Invalid, message }, false) = answer(far) else {
                panic!("{far}: {:?}", answer(far));
            };
            assert!(message.contains(far) && message.contains("0.3.1"), "{message}");
        }
    }
}
