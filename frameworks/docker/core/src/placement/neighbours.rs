//! Finds the agents that an affinity names. Affinities only see their owner's containers.

use crate::{
    Container, Image, Pool,
    conditions::{Condition, Pattern},
};
use proto_types::AgentId;
use std::collections::{BTreeMap, BTreeSet};

/// The key of affinities to names and ids.
const CONTAINER: &str = "container";

/// No condition can name a longer value exactly, so these are left out.
const VALUE_BYTES_MAX: usize = 1024;

/// The number of containers on each agent, by owner, label and value. Labels and values are in lower case.
#[derive(Debug, Default)]
pub(crate) struct Neighbours(BTreeMap<(String, String, String), BTreeMap<AgentId, usize>>);

impl Neighbours {
    pub(crate) fn index(&mut self, container: &Container, is_added: bool) {
        let short_id = container.id.get(..12).unwrap_or_default();
        let names = [container.name.as_str(), &container.id, short_id].into_iter().filter(|name| !name.is_empty());
        let labels = container.labels.iter().map(|(label, value)| (label.as_str(), value.as_str()));
        let labels = labels.filter(|(label, value)| *label != CONTAINER && value.len() <= VALUE_BYTES_MAX);
        for (label, value) in names.map(|name| (CONTAINER, name)).chain(labels) {
            let key = (container.owner.clone(), label.to_lowercase(), value.to_lowercase());
            let agents = self.0.entry(key.clone()).or_default();
            let count = agents.entry(container.agent.clone()).or_default();
            *count = if is_added { *count + 1 } else { count.saturating_sub(1) };
            if *count == 0 && agents.remove(&container.agent).is_some() && agents.is_empty() {
                self.0.remove(&key);
            }
        }
    }

    pub(super) fn agent_with_most(&self, owner: &str, label: &str, value: &str) -> Option<&AgentId> {
        let agents = self.0.get(&(owner.to_owned(), label.to_owned(), value.to_lowercase()))?;
        agents.iter().max_by_key(|(_, count)| **count).map(|(agent, _)| agent)
    }

    fn agents(&self, owner: &str, Condition { key, pattern, .. }: &Condition) -> BTreeSet<AgentId> {
        let entry = |value: &str| (owner.to_owned(), key.clone(), value.to_owned());
        if let Pattern::Exact(value) = pattern {
            return self.0.get(&entry(value)).into_iter().flat_map(BTreeMap::keys).cloned().collect();
        }
        let values = self.0.range(entry("")..).take_while(|((user, label, _), _)| user == owner && label == key);
        let matching = values.filter(|((.., value), _)| pattern.matches(value));
        matching.flat_map(|(_, agents)| agents.keys()).cloned().collect()
    }
}

impl Pool {
    /// The agents that have a container or image that matches.
    pub(super) fn agents_matching(&self, owner: &str, affinity: &Condition) -> BTreeSet<AgentId> {
        if affinity.key != "image" {
            return self.containers.neighbours.agents(owner, affinity);
        }
        let nodes =
            self.view.engines().filter(|node| node.images.iter().any(|image| is_named(image, &affinity.pattern)));
        nodes.map(|node| node.id.clone()).collect()
    }
}

/// Whether a pattern matches an image's id, or one of its names with or without the tag.
fn is_named(image: &Image, pattern: &Pattern) -> bool {
    let digits = image.id.trim_start_matches("sha256:");
    let names = image.names.iter().flat_map(|name| [name.as_str(), name.rsplit_once(':').map_or("", |(name, _)| name)]);
    let ids = [image.id.as_str(), digits, digits.get(..12).unwrap_or(digits)];
    ids.into_iter().chain(names).any(|name| pattern.matches(name))
}
