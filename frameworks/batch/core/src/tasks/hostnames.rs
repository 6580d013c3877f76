//! The node names of running jobs follow the hostnames of their agents.

use crate::{Batch, Element, Rank};
use batch_api::ElementId;
use proto_types::drain::AgentNotices;
use std::sync::Arc;

impl Batch {
    /// Notes the agents' descriptions. Jobs follow at the next tick, because every agent is described after an election.
    pub(crate) fn note_hostnames(&mut self, all: &AgentNotices) {
        // A new leader gets no offers of agents that its jobs fill.
        let mut unknown = all.notices.iter().filter(|notice| !self.known_agents.contains_key(&notice.agent)).peekable();
        let used = if unknown.peek().is_some() { self.end_times.agents() } else { std::collections::BTreeSet::new() };
        let used = unknown.filter(|notice| used.contains(&notice.agent));
        let used: Vec<_> = used.map(|notice| (notice.agent.clone(), Arc::clone(&notice.agent_info))).collect();
        self.known_agents.extend(used);
        for notice in &all.notices {
            self.hostnames.insert(notice.agent.to_string(), notice.agent_info.hostname.clone());
            if let Some(known) = self.known_agents.get_mut(&notice.agent) {
                *known = Arc::clone(&notice.agent_info);
            } else {
                self.idle_agents.insert(notice.agent.clone(), (self.now.wall.0, Arc::clone(&notice.agent_info)));
            }
        }
    }

    /// Gives running jobs the hostnames that were noted.
    pub(crate) fn follow_hostnames(&mut self) {
        let hostnames = std::mem::take(&mut self.hostnames);
        if hostnames.is_empty() {
            return;
        }
        let new_name = |rank: &Rank| hostnames.get(&rank.agent).filter(|hostname| **hostname != rank.host);
        let is_outdated = |element: &&Element| element.ranks.iter().any(|rank| new_name(rank).is_some());
        let outdated = |id: &ElementId| Some((*id, self.element(*id).filter(is_outdated)?.clone()));
        for (id, mut element) in self.attempts.keys().filter_map(outdated).collect::<Vec<_>>() {
            for rank in &mut element.ranks {
                if let Some(hostname) = new_name(rank) {
                    let former = std::mem::replace(&mut rank.host, hostname.clone());
                    rank.launch_host.get_or_insert(former);
                }
            }
            self.put_element(id, element);
        }
    }
}
