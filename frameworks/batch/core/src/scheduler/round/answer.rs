//! Answers the offers of a round.

use super::Round;
use crate::{
    Batch, Body,
    scheduler::{nodes::Node, set_aside::REFUSE_NEEDED},
    tasks::launch::Gang,
};
use proto_types::{Filters, scheduling::Acceptance, task::Launch};
use std::time::Duration;

/// What is refused for a while although something waits: more of the agent, or a new job, brings it back sooner.
const REFUSE: Duration = Duration::from_secs(60);

impl Batch {
    pub(super) fn use_offers(&mut self, round: Round) {
        let Round { nodes, gangs, reservations, is_gang_blocked, now_ms, .. } = round;
        let is_needed =
            |node: &Node| node.is_awaited || reservations.iter().any(|one| one.reservation.needs(&node.agent));
        // The end of a reservation of the policy opens its agents.
        let ends = self.view.policy.reservations.values().filter_map(|one| one.end.0.checked_sub(now_ms + 1));
        let longest = ends.map(|left| Duration::from_millis(left + 1)).fold(REFUSE, Duration::min);
        let refusal = |node: &Node| {
            let may_open = node.deadline_ms.is_some() || !node.protected.is_empty();
            if may_open || is_needed(node) { REFUSE_NEEDED } else { longest }
        };
        let accept = |node: Node| {
            // Jobs that only had to stand back because of this round's messages take the rest in the next round.
            let wants_rest = is_gang_blocked || !node.is_open();
            let filters = Filters { refuse: if wants_rest { Duration::ZERO } else { refusal(&node) } };
            let launches = vec![Launch { executor: None, tasks: node.launched, group: false }];
            Acceptance { offers: node.offers, launches, filters }
        };
        let mut nodes: Vec<Option<Node>> = nodes.into_iter().map(Some).collect();
        for Gang(indices) in gangs {
            let acceptances = indices.into_iter().filter_map(|index| nodes[index].take()).map(accept).collect();
            self.outbox.push(Body::Accept { acceptances, all_or_nothing: true });
        }
        for node in nodes.into_iter().flatten().filter(|node| !node.offers.is_empty() || node.declined.is_some()) {
            if !node.launched.is_empty() {
                self.outbox.push(Body::Accept { acceptances: vec![accept(node)], all_or_nothing: false });
                self.has_declined_offers = true;
            } else if is_needed(&node) {
                self.set_aside(node);
            } else {
                let refuse = refusal(&node);
                self.decline(node.offers, refuse);
            }
        }
    }
}
