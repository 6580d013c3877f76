//! Finds the best offer for each instance of an app without ranking all offers.
//!
//! Ranks only get worse as instances are placed. So a heap can hold lower bounds, and a candidate whose rank equals the
//! least bound is the best. Candidates that always share a penalty, such as those of one rack, form a class with a heap
//! of its own. A launch then outdates one bound for the class, not one for each of its candidates.

use super::needs::Needs;
use crate::{
    constraints::{AgentView, Penalty},
    launch::{
        offers::{
            batch::Batch,
            offered_resources::{Measure, OfferedResources},
        },
        queue::instance_counts::InstanceCounts,
    },
};
use fixedbitset::FixedBitSet;
use std::{cmp::Reverse, collections::BinaryHeap};

/// How good a candidate is for one more instance. The least rank is the best.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    pub(crate) penalty: Penalty,
    stranger: bool,
    /// Instances of this version on the agent.
    own: u32,
    /// Those of older ones.
    older: u32,
    /// Whether graphics processors lie idle there meanwhile.
    wastes_gpus: bool,
    pub(crate) candidate: usize,
}

/// The candidates that may take instances of one app.
pub(crate) struct Ranking {
    /// The candidates that are in no class yet.
    unranked: Unranked,
    classes: Vec<Class>,
    /// A lower bound for each class, with the position of the class.
    bounds: BinaryHeap<Reverse<(Rank, usize)>>,
}

struct Class {
    unranked: Unranked,
    /// A lower bound of [`Rank::in_class`] for each of the other candidates.
    bounds: BinaryHeap<Reverse<Rank>>,
}

/// Candidates that were not looked at: those that waste no GPUs, and those that do.
struct Unranked([FixedBitSet; 2]);

impl Rank {
    /// The rank of a candidate, or none if the instance cannot go there.
    pub(crate) fn of(
        candidates: &[OfferedResources],
        index: usize,
        needs: &Needs,
        tally: &InstanceCounts,
    ) -> Option<Self> {
        let candidate = &candidates[index];
        if !candidate.fits(needs) {
            return None;
        }
        let verdict = tally.rules.evaluate(&AgentView::from(&*candidate.offer().agent_info), &tally.placed);
        if verdict.broken.is_some() {
            return None;
        }
        let (own, older) = tally.on_agents.get(&candidate.offer().agent).copied().unwrap_or_default();
        let wastes_gpus = needs.needs_no_gpus && candidate.has_gpus;
        Some(Self { penalty: verdict.penalty, stranger: verdict.stranger, own, older, wastes_gpus, candidate: index })
    }

    /// The rank without the part that all candidates of a class share.
    fn in_class(self) -> Self {
        Self { penalty: Penalty::default(), stranger: false, ..self }
    }
}

impl Ranking {
    pub(crate) fn new(batch: &mut Batch, needs: &Needs, tally: &InstanceCounts) -> Self {
        let mut candidates = batch.filter_candidates(needs, tally).passed;
        if needs.reservation {
            // A reservation is made only of offers with which nothing else is done.
            candidates &= batch.column(Measure::Untouched).at_least(1);
        }
        let unranked = if needs.needs_no_gpus {
            [split_off(&mut candidates, &batch.column(Measure::WithoutGpus).at_least(1)), candidates]
        } else {
            [candidates, FixedBitSet::new()]
        };
        Self { unranked: Unranked(unranked), classes: Vec::new(), bounds: BinaryHeap::new() }
    }

    /// The best candidate for the next instance, or none if it fits nowhere.
    pub(crate) fn best(&mut self, batch: &mut Batch, needs: &Needs, tally: &InstanceCounts) -> Option<Rank> {
        loop {
            if let Some(bound) = self.unranked.bound_below(self.bounds.peek().map(|Reverse((bound, _))| bound)) {
                let alike = batch.alike(&tally.rules, bound.candidate);
                let unranked = Unranked(self.unranked.0.each_mut().map(|candidates| split_off(candidates, &alike)));
                self.bounds.push(Reverse((bound, self.classes.len())));
                self.classes.push(Class { unranked, bounds: BinaryHeap::new() });
            }
            let Reverse((bound, class)) = self.bounds.pop()?;
            let Some(rank) = self.classes[class].best(batch.candidates(), needs, tally) else { continue };
            self.bounds.push(Reverse((rank, class)));
            if rank <= bound {
                return Some(rank);
            }
        }
    }
}

impl Class {
    fn best(&mut self, candidates: &[OfferedResources], needs: &Needs, tally: &InstanceCounts) -> Option<Rank> {
        loop {
            if let Some(bound) = self.unranked.bound_below(self.bounds.peek().map(|Reverse(bound)| bound)) {
                self.unranked.0[usize::from(bound.wastes_gpus)].remove(bound.candidate);
                self.bounds.push(Reverse(bound));
            }
            let Reverse(bound) = self.bounds.pop()?;
            let Some(rank) = Rank::of(candidates, bound.candidate, needs, tally) else { continue };
            self.bounds.push(Reverse(rank.in_class()));
            if rank.in_class() <= bound {
                return Some(rank);
            }
        }
    }
}

impl Unranked {
    /// The best rank that any of these candidates could have, if it beats `other`.
    fn bound_below(&self, other: Option<&Rank>) -> Option<Rank> {
        let first = |wastes_gpus: bool| {
            Some(Rank { candidate: self.0[usize::from(wastes_gpus)].minimum()?, wastes_gpus, ..Rank::default() })
        };
        first(false).or_else(|| first(true)).filter(|bound| other.is_none_or(|other| bound < other))
    }
}

/// Removes the chosen candidates from `candidates` and returns them.
fn split_off(candidates: &mut FixedBitSet, chosen: &FixedBitSet) -> FixedBitSet {
    let taken = &*candidates & chosen;
    candidates.difference_with(chosen);
    taken
}
