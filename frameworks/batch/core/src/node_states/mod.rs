//! Agents that take no jobs, because an operator says so or their prolog or epilog has failed.
//!
//! The state belongs to the hostname, so an agent that joins with a new id stays out of service. The offers of such an
//! agent are declined on arrival, and no round sees them.

mod explain;
mod prologs;
pub(crate) mod unfit;
mod update;

pub use update::NodeChange;

use crate::{
    Batch, View,
    store::{self, Key},
    tasks::{
        attempts::RankState,
        task_end::{TaskEnd, Verdict},
    },
};
use batch_api::{
    RankId,
    listing::{Node, NodeReason, NodeState},
};
use proto_types::{AgentId, Offer};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// For so long the offers of such an agent are refused. Its return revives them sooner.
const REFUSE: Duration = Duration::from_secs(600);

/// An agent's time out of service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outage {
    /// The id that the agent had at the start.
    agent: String,
    /// Whether its jobs are ended. Otherwise they may finish.
    is_down: bool,
    /// Whether a prolog or an epilog has failed there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_failed: bool,
    reason: NodeReason,
    #[serde(skip)]
    has_jobs: bool,
}

impl View {
    /// Whether jobs may start on the agent with this hostname, as far as this framework decides it.
    #[must_use]
    pub fn is_in_service(&self, host: &str) -> bool {
        !self.outages.contains_key(host)
    }

    /// The hosts that no framework should use. An operator's `DRAIN` only concerns jobs.
    pub(crate) fn broken_hosts(&self) -> impl Iterator<Item = &String> {
        self.outages.iter().filter(|(_, outage)| outage.is_down || outage.has_failed).map(|(host, _)| host)
    }

    pub(crate) fn agents_out_of_service(&self) -> impl Iterator<Item = AgentId> {
        self.outages.values().filter_map(|outage| AgentId::new(&outage.agent).ok())
    }

    /// Adds what this framework knows to the master's description of an agent.
    #[must_use]
    pub fn with_outage(&self, node: Node) -> Node {
        let Some(outage) = self.outages.get(&node.name) else { return node };
        let state = match node.state {
            NodeState::Down => NodeState::Down,
            _ if outage.is_down => NodeState::Down,
            _ if outage.has_jobs => NodeState::Draining,
            NodeState::Draining => NodeState::Draining,
            _ => NodeState::Drained,
        };
        let is_set_down = outage.is_down && node.state != NodeState::Down;
        Node { state, is_set_down, reason: Some(outage.reason.clone()), ..node }
    }
}

impl Batch {
    /// Declines the offer if its agent is out of service, and says whether it did.
    pub(crate) fn decline_out_of_service(&mut self, offer: &Offer) -> bool {
        let is_out = !self.view.is_in_service(&offer.agent_info.hostname);
        if is_out {
            self.decline(vec![offer.id.clone()], REFUSE);
        }
        is_out
    }

    fn put_outage(&mut self, host: &str, outage: Outage) {
        self.outbox.put(&Key::Node(host.to_owned()), store::json(&outage));
        self.view.outages.insert(host.to_owned(), outage);
        self.demands.invalidate();
    }

    /// Gives back the offers of the agents that are out of service.
    fn withdraw_agents(&mut self) {
        for node in self.nodes.take() {
            if self.view.is_in_service(&node.info.hostname) {
                self.nodes.keep(node);
            } else {
                self.decline(node.offers, REFUSE);
            }
        }
        // The first waiting job may have had its reservation there.
        self.needs_revive = true;
    }

    /// Notes which of those agents still have jobs, and ends the jobs on those that are down. Every tick does this, so
    /// that a new leader completes what the last one began.
    pub(crate) fn follow_outages(&mut self) {
        if self.view.outages.is_empty() {
            return;
        }
        let mut busy = BTreeSet::new();
        let mut lost = Vec::new();
        for id in self.attempts.keys() {
            let Some(element) = self.element(*id) else { continue };
            for (rank, place) in (0_u32..).zip(&element.ranks) {
                let Some((host, outage)) = self.view.outages.get_key_value(&place.host) else { continue };
                busy.insert(host.clone());
                if outage.is_down {
                    let why = format!("agent {host} was set down: {}", outage.reason.text);
                    lost.push((RankId { element: *id, attempt: element.attempt, rank }, why));
                }
            }
        }
        let changed = self.view.outages.iter().filter(|(host, outage)| outage.has_jobs != busy.contains(*host));
        for host in changed.map(|(host, _)| host.clone()).collect::<Vec<_>>() {
            self.view.outages.get_mut(&host).into_iter().for_each(|outage| outage.has_jobs = !outage.has_jobs);
        }
        for (id, why) in lost {
            self.end_on_down_node(id, why);
        }
    }

    /// Kills the attempt. Only an agent that does not answer is not waited for.
    fn end_on_down_node(&mut self, id: RankId, why: String) {
        if !self.is_current(id) {
            return;
        }
        let Some(attempt) = self.attempts.get_mut(&id.element) else { return };
        let is_unreachable = matches!(attempt.ranks[id.rank as usize], RankState::Unreachable(_));
        if attempt.killed.is_none() {
            attempt.ends.add_notice(TaskEnd::concluded(Verdict::Lost, why.clone(), self.now.wall.0));
            self.kill(id.element);
        }
        if is_unreachable {
            self.conclude_end(id, Verdict::Lost, why);
        }
    }
}

/// The start of a text, without anything that would begin a line or control a terminal.
pub(crate) fn one_line(text: &str, characters: usize) -> String {
    text.trim().chars().take(characters).map(|one| if one.is_control() { ' ' } else { one }).collect()
}
