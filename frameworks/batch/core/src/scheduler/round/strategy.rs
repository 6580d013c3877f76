//! Finds agents for the jobs that name a placement strategy.

use super::{Round, SEARCHES_MAX, Search};
use crate::{View, scheduler::placement::Shape};
use framework_core::placement::{Candidate, Ranking, Strategy};
use std::sync::Arc;

/// The rankings of a round. They are kept, so that an array does not rank all agents for each of its elements.
#[derive(Default)]
pub(super) struct Rankings {
    /// The most recently used first.
    kept: Vec<KeptRanking>,
    /// The node of each launch since the first ranking.
    used: Vec<usize>,
}

/// The nodes on which single tasks of one partition and shape may still fit.
struct KeptRanking {
    key: (Strategy, Option<Arc<str>>, Arc<Shape>),
    ranking: Ranking,
    /// How many entries of [`Rankings::used`] the ranking knows.
    seen: usize,
}

impl Rankings {
    pub(super) fn note_used(&mut self, places: &[(usize, u32)]) {
        if !self.kept.is_empty() {
            self.used.extend(places.iter().map(|(index, _)| *index));
        }
    }
}

impl Round {
    /// As [`Round::find`], but with the agents that the strategy prefers.
    pub(super) fn find_by(
        &mut self,
        strategy: Strategy,
        view: &View,
        search: &Search<'_>,
    ) -> Option<Vec<(usize, u32)>> {
        if search.needs.tasks == 1 && !search.needs.exclusive {
            self.find_one_by(strategy, view, search).map(|index| vec![(index, 1)])
        } else {
            self.find_gang_by(strategy, view, search)
        }
    }

    fn find_one_by(&mut self, strategy: Strategy, view: &View, search: &Search<'_>) -> Option<usize> {
        let key = (strategy, search.turn.group.partition.clone(), Arc::clone(&search.turn.shape));
        let mut kept = match self.rankings.kept.iter().position(|kept| kept.key == key) {
            Some(position) => self.rankings.kept.remove(position),
            None => KeptRanking { key, ranking: self.rank(strategy, search), seen: self.rankings.used.len() },
        };
        for index in &self.rankings.used[kept.seen..] {
            if kept.ranking.score(*index).is_some() {
                kept.ranking.set(*index, self.candidate(*index));
            }
        }
        kept.seen = self.rankings.used.len();
        while let Some(index) = kept.ranking.best()
            && !(self.nodes[index].is_open() && self.fit(view, index, search) > 0)
        {
            kept.ranking.remove(index);
        }
        let found = kept.ranking.best();
        self.rankings.kept.truncate(SEARCHES_MAX);
        self.rankings.kept.insert(0, kept);
        found
    }

    fn find_gang_by(&self, strategy: Strategy, view: &View, search: &Search<'_>) -> Option<Vec<(usize, u32)>> {
        let ranking = self.rank(strategy, search);
        // All or nothing applies to whole offers, so those that others use already will not do.
        let unused = ranking.iter().filter(|index| self.nodes[*index].launched.is_empty());
        let ranked: Vec<(usize, u32)> =
            unused.map(|index| (index, self.fit(view, index, search))).filter(|(_, fit)| *fit > 0).collect();
        let agents = u32::try_from(ranked.len()).unwrap_or(u32::MAX);
        let needs = if strategy == Strategy::Spread { search.needs.widened(agents) } else { search.needs.clone() };
        // `place` takes the agents with the most room, and the first among equals. Room beyond an even share is hidden
        // from it at first, so that the strategy's order decides.
        let place = |most: u32| {
            let fits: Vec<(usize, u32)> = ranked.iter().map(|(_, fit)| most.min(*fit)).enumerate().collect();
            needs.place(&fits, ranked.iter().map(|(index, _)| &*self.nodes[*index].info))
        };
        let evenly = needs.nodes.and_then(|nodes| place(needs.tasks.div_ceil(nodes.max(1))));
        let places = evenly.or_else(|| place(u32::MAX))?;
        Some(places.into_iter().map(|(position, tasks)| (ranked[position].0, tasks)).collect())
    }

    fn rank(&self, strategy: Strategy, search: &Search<'_>) -> Ranking {
        let seed = self.now_ms ^ search.turn.job.0.rotate_left(44) ^ u64::from(self.turns).rotate_left(28);
        let mut ranking = Ranking::new(strategy, seed);
        (0..self.nodes.len()).for_each(|index| ranking.set(index, self.candidate(index)));
        ranking
    }

    fn candidate(&self, index: usize) -> Candidate {
        Candidate::new(&self.nodes[index].info, &self.free[index])
    }
}
