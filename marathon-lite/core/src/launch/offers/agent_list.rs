//! The master's list of agents. Unlike offers, it also shows full agents and those on offer to other frameworks.

use crate::{app::Timestamp, launch::LaunchQueue};
use durable_core::dry_run::FreeResources;
use proto_types::AgentId;
use std::{collections::BTreeMap, time::Duration};

pub(crate) type Agents = BTreeMap<AgentId, FreeResources>;

#[derive(Debug, Clone, Default)]
pub(crate) struct AgentList {
    latest: Option<(Timestamp, Agents)>,
    is_wanted: bool,
}

impl AgentList {
    /// The list if it is recent enough. Otherwise the scheduler will ask the master for it.
    pub(crate) fn get_or_request(&mut self, age_max: Duration, now: Timestamp) -> Option<&Agents> {
        let recent = self.latest.as_ref().filter(|(at, _)| *at <= now && now.since(*at) <= age_max);
        self.is_wanted |= recent.is_none();
        recent.map(|(_, agents)| agents)
    }
}

impl LaunchQueue {
    /// Whether an app has needed a newer list of agents since the last call.
    pub(crate) fn take_agent_list_request(&mut self) -> bool {
        std::mem::take(&mut self.agent_list.is_wanted)
    }

    /// Whether an app has declined an offer because a better agent may have room.
    pub(crate) fn awaits_offer(&self, now: Timestamp) -> bool {
        self.states.values().any(|state| state.awaits_offer && state.may_await_offer(now))
    }

    pub(crate) fn set_agent_list(&mut self, agents: &Agents, now: Timestamp) {
        let latest = (!self.items.is_empty()).then(|| (now, agents.clone()));
        self.agent_list = AgentList { latest, is_wanted: false };
    }
}
