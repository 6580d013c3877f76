//! Room that the master has kept for one app. Other apps don't see that part of an offer.

use super::batch::Batch;
use crate::{app::PathId, launch::matching::ranking::Rank};
use proto_types::{OfferId, demand::KeptRoom, resources::Quantities};
use std::collections::BTreeMap;

/// The kept parts of offers, each with the app or pod that may use it.
pub type KeptForApps = BTreeMap<OfferId, Vec<(PathId, KeptRoom)>>;

/// The kept room of one app, by candidate.
#[derive(Debug, Default)]
pub(crate) struct OwnRoom {
    amounts: BTreeMap<usize, Quantities>,
    /// The candidates before this one cannot take another instance.
    next: usize,
}

impl OwnRoom {
    pub(crate) fn add(&mut self, candidate: usize, amounts: &Quantities) {
        let sum = self.amounts.entry(candidate).or_default();
        *sum = sum.plus(amounts);
    }

    pub(crate) fn hide(&self, batch: &mut Batch) {
        self.amounts.iter().for_each(|(index, amounts)| batch.change(*index, |candidate| candidate.hide(amounts)));
    }

    pub(crate) fn reveal(&self, batch: &mut Batch) {
        self.amounts.iter().for_each(|(index, amounts)| batch.change(*index, |candidate| candidate.reveal(amounts)));
    }

    /// The first candidate with kept room that can take an instance.
    pub(crate) fn first_usable(&mut self, rank: impl Fn(usize) -> Option<Rank>) -> Option<Rank> {
        let mut unused = self.amounts.range(self.next..).filter(|(_, amounts)| !amounts.is_empty());
        let found = unused.find_map(|(index, _)| rank(*index));
        self.next = found.map_or(usize::MAX, |rank| rank.candidate);
        found
    }

    /// An instance of this size was put on a candidate.
    pub(crate) fn subtract(&mut self, candidate: usize, size: &Quantities) {
        if let Some(amounts) = self.amounts.get_mut(&candidate) {
            *amounts = amounts.minus(size);
        }
    }
}
