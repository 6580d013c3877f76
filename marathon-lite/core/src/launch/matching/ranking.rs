//! Finds the best offer for each instance of an app without ranking all offers.
//!
//! Ranks only get worse as instances are placed. So a heap can hold lower bounds, and a candidate whose rank equals the
//! least bound is the best. Candidates that always share a penalty, such as those of one rack, form a class with a heap
//! of its own. A launch then outdates one bound for the class, not one for each of its candidates.
//!
//! With `binpack`, a launch improves the rank of its own candidate. That candidate has the least bound already, so it is
//! looked at first anyway. A strategy's scores have no useful bound, so an app with a strategy ranks all its candidates.

use super::needs::Needs;
use crate::{
    constraints::{AgentView, Penalty},
    launch::{
        offers::{batch::Batch, kept::OwnRoom, offered_resources::Measure},
        queue::instance_counts::InstanceCounts,
    },
};
use fixedbitset::FixedBitSet;
use framework_core::placement::{self, Score, Strategy};
use std::{cmp::Reverse, collections::BinaryHeap};

/// How good a candidate is for one more instance. The least rank is the best.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    /// See [`InstanceCounts::attempts_on`].
    pub(crate) attempts: u32,
    pub(crate) penalty: Penalty,
    stranger: bool,
    /// Whether the agent has GPUs that the app does not use.
    pub(crate) wastes_gpus: bool,
    /// Instances of this version on the agent.
    pub(crate) own: u32,
    /// Whether the instance would leave no whole agent for large tasks.
    breaks_last_whole: bool,
    /// Instances of older versions on the agent.
    older: u32,
    score: Score,
    pub(crate) candidate: usize,
}

/// How an app chooses among candidates that its constraints rank equally.
pub(crate) enum Choice {
    Default { avoids_last_whole: bool },
    Strategy(placement::Ranking),
}

/// The candidates that may take instances of one app.
pub(crate) struct Ranking {
    pub(crate) choice: Choice,
    /// The candidate that took the previous instance.
    previous: Option<usize>,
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
        batch: &Batch,
        index: usize,
        needs: &Needs,
        tally: &InstanceCounts,
        choice: &Choice,
    ) -> Option<Self> {
        let candidate = &batch.candidates()[index];
        if !candidate.fits(needs) || !needs.is_for(&candidate.offer().agent, tally) {
            return None;
        }
        let verdict = tally.rules.evaluate(&AgentView::from(&*candidate.offer().agent_info), &tally.placed);
        if verdict.broken.is_some() {
            return None;
        }
        let spreads = needs.strategy.is_none_or(|strategy| strategy == Strategy::Spread);
        let (own, older) =
            tally.on_agents.get(&candidate.offer().agent).filter(|_| spreads).copied().unwrap_or_default();
        let (breaks_last_whole, score) = match choice {
            Choice::Default { avoids_last_whole } => {
                (*avoids_last_whole && batch.is_last_whole(index), Score::default())
            }
            Choice::Strategy(scores) => (false, scores.score(index)?),
        };
        let wastes_gpus = needs.needs_no_gpus && candidate.has_gpus;
        Some(Self {
            attempts: tally.attempts_on(&candidate.offer().agent),
            penalty: verdict.penalty,
            stranger: verdict.stranger,
            own,
            breaks_last_whole,
            older,
            wastes_gpus,
            score,
            candidate: index,
        })
    }

    /// Whether this is at least as good by the release's failures, the app's constraints, GPUs and its spread.
    fn is_as_good_as(&self, other: &Self) -> bool {
        let key = |rank: &Self| (rank.attempts, rank.penalty, rank.stranger, rank.wastes_gpus, rank.own);
        key(self) <= key(other)
    }

    /// The rank without the part that all candidates of a class share.
    fn in_class(self) -> Self {
        Self { penalty: Penalty::default(), stranger: false, ..self }
    }
}

impl Ranking {
    pub(crate) fn new(batch: &mut Batch, needs: &Needs, tally: &InstanceCounts, seed: impl FnOnce() -> u64) -> Self {
        let mut candidates = batch.filter_candidates(needs, tally).passed;
        if needs.reservation {
            // A reservation is made only of offers with which nothing else is done.
            candidates &= batch.column(Measure::Untouched).at_least(1);
            candidates &= batch.column(Measure::NoPilot).at_least(1);
        }
        let unranked = if needs.needs_no_gpus {
            [split_off(&mut candidates, &batch.column(Measure::WithoutGpus).at_least(1)), candidates]
        } else {
            [candidates, FixedBitSet::new()]
        };
        let choice = match needs.strategy {
            // An agent with GPUs is no better place than the last whole agent.
            None => Choice::Default { avoids_last_whole: unranked[0].ones().nth(1).is_some() },
            Some(strategy) => {
                let mut scores = placement::Ranking::new(strategy, seed());
                for index in unranked.iter().flat_map(FixedBitSet::ones) {
                    scores.set(index, batch.candidates()[index].for_strategy());
                }
                Choice::Strategy(scores)
            }
        };
        Self { choice, previous: None, unranked: Unranked(unranked), classes: Vec::new(), bounds: BinaryHeap::new() }
    }

    /// The candidate for the next instance if the app has usable kept room. That room wins unless `best` is better.
    pub(crate) fn prefer_kept(
        &mut self,
        best: Rank,
        room: &mut OwnRoom,
        batch: &Batch,
        needs: &Needs,
        tally: &InstanceCounts,
    ) -> Option<usize> {
        let kept = room.first_usable(|index| Rank::of(batch, index, needs, tally, &self.choice))?;
        self.previous = Some(if kept.is_as_good_as(&best) { kept.candidate } else { best.candidate });
        self.previous
    }

    /// The best candidate for the next instance, or none if it fits nowhere.
    pub(crate) fn best(&mut self, batch: &mut Batch, needs: &Needs, tally: &InstanceCounts) -> Option<Rank> {
        if let (Choice::Strategy(scores), Some(index)) = (&mut self.choice, self.previous.take()) {
            scores.set(index, batch.candidates()[index].for_strategy());
        }
        loop {
            if let Some(bound) = self.unranked.bound_below(self.bounds.peek().map(|Reverse((bound, _))| bound)) {
                let alike = batch.alike(&tally.rules, bound.candidate);
                let unranked = Unranked(self.unranked.0.each_mut().map(|candidates| split_off(candidates, &alike)));
                self.bounds.push(Reverse((bound, self.classes.len())));
                self.classes.push(Class { unranked, bounds: BinaryHeap::new() });
            }
            let Reverse((bound, class)) = self.bounds.pop()?;
            let Some(rank) = self.classes[class].best(batch, needs, tally, &self.choice) else { continue };
            self.bounds.push(Reverse((rank, class)));
            if rank <= bound {
                self.previous = Some(rank.candidate);
                return Some(rank);
            }
        }
    }
}

impl Class {
    fn best(&mut self, batch: &Batch, needs: &Needs, tally: &InstanceCounts, choice: &Choice) -> Option<Rank> {
        loop {
            if let Some(bound) = self.unranked.bound_below(self.bounds.peek().map(|Reverse(bound)| bound)) {
                self.unranked.0[usize::from(bound.wastes_gpus)].remove(bound.candidate);
                self.bounds.push(Reverse(bound));
            }
            let Reverse(bound) = self.bounds.pop()?;
            let Some(rank) = Rank::of(batch, bound.candidate, needs, tally, choice) else { continue };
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
