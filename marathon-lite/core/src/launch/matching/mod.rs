//! Matches the launch queue against offers.
//!
//! The apps come in the order in which they began to wait. Each instance takes the best candidate where it fits: first
//! by its constraints' preferences and the spread that they ask for, then by its placement strategy. Without
//! one, it takes the agent with the fewest of its instances, and among those avoids the last whole agent. Agents with GPUs
//! come last for apps that need none. Agents on which the release has failed come after all others. Only its own app sees
//! room that the master has kept.

pub(crate) mod held_offers;
pub(crate) mod needs;
pub(crate) mod ports;
pub(crate) mod ranking;
pub(crate) mod reservations;

use super::{
    LaunchQueue, NewInstance, OfferUse, QueueItem, Shortage,
    explain::unused_offers::record,
    offers::{
        batch::Batch,
        kept::{KeptForApps, OwnRoom},
        known_agents::KnownAgents,
        offer_use::{LEAST_REFUSAL, refusal},
        offered_resources::OfferedResources,
    },
    queue::{instance_counts::InstanceCounts, match_state::MatchState},
    tasks::{self, LaunchContext, LaunchError, Secrets},
};
use crate::{
    app::{PathId, Timestamp},
    constraints::{AgentView, Penalty},
    instances::{FailedAgents, Instance, Restarts},
    reservations::Reservations,
    run_spec::RunSpec,
};
use held_offers::HeldOffers;
use imbl::OrdMap;
use proto_types::{AgentId, AgentInfo, Offer, TaskId};
use ranking::Ranking;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Kept room can become free for other apps without notice, so its offer is only refused for this long.
const KEPT_REFUSAL: Duration = Duration::from_secs(1);

/// What else matters for launches.
#[derive(Clone, Copy)]
pub struct MatchInput<'a> {
    pub now: Timestamp,
    pub instances: &'a OrdMap<PathId, OrdMap<TaskId, Arc<Instance>>>,
    pub reservations: &'a Reservations,
    pub restarts: &'a OrdMap<PathId, Restarts>,
    pub secrets: Secrets<'a>,
    /// Whether an instance of this definition may start on the data of a reservation.
    pub may_use: &'a dyn Fn(&crate::run_spec::RunSpec, &crate::reservations::Reservation) -> bool,
}

impl<'a> MatchInput<'a> {
    /// The agents on which this release has failed.
    pub(crate) fn failed_agents(&self, spec: &RunSpec) -> Option<&'a FailedAgents> {
        let restarts = self.restarts.get(spec.id())?;
        (restarts.config_version == spec.config_version()).then_some(&restarts.failed_agents)
    }
}

/// How far one app came.
pub(crate) struct Placing {
    pub(super) tally: InstanceCounts,
    /// The candidates that were used.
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
        kept: &KeptForApps,
        input: &MatchInput<'_>,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
    ) -> Vec<OfferUse> {
        let now = input.now;
        self.end_delays(now);
        self.agents.forget_old(now);
        let mut candidates = OfferedResources::gather(offers, input.reservations, &self.settings, now);
        let fixed_ports: BTreeSet<u16> =
            self.states.values().flat_map(|state| &state.needs.fixed_ports).copied().collect();
        let mut conditions = std::mem::take(&mut self.next_conditions);
        for candidate in &mut candidates {
            candidate.conditions = conditions.remove(&candidate.offers[0].id).unwrap_or_default();
            let agent = &candidate.offers[0].agent;
            self.agents.offered(agent, &candidate.offers[0].agent_info, now);
            candidate.offers.iter().for_each(|offer| self.ports.see(agent, &offer.resources.ports()));
            if !fixed_ports.is_empty() {
                candidate.seen_ports = self.ports.of(agent);
            }
        }
        let mut batch = Batch::new(candidates, fixed_ports);
        let mut rooms = self.hide_kept_room(kept, &mut batch);
        let may_hide_room = self.items.len() > 1 || rooms.keys().any(|id| !self.items.contains_key(id));
        let mut waiting: Vec<(Timestamp, PathId)> =
            self.items.iter().map(|(id, item)| (item.since, id.clone())).collect();
        waiting.sort_unstable();
        for (_, id) in waiting {
            let mut room = rooms.remove(&id).unwrap_or_default();
            room.reveal(&mut batch);
            if self.items.get(&id).is_some_and(|item| item.spec.is_resident()) {
                self.place_resident(&id, &mut batch, &mut room, input, next_id);
            } else {
                self.place(&id, &mut batch, &mut room, input, next_id);
            }
            // Even an app that wants no more may need the rest, for a task whose end it has not heard of yet.
            room.hide(&mut batch);
        }
        let refuse = refusal(&self.settings, now, !self.items.is_empty(), self.wakes(now));
        // A reservation is made only of offers with which nothing else is done.
        let makes_reservations = self.items.values().any(|item| item.spec.is_resident());
        // Of a candidate that took as much as can be launched at once, the rest is of use for more.
        let refuse_rest = |candidate: &OfferedResources| {
            if !candidate.launched.is_empty() && (makes_reservations || !candidate.has_room_for(1)) {
                LEAST_REFUSAL
            } else if may_hide_room && candidate.has_kept_room {
                refuse.min(KEPT_REFUSAL)
            } else {
                refuse
            }
        };
        let candidates = batch.into_candidates();
        self.refused |= !candidates.is_empty();
        let used = |candidate: OfferedResources| OfferUse {
            offers: candidate.offers.iter().map(|offer| offer.id.clone()).collect(),
            refuse: refuse_rest(&candidate),
            launched: candidate.launched,
            claim: candidate.claim,
        };
        candidates.into_iter().map(used).collect()
    }

    /// Hides all kept room, and returns it by app. The apps also learn which of their ended tasks have places.
    fn hide_kept_room(&mut self, kept: &KeptForApps, batch: &mut Batch) -> BTreeMap<PathId, OwnRoom> {
        let mut rooms: BTreeMap<PathId, OwnRoom> = BTreeMap::new();
        for (index, candidate) in batch.candidates().iter().enumerate() {
            for (id, room) in candidate.offers.iter().filter_map(|offer| kept.get(&offer.id)).flatten() {
                rooms.entry(id.clone()).or_default().add(index, &room.resources);
                if let Some(task) = room.purpose.task() {
                    self.replaces(id, task, &candidate.offer().agent);
                }
            }
        }
        rooms.values().for_each(|room| room.hide(batch));
        rooms
    }

    /// Puts as many instances of one app on the candidates as it wants and can.
    fn place(
        &mut self,
        id: &PathId,
        batch: &mut Batch,
        room: &mut OwnRoom,
        input: &MatchInput<'_>,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
    ) {
        let (Some(item), Some(state)) = (self.items.get(id), self.states.get_mut(id)) else { return };
        if item.delayed_until.is_some() || batch.candidates().is_empty() {
            return;
        }
        let mut item = Arc::clone(item);
        let mut blocked = tasks::blocked(&item.spec, input.secrets);
        let mut placing = Placing::new(InstanceCounts::updated(self.tallies.remove(id), &item.spec, input));
        let mut held = HeldOffers::new(&mut self.agent_list, input.now);
        let may_await_offer = self.has_demands && state.may_await_offer(input.now);
        state.awaits_offer = false;
        let mut others = None;
        let context = LaunchContext { now: input.now, settings: &self.settings, secrets: input.secrets };
        let mut count = item.count;
        let mut ranking = Ranking::new(batch, &state.needs, &placing.tally, || seed(&item, input.now));
        while count > 0
            && blocked.is_none()
            && let Some(rank) = ranking.best(batch, &state.needs, &placing.tally)
        {
            let kept = ranking.prefer_kept(rank, room, batch, &state.needs, &placing.tally);
            let find = || elsewhere(&item, state, &placing.tally, &self.agents, batch);
            if rank.penalty == Penalty::default()
                || placing.is_best(rank.penalty, others.get_or_insert_with(find).as_slice())
            {
                state.reset_wait();
            } else if kept.is_none() && !state.accepts_worse(self.settings.preference_timeout, input.now) {
                placing.waits = true;
                break;
            }
            let has_good_place = kept.is_some() && rank.attempts == 0;
            if !has_good_place && may_await_offer && held.may_beat(rank, batch, &state.needs, &placing.tally) {
                placing.waits = true;
                state.awaits_offer = true;
                break;
            }
            let index = kept.unwrap_or(rank.candidate);
            let launch = |candidate: &mut OfferedResources| {
                tasks::launch(&item.spec, &state.needs, candidate, None, next_id(id), &context)
            };
            match placing.launch(batch, index, launch) {
                Ok(()) => {
                    room.subtract(index, &state.needs.size());
                    count -= 1;
                }
                Err(error) => blocked = Some(error.to_string()),
            }
        }
        if !placing.used.is_empty() {
            state.searches(input.now);
        }
        if count > 0 {
            record(Arc::make_mut(&mut item), count, blocked, state, &placing, batch, input.now);
            self.items.insert(id.clone(), item);
        }
        self.tallies.insert(id.clone(), placing.tally);
        if count == 0 {
            self.remove(id);
        }
    }
}

impl Placing {
    pub(super) const fn new(tally: InstanceCounts) -> Self {
        Self { tally, used: BTreeSet::new(), waits: false }
    }

    /// Whether no agent elsewhere is better than this.
    fn is_best(&self, penalty: Penalty, elsewhere: &[&AgentInfo]) -> bool {
        elsewhere.iter().all(|agent| {
            let verdict = self.tally.rules.evaluate(&AgentView::from(*agent), &self.tally.placed);
            verdict.broken.is_some() || verdict.penalty >= penalty
        })
    }

    /// Puts the instance that `make` returns on a candidate, and counts it.
    pub(super) fn launch(
        &mut self,
        batch: &mut Batch,
        index: usize,
        make: impl FnOnce(&mut OfferedResources) -> Result<NewInstance, LaunchError>,
    ) -> Result<(), LaunchError> {
        batch.change(index, |candidate| {
            let launched = make(candidate)?;
            self.tally.launched(&launched.instance);
            self.used.insert(index);
            candidate.launch(launched);
            Ok(())
        })
    }
}

/// A seed for random placement that differs between apps, moments and batches.
fn seed(item: &QueueItem, now: Timestamp) -> u64 {
    ports::seed_of(item.spec.id().as_str()) ^ now.millis() ^ (u64::from(item.count) << 44)
}

/// The agents that are not in this batch and might do, one of each kind that the constraints tell apart: those that are
/// large enough, have not failed the release, and were not found to lack anything when they were offered last.
fn elsewhere<'a>(
    item: &QueueItem,
    state: &MatchState,
    tally: &InstanceCounts,
    agents: &'a KnownAgents,
    batch: &mut Batch,
) -> Vec<&'a AgentInfo> {
    let lacking = |id: &AgentId| {
        let unused = item.last_unused_offers.get(id);
        unused.is_some_and(|unused| !unused.shortages.contains(&Shortage::BetterElsewhere))
    };
    let mut kinds: BTreeMap<Vec<Option<String>>, &AgentInfo> = BTreeMap::new();
    for (id, agent) in batch.absent(agents).iter().filter_map(|id| Some((id, agents.get(id)?))) {
        if state.needs.fits_in(&agent.resources) && !lacking(id) && tally.attempts_on(id) == 0 {
            kinds.entry(tally.rules.signature(&AgentView::from(agent))).or_insert(agent);
        }
    }
    kinds.into_values().collect()
}
