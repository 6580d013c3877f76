//! When the resources of running jobs will be free again. The order is kept up to date, so that a reservation only reads
//! as far as it needs to.

use super::{
    backfill::{EndTime, NEVER},
    placement::Needs,
};
use crate::{Batch, Element, Rank};
use batch_api::{ElementId, JobId, Spec};
use proto_types::{AgentId, resources::Quantities, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The master offers free resources within this time, unless another framework has them.
const OFFERED_WITHIN: Duration = Duration::from_secs(5);

/// The ends of running tasks.
#[derive(Debug, Clone, Default)]
pub(crate) struct EndTimes {
    /// The number of an element's tasks on an agent, by their latest end in milliseconds since 1970.
    running: BTreeMap<(u64, AgentId, ElementId), u32>,
    /// The same by agent.
    by_agent: BTreeMap<(AgentId, ElementId), u32>,
    /// Resources of ended tasks that have not been offered yet, with the time of the last end.
    freed: BTreeMap<AgentId, (Monotonic, EndTime)>,
}

/// The keys of an element's tasks, with their numbers of slots. Nothing unless it is active.
///
/// Successors count too, although they share their resources: for a moment, a reservation may then expect too much. If they
/// did not count, it would find nothing between two of them, and its job could wait for the whole array.
fn entries(id: ElementId, spec: &Spec, element: &Element) -> impl Iterator<Item = ((u64, AgentId, ElementId), u32)> {
    let at_ms = element.latest_end_ms(spec).unwrap_or(NEVER);
    let ranks: &[Rank] = if element.is_active() { &element.ranks } else { &[] };
    ranks.iter().filter_map(move |rank| Some(((at_ms, AgentId::new(&rank.agent).ok()?, id), rank.pieces(spec))))
}

impl EndTimes {
    /// Follows the change of an element.
    pub(crate) fn replace(&mut self, id: ElementId, spec: &Spec, before: Option<&Element>, after: &Element) {
        for (key, _) in before.into_iter().flat_map(|before| entries(id, spec, before)) {
            self.running.remove(&key);
            self.by_agent.remove(&(key.1, id));
        }
        for (key, slots) in entries(id, spec, after) {
            *self.by_agent.entry((key.1.clone(), id)).or_default() += slots;
            *self.running.entry(key).or_default() += slots;
        }
    }

    /// The agent's free resources have been offered.
    pub(crate) fn offered(&mut self, agent: &AgentId) {
        self.freed.remove(agent);
    }

    /// The resources of ended tasks that have not been offered yet.
    pub(super) fn freed(&self, agent: &AgentId) -> Option<&Quantities> {
        self.freed.get(agent).map(|(_, end_time)| &end_time.amounts)
    }

    /// Expects another offer with these resources.
    pub(super) fn expect(&mut self, now: Monotonic, room: EndTime) {
        self.freed.insert(room.agent.clone(), (now, room));
    }

    /// The active elements on an agent, each with its number of tasks there.
    pub(super) fn on(&self, agent: &AgentId) -> impl Iterator<Item = (ElementId, u32)> {
        let from = self.by_agent.range((agent.clone(), ElementId { job: JobId(0), index: 0 })..);
        from.take_while(move |((other, _), _)| other == agent).map(|((_, id), slots)| (*id, *slots))
    }

    /// The agents that run something.
    pub(crate) fn agents(&self) -> BTreeSet<&AgentId> {
        self.running.keys().map(|(_, agent, _)| agent).collect()
    }

    /// Stops expecting offers that are overdue.
    pub(crate) fn expire(&mut self, now: Monotonic) {
        self.freed.retain(|_, (since, _)| now < *since + OFFERED_WITHIN);
    }
}

impl Batch {
    /// All resources that will be free again, the earliest first.
    pub(crate) fn end_times(&self) -> impl Iterator<Item = EndTime> {
        let running = self.end_times.running.iter().filter_map(|((at_ms, agent, id), slots)| {
            Some(self.end_time(
                *at_ms,
                agent.clone(),
                &self.element(*id)?.spec_for_attempt(&self.job(id.job)?.spec),
                *slots,
            ))
        });
        self.end_times.freed.values().map(|(_, end_time)| end_time.clone()).chain(running)
    }

    /// Expects offers of the resources of an element that is ending.
    pub(crate) fn free(&mut self, id: ElementId, spec: &Spec, element: &Element) {
        for ((_, agent, _), slots) in entries(id, spec, element) {
            let mut end_time = self.end_time(self.now.wall.0, agent.clone(), spec, slots);
            if let Some((_, earlier)) = self.end_times.freed.get(&agent).filter(|_| !spec.exclusive) {
                end_time.amounts.join(&earlier.amounts);
            }
            self.end_times.freed.insert(agent, (self.now.monotonic, end_time));
        }
    }

    /// What jobs have on an agent, or have just freed there.
    pub(crate) fn used_on(&self, agent: &AgentId) -> Quantities {
        let mut used = self.end_times.freed(agent).cloned().unwrap_or_default();
        for (id, slots) in self.end_times.on(agent) {
            let Some(job) = self.job(id.job) else { continue };
            used.join(&self.end_time(NEVER, agent.clone(), &job.spec_of(id.index), slots).amounts);
        }
        used
    }

    /// What an active element has on each of its agents.
    pub(super) fn held_by(&self, id: ElementId, spec: &Spec, element: &Element) -> Vec<EndTime> {
        let mut slots = BTreeMap::<(u64, AgentId), u32>::new();
        entries(id, spec, element)
            .for_each(|((at_ms, agent, _), count)| *slots.entry((at_ms, agent)).or_default() += count);
        slots.into_iter().map(|((at_ms, agent), count)| self.end_time(at_ms, agent, spec, count)).collect()
    }

    fn end_time(&self, at_ms: u64, agent: AgentId, spec: &Spec, slots: u32) -> EndTime {
        let info = self.known_agents.get(&agent).cloned().unwrap_or_default();
        let mut amounts = Needs::of(spec).amounts_on(&info, slots);
        if spec.exclusive {
            info.resources.quantities().iter().for_each(|(name, total)| amounts.set(name, *total));
        }
        EndTime { at_ms, agent, amounts }
    }
}
