//! EASY backfill: reserves agents and a start time for the first blocked job. Other jobs may start earlier only if they
//! do not delay it.

use super::{
    nodes::Node,
    placement::{Needs, NodeResources, is_whole},
};
use proto_types::{AgentId, AgentInfo, resources::Quantities};
use std::{collections::BTreeMap, sync::Arc};

/// What runs without a time limit may never end.
pub(crate) const NEVER: u64 = u64::MAX;

/// Something that runs will be over.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct EndTime {
    /// When at the latest, in milliseconds since 1970.
    pub(crate) at_ms: u64,
    pub(crate) agent: AgentId,
    /// What is free then.
    pub(crate) amounts: Quantities,
}

/// What is kept for a job.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Reservation {
    /// When it can begin at the latest, in milliseconds since 1970, or [`NEVER`].
    pub(crate) at_ms: u64,
    /// The agents that it will need, with what is left of them for others then.
    spare: BTreeMap<AgentId, Quantities>,
    /// Whether these agents are too few, because other frameworks have the rest.
    pub(crate) is_partial: bool,
}

/// What an agent will have.
#[derive(Clone)]
struct FutureNode {
    info: Arc<AgentInfo>,
    free: Quantities,
}

impl Reservation {
    /// What is kept for an element, given what will be over when, the soonest first: agents on which it can start at the earliest, by what is offered and by what runs now.
    /// None: not even when all of that is over.
    pub(crate) fn find(
        needs: &Needs<'_>,
        nodes: &[Node],
        known: &BTreeMap<AgentId, Arc<AgentInfo>>,
        mut coming: impl Iterator<Item = EndTime>,
    ) -> Option<Self> {
        if !could_fit(needs, known) {
            return None;
        }
        let mut now: BTreeMap<AgentId, FutureNode> = nodes
            .iter()
            .map(|node| {
                let future = FutureNode { info: Arc::clone(&node.info), free: node.packing.left().quantities() };
                (node.agent.clone(), future)
            })
            .collect();
        // More ends give more room. So their number is doubled until it is enough, and then narrowed down by halves.
        let mut end_times = Vec::new();
        let mut few = 0;
        let mut place = loop {
            if let Some(found) = place(needs, &after(&now, &end_times)) {
                break found;
            }
            few = end_times.len() + 1;
            for end_time in coming.by_ref().take(few) {
                if let Some(info) = known.get(&end_time.agent) {
                    let nothing = || FutureNode { info: Arc::clone(info), free: Quantities::default() };
                    now.entry(end_time.agent.clone()).or_insert_with(nothing);
                }
                end_times.push(end_time);
            }
            if end_times.len() < few {
                return Self::partial(needs, nodes, known);
            }
        };
        let mut enough = end_times.len();
        while few < enough {
            let half = few.midpoint(enough);
            match self::place(needs, &after(&now, &end_times[..half])) {
                Some(found) => {
                    enough = half;
                    place = found;
                }
                None => few = half + 1,
            }
        }
        let at_ms = enough.checked_sub(1).map_or(0, |last| end_times[last].at_ms);
        Some(Self { at_ms, spare: place, is_partial: false })
    }

    /// Tasks that start together may have to wait for what others have. All agents are noted that would do for some of them,
    /// so that one day there are enough at once; nobody else is kept from using them. None if there would not be enough even if
    /// nobody had anything.
    fn partial(needs: &Needs<'_>, nodes: &[Node], known: &BTreeMap<AgentId, Arc<AgentInfo>>) -> Option<Self> {
        let empty = |info: &Arc<AgentInfo>| FutureNode { info: Arc::clone(info), free: info.resources.quantities() };
        let all = known.iter().map(|(agent, info)| (agent.clone(), empty(info))).collect();
        if needs.tasks == 1 || place(needs, &all).is_none() {
            return None;
        }
        let spare = nodes.iter().filter_map(|node| {
            let free = node.packing.left().quantities();
            let fits = needs.fits(&NodeResources { info: &node.info, free: &free, is_whole: node.is_whole });
            (fits > 0).then(|| (node.agent.clone(), free))
        });
        let spare: BTreeMap<AgentId, Quantities> = spare.collect();
        (!spare.is_empty()).then_some(Self { at_ms: NEVER, spare, is_partial: true })
    }

    /// Whether something that ends then would still run when the job could begin. Of two ends that nobody knows, neither is
    /// the first.
    fn is_outlasted_by(&self, ends_ms: u64) -> bool {
        ends_ms > self.at_ms || ends_ms == NEVER
    }

    /// What others may use of an agent for something that ends then; none: whatever is free.
    pub(crate) fn spare(&self, agent: &AgentId, ends_ms: u64) -> Option<&Quantities> {
        self.spare.get(agent).filter(|_| self.is_outlasted_by(ends_ms))
    }

    /// Whether the job needs this agent.
    pub(crate) fn needs(&self, agent: &AgentId) -> bool {
        self.spare.contains_key(agent)
    }

    /// Something that ends then was put there.
    pub(crate) fn use_up(&mut self, agent: &AgentId, amounts: &Quantities, ends_ms: u64) {
        if self.is_outlasted_by(ends_ms)
            && let Some(spare) = self.spare.get_mut(agent)
        {
            *spare = spare.minus(amounts);
        }
    }
}

/// Whether the agents would have enough room if they were empty. This spares a job that never fits the walk over all releases.
pub(super) fn could_fit(needs: &Needs<'_>, known: &BTreeMap<AgentId, Arc<AgentInfo>>) -> bool {
    let mut missing = needs.tasks;
    known.values().any(|info| {
        let free = info.resources.quantities();
        // Masters of earlier releases don't tell an agent's total resources.
        let fits =
            if free.is_empty() { missing } else { needs.fits(&NodeResources { info, free: &free, is_whole: true }) };
        missing = missing.saturating_sub(fits);
        missing == 0
    })
}

/// The agents when these are over.
fn after(now: &BTreeMap<AgentId, FutureNode>, end_times: &[EndTime]) -> BTreeMap<AgentId, FutureNode> {
    let mut then = now.clone();
    for EndTime { agent, amounts, .. } in end_times {
        if let Some(future) = then.get_mut(agent) {
            amounts.iter().for_each(|(name, amount)| future.free.set(name, future.free.get(name) + *amount));
        }
    }
    then
}

/// The agents on which an element has its place, with what is left of them; none: there is none.
fn place(needs: &Needs<'_>, agents: &BTreeMap<AgentId, FutureNode>) -> Option<BTreeMap<AgentId, Quantities>> {
    let fits: Vec<(usize, u32)> = agents
        .values()
        .map(|one| {
            needs.fits(&NodeResources { info: &one.info, free: &one.free, is_whole: is_whole(&one.info, &one.free) })
        })
        .enumerate()
        .collect();
    let spread: BTreeMap<usize, u32> = needs.place(&fits, agents.values().map(|one| &*one.info))?.into_iter().collect();
    let left = agents.iter().enumerate().filter_map(|(index, (agent, one))| {
        let count = *spread.get(&index)?;
        let left =
            if needs.exclusive { Quantities::default() } else { one.free.minus(&needs.amounts_on(&one.info, count)) };
        Some((agent.clone(), left))
    });
    Some(left.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scheduler::nodes::{Nodes, tests::offer};
    use batch_api::Spec;
    use proto_types::{Resources, time::Monotonic};

    fn amounts(text: &str) -> Quantities {
        text.parse::<Resources>().unwrap().quantities()
    }

    fn end_time(at_ms: u64, agent: &str, text: &str) -> EndTime {
        EndTime { at_ms, agent: AgentId::new(agent).unwrap(), amounts: amounts(text) }
    }

    /// Two agents of four processors, of which the first has one free and the second three.
    fn find(spec: &str, mut end_times: Vec<EndTime>) -> Option<Reservation> {
        end_times.sort_by_key(|end_time| end_time.at_ms);
        let mut nodes = Nodes::default();
        nodes.add(&offer("1", "a", "cpus:4", "cpus:1"), Monotonic::default());
        nodes.add(&offer("2", "b", "cpus:4", "cpus:3"), Monotonic::default());
        let nodes = nodes.take();
        let known = nodes.iter().map(|node| (node.agent.clone(), Arc::clone(&node.info))).collect();
        let spec: Spec = serde_json::from_str(spec).unwrap();
        Reservation::find(&Needs::of(&spec), &nodes, &known, end_times.into_iter())
    }

    #[test]
    fn a_job_waits_for_the_first_agent_that_will_do() {
        let end_times = vec![end_time(50, "a", "cpus:3"), end_time(20, "b", "cpus:1"), end_time(10, "a", "cpus:1")];
        let found = find(r#"{"cpus": 4, "mem": 0}"#, end_times.clone()).unwrap();
        assert_eq!((found.at_ms, found.needs(&AgentId::new("b").unwrap())), (20, true));
        assert!(!found.needs(&AgentId::new("a").unwrap()));
        let gang = find(r#"{"cpus": 1, "mem": 0, "tasks": 6}"#, end_times).unwrap();
        assert_eq!(gang.at_ms, 20);
        assert_eq!(find(r#"{"cpus": 5, "mem": 0}"#, vec![end_time(1, "a", "cpus:3")]), None);
    }

    #[test]
    fn others_may_use_what_is_spare_or_free_again_in_time() {
        let mut found = find(r#"{"cpus": 3, "mem": 0}"#, vec![end_time(10, "a", "cpus:3")]).unwrap();
        let b = AgentId::new("b").unwrap();
        assert_eq!(found.at_ms, 0, "it could begin at once");
        found.at_ms = 10;
        assert_eq!(found.spare(&b, 10), None);
        assert_eq!(found.spare(&b, 11), Some(&Quantities::default()));
        assert_eq!(found.spare(&AgentId::new("a").unwrap(), NEVER), None);
        found.at_ms = NEVER;
        assert!(found.spare(&b, NEVER).is_some(), "what has no end is in the way of what nobody knows the time of");
    }
}
