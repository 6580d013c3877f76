//! Logs the changes of agents and frameworks, because the core does not log.

use master_core::effect::{AgentState, AgentView, FrameworkView};
use proto_types::{AgentId, FrameworkId, agent::AdminState};

pub(crate) fn agent(id: &AgentId, old: Option<&AgentView>, new: &AgentView) {
    if old.map(|old| old.duty.name()).unwrap_or(AdminState::Active.name()) != new.duty.name() {
        let hostname = &new.info.hostname;
        let duty = new.duty.name();
        tracing::info!(agent = %id, %hostname, tasks = new.tasks, "an agent is {duty}");
    }
    if old.is_some_and(|old| old.state == new.state) {
        return;
    }
    let hostname = &new.info.hostname;
    let state = new.state.name();
    match new.state {
        AgentState::Connected => {
            tracing::info!(agent = %id, %hostname, resources = %new.info.resources, "an agent is connected");
        }
        // Each agent there was, at the beginning of a term.
        AgentState::Recovered => {
            tracing::debug!(agent = %id, %hostname, "an agent is known but has not returned yet")
        }
        AgentState::Disconnected => tracing::info!(agent = %id, %hostname, "an agent has disconnected"),
        AgentState::Unreachable | AgentState::Gone if old.is_some_and(|old| old.state == AgentState::Recovered) => {
            let reason = "it has not come back since this master leads, so nobody knows what runs there";
            tracing::warn!(agent = %id, %hostname, "an agent is {state}: {reason}");
        }
        AgentState::Unreachable | AgentState::Gone => {
            // Of one that is gone, all tasks are over.
            let tasks = old.map_or(new.tasks, |old| old.tasks.max(new.tasks));
            tracing::warn!(agent = %id, %hostname, tasks, "an agent is {state}");
        }
    }
}

pub(crate) fn framework(id: &FrameworkId, old: Option<&FrameworkView>, new: &FrameworkView) {
    let name = &new.info.name;
    let (was_removed, was_connected) = old.map_or((false, false), |old| (old.removed, old.connected));
    if new.removed && !was_removed {
        tracing::info!(framework = %id, %name, tasks = new.tasks, "a framework was removed");
    } else if new.connected && !was_connected {
        let incarnation = new.incarnation;
        tracing::info!(framework = %id, %name, incarnation, principal = %new.principal, "a scheduler is connected");
    } else if was_connected && !new.connected && !new.removed {
        tracing::info!(framework = %id, %name, "a scheduler has disconnected");
    }
}
