//! Asks the master about agents that are away. Without a task there, the front would not hear that one is gone.

use crate::{driver::Message, term::Term};
use docker_front_core::{Input, Node, NodeState};
use proffer_proto::v1::AgentState;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(5);
/// The master forgets gone agents in the end. But after a restore, it also lacks agents that are about to return.
const UNKNOWN_FOR_MS: u64 = 3_600_000;

pub(crate) async fn watch(term: Arc<Term>) {
    loop {
        sleep(INTERVAL).await;
        let view = term.view();
        let away = view.nodes.values().filter(|node| matches!(node.state, NodeState::Away(_)));
        let away: Vec<_> = away.filter(|node| !view.gone.contains(&node.id)).collect();
        if away.is_empty() {
            continue;
        }
        let Ok(Ok(agents)) = timeout(INTERVAL, term.operator.clone().agents()).await else { continue };
        let states: BTreeMap<&str, AgentState> =
            agents.iter().map(|agent| (agent.id.as_str(), agent.state())).collect();
        let is_gone = |node: &&Arc<Node>| match states.get(node.id.as_str()) {
            Some(state) => *state == AgentState::Gone,
            None => framework_durable::now().wall.0 >= node.since.0.saturating_add(UNKNOWN_FOR_MS),
        };
        for node in away.into_iter().filter(is_gone) {
            term.inbox().put(Message::Input(Box::new(Input::AgentGone(node.id.clone())))).await;
        }
    }
}
