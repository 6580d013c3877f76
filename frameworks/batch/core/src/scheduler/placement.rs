//! Whether and where the tasks of one element fit.

use batch_api::{
    Spec,
    slurm::{GpuSpread, Memory, hostlist},
    spec::NodeConstraint,
};
use proto_types::{AgentInfo, ResourceName, Scalar, resources::Quantities};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// MiB per cpu for [`Memory::Share`] and [`Memory::All`] while a master of an earlier release hides the agents' sizes.
const MEM_PER_CPU_UNKNOWN: u64 = 512;

/// What one element needs.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Needs<'a> {
    /// What each task needs.
    amounts: Quantities,
    /// What it needs once on each agent.
    fixed: Quantities,
    /// How its memory is determined. None unless it follows Slurm's conventions.
    memory: Option<Memory>,
    /// The most agents, if `nodes` is only the least.
    nodes_max: Option<u32>,
    /// How many tasks, or GPUs if `spreads_gpus`.
    pub(crate) tasks: u32,
    /// Whether single GPUs are placed instead of tasks. Each agent then has one task.
    pub(crate) spreads_gpus: bool,
    /// On how many agents; none: as few as will do.
    pub(crate) nodes: Option<u32>,
    /// How many of them may share an agent.
    pub(crate) per_node: u32,
    /// Whether nothing else may be on its agents.
    pub(crate) exclusive: bool,
    /// Whether its tasks need a port on each agent, by which they are started from elsewhere.
    pub(crate) needs_port: bool,
    pub(crate) constraints: &'a [NodeConstraint],
    required_hosts: Option<&'a BTreeSet<String>>,
    tasks_by_host: Option<&'a BTreeMap<String, u32>>,
    /// Conditions of which all its agents must meet the same one.
    matching: &'a [NodeConstraint],
    /// Conditions that so many of its agents must meet.
    counted: &'a [(NodeConstraint, u32)],
}

/// Everything that decides whether an element fits. If one element does not fit, no other of the same shape does.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shape {
    amounts: [u64; 4],
    gres: BTreeMap<String, u64>,
    layout: (u32, Option<u32>, Option<u32>, bool, bool),
    time_limit_seconds: Option<u64>,
    constraints: Vec<NodeConstraint>,
    slurm: Option<(Memory, u32, Option<u32>)>,
    gpu_spread: Option<GpuSpread>,
    required_hosts: BTreeSet<String>,
    tasks_by_host: BTreeMap<String, u32>,
    matching: Vec<NodeConstraint>,
    counted: Vec<(NodeConstraint, u32)>,
    partition: Option<String>,
    reservation: Option<String>,
    /// What pilots look at: whether it is a container, its Unix user, and the owner of that id.
    runs_as: (bool, Option<String>, Option<String>),
}

impl Shape {
    /// The shape of a job's elements.
    pub(crate) fn of(spec: &Spec) -> Self {
        Self {
            amounts: [spec.cpus, spec.mem, spec.disk, spec.gpus].map(f64::to_bits),
            gres: spec.gres.clone(),
            partition: spec.partition().map(str::to_owned),
            reservation: spec.reservation().map(str::to_owned),
            runs_as: (spec.docker.is_some(), spec.run_as.clone(), spec.id_owner.clone()),
            layout: (spec.tasks(), spec.nodes, spec.tasks_per_node, spec.exclusive, spec.has_launcher()),
            time_limit_seconds: spec.time_limit_seconds,
            constraints: spec.constraints.clone(),
            slurm: spec.slurm.as_ref().map(|slurm| (slurm.memory, slurm.gpus_per_node, slurm.nodes_max)),
            gpu_spread: spec.gpu_spread(),
            required_hosts: spec.slurm.as_ref().map(|slurm| slurm.required_hosts.clone()).unwrap_or_default(),
            tasks_by_host: spec.slurm.as_ref().map(|slurm| slurm.tasks_by_host.clone()).unwrap_or_default(),
            matching: spec.slurm.as_ref().map(|slurm| slurm.matching.clone()).unwrap_or_default(),
            counted: spec.slurm.as_ref().map(|slurm| slurm.counted.clone()).unwrap_or_default(),
        }
    }
}

/// What an agent has for an element.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NodeResources<'a> {
    pub(crate) info: &'a AgentInfo,
    pub(crate) free: &'a Quantities,
    pub(crate) is_whole: bool,
}

impl<'a> Needs<'a> {
    /// What an element of this job needs.
    pub(crate) fn of(spec: &'a Spec) -> Self {
        let (each, once) = spec.needs();
        Self {
            amounts: each.quantities(),
            fixed: once.quantities(),
            memory: spec.slurm.as_ref().map(|slurm| slurm.memory),
            nodes_max: spec.slurm.as_ref().and_then(|slurm| slurm.nodes_max),
            tasks: spec.pieces(),
            spreads_gpus: spec.gpu_spread().is_some(),
            nodes: spec.nodes,
            per_node: spec.tasks_per_node.unwrap_or(u32::MAX),
            exclusive: spec.exclusive,
            needs_port: spec.has_launcher(),
            constraints: &spec.constraints,
            required_hosts: spec.slurm.as_ref().map(|slurm| &slurm.required_hosts).filter(|hosts| !hosts.is_empty()),
            tasks_by_host: spec.slurm.as_ref().map(|slurm| &slurm.tasks_by_host).filter(|counts| !counts.is_empty()),
            matching: spec.slurm.as_ref().map(|slurm| slurm.matching.as_slice()).unwrap_or_default(),
            counted: spec.slurm.as_ref().map(|slurm| slurm.counted.as_slice()).unwrap_or_default(),
        }
    }

    /// How many of the tasks fit there.
    pub(crate) fn fits(&self, room: &NodeResources<'_>) -> u32 {
        let is_admitted = self.constraints.iter().all(|constraint| constraint.admits(room.info));
        let (each, fixed) = self.parts_on(room.info);
        if !is_admitted || (self.exclusive && !room.is_whole) || !fixed.fits_in(room.free) {
            return 0;
        }
        let left = room.free.minus(&fixed);
        let fit = each.iter().map(|(name, amount)| left.get(name).milli() / amount.milli().max(1)).min();
        let most = self.tasks.min(self.per_node);
        u32::try_from(fit.unwrap_or_default()).unwrap_or(u32::MAX).min(most)
    }

    /// How many of the tasks fit on an agent that runs nothing.
    pub(crate) fn fits_empty(&self, info: &AgentInfo) -> u32 {
        self.fits(&NodeResources { info, free: &info.resources.quantities(), is_whole: true })
    }

    /// Whether the tasks need the same in total, on any number of agents.
    pub(crate) fn is_divisible(&self) -> bool {
        self.nodes.is_none() && !self.exclusive && self.fixed.is_empty() && self.memory != Some(Memory::All)
    }

    /// Whether only certain combinations of agents will do.
    pub(crate) const fn combines_agents(&self) -> bool {
        self.required_hosts.is_some()
            || self.tasks_by_host.is_some()
            || !self.matching.is_empty()
            || !self.counted.is_empty()
    }

    /// The same needs on as many of so many agents as it may use.
    pub(crate) fn widened(&self, agents: u32) -> Self {
        let most = self.nodes_max.or(self.nodes).unwrap_or(u32::MAX).min(self.tasks).min(agents);
        let may_widen = !self.spreads_gpus && most > self.nodes.unwrap_or(1);
        Self { nodes: if may_widen { Some(most) } else { self.nodes }, ..self.clone() }
    }

    /// What each task needs on an agent, and what all of them need once.
    fn parts_on(&self, agent: &AgentInfo) -> (Quantities, Quantities) {
        let mut each = self.amounts.clone();
        let mut fixed = self.fixed.clone();
        let total = |name| agent.resources.scalar(&name);
        match self.memory {
            Some(Memory::All) if !agent.resources.is_empty() => fixed.set(&ResourceName::Mem, total(ResourceName::Mem)),
            Some(Memory::Share | Memory::All) => {
                let per_cpu = total(ResourceName::Mem).milli().checked_div(total(ResourceName::Cpus).milli());
                for part in [&mut each, &mut fixed] {
                    let milli =
                        per_cpu.unwrap_or(MEM_PER_CPU_UNKNOWN).saturating_mul(part.get(&ResourceName::Cpus).milli());
                    part.set(&ResourceName::Mem, Scalar::from_milli(milli));
                }
            }
            Some(Memory::PerTask | Memory::PerNode(_)) | None => {}
        }
        (each, fixed)
    }

    /// What so many tasks need on an agent.
    pub(crate) fn amounts_on(&self, agent: &AgentInfo, tasks: u32) -> Quantities {
        let (each, mut all) = self.parts_on(agent);
        let times = |amount: Scalar| Scalar::from_milli(amount.milli().saturating_mul(u64::from(tasks)));
        all.join(&each.iter().map(|(name, amount)| (name.clone(), times(*amount))).collect());
        all
    }

    /// As [`Self::spread`], and with all required hosts. `fits` has one entry for each of `agents`, with its position.
    pub(crate) fn place<'b>(
        &self,
        fits: &[(usize, u32)],
        agents: impl Iterator<Item = &'b AgentInfo>,
    ) -> Option<Vec<(usize, u32)>> {
        let agents: Vec<&AgentInfo> = agents.collect();
        let has_required = self.required_hosts.is_some() || !self.counted.is_empty();
        let among = |fits: &[(usize, u32)]| match (self.tasks_by_host, self.nodes.filter(|_| has_required)) {
            (Some(counts), _) => as_listed(counts, fits, &agents),
            (None, Some(nodes)) => self.spread_with(nodes, fits, &agents),
            (None, None) => self.spread(fits),
        };
        let with = |feature: &NodeConstraint| {
            let admitted = |(at, count): &(usize, u32)| (*at, if feature.admits(agents[*at]) { *count } else { 0 });
            among(&fits.iter().map(admitted).collect::<Vec<_>>())
        };
        let mut places = if self.matching.is_empty() { among(fits) } else { self.matching.iter().find_map(with) }?;
        if self.memory.is_some() {
            // Slurm orders a job's nodes by name, with n2 before n10.
            places.sort_by_key(|(index, _)| (agents[*index].hostname.len(), &agents[*index].hostname));
        }
        Some(places)
    }

    /// Over the required hosts, agents with the counted features, and as few others as will do, on at least so many agents.
    fn spread_with(&self, nodes: u32, fits: &[(usize, u32)], agents: &[&AgentInfo]) -> Option<Vec<(usize, u32)>> {
        let mut others: Vec<(usize, u32)> = fits.iter().copied().filter(|(_, count)| *count > 0).collect();
        others.sort_by_key(|(_, count)| Reverse(*count));
        let mut chosen: Vec<(usize, u32)> = Vec::new();
        for name in self.required_hosts.into_iter().flatten() {
            let found = others.iter().position(|(at, _)| hostlist::matches_host(name, &agents[*at].hostname))?;
            chosen.push(others.remove(found));
        }
        let features = |at: usize| self.counted.iter().filter(|(feature, _)| feature.admits(agents[at])).count();
        for (feature, least) in self.counted {
            for _ in chosen.iter().filter(|(at, _)| feature.admits(agents[*at])).count()..*least as usize {
                // An agent with several of the features counts for all of them.
                let suitable = (0..others.len()).filter(|one| feature.admits(agents[others[*one].0]));
                let best = suitable.min_by_key(|one| Reverse(features(others[*one].0)))?;
                chosen.push(others.remove(best));
            }
        }
        let least = chosen.len().max(nodes as usize);
        chosen.extend(others);
        let mut counts = least..=(self.nodes_max.unwrap_or(nodes) as usize).min(chosen.len());
        counts.find_map(|count| self.spread_over(count, &chosen[..count]))
    }

    /// On which agents how many tasks are put, given how many fit there; none: not all of them have a place. Of agents that
    /// would do alone, the first is taken.
    fn spread(&self, fits: &[(usize, u32)]) -> Option<Vec<(usize, u32)>> {
        let Some(nodes) = self.nodes else { return self.spread_least(fits) };
        let wider = |most: u32| {
            self.spread_least(fits).filter(|spread| (nodes as usize..=most as usize).contains(&spread.len()))
        };
        self.spread_over(nodes as usize, fits).or_else(|| wider(self.nodes_max?))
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
        let mut left = self.tasks;
        let mut spread = Vec::new();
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

/// Whether nothing runs on the agent. GPUs do not tell, because they may be reserved for another role.
pub(crate) fn is_whole(agent: &AgentInfo, free: &Quantities) -> bool {
    [ResourceName::Cpus, ResourceName::Mem].iter().all(|name| free.get(name) >= agent.resources.scalar(name))
}

/// So many tasks on each named host. None if one has no room for them, or is named twice.
fn as_listed(
    counts: &BTreeMap<String, u32>,
    fits: &[(usize, u32)],
    agents: &[&AgentInfo],
) -> Option<Vec<(usize, u32)>> {
    let mut places = BTreeMap::new();
    for (name, count) in counts {
        let (at, _) =
            fits.iter().find(|(at, fit)| fit >= count && hostlist::matches_host(name, &agents[*at].hostname))?;
        places.insert(*at, *count);
    }
    (places.len() == counts.len()).then(|| places.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::Resources;

    fn spec(text: &str) -> Spec {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn as_many_fit_as_the_scarcest_resource_allows() {
        let free = "cpus:4;mem:2000".parse::<Resources>().unwrap().quantities();
        let info = AgentInfo::default();
        let fits =
            |text: &str, is_whole| Needs::of(&spec(text)).fits(&NodeResources { info: &info, free: &free, is_whole });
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
            Needs::of(&spec(text)).spread(&fits)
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
