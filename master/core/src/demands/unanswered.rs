//! Rescinds unanswered offers that a demand waits for.

use super::{
    PendingDemand,
    earmarks::State,
    fair_shares::FairShares,
    placement::need_on,
    timing::{HOLD_TIME, PAUSE_MAX},
};
use crate::Master;
use proto_types::{Filters, FrameworkId, Offer, resources::Quantities, time::Monotonic};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Each offer is compared with this many demands, first the newest ones without earmarks.
const COMPARED_MAX: usize = 32;

/// How a scheduler has lost offers to demands.
#[derive(Debug, Default)]
pub(crate) struct Slowness {
    doublings: u32,
    rescinded_at: Monotonic,
    /// Whether it has been silent since then. A stopped process gets no more time.
    is_silent: bool,
}

impl Slowness {
    pub(crate) fn note_call(&mut self) {
        self.doublings += u32::from(std::mem::take(&mut self.is_silent));
    }

    fn answer_time(&self, now: Monotonic) -> Duration {
        HOLD_TIME.pause_after(if now.since(self.rescinded_at) < PAUSE_MAX { self.doublings } else { 0 })
    }
}

impl Master {
    pub(super) fn rescind_unanswered(&mut self, shares: &FairShares) {
        let now = self.now.monotonic;
        for offer in self.blocking_offers(shares) {
            self.rescind([offer.id.clone()]);
            self.refuse(&offer.agent, &offer.framework, &offer.role, &offer.resources, Filters::default());
            let Some(framework) = self.frameworks.change_unseen(&offer.framework) else { continue };
            let slowness = &mut framework.slowness;
            if now.since(slowness.rescinded_at) >= PAUSE_MAX {
                slowness.doublings = 0;
            }
            let is_first_now = std::mem::replace(&mut slowness.rescinded_at, now) != now;
            // A scheduler without demands may hold offers in silence, because it has no other way to collect room.
            match self.demands.are_declared_by(&offer.framework) {
                true => slowness.is_silent = true,
                false => slowness.doublings += u32::from(is_first_now),
            }
        }
    }

    fn blocking_offers(&self, shares: &FairShares) -> Vec<Arc<Offer>> {
        let now = self.now.monotonic;
        let is_waiting = |(id, one): &(&FrameworkId, &PendingDemand)| {
            one.is_overdue(now) && one.can_use_room() && self.roles.active_slot(&one.role, id).is_some()
        };
        let age = |expires: Monotonic| self.config.offer_timeout.saturating_sub(expires.since(now));
        let ages = self.offers.with_expiries().map(|(expires, offer)| (age(expires), offer));
        let mut old = ages.take_while(|(age, _)| *age >= HOLD_TIME.pause_after(0)).peekable();
        let has_old = old.peek().is_some();
        let mut waiting: Vec<_> = self.demands.iter().take_while(|_| has_old).filter(is_waiting).collect();
        waiting.sort_by_key(|(_, one)| (!one.earmarks.is_empty(), std::cmp::Reverse(one.since)));
        waiting.truncate(COMPARED_MAX);
        let (mut blocking, mut spared) = (Vec::new(), BTreeMap::<&FrameworkId, Quantities>::new());
        for (age, offer) in old.take_while(|_| !waiting.is_empty()).filter(|(_, offer)| self.blocks(offer, &waiting)) {
            let has_time = self.frameworks.get(&offer.framework).is_some_and(|one| age < one.slowness.answer_time(now));
            let spared = spared.entry(&offer.framework).or_default();
            if has_time
                && !self.holds_needed_ports(offer)
                && shares.may_claim(&offer.framework, &offer.role, spared, &offer.resources.quantities())
            {
                spared.add(&offer.resources);
            } else if !self.is_ready_offer(offer) {
                blocking.push(Arc::clone(offer));
            }
        }
        blocking
    }

    /// Whether the offer has the ports of an agent on which another framework has declined its ready room.
    fn holds_needed_ports(&self, offer: &Offer) -> bool {
        let mut others = self.earmarks_on(&offer.agent).filter(|(_, earmark)| earmark.framework != offer.framework);
        others.any(|(_, earmark)| earmark.state == State::Offered) && !offer.resources.ports().is_empty()
    }

    /// Rescinding such an offer would help nobody, because its room returns to the earmark.
    fn is_ready_offer(&self, offer: &Offer) -> bool {
        let of_demands = self.earmarks_on(&offer.agent).filter(|(_, earmark)| earmark.purpose.demand().is_some());
        of_demands.filter_map(|(_, earmark)| earmark.offer.as_ref()).any(|kept| kept.is_ready && kept.id == offer.id)
    }

    fn blocks(&self, offer: &Offer, waiting: &[(&FrameworkId, &PendingDemand)]) -> bool {
        let Some(agent) = self.agents.get(&offer.agent) else { return false };
        let could_start = |(id, PendingDemand { demand, role, .. }): &(&FrameworkId, &PendingDemand)| {
            **id != offer.framework
                && self.may_use(agent, id)
                && demand.admits(&offer.agent, &agent.info)
                && need_on(demand, &offer.agent, agent)
                    .fits_in(&self.usable_on(agent, &agent.unused, id, role).quantities())
        };
        self.earmarks_on(&offer.agent).any(|(_, earmark)| earmark.framework != offer.framework)
            || waiting.iter().any(could_start)
    }
}
