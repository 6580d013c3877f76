//! Finds better agents that have room but are not in the batch, usually because another framework holds their offers.

use super::{needs::Needs, ranking::Rank};
use crate::{
    app::Timestamp,
    constraints::{AgentView, Penalty},
    launch::{
        offers::{
            agent_list::{AgentList, Agents},
            batch::Batch,
        },
        queue::instance_counts::InstanceCounts,
    },
};
use framework_core::placement::Strategy;
use std::{cell::OnceCell, time::Duration};

/// An older list of agents no longer says what is free.
pub(crate) const LIST_AGE_MAX: Duration = Duration::from_secs(2);
/// An app compares this many agents, so that its cost does not grow with the cluster.
const AGENTS_MAX: usize = 256;

/// The parts of a [`Rank`] for which an app waits. Lower is better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    attempts: u32,
    penalty: Penalty,
    wastes_gpus: bool,
    /// The instances to spread away from.
    own: u32,
}

/// The search of one app in one batch.
pub(super) struct HeldOffers<'a> {
    list: &'a mut AgentList,
    now: Timestamp,
    least_cost: OnceCell<Option<Cost>>,
}

impl<'a> HeldOffers<'a> {
    pub(super) const fn new(list: &'a mut AgentList, now: Timestamp) -> Self {
        Self { list, now, least_cost: OnceCell::new() }
    }

    /// Whether another agent has fewer failures, is better for `spread` or has no GPUs. Until the master has listed its
    /// agents, one may be.
    pub(super) fn may_beat(&mut self, rank: Rank, batch: &Batch, needs: &Needs, tally: &InstanceCounts) -> bool {
        let own = spread_count(needs, rank.own);
        if (own == 0 && !rank.wastes_gpus && rank.attempts == 0) || needs.one_per_agent || needs.only_on.is_some() {
            return false;
        }
        let Some(agents) = self.list.get_or_request(LIST_AGE_MAX, self.now) else { return true };
        let least = self.least_cost.get_or_init(|| least_cost(agents, batch, needs, tally));
        let offered = Cost { attempts: rank.attempts, penalty: rank.penalty, wastes_gpus: rank.wastes_gpus, own };
        least.is_some_and(|cost| cost < offered)
    }
}

fn least_cost(agents: &Agents, batch: &Batch, needs: &Needs, tally: &InstanceCounts) -> Option<Cost> {
    let absent = agents.iter().take(AGENTS_MAX).filter(|(id, _)| !batch.has_agent(id));
    let with_room = absent.filter(|(_, agent)| needs.fits_in(&agent.free) && needs.has_fixed_ports_in(&agent.free));
    let costs = with_room.filter_map(|(id, agent)| {
        let verdict = tally.rules.evaluate(&AgentView::from(&*agent.info), &tally.placed);
        let cost = Cost {
            attempts: tally.attempts_on(id),
            penalty: verdict.penalty,
            wastes_gpus: needs.wastes_gpus_of(&agent.info),
            own: spread_count(needs, tally.own_on(id)),
        };
        verdict.broken.is_none().then_some(cost)
    });
    costs.min()
}

/// Only an app that asks for `spread` waits for an agent with fewer of its instances.
fn spread_count(needs: &Needs, own: u32) -> u32 {
    if needs.strategy == Some(Strategy::Spread) { own } else { 0 }
}
