//! Collects the offers that one allocation round makes to one framework.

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
    /// The master sends the event only after this log entry is stored. The entry is the latest one about any agent in
    /// the batch, so no scheduler learns of an agent that a failover could forget.
    after: Option<LogIndex>,
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.offers.is_empty()
    }

    /// Adds the offer to the batch. If the offer does not fit, this returns the earlier offers as a full batch and
    /// begins a new batch.
    pub(super) fn add(&mut self, offer: &Offer, details: OfferDetails, after: Option<LogIndex>) -> Option<Self> {
        let weight = offer.weight() + details.weight();
        let full = (self.weight + weight > BATCH_MAX && !self.is_empty()).then(|| std::mem::take(self));
        if self.is_empty() {
            // Allocate space for only one offer, because the session stores the event, and most events have one offer.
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
        // Offers with GPUs go last. Simple schedulers take the first offer that fits, and should leave GPU machines to
        // the tasks that need GPUs.
        self.offers.sort_by_key(|offer| offer.resources.scalar(&ResourceName::Gpus) > Scalar::ZERO);
        master.send_event(framework, self.after, Event::Offers(self.offers, self.details));
    }
}
