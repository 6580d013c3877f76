//! Rescinds offers that a scheduler has not answered, if another framework's demand waits for the offered resources.

use super::{
    Planner,
    change::ClusterChange,
    earmark::State,
    fair_shares::FairShares,
    pending::PendingDemand,
    placement::need_on,
    timing::{HOLD_TIME, PAUSE_MAX},
};
use crate::state::cluster::Cluster;
use proto_types::{FrameworkId, Offer, resources::Quantities, time::Monotonic};
use std::{cmp::Reverse, collections::BTreeMap, sync::Arc, time::Duration};

/// Each offer is compared with at most this many demands. Demands without earmarks come first, and newer demands come
/// before older ones.
const COMPARED_MAX: usize = 32;

/// Records how a scheduler has reacted to rescinded offers.
#[derive(Debug, Default)]
pub(super) struct Slowness {
    /// How often the master has doubled the scheduler's time to answer an offer.
    doublings: u32,
    rescinded_at: Monotonic,
    /// Whether the scheduler has made no call since `rescinded_at`. A silent scheduler may be a stopped process, so it
    /// gets no additional time.
    is_silent: bool,
}

impl Planner {
    /// Records that the scheduler has made a call. If the scheduler has lost an offer by not answering, the call shows
    /// that it was slow and not stopped. The scheduler then gets more time for later offers.
    pub(crate) fn note_call(&mut self, framework: &FrameworkId) {
        if let Some(slowness) = self.slow_schedulers.get_mut(framework)
            && slowness.is_silent
        {
            slowness.is_silent = false;
            slowness.doublings += 1;
        }
    }

    fn answer_time(&self, framework: &FrameworkId, now: Monotonic) -> Duration {
        let recent = self.slow_schedulers.get(framework).filter(|slow| now.since(slow.rescinded_at) < PAUSE_MAX);
        HOLD_TIME.pause_after(recent.map_or(0, |slowness| slowness.doublings))
    }

    pub(super) fn rescind_unanswered(&mut self, cluster: Cluster<'_>, shares: &FairShares) -> Vec<ClusterChange> {
        let offers = self.blocking_offers(cluster, shares);
        for offer in &offers {
            self.note_lost_offer(&offer.framework, cluster.now.monotonic);
        }
        offers.into_iter().map(ClusterChange::Rescind).collect()
    }

    fn note_lost_offer(&mut self, framework: &FrameworkId, now: Monotonic) {
        let has_declared = self.has_declared(framework);
        let slowness = self.slow_schedulers.entry(framework.clone()).or_default();
        if now.since(slowness.rescinded_at) >= PAUSE_MAX {
            slowness.doublings = 0;
        }
        if has_declared {
            slowness.is_silent = true;
        } else if slowness.rescinded_at != now {
            // A scheduler without demands gets more time even if it makes no call. It may hold offers on purpose,
            // because it has no other way to collect resources for a large task.
            slowness.doublings += 1;
        }
        slowness.rescinded_at = now;
    }

    /// Returns the offers to rescind because a demand waits for their resources. A scheduler that is known to be slow
    /// gets more time to answer, but only for offers within its fair share.
    fn blocking_offers(&self, cluster: Cluster<'_>, shares: &FairShares) -> Vec<Arc<Offer>> {
        let now = cluster.now.monotonic;
        let age_of = |expires: Monotonic| cluster.config.offer_timeout.saturating_sub(expires.since(now));
        let ages = cluster.offers.with_expiries().map(|(expires, offer)| (age_of(expires), offer));
        let mut old = ages.take_while(|(age, _)| *age >= HOLD_TIME.pause_after(0)).peekable();
        let mut blocking = Vec::new();
        if old.peek().is_none() {
            return blocking;
        }
        let demands = self.demands_for_offers(cluster);
        if demands.is_empty() {
            return blocking;
        }
        let mut spared = BTreeMap::<&FrameworkId, Quantities>::new();
        for (age, offer) in old.filter(|(_, offer)| self.blocks(cluster, offer, &demands)) {
            let spared = spared.entry(&offer.framework).or_default();
            if age < self.answer_time(&offer.framework, now)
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

    /// The demands that could be waiting for the resources of an unanswered offer.
    fn demands_for_offers(&self, cluster: Cluster<'_>) -> Vec<(&FrameworkId, &PendingDemand)> {
        let mut demands = Vec::new();
        for (framework, waiting) in self.demands() {
            let takes_offers = cluster.roles.active_slot(&waiting.role, framework).is_some();
            if takes_offers && waiting.is_overdue(cluster.now.monotonic) && waiting.can_use_room() {
                demands.push((framework, waiting));
            }
        }
        demands.sort_by_key(|(_, waiting)| (!waiting.earmarks.is_empty(), Reverse(waiting.since)));
        demands.truncate(COMPARED_MAX);
        demands
    }

    /// Whether the offer contains ports that another framework may need. Earmarks keep no ports, so a framework that
    /// was offered a complete earmark on this agent and has not used it may be waiting for ports.
    fn holds_needed_ports(&self, offer: &Offer) -> bool {
        let mut others = self.earmarks.on(&offer.agent).filter(|(_, earmark)| earmark.framework != offer.framework);
        others.any(|(_, earmark)| earmark.state == State::Offered) && !offer.resources.ports().is_empty()
    }

    /// Whether the offer contains the resources of an earmark whose task can start now. Rescinding such an offer would
    /// help nobody, because the resources would return to the earmark.
    fn is_ready_offer(&self, offer: &Offer) -> bool {
        let of_demands = self.earmarks.on(&offer.agent).filter(|(_, earmark)| earmark.purpose.demand().is_some());
        of_demands.filter_map(|(_, earmark)| earmark.offer.as_ref()).any(|kept| kept.is_ready && kept.id == offer.id)
    }

    /// Whether another framework has an earmark on the offer's agent, or could start a task with the
    /// agent's unused resources.
    fn blocks(&self, cluster: Cluster<'_>, offer: &Offer, demands: &[(&FrameworkId, &PendingDemand)]) -> bool {
        let Some(agent) = cluster.agents.get(&offer.agent) else {
            debug_assert!(false, "an offer ends before its agent is forgotten");
            return false;
        };
        let could_start = |(id, PendingDemand { demand, role, .. }): &(&FrameworkId, &PendingDemand)| {
            **id != offer.framework
                && cluster.may_use(agent, id)
                && demand.admits(&offer.agent, &agent.info)
                && need_on(demand, &offer.agent, agent)
                    .fits_in(&cluster.usable_on(agent, &agent.unused, id, role).quantities())
        };
        self.earmarks.on(&offer.agent).any(|(_, earmark)| earmark.framework != offer.framework)
            || demands.iter().any(could_start)
    }
}
