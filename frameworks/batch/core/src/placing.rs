//! Whether and where the tasks of one element fit.

use crate::{Spec, spec::NodeConstraint};
use proto_types::{AgentInfo, ResourceName, Resources, Scalar, resources::Quantities};
use std::cmp::Reverse;

/// What one element needs.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Demand<'a> {
    /// What each task needs.
    pub(crate) each: Resources,
    /// The same as amounts.
    pub(crate) amounts: Quantities,
    /// How many tasks.
    pub(crate) tasks: u32,
    /// On how many agents; none: as few as will do.
    pub(crate) nodes: Option<u32>,
    /// How many of them may share an agent.
    pub(crate) per_node: u32,
    /// Whether nothing else may be on its agents.
    pub(crate) exclusive: bool,
    /// Whether its tasks need a port on each agent, by which they are started from elsewhere.
    pub(crate) needs_port: bool,
    pub(crate) constraints: &'a [NodeConstraint],
}

/// Everything that decides whether an element fits. If one element does not fit, no other of the same shape does.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shape {
    amounts: [u64; 4],
    layout: (u32, Option<u32>, Option<u32>, bool, bool),
    time_limit_seconds: Option<u64>,
    constraints: Vec<NodeConstraint>,
}

impl Shape {
    /// The shape of a job's elements.
    pub(crate) fn of(spec: &Spec) -> Self {
        Self {
            amounts: [spec.cpus, spec.mem, spec.disk, spec.gpus].map(f64::to_bits),
            layout: (spec.tasks(), spec.nodes, spec.tasks_per_node, spec.exclusive, spec.is_led()),
            time_limit_seconds: spec.time_limit_seconds,
            constraints: spec.constraints.clone(),
        }
    }
}

/// What an agent has for a demand.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Room<'a> {
    pub(crate) info: &'a AgentInfo,
    pub(crate) free: &'a Quantities,
    pub(crate) is_whole: bool,
}

/// Whether this is all that an agent has, as far as tasks compete for it.
pub(crate) fn is_whole(agent: &AgentInfo, free: &Quantities) -> bool {
    [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus]
        .iter()
        .all(|name| free.get(name) >= agent.resources.scalar(name))
}

impl<'a> Demand<'a> {
    /// What an element of this job needs.
    pub(crate) fn of(spec: &'a Spec) -> Self {
        let each = spec.resources();
        Self {
            amounts: each.quantities(),
            each,
            tasks: spec.tasks(),
            nodes: spec.nodes,
            per_node: spec.tasks_per_node.unwrap_or(u32::MAX),
            exclusive: spec.exclusive,
            needs_port: spec.is_led(),
            constraints: &spec.constraints,
        }
    }

    /// How many of the tasks fit there.
    pub(crate) fn fits(&self, room: &Room<'_>) -> u32 {
        let is_admitted = self.constraints.iter().all(|constraint| constraint.admits(room.info));
        if !is_admitted || (self.exclusive && !room.is_whole) {
            return 0;
        }
        let fit = self.amounts.iter().map(|(name, amount)| room.free.get(name).milli() / amount.milli().max(1)).min();
        let most = self.tasks.min(self.per_node);
        u32::try_from(fit.unwrap_or_default()).unwrap_or(u32::MAX).min(most)
    }

    /// What so many tasks need.
    pub(crate) fn amounts_of(&self, tasks: u32) -> Quantities {
        let times = |amount: Scalar| Scalar::from_milli(amount.milli().saturating_mul(u64::from(tasks)));
        self.amounts.iter().map(|(name, amount)| (name.clone(), times(*amount))).collect()
    }

    /// On which agents how many tasks are put, given how many fit there; none: not all of them have a place. Of agents that
    /// would do alone, the first is taken.
    pub(crate) fn spread(&self, fits: &[(usize, u32)]) -> Option<Vec<(usize, u32)>> {
        match self.nodes {
            Some(nodes) => self.spread_over(nodes as usize, fits),
            None => self.spread_least(fits),
        }
    }

    /// Evenly over so many agents, those with the most room.
    fn spread_over(&self, nodes: usize, fits: &[(usize, u32)]) -> Option<Vec<(usize, u32)>> {
        let mut roomiest: Vec<(usize, u32)> = fits.iter().copied().filter(|(_, count)| *count > 0).collect();
        roomiest.sort_by_key(|(index, count)| (Reverse(*count), *index));
        roomiest.truncate(nodes);
        let room: u64 = roomiest.iter().map(|(_, count)| u64::from(*count)).sum();
        if roomiest.len() < nodes || room < u64::from(self.tasks) {
            return None;
        }
        let mut left = self.tasks;
        // Those with the least room take what they can, the others share the rest.
        let mut spread = Vec::with_capacity(nodes);
        for (position, (index, count)) in roomiest.into_iter().enumerate().rev() {
            let sharers = u32::try_from(position + 1).unwrap_or(u32::MAX);
            let share = count.min(left / sharers);
            spread.push((index, share));
            left -= share;
        }
        spread.sort_unstable();
        Some(spread)
    }

    /// On as few agents as will do.
    fn spread_least(&self, fits: &[(usize, u32)]) -> Option<Vec<(usize, u32)>> {
        if let Some((index, _)) = fits.iter().find(|(_, count)| *count >= self.tasks) {
            return Some(vec![(*index, self.tasks)]);
        }
        let mut roomiest = fits.to_vec();
        roomiest.sort_by_key(|(index, count)| (Reverse(*count), *index));
        let (mut left, mut spread) = (self.tasks, Vec::new());
        for (index, count) in roomiest {
            let share = count.min(left);
            if share == 0 {
                break;
            }
            spread.push((index, share));
            left -= share;
        }
        spread.sort_unstable();
        (left == 0).then_some(spread)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(text: &str) -> Spec {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn as_many_fit_as_the_scarcest_resource_allows() {
        let free = "cpus:4;mem:2000".parse::<Resources>().unwrap().quantities();
        let info = AgentInfo::default();
        let fits = |text: &str, is_whole| Demand::of(&spec(text)).fits(&Room { info: &info, free: &free, is_whole });
        assert_eq!(fits(r#"{"tasks": 9, "cpus": 1, "mem": 600}"#, true), 3);
        assert_eq!(fits(r#"{"tasks": 2, "cpus": 1, "mem": 0}"#, true), 2);
        assert_eq!(fits(r#"{"tasks": 9, "cpus": 1, "mem": 0, "tasks_per_node": 1}"#, true), 1);
        assert_eq!(fits(r#"{"gpus": 1}"#, true), 0);
        assert_eq!(fits(r#"{"exclusive": true}"#, false), 0);
        assert_eq!(fits(r#"{"constraints": ["rack=a"]}"#, true), 0);
    }

    #[test]
    fn tasks_are_spread_as_asked() {
        let spread = |text: &str, fits: &[u32]| {
            let fits: Vec<(usize, u32)> = fits.iter().copied().enumerate().collect();
            Demand::of(&spec(text)).spread(&fits)
        };
        assert_eq!(spread(r#"{"tasks": 4}"#, &[2, 4, 9]), Some(vec![(1, 4)]));
        assert_eq!(spread(r#"{"tasks": 4}"#, &[2, 1, 3]), Some(vec![(0, 1), (2, 3)]));
        assert_eq!(spread(r#"{"tasks": 4}"#, &[2, 1]), None);
        assert_eq!(spread(r#"{"tasks": 4, "nodes": 2}"#, &[9, 1, 3]), Some(vec![(0, 2), (2, 2)]));
        assert_eq!(spread(r#"{"tasks": 5, "nodes": 2}"#, &[9, 0, 1]), Some(vec![(0, 4), (2, 1)]));
        assert_eq!(spread(r#"{"nodes": 3}"#, &[9, 9]), None);
        assert_eq!(spread(r#"{"tasks": 7, "nodes": 3}"#, &[9, 9, 9]), Some(vec![(0, 3), (1, 2), (2, 2)]));
    }
}
