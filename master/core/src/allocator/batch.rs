//! Collects the offers of a round for one framework.

use crate::{LogIndex, Master};
use proto_types::{
    FrameworkId, Offer, ResourceName, Scalar,
    demand::OfferDetails,
    scheduling::Event,
    weight::{BATCH_MAX, Weigh as _},
};

/// The offers that one event sends to a framework.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    offers: Vec<Offer>,
    details: Vec<OfferDetails>,
    weight: usize,
    /// The event waits for this log entry, which is the last write about any of the offers' agents.
    after: Option<LogIndex>,
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.offers.is_empty()
    }

    /// Adds the offer. If the batch has no space for it, the earlier offers are returned as a full batch.
    pub(super) fn add(&mut self, offer: &Offer, details: OfferDetails, after: Option<LogIndex>) -> Option<Self> {
        let weight = offer.weight() + details.weight();
        let full = (self.weight + weight > BATCH_MAX && !self.is_empty()).then(|| std::mem::take(self));
        if self.is_empty() {
            // The session keeps the event, and most events have one offer.
            self.offers.reserve_exact(1);
        }
        self.offers.push(offer.clone());
        if !details.is_empty() {
            self.details.push(details);
        }
        self.weight += weight;
        self.after = self.after.max(after);
        full
    }

    pub(super) fn send(mut self, master: &mut Master, framework: &FrameworkId) {
        // Simple schedulers take the first offer that fits, and should leave machines with GPUs to tasks that need them.
        self.offers.sort_by_key(|offer| offer.resources.scalar(&ResourceName::Gpus) > Scalar::ZERO);
        master.send_event(framework, self.after, Event::Offers(self.offers, self.details));
    }
}
