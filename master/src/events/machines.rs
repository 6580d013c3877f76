//! The events of agents and frameworks. That they come back to a new leader is no event.

use super::{OWN_IDS, recorder::event};
use master_core::effect::{AgentState, AgentView, FrameworkView};
use proffer_proto::v1;
use proto_types::{
    AgentId, FrameworkId,
    agent::AdminState,
    subject::{Subject, SubjectKind},
    wording::count,
};
use std::collections::BTreeSet;

const AGENT_STATE: &str = "agent_state";
const FRAMEWORK_STATE: &str = "framework_state";

/// The kinds of these events. The detail `state` says more.
pub(super) const KINDS: [&str; 2] = [AGENT_STATE, FRAMEWORK_STATE];

pub(super) fn agent(id: &AgentId, old: Option<&AgentView>, new: &AgentView) -> Vec<v1::HistoryEvent> {
    let hostname = &new.info.hostname;
    let described = |(state, words, is_failure): (&str, String, bool)| v1::HistoryEvent {
        is_failure,
        details: [("state", state), ("agent_id", id.as_str()), ("hostname", hostname.as_str())]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
        ..event(AGENT_STATE, vec![Subject::agent(id, hostname)], format!("Agent {hostname} ({id}) {words}"))
    };
    let Some(old) = old else {
        // All other agents that a term begins with are from the registry.
        let joined = || ("connected", format!("joined with {}", new.info.resources), false);
        return (new.state == AgentState::Connected).then(joined).map(described).into_iter().collect();
    };
    [state(old, new), admin_state(old, new)].into_iter().flatten().chain(conditions(old, new)).map(described).collect()
}

/// The new state, the words for it, and whether it is a failure.
type Step = Option<(&'static str, String, bool)>;

fn state(old: &AgentView, new: &AgentView) -> Step {
    let tasks = count(old.tasks.into(), "task");
    let (words, is_failure) = match (old.state, new.state) {
        (old, new) if old == new => return None,
        (_, AgentState::Recovered) | (AgentState::Recovered, AgentState::Connected) => return None,
        (_, AgentState::Connected) => ("is connected again".to_owned(), false),
        (_, AgentState::Disconnected) => ("lost its connection to the master".to_owned(), false),
        (AgentState::Recovered, AgentState::Unreachable) => {
            ("is unreachable: it has not come back to the new leader".to_owned(), true)
        }
        (_, AgentState::Unreachable) => (format!("is unreachable with {tasks}"), true),
        (_, AgentState::Gone) => ("was removed permanently".to_owned(), false),
    };
    Some((new.state.name(), words, is_failure))
}

fn admin_state(old: &AgentView, new: &AgentView) -> Step {
    let words = match new.duty {
        _ if old.duty.name() == new.duty.name() || new.state == AgentState::Gone => return None,
        AdminState::Active => "is back in service".to_owned(),
        AdminState::Deactivated => "is deactivated".to_owned(),
        AdminState::Draining(_) => format!("is draining {}", count(new.tasks.into(), "task")),
        AdminState::Drained(_) => "is drained".to_owned(),
    };
    Some((new.duty.name(), words, false))
}

fn conditions(old: &AgentView, new: &AgentView) -> Vec<(&'static str, String, bool)> {
    // The master knows nothing about the machine of an agent that is away.
    if new.state != AgentState::Connected {
        return Vec::new();
    }
    let before = old.condition_kinds();
    let after = new.condition_kinds();
    let begun = new.conditions.iter().filter(|one| !before.contains(&one.kind));
    let begun = begun.map(|one| (one.kind.name(), format!("{}. {}", one.kind.title(), one.message), true));
    let ended = before.difference(&after).map(|kind| match kind {
        proto_types::ConditionKind::DiskFull => ("disk_free", "has free disk space again".to_owned(), false),
        kind => ("condition_ended", format!("no longer has the condition {}", kind.name()), false),
    });
    begun.chain(ended).collect()
}

#[derive(Default)]
pub(super) struct Frameworks {
    /// Those whose scheduler went away in this term.
    away: BTreeSet<FrameworkId>,
}

impl Frameworks {
    pub(super) fn changed(
        &mut self,
        id: &FrameworkId,
        old: Option<&FrameworkView>,
        new: &FrameworkView,
    ) -> Option<v1::HistoryEvent> {
        let was_away = self.away.remove(id);
        let (state, words) = match old {
            Some(old) if old.removed => return None,
            Some(_) if new.removed => ("removed", "was removed"),
            None if new.connected => ("added", "was added"),
            Some(_) if new.connected && was_away => ("connected", "has a scheduler again"),
            Some(old) if old.connected && !new.connected => {
                self.away.insert(id.clone());
                ("away", "lost its scheduler")
            }
            _ => return None,
        };
        let name = &new.info.name;
        let is_once = matches!(state, "added" | "removed");
        let subject = Subject::new(SubjectKind::Framework, id).named(name);
        let summary = format!("Framework {} ({id}) {words}", proffer_client::printable::line(name, 100));
        Some(v1::HistoryEvent {
            id: if is_once { format!("{OWN_IDS}{state}:{}:{id}", new.registered.0) } else { String::new() },
            owner: new.principal.to_string(),
            details: [("state".to_owned(), state.to_owned())].into(),
            ..event(FRAMEWORK_STATE, vec![subject], summary)
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use AgentState::{Connected, Disconnected, Recovered, Unreachable};
    use proto_types::{Principal, Resources, time::Wall};

    /// An agent that `agent:one` has registered.
    pub(in crate::events) fn agent(state: AgentState) -> AgentView {
        AgentView {
            capabilities: Default::default(),
            info: std::sync::Arc::default(),
            state,
            since: Wall(1),
            reservations: Vec::new(),
            volume_details: Default::default(),
            duty: AdminState::Active,
            conditions: Vec::new(),
            conditions_since: Wall(0),
            silent_since: None,
            unavailability: None,
            used: Resources::default(),
            services: Default::default(),
            offered: Resources::default(),
            tasks: 0,
            principal: Principal::new("agent:one").unwrap(),
        }
    }

    #[test]
    fn a_new_leader_records_only_real_changes_of_agents() {
        let states = |old: Option<AgentState>, new| {
            let events = super::agent(&"A1".parse().unwrap(), old.map(agent).as_ref(), &agent(new));
            events.iter().map(|event| event.details["state"].as_str()).collect::<String>()
        };
        assert_eq!(
            [states(None, Recovered), states(None, Unreachable), states(Some(Recovered), Connected)],
            ["", "", ""]
        );
        assert_eq!([states(None, Connected), states(Some(Disconnected), Connected)], ["connected", "connected"]);
        assert_eq!(states(Some(Recovered), Unreachable), "unreachable");
    }
}
