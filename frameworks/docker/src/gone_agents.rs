//! Asks the master about agents that are away. Without a task there, the front would not hear that one is gone.
//! After a restore, the same list shows the agents that the backup lacks.

use crate::{
    driver::Message,
    term::{Term, described_agent},
};
use docker_front_core::{Input, NodeState};
use proffer_proto::v1::AgentState;
use proto_types::AgentId;
use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(5);
/// The master forgets gone agents in the end. But after a restore, it also lacks agents that are about to return.
const UNKNOWN_FOR: Duration = Duration::from_secs(3600);

pub(crate) async fn watch(term: Arc<Term>) {
    let mut unknown = Unknown::default();
    loop {
        Box::pin(ask_master(&term, &mut unknown)).await;
        sleep(INTERVAL).await;
    }
}

async fn ask_master(term: &Term, unknown: &mut Unknown) {
    let view = term.view();
    let away = view.nodes.values().filter(|node| matches!(node.state, NodeState::Away(_)));
    let away: Vec<_> = away.map(|node| &node.id).filter(|id| !view.gone.contains(*id)).collect();
    let mut agents = Vec::new();
    if !away.is_empty() || view.awaits_agents() {
        let Ok(Ok(listed)) = timeout(INTERVAL, term.operator.clone().agents()).await else { return };
        agents = listed;
    }
    let states = agents.iter().map(|agent| (agent.id.as_str(), agent.state())).collect();
    let gone = unknown.gone_among(&away, &states, Instant::now());
    for agent in gone {
        term.inbox().put(Message::Input(Box::new(Input::AgentGone(agent)))).await;
    }
    if view.awaits_agents() {
        let known = agents.iter().filter(|agent| agent.state() != AgentState::Gone);
        let known = known.cloned().filter_map(described_agent).collect();
        term.inbox().put(Message::Input(Box::new(Input::KnownAgents(known)))).await;
    }
}

/// Since when the master has not known each agent that is away.
#[derive(Default)]
struct Unknown(BTreeMap<AgentId, Instant>);

impl Unknown {
    fn gone_among(&mut self, away: &[&AgentId], states: &BTreeMap<&str, AgentState>, now: Instant) -> Vec<AgentId> {
        let before = mem::take(&mut self.0);
        let is_gone = |agent: &&AgentId| match states.get(agent.as_str()) {
            Some(state) => *state == AgentState::Gone,
            None => {
                let since = before.get(*agent).copied().unwrap_or(now);
                self.0.insert((*agent).clone(), since);
                now >= since + UNKNOWN_FOR
            }
        };
        away.iter().copied().filter(is_gone).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_is_gone_when_the_master_has_not_known_it_for_an_hour() {
        let agent = "A1".parse::<AgentId>().unwrap();
        let begin = Instant::now();
        let mut unknown = Unknown::default();
        let mut is_gone = |hours: u32, state: Option<AgentState>| {
            let states = state.map(|state| ("A1", state)).into_iter().collect();
            !unknown.gone_among(&[&agent], &states, begin + UNKNOWN_FOR * hours).is_empty()
        };
        assert!(!is_gone(0, None) && !is_gone(1, Some(AgentState::Unreachable)));
        assert!(!is_gone(5, None), "a backup was just restored");
        assert!(is_gone(6, None) && is_gone(6, Some(AgentState::Gone)));
    }
}
