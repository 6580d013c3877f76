//! Records why an app could not use offers, for `/v2/queue` and `why`.

use crate::{
    app::Timestamp,
    constraints::AgentView,
    launch::{
        QueueItem, Shortage,
        matching::Placing,
        offers::{
            batch::Batch,
            offered_resources::{Measure, OfferedResources},
        },
        queue::{
            item::{UNUSED_OFFERS_MAX, UnusedOffer},
            match_state::MatchState,
        },
    },
};
use fixedbitset::FixedBitSet;
use proto_types::AgentId;
use std::sync::Arc;

/// Writes down what came of a batch for an app that still wants instances.
pub(crate) fn record(
    item: &mut QueueItem,
    count: u32,
    blocked: Option<String>,
    state: &MatchState,
    placing: &Placing,
    batch: &mut Batch,
    now: Timestamp,
) {
    item.count = count;
    if blocked.is_some() {
        item.blocked = blocked;
        return;
    }
    item.blocked = None;
    for candidate in placing.used.iter().map(|index| &batch.candidates()[*index]) {
        item.last_used_at = Some(now);
        item.processed += candidate.offers.len() as u64;
        item.all_offers.used(candidate.offers.len() as u64);
        item.last_unused_offers.remove(&candidate.offer().agent);
    }
    // The rest of a used offer counts as another offer, as in Marathon, where the master offers it again.
    let filtered = batch.filter_candidates(&state.needs, &placing.tally);
    let mut unused = FixedBitSet::new();
    for candidates in filtered.failed.iter().chain([&filtered.passed]) {
        // Only the first shortage is counted, and it is the same for all of these candidates.
        let first = candidates.minimum().map(|index| shortages(state, placing, &batch.candidates()[index]));
        let Some(shortages) = first.filter(|shortages| !shortages.is_empty()) else { continue };
        let offers = batch.column(Measure::Offers).sum(candidates);
        item.processed += offers;
        item.unused += offers;
        item.last_unused_at = Some(now);
        item.all_offers.unused(offers, &shortages);
        unused |= candidates;
    }
    for candidate in unused.ones().take(UNUSED_OFFERS_MAX).map(|index| &batch.candidates()[index]) {
        let unused =
            UnusedOffer { offer: candidate.rest(), shortages: shortages(state, placing, candidate), timestamp: now };
        item.last_unused_offers.insert(candidate.offer().agent.clone(), Arc::new(unused));
    }
    drop_oldest(item);
}

/// Everything that keeps one more instance off a candidate, in the order of the funnel.
pub(crate) fn shortages(state: &MatchState, placing: &Placing, candidate: &OfferedResources) -> Vec<Shortage> {
    let mut shortages = candidate.shortages(&state.needs);
    let verdict = placing.tally.rules.evaluate(&AgentView::from(&*candidate.offer().agent_info), &placing.tally.placed);
    if let Some(broken) = verdict.broken {
        shortages.push(Shortage::Constraint { index: broken.index, found: broken.found });
    } else if shortages.is_empty() && placing.waits {
        shortages.push(Shortage::BetterElsewhere);
    }
    shortages.sort_by_key(Shortage::reason);
    shortages
}

/// Keeps the latest of the last unused offers.
fn drop_oldest(item: &mut QueueItem) {
    let surplus = item.last_unused_offers.len().saturating_sub(UNUSED_OFFERS_MAX);
    if surplus == 0 {
        return;
    }
    let mut by_time: Vec<(Timestamp, AgentId)> =
        item.last_unused_offers.iter().map(|(agent, unused)| (unused.timestamp, agent.clone())).collect();
    by_time.sort_unstable();
    for (_, agent) in by_time.into_iter().take(surplus) {
        item.last_unused_offers.remove(&agent);
    }
}
