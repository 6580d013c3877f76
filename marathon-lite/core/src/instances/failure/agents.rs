//! Remembers the agents on which a release has failed, so that its next instances try other agents first.

use crate::{
    app::Timestamp,
    instances::{Instance, TaskFailure},
};
use imbl::OrdMap;
use proto_types::{AgentId, TaskState};
use std::time::Duration;

/// A release remembers this many agents. The one with the oldest failure is forgotten first.
const AGENTS_MAX: usize = 32;

/// The agents on which instances of one release have failed before they had worked. A clone costs nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FailedAgents(pub(crate) OrdMap<AgentId, AgentFailures>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AgentFailures {
    pub(crate) count: u32,
    pub(crate) last_at: Timestamp,
    /// Whether a later instance has begun to serve there. The count stays, because that instance may fail soon too.
    pub(crate) has_recovered: bool,
}

impl FailedAgents {
    /// How often the release has failed on an agent. It is 0 once the release works there again.
    pub(crate) fn failures_on(&self, agent: &AgentId) -> u32 {
        self.0.get(agent).filter(|failures| !failures.has_recovered).map_or(0, |failures| failures.count)
    }

    /// Whether any agent comes last.
    pub(crate) fn has_any(&self) -> bool {
        self.0.values().any(|failures| !failures.has_recovered)
    }

    /// Notes an unexpected end. An instance that has been healthy and has run for `proof` says nothing against its agent.
    pub(super) fn note_end(&mut self, instance: &Instance, end: &TaskFailure, proof: Duration) {
        // The master already keeps work away from a lost or broken agent.
        if matches!(end.state, TaskState::Gone | TaskState::Dropped) {
            return;
        }
        let has_lasted = instance.started_at.is_some_and(|started| end.timestamp.since(started) >= proof);
        if has_lasted && instance.health.iter().all(|check| check.first_success.is_some()) {
            self.0.remove(&instance.agent);
            return;
        }
        let count = self.0.remove(&instance.agent).map_or(1, |before| before.count.saturating_add(1));
        if self.0.len() >= AGENTS_MAX {
            self.forget_oldest();
        }
        self.0.insert(instance.agent.clone(), AgentFailures { count, last_at: end.timestamp, has_recovered: false });
    }

    /// Whether this instance shows that the release works again on its agent.
    pub(crate) fn is_recovery(&self, instance: &Instance) -> bool {
        let precedes = |failures: &AgentFailures| !failures.has_recovered && failures.last_at <= instance.staged_at;
        instance.serves() && self.0.get(&instance.agent).is_some_and(precedes)
    }

    pub(crate) fn note_recovery(&mut self, agent: &AgentId) {
        if let Some(failures) = self.0.get_mut(agent) {
            failures.has_recovered = true;
        }
    }

    fn forget_oldest(&mut self) {
        let oldest = self.0.iter().min_by_key(|(_, failures)| failures.last_at).map(|(agent, _)| agent.clone());
        if let Some(agent) = oldest {
            self.0.remove(&agent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{app::PathId, instances::CheckHealth};
    use proto_types::TaskId;

    fn agent(number: u64) -> AgentId {
        AgentId::new(format!("a{number}")).unwrap()
    }

    /// An instance that has started at time 0.
    fn instance(agent: AgentId) -> Instance {
        let start = Timestamp::default();
        let instance = Instance::new(TaskId::new("web.1").unwrap(), PathId::root(), agent, "h1".into(), start);
        Instance { started_at: Some(start), ..instance }
    }

    fn end(agents: &mut FailedAgents, instance: &Instance, state: TaskState, second: u64) {
        let end = TaskFailure {
            task: instance.id.clone(),
            state,
            message: String::new(),
            host: instance.host.clone(),
            agent: None,
            timestamp: Timestamp::from_millis(second * 1000),
            version: instance.version,
        };
        agents.note_end(instance, &end, Duration::from_secs(100));
    }

    #[test]
    fn only_an_instance_that_never_worked_counts_against_its_agent() {
        let plain = instance(agent(1));
        let never_healthy = Instance { health: vec![CheckHealth::default()], ..plain.clone() };
        let unstarted = Instance { started_at: None, ..plain.clone() };
        let mut agents = FailedAgents::default();
        for (instance, state, second, failures) in [
            (&plain, TaskState::Gone, 1, 0),
            (&plain, TaskState::Failed, 99, 1),
            (&never_healthy, TaskState::Killed, 500, 2),
            (&unstarted, TaskState::Failed, 500, 3),
            (&plain, TaskState::Failed, 100, 0),
        ] {
            end(&mut agents, instance, state, second);
            assert_eq!(agents.failures_on(&agent(1)), failures, "{state} after {second} s");
        }
    }

    #[test]
    fn the_oldest_failure_is_forgotten_first() {
        let mut agents = FailedAgents::default();
        for number in 0..=AGENTS_MAX as u64 {
            end(&mut agents, &instance(agent(99 - number)), TaskState::Failed, number);
        }
        assert_eq!(agents.0.len(), AGENTS_MAX);
        assert_eq!([agents.failures_on(&agent(99)), agents.failures_on(&agent(98))], [0, 1]);
    }
}
