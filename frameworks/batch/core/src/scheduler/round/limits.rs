//! Checks the limits with what an element would get at its places, which may be more than its least size.

use super::{Round, Search};
use crate::{
    Batch, Job, View,
    scheduler::{counts::Shortage, limits::running_needs, placement::Needs, size::Size},
};
use proto_types::{ResourceName, resources::Quantities};
use std::{collections::BTreeSet, sync::Arc};

/// Nodes of the round, with the number of tasks on each.
type Places = Vec<(usize, u32)>;

impl Batch {
    /// The limit that an element would exceed at these places.
    pub(super) fn excess(
        &self,
        round: &Round,
        job: &Job,
        search: &Search<'_>,
        places: &[(usize, u32)],
    ) -> Option<Shortage> {
        let Search { spec, needs, turn, .. } = *search;
        if needs.tasks == 1 && !spec.memory_depends_on_agents() {
            return None;
        }
        let size = || Size::of_amounts(places.iter().map(|(index, tasks)| round.amounts_at(*index, needs, *tasks)));
        let charges = running_needs(&self.view.policy, &job.user, spec, turn.group.partition.as_deref(), size);
        self.view.counts.shortage(job.id, turn.group.level, &charges)
    }

    /// These places, or others at which the element gets less memory. None: it waits for a limit.
    pub(super) fn within_limits(
        &mut self,
        round: &mut Round,
        job: &Job,
        search: &Search<'_>,
        places: Places,
    ) -> Option<Places> {
        let Some(shortage) = self.excess(round, job, search, &places) else { return Some(places) };
        let key = (search.turn.id, Arc::clone(&search.turn.shape));
        let mut shortage = round.oversized.get(&key).cloned().unwrap_or(shortage);
        if shortage.need.counter.measure.is_memory()
            && !round.oversized.contains_key(&key)
            && let Some(smaller) = round.find_with_least_memory(&self.view, search)
        {
            let Some(other) = self.excess(round, job, search, &smaller) else { return Some(smaller) };
            shortage = other;
            // The job for which a limit is kept may have the same group and shape.
            if shortage.kept_for.is_none() {
                round.oversized.insert(key, shortage.clone());
            }
        }
        self.give_up_reservation(job.id);
        self.claim_against(job, search.turn.group.level, &shortage);
        self.view.counts.oversized.insert(job.id, shortage.need);
        None
    }
}

impl Round {
    /// What so many tasks would get at a node.
    fn amounts_at(&self, index: usize, needs: &Needs<'_>, tasks: u32) -> Quantities {
        if needs.exclusive { self.free[index].clone() } else { needs.amounts_on(&self.nodes[index].info, tasks) }
    }

    /// The places on the agents that give an element the least memory.
    fn find_with_least_memory(&self, view: &View, search: &Search<'_>) -> Option<Places> {
        let needs = search.needs;
        let room = |index: usize| {
            (self.amounts_at(index, needs, 1).get(&ResourceName::Mem), self.usable_fit(view, index, search))
        };
        let rooms: Vec<_> = (0..self.nodes.len()).map(room).collect();
        let sizes: BTreeSet<_> = rooms.iter().filter(|(_, fit)| *fit > 0).map(|(mem, _)| *mem).collect();
        sizes.into_iter().find_map(|most| {
            let fits = rooms.iter().map(|(mem, fit)| if *mem <= most { *fit } else { 0 });
            self.place(needs, &fits.enumerate().collect::<Vec<_>>())
        })
    }
}
