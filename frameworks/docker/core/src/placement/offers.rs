//! Asks for offers, and gives them back.
//!
//! Offers are not kept between containers. A pool in use declines them for a long time instead of suppressing them, so
//! it still sees new agents.

use super::room::Room;
use crate::{Action, Amounts, Pool};
use proto_types::{
    AgentId, AgentInfo, ConditionKind, ExecutorId, Filters, Offer, OfferId, Resources, TaskInfo,
    condition::has,
    demand::OfferDetails,
    scheduling::Acceptance,
    task::{ExecutorInfo, Launch},
    time::Monotonic,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const REFUSE_FOR: Duration = Duration::from_secs(3600);

/// How often declined offers are asked for again while something waits. Images and neighbours change meanwhile.
const REVIVE_EVERY: Duration = Duration::from_secs(1);

/// While something waits, every agent with free resources is offered once a second. Older offers say nothing.
const OFFER_VALID_FOR: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct Offers {
    pub(super) held: BTreeMap<AgentId, Offered>,
    pub(super) last_seen: BTreeMap<AgentId, Seen>,
    /// The details of the offers that arrive next.
    details: BTreeMap<OfferId, OfferDetails>,
    /// Whether the held offers must be compared with the queue.
    needs_round: bool,
    /// Whether declined offers could be of use now.
    needs_revive: bool,
    has_filters: bool,
    revived_at: Monotonic,
    /// Whether offers are asked for. `None` means that the master has not been told.
    is_asking: Option<bool>,
}

/// The offers of one agent.
#[derive(Debug)]
pub(super) struct Offered {
    ids: Vec<OfferId>,
    pub(super) info: Arc<AgentInfo>,
    pub(super) room: Room,
    /// The node executor that gets the tasks.
    executor: ExecutorId,
    pub(super) has_only_old_executor: bool,
    is_engine_full: bool,
    pub(super) tasks: Vec<Arc<TaskInfo>>,
}

/// What was left of an agent's last offer.
#[derive(Debug)]
pub(super) struct Seen {
    pub(super) room: Room,
    pub(super) at: Monotonic,
    /// Whether a container may wait for the agent's next offer.
    pub(super) is_expected: bool,
}

impl Offers {
    pub(crate) fn on_details(&mut self, details: Vec<OfferDetails>) {
        self.details = details.into_iter().map(|details| (details.offer.clone(), details)).collect();
    }

    pub(crate) const fn ask_again(&mut self) {
        self.needs_round = true;
        self.needs_revive = true;
    }

    pub(crate) fn on_subscribed(&mut self, resumed: bool) {
        self.is_asking = None;
        self.needs_round = true;
        if !resumed {
            self.held.clear();
        }
    }

    pub(super) fn on_tick(&mut self, now: Monotonic, has_waiters: bool) {
        self.needs_round = true;
        self.needs_revive |= has_waiters && now >= self.revived_at + REVIVE_EVERY;
    }

    pub(crate) fn forget_agent(&mut self, agent: &AgentId) {
        self.last_seen.remove(agent);
    }

    pub(super) fn recent(&self, agent: &AgentId, now: Monotonic) -> Option<&Room> {
        self.last_seen.get(agent).filter(|seen| now.since(seen.at) <= OFFER_VALID_FOR).map(|seen| &seen.room)
    }
}

pub(super) fn covers(free: &Resources, amounts: Amounts) -> bool {
    amounts.scalars().iter().all(|(name, amount)| free.scalar(name) >= *amount)
}

impl Pool {
    pub(crate) fn wants_offers(&self) -> bool {
        !self.view.nodes.is_empty() || self.queue.len() > 0 || self.executors.has_requests()
    }

    pub(crate) fn on_offer(&mut self, offer: &Offer) {
        self.describe_node(&offer.agent, &offer.agent_info);
        let offered = self.offers.held.entry(offer.agent.clone()).or_insert_with(|| Offered {
            ids: Vec::new(),
            info: Arc::clone(&offer.agent_info),
            room: Room::default(),
            executor: self.config.executor_for(&offer.agent_info, &[]),
            has_only_old_executor: false,
            is_engine_full: false,
            tasks: Vec::new(),
        });
        offered.ids.push(offer.id.clone());
        let details = self.offers.details.remove(&offer.id);
        offered.room.left.add(offer);
        if let Some(OfferDetails { executors, kept, conditions, .. }) = details {
            offered.is_engine_full = has(&conditions, ConditionKind::EngineDiskFull);
            offered.executor = self.config.executor_for(&offer.agent_info, &executors);
            offered.has_only_old_executor = !executors.is_empty() && !executors.contains(&offered.executor);
            offered.room.kept.extend(kept);
        }
        self.offers.needs_round = true;
    }

    /// The other offers of the same agents go back too, because their resources were added up.
    pub(crate) fn on_rescinded(&mut self, rescinded: &[OfferId]) {
        // The master sets a filter when it takes back an offer that others wait for.
        self.offers.has_filters = true;
        let affected =
            self.offers.held.extract_if(.., |_, offered| offered.ids.iter().any(|id| rescinded.contains(id)));
        let others: Vec<_> =
            affected.flat_map(|(_, offered)| offered.ids).filter(|id| !rescinded.contains(id)).collect();
        if !others.is_empty() {
            self.outbox.push(Action::Decline(others, Duration::ZERO));
        }
    }

    pub(crate) fn use_offers(&mut self) {
        if !std::mem::take(&mut self.offers.needs_round) || self.offers.held.is_empty() || !self.view.subscribed {
            return;
        }
        self.start_executors();
        // Only the node executor starts on a full disk, so that users can remove what fills it.
        for offered in self.offers.held.values_mut().filter(|offered| offered.is_engine_full) {
            offered.room = Room::default();
        }
        let awaits_offer = self.place_waiters();
        self.upgrade_executors();
        let mut declined = Vec::new();
        for (agent, offered) in std::mem::take(&mut self.offers.held) {
            if self.view.nodes.contains_key(&agent) {
                let seen = Seen { room: offered.room.clone(), at: self.now.monotonic, is_expected: true };
                self.offers.last_seen.insert(agent.clone(), seen);
            }
            if !offered.tasks.is_empty() {
                self.accept(offered, if awaits_offer { Duration::ZERO } else { REFUSE_FOR });
            } else if awaits_offer {
                self.offers.held.insert(agent, offered);
            } else {
                declined.extend(offered.ids);
            }
        }
        self.offers.has_filters |= !awaits_offer;
        if !declined.is_empty() {
            self.outbox.push(Action::Decline(declined, REFUSE_FOR));
        }
    }

    fn accept(&mut self, offered: Offered, refuse: Duration) {
        let executor = ExecutorInfo {
            id: offered.executor,
            name: "Docker node".to_owned(),
            command: self.config.executor_command.clone(),
            // It runs on every agent. If it held anything, no task could get a whole agent.
            resources: Resources::default(),
            data: Vec::new(),
        };
        let launches = vec![Launch { executor: Some(executor), tasks: offered.tasks, group: false }];
        self.outbox.push(Action::Accept(Acceptance { offers: offered.ids, launches, filters: Filters { refuse } }));
    }

    pub(crate) fn revive_or_suppress(&mut self) {
        if !self.view.subscribed {
            return;
        }
        let wants = self.wants_offers();
        let offers = &mut self.offers;
        let needs_revive = std::mem::take(&mut offers.needs_revive) && offers.has_filters;
        if wants && (offers.is_asking != Some(true) || needs_revive) {
            offers.has_filters = false;
            offers.revived_at = self.now.monotonic;
            self.outbox.push(Action::Revive);
        } else if !wants && offers.is_asking != Some(false) {
            self.outbox.push(Action::Suppress);
        }
        offers.is_asking = Some(wants);
    }
}
