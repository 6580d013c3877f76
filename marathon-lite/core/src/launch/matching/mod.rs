//! Matches the launch queue against offers.
//!
//! The apps come in the order in which they began to wait. Each instance takes the best lot where it fits: first by its
//! constraints' wishes and the spread that they ask for, then by how many of its instances the agent has.

pub(crate) mod needs;
pub(crate) mod ports;
pub(crate) mod ranking;
pub(crate) mod reservations;

use super::{
    LaunchQueue, NewInstance, OfferUse, QueueItem, Shortage,
    explain::unused_offers::record,
    offers::{
        batch::Batch,
        known_agents::KnownAgents,
        offer_use::{LEAST_REFUSAL, refusal},
        offered_resources::Lot,
    },
    queue::{demand::Demand, instance_counts::Tally},
    tasks::{self, Circumstances, LaunchError, Secrets},
};
use crate::{
    app::{PathId, Timestamp},
    constraints::{Penalty, Place, Rules},
    instances::Instance,
    reservations::Homes,
};
use imbl::OrdMap;
use proto_types::{AgentId, AgentInfo, Offer, Resources, TaskId};
use ranking::Ranking;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// What else matters for launches.
#[derive(Clone, Copy)]
pub struct Situation<'a> {
    /// Now.
    pub now: Timestamp,
    /// The instances that there are.
    pub instances: &'a OrdMap<PathId, OrdMap<TaskId, Arc<Instance>>>,
    /// Where those with data live.
    pub homes: &'a Homes,
    /// What secrets hold.
    pub secrets: Secrets<'a>,
}

/// How far one app came.
pub(crate) struct Placing {
    pub(super) tally: Tally,
    /// The lots that were used.
    pub(super) used: BTreeSet<usize>,
    /// Whether what is left is not good enough yet.
    pub(super) waits: bool,
}

impl LaunchQueue {
    /// Uses offers for what is wanted, and refuses the rest. Every offer is in one of the answers. `next_id` gives new
    /// tasks their ids.
    pub fn use_offers(
        &mut self,
        offers: Vec<Offer>,
        situation: &Situation<'_>,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
    ) -> Vec<OfferUse> {
        let now = situation.now;
        self.end_delays(now);
        self.agents.forget_old(now);
        let mut lots = Lot::gather(offers, situation.homes, &self.settings, now);
        let fixed_ports: BTreeSet<u16> =
            self.demands.values().flat_map(|demand| &demand.needs.fixed_ports).copied().collect();
        for lot in &mut lots {
            let agent = &lot.offers[0].agent;
            self.agents.offered(agent, &lot.offers[0].agent_info, now);
            lot.offers.iter().for_each(|offer| self.ports.see(agent, &offer.resources.ports()));
            if !fixed_ports.is_empty() {
                lot.seen_ports = self.ports.of(agent);
            }
        }
        let mut batch = Batch::new(lots, fixed_ports);
        let mut waiting: Vec<(Timestamp, PathId)> =
            self.items.iter().map(|(id, item)| (item.since, id.clone())).collect();
        waiting.sort_unstable();
        for (_, id) in waiting {
            if self.items.get(&id).is_some_and(|item| item.spec.is_resident()) {
                self.house(&id, &mut batch, situation, next_id);
            } else {
                self.place(&id, &mut batch, situation, next_id);
            }
        }
        let refuse = refusal(&self.settings, now, !self.items.is_empty(), self.wakes());
        // A home is made only of offers with which nothing else is done.
        let makes_homes = self.items.values().any(|item| item.spec.is_resident());
        // Of a lot that took as much as can be launched at once, the rest is of use for more.
        let refuse_rest = |lot: &Lot| if makes_homes || !lot.has_room_for(1) { LEAST_REFUSAL } else { refuse };
        let lots = batch.into_lots();
        self.refused |= !lots.is_empty();
        let used = |lot: Lot| OfferUse {
            offers: lot.offers.iter().map(|offer| offer.id.clone()).collect(),
            refuse: if lot.launched.is_empty() { refuse } else { refuse_rest(&lot) },
            launched: lot.launched,
            claim: lot.claim,
        };
        lots.into_iter().map(used).collect()
    }

    /// Puts as many instances of one app on the lots as it wants and can.
    fn place(
        &mut self,
        id: &PathId,
        batch: &mut Batch,
        situation: &Situation<'_>,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
    ) {
        let (Some(item), Some(demand)) = (self.items.get(id), self.demands.get_mut(id)) else { return };
        if item.delayed_until.is_some() || batch.lots().is_empty() {
            return;
        }
        let mut item = Arc::clone(item);
        let mut blocked = tasks::blocked(&item.spec, situation.secrets);
        let tally = self.tallies.remove(id).filter(|tally| tally.is_of(&item.spec));
        let mut tally = tally.unwrap_or_else(|| Tally::new(&item.spec));
        tally.follow(situation.instances.get(id).unwrap_or(&OrdMap::new()));
        let mut placing = Placing::new(tally);
        let mut others = None;
        let circumstances = Circumstances { now: situation.now, settings: &self.settings, secrets: situation.secrets };
        let mut count = item.count;
        let mut ranking = Ranking::new(batch, &demand.needs, &placing.tally);
        while count > 0
            && blocked.is_none()
            && let Some(rank) = ranking.best(batch, &demand.needs, &placing.tally)
        {
            let find = || elsewhere(&item, demand, &placing.tally.rules, &self.agents, batch);
            if rank.penalty == Penalty::default()
                || placing.is_best(rank.penalty, others.get_or_insert_with(find).as_slice())
            {
                demand.is_content();
            } else if !demand.settles(self.settings.patience, situation.now) {
                placing.waits = true;
                break;
            }
            let launch =
                |lot: &mut Lot| tasks::launch(&item.spec, &demand.needs, lot, None, next_id(id), &circumstances);
            match placing.launch(batch, rank.lot, launch) {
                Ok(()) => count -= 1,
                Err(error) => blocked = Some(error.to_string()),
            }
        }
        if !placing.used.is_empty() {
            demand.searches(situation.now);
        }
        if count > 0 {
            record(Arc::make_mut(&mut item), count, blocked, demand, &placing, batch, situation.now);
            self.items.insert(id.clone(), item);
        }
        self.tallies.insert(id.clone(), placing.tally);
        if count == 0 {
            self.remove(id);
        }
    }
}

impl Placing {
    pub(super) const fn new(tally: Tally) -> Self {
        Self { tally, used: BTreeSet::new(), waits: false }
    }

    /// Whether no agent elsewhere is better than this.
    fn is_best(&self, penalty: Penalty, elsewhere: &[&AgentInfo]) -> bool {
        elsewhere.iter().all(|agent| {
            let verdict = self.tally.rules.judge(&Place::from(*agent), &self.tally.placed);
            verdict.broken.is_some() || verdict.penalty >= penalty
        })
    }

    /// Puts the instance that `make` returns on a lot, and counts it.
    pub(super) fn launch(
        &mut self,
        batch: &mut Batch,
        index: usize,
        make: impl FnOnce(&mut Lot) -> Result<NewInstance, LaunchError>,
    ) -> Result<(), LaunchError> {
        batch.change(index, |lot| {
            let launched = make(lot)?;
            self.tally.launched(&launched.instance);
            self.used.insert(index);
            lot.launch(launched);
            Ok(())
        })
    }
}

/// The agents that are not in this batch and might do, one of each kind that the constraints tell apart: those that are
/// large enough, and were not found to lack anything when they were offered last.
fn elsewhere<'a>(
    item: &QueueItem,
    demand: &Demand,
    rules: &Rules,
    agents: &'a KnownAgents,
    batch: &mut Batch,
) -> Vec<&'a AgentInfo> {
    let large_enough = |all: &Resources| demand.needs.amounts.iter().all(|(name, needed)| all.scalar(name) >= *needed);
    let lacking = |id: &AgentId| {
        let unused = item.last_unused_offers.get(id);
        unused.is_some_and(|unused| !unused.shortages.contains(&Shortage::BetterElsewhere))
    };
    let mut kinds: BTreeMap<Vec<Option<String>>, &AgentInfo> = BTreeMap::new();
    for (id, agent) in batch.absent(agents).iter().filter_map(|id| Some((id, agents.get(id)?))) {
        if large_enough(&agent.resources) && !lacking(id) {
            kinds.entry(rules.signature(&Place::from(agent))).or_insert(agent);
        }
    }
    kinds.into_values().collect()
}
