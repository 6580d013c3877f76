//! Collects the offers of a round for one framework.

use crate::{LogIndex, Master};
use proto_types::{
    FrameworkId, Offer,
    scheduling::Event,
    weight::{BATCH_MAX, Weigh as _},
};

/// Offers to one framework that leave as one event.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    offers: Vec<Offer>,
    weight: usize,
    /// The last write about their agents, which they have to wait for.
    after: Option<LogIndex>,
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.offers.is_empty()
    }

    /// Adds the offer. Returns the earlier ones if it does not fit beside them.
    pub(super) fn add(&mut self, offer: &Offer, after: Option<LogIndex>) -> Option<Self> {
        let weight = offer.weight();
        let full = (self.weight + weight > BATCH_MAX && !self.is_empty()).then(|| std::mem::take(self));
        if self.is_empty() {
            // The session keeps the event, and most events have one offer.
            self.offers.reserve_exact(1);
        }
        self.offers.push(offer.clone());
        self.weight += weight;
        self.after = self.after.max(after);
        full
    }

    pub(super) fn send(self, master: &mut Master, framework: &FrameworkId) {
        master.send_event(framework, self.after, Event::Offers(self.offers));
    }
}
