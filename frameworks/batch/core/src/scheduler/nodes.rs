//! The agents whose resources are offered now, or are set aside for a waiting job.

use super::placement::is_whole;
use framework_core::Packing;
use proto_types::{
    AgentId, AgentInfo, Offer, OfferId, ResourceName, Scalar, TaskInfo,
    demand::{KeptRoom, OfferDetails},
    resources::Quantities,
    scheduling::ACCEPT_TASKS_MAX,
    time::Monotonic,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// No task is added to the launches for an agent beyond this size, in bytes, because one message must hold them.
const WEIGHT_MAX: usize = 2 << 20;

/// An agent with what is offered of it.
#[derive(Debug, Clone)]
pub(crate) struct Node {
    pub(crate) agent: AgentId,
    pub(crate) info: Arc<AgentInfo>,
    pub(crate) offers: Vec<OfferId>,
    /// Since when the oldest of the offers is here.
    pub(crate) since: Monotonic,
    /// What is left of them.
    pub(crate) packing: Packing,
    /// Whether nobody uses anything of the agent.
    pub(crate) is_whole: bool,
    /// What is launched there by this round.
    pub(crate) launched: Vec<Arc<TaskInfo>>,
    /// The bytes of that.
    pub(crate) weight: usize,
    /// Whether a gang has it; then nobody else is launched with it.
    pub(crate) is_taken: bool,
    /// Set if the offers are declined. The room then only counts for planning.
    pub(crate) declined: Option<Declined>,
    /// Whether a job of this round starts here as soon as all its offers have arrived.
    pub(crate) is_awaited: bool,
    /// The parts that the master has kept for demands.
    pub(crate) kept: Vec<KeptRoom>,
    /// The kept room that the later jobs of this round must leave.
    pub(crate) protected: Quantities,
    /// If the room is lent: when its tasks must have ended, in milliseconds since 1970.
    pub(crate) deadline_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Declined {
    pub(crate) at: Monotonic,
    /// The room counts as lost unless it is offered again by then.
    pub(crate) expires: Monotonic,
    /// Whether the master has been asked to offer it again.
    pub(crate) is_revived: bool,
}

impl Node {
    pub(crate) fn add_details(&mut self, details: OfferDetails, now_ms: u64) {
        let deadline = details.time_limit.map(|limit| now_ms.saturating_add(limit.as_secs().saturating_mul(1000)));
        self.deadline_ms = self.deadline_ms.into_iter().chain(deadline).min();
        self.kept.extend(details.kept);
    }

    /// What the master has kept here for a demand.
    pub(crate) fn kept_for(&self, demand: &str) -> Quantities {
        let parts = self.kept.iter().filter(|part| part.purpose.demand() == Some(demand));
        parts.fold(Quantities::default(), |sum, part| sum.plus(&part.resources))
    }

    pub(crate) fn has_gpus(&self) -> bool {
        self.info.resources.scalar(&ResourceName::Gpus) > Scalar::ZERO
    }

    /// Whether this round may launch another single task here.
    pub(crate) const fn is_open(&self) -> bool {
        !self.is_taken && self.launched.len() < ACCEPT_TASKS_MAX && self.weight < WEIGHT_MAX
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Nodes(BTreeMap<AgentId, Node>);

impl Nodes {
    pub(crate) fn add(&mut self, offer: &Offer, now: Monotonic) -> &mut Node {
        let fresh = || Node {
            agent: offer.agent.clone(),
            info: Arc::clone(&offer.agent_info),
            offers: Vec::new(),
            since: now,
            packing: Packing::default(),
            is_whole: false,
            launched: Vec::new(),
            weight: 0,
            is_taken: false,
            declined: None,
            is_awaited: false,
            kept: Vec::new(),
            protected: Quantities::default(),
            deadline_ms: None,
        };
        let node = self.0.entry(offer.agent.clone()).or_insert_with(fresh);
        node.info = Arc::clone(&offer.agent_info);
        node.packing.add(offer);
        node.offers.push(offer.id.clone());
        node.is_whole = is_whole(&node.info, &node.packing.left().quantities());
        node
    }

    pub(super) fn has_unlimited_offers(&self, agent: &AgentId) -> bool {
        self.0.get(agent).is_some_and(|node| !node.offers.is_empty() && node.deadline_ms.is_none())
    }

    /// Forgets an agent's lent room, and returns its offers.
    pub(super) fn remove_lent(&mut self, agent: &AgentId) -> Vec<OfferId> {
        let is_lent = self.0.get(agent).is_some_and(|node| node.deadline_ms.is_some());
        is_lent.then(|| self.0.remove(agent)).flatten().map(|node| node.offers).unwrap_or_default()
    }

    /// Forgets an agent's declined room. Returns when it was declined, and its amounts.
    pub(crate) fn remove_declined(&mut self, agent: &AgentId) -> Option<(Monotonic, Quantities)> {
        let at = self.0.get(agent)?.declined?.at;
        Some((at, self.0.remove(agent)?.packing.left().quantities()))
    }

    /// Forgets declined room that was not offered again in time. Returns whether there was any.
    pub(crate) fn expire(&mut self, now: Monotonic) -> bool {
        let before = self.0.len();
        self.0.retain(|_, node| node.declined.is_none_or(|declined| now < declined.expires));
        self.0.len() < before
    }

    /// The agents whose room is set aside.
    pub(crate) fn agents(&self) -> impl Iterator<Item = &AgentId> {
        self.0.keys()
    }

    pub(crate) fn has_offers(&self) -> bool {
        self.0.values().any(|node| !node.offers.is_empty())
    }

    /// Offers that are no more. What else is offered of their agents comes again.
    pub(crate) fn rescind(&mut self, offers: &[OfferId]) -> Vec<OfferId> {
        let offers: BTreeSet<&OfferId> = offers.iter().collect();
        let gone = |node: &Node| node.offers.iter().any(|offer| offers.contains(offer));
        let hit: Vec<AgentId> = self.0.values().filter(|node| gone(node)).map(|node| node.agent.clone()).collect();
        let nodes = hit.iter().filter_map(|agent| self.0.remove(agent));
        nodes.flat_map(|node| node.offers).filter(|offer| !offers.contains(offer)).collect()
    }

    /// Takes all of them out.
    pub(crate) fn take(&mut self) -> Vec<Node> {
        std::mem::take(&mut self.0).into_values().collect()
    }

    /// Keeps one for the next round.
    pub(crate) fn keep(&mut self, node: Node) {
        // Declined room stays protected until its next offer.
        let protected = if node.declined.is_some() { node.protected } else { Quantities::default() };
        let node = Node { is_taken: false, is_awaited: false, protected, ..node };
        self.0.insert(node.agent.clone(), node);
    }

    /// Whether room of this agent is set aside.
    pub(crate) fn has(&self, agent: &AgentId) -> bool {
        self.0.contains_key(agent)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proto_types::{FrameworkId, Role};

    /// An offer of an agent of this name, which has `all`.
    pub(crate) fn offer(id: &str, agent: &str, all: &str, free: &str) -> Offer {
        let resources = all.parse().unwrap();
        let info = AgentInfo { hostname: agent.to_owned(), resources, ..AgentInfo::default() };
        Offer {
            id: OfferId::new(id).unwrap(),
            framework: FrameworkId::new("f").unwrap(),
            role: Role::any(),
            agent: AgentId::new(agent).unwrap(),
            agent_info: Arc::new(info),
            resources: free.parse().unwrap(),
            unavailability: None,
        }
    }

    #[test]
    fn offers_of_an_agent_count_together() {
        let mut nodes = Nodes::default();
        nodes.add(&offer("1", "a", "cpus:4;mem:8", "cpus:1;mem:8"), Monotonic::default());
        assert!(!nodes.0.values().next().unwrap().is_whole);
        nodes.add(&offer("2", "a", "cpus:4;mem:8", "cpus:3"), Monotonic::default());
        nodes.add(&offer("3", "b", "cpus:4;mem:8", "cpus:3"), Monotonic::default());
        assert!(nodes.0.values().next().unwrap().is_whole);
        let others = nodes.rescind(&[OfferId::new("1").unwrap()]);
        assert_eq!(others, [OfferId::new("2").unwrap()]);
        assert_eq!(nodes.take().len(), 1);
        assert!(nodes.is_empty());
    }
}
