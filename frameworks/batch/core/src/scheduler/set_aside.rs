//! Room that a waiting job needs together with more. Its offers are declined, but rounds go on planning with it, and
//! ask for it again when a job can start there.

use super::{
    backfill::EndTime,
    nodes::{Declined, Node},
};
use crate::{Batch, Body};
use proto_types::{Offer, OfferId, ResourceName, Scalar};
use std::time::Duration;

/// Such room is offered again after this time, which shows that it is still free.
pub(super) const REFUSE_NEEDED: Duration = Duration::from_secs(1);

/// Without another offer, declined room counts as free for this long.
const REMEMBER: Duration = Duration::from_secs(3);

/// The master reacts to a call within this time. A gang that fits waits as long for the rest of its offers.
const ROUND_TRIP: Duration = Duration::from_millis(500);

/// How long offers are held if the master has no demands.
const HOLD: Duration = Duration::from_secs(15);

impl Batch {
    pub(crate) fn decline(&mut self, offers: Vec<OfferId>, refuse: Duration) {
        if !offers.is_empty() {
            self.outbox.push(Body::Decline(offers, refuse));
            self.has_declined_offers = true;
        }
    }

    pub(super) fn set_aside(&mut self, mut node: Node) {
        let now = self.now.monotonic;
        if let Some(declined) = &mut node.declined {
            if node.is_awaited && !declined.is_revived {
                declined.is_revived = true;
                declined.expires = now + 2 * ROUND_TRIP;
                self.needs_revive = true;
                self.has_declined_offers = true;
            }
        } else if !self.may_hold(&node) {
            self.decline(std::mem::take(&mut node.offers), REFUSE_NEEDED);
            if self.holds_offers || node.deadline_ms.is_some() {
                return;
            }
            node.declined = Some(Declined { at: now, expires: now + REMEMBER, is_revived: false });
        }
        self.nodes.keep(node);
    }

    fn may_hold(&self, node: &Node) -> bool {
        match self.holds_offers {
            true => (self.hold_offers_from..node.since + HOLD).contains(&self.now.monotonic),
            false => node.is_awaited && self.now.monotonic < node.since + ROUND_TRIP,
        }
    }

    /// An offer replaces the declined and the freed room of its agent. If it is smaller, it has crossed the decline, or
    /// another framework has taken the rest.
    pub(crate) fn compare_with_declined(&mut self, offer: &Offer) {
        let agent = &offer.agent;
        let now = self.now.monotonic;
        let Some((at, mut expected)) = self.nodes.remove_declined(agent) else { return self.end_times.offered(agent) };
        let offered = offer.resources.quantities();
        let has_shrunk = expected.minus(&offered).get(&ResourceName::Cpus) > Scalar::ZERO;
        self.end_times.freed(agent).into_iter().for_each(|freed| expected.join(freed));
        self.end_times.offered(agent);
        let amounts = expected.minus(&offered);
        if now < at + ROUND_TRIP && !amounts.is_empty() {
            self.end_times.expect(now, EndTime { at_ms: self.now.wall.0, agent: agent.clone(), amounts });
        } else if has_shrunk {
            self.competition.note_loss(now);
        }
    }
}
