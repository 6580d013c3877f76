//! Takes in offers. Lent offers never join the others of their agent, because their time limit binds a whole launch.

use super::set_aside::REFUSE_NEEDED;
use crate::{Batch, rest_of_agent};
use proto_types::Offer;
use std::sync::Arc;

impl Batch {
    pub(crate) fn on_offers(&mut self, offers: &[Offer]) {
        let is_lent = |offer: &&Offer| self.offer_details.get(&offer.id).is_some_and(|one| one.time_limit.is_some());
        let (lent, unlimited): (Vec<&Offer>, Vec<&Offer>) = offers.iter().partition(is_lent);
        for offer in unlimited {
            let held = self.nodes.remove_lent(&offer.agent);
            self.decline(held, REFUSE_NEEDED);
            self.add_offer(offer);
        }
        if lent.iter().any(|offer| self.nodes.has_unlimited_offers(&offer.agent)) {
            self.begin_jobs();
        }
        for offer in lent {
            if self.nodes.has_unlimited_offers(&offer.agent) {
                self.decline(vec![offer.id.clone()], REFUSE_NEEDED);
            } else {
                self.add_offer(offer);
            }
        }
    }

    fn add_offer(&mut self, offer: &Offer) {
        if self.decline_out_of_service(offer) {
            return;
        }
        self.note_partitions(&offer.agent_info);
        self.note_memory(&offer.agent_info);
        let taken = self.offer_details.get(&offer.id).map(|one| &one.used_on_every_agent).filter(|all| !all.is_empty());
        let of_rest = taken.map(|taken| Offer { agent_info: rest_of_agent(&offer.agent_info, taken), ..offer.clone() });
        let offer = of_rest.as_ref().unwrap_or(offer);
        // Together with a new agent there may be room for what did not fit on the others.
        self.needs_revive |= self.known_agents.insert(offer.agent.clone(), Arc::clone(&offer.agent_info)).is_none();
        self.compare_with_declined(offer);
        self.view.maintenance.offered(offer);
        let conditions = self.offer_details.get(&offer.id).map(|details| details.conditions.clone());
        self.note_conditions(&offer.agent, &offer.agent_info.hostname, conditions.unwrap_or_default());
        let node = self.nodes.add(offer, self.now.monotonic);
        if let Some(details) = self.offer_details.remove(&offer.id) {
            node.add_details(details, self.now.wall.0);
        }
    }
}
