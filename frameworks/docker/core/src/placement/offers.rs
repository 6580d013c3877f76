//! Asks for offers, and gives them back.
//!
//! Offers are not kept between containers. A pool in use declines them for a long time instead of suppressing them, so
//! it still sees new agents.

use super::launch::EXECUTOR;
use crate::{Action, Amounts, Pool};
use framework_core::Packing;
use proto_types::{
    AgentId, AgentInfo, Filters, Offer, OfferId, Resources, TaskInfo,
    scheduling::Acceptance,
    task::{ExecutorInfo, Launch},
    time::Monotonic,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const REFUSE_FOR: Duration = Duration::from_secs(3600);

/// How often declined offers are asked for again while something waits. Images and neighbours change meanwhile.
const REVIVE_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Offers {
    pub(super) held: BTreeMap<AgentId, Offered>,
    /// What was left of each agent's last offer, and when that came.
    pub(super) last_seen: BTreeMap<AgentId, (Packing, Monotonic)>,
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
    pub(super) left: Packing,
    pub(super) tasks: Vec<Arc<TaskInfo>>,
}

impl Offers {
    pub(crate) const fn ask_again(&mut self) {
        (self.needs_round, self.needs_revive) = (true, true);
    }

    pub(crate) fn on_subscribed(&mut self, resumed: bool) {
        (self.is_asking, self.needs_round) = (None, true);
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

    /// Whether a held offer has these amounts, of the given agent or of any.
    pub(super) fn have_room(&self, agent: Option<&AgentId>, amounts: Amounts) -> bool {
        match agent {
            Some(agent) => self.held.get(agent).is_some_and(|offered| covers(offered.left.left(), amounts)),
            None => self.held.values().any(|offered| covers(offered.left.left(), amounts)),
        }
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
            left: Packing::default(),
            tasks: Vec::new(),
        });
        offered.ids.push(offer.id.clone());
        offered.left.add(offer);
        self.offers.needs_round = true;
    }

    /// The other offers of the same agents go back too, because their resources were added up.
    pub(crate) fn on_rescinded(&mut self, rescinded: &[OfferId]) {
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
        let awaits_offer = self.place_waiters();
        let mut declined = Vec::new();
        for (agent, offered) in std::mem::take(&mut self.offers.held) {
            if self.view.nodes.contains_key(&agent) {
                self.offers.last_seen.insert(agent.clone(), (offered.left.clone(), self.now.monotonic));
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
            id: self.config.executor_id.clone(),
            name: "Docker node".to_owned(),
            command: self.config.executor_command.clone(),
            resources: EXECUTOR.resources(),
            data: Vec::new(),
        };
        let launches = vec![Launch { executor: Some(executor), tasks: offered.tasks, group: false }];
        self.outbox.push(Action::Accept(Acceptance { offers: offered.ids, launches, filters: Filters { refuse } }));
    }

    pub(crate) fn revive_or_suppress(&mut self) {
        if !self.view.subscribed {
            return;
        }
        let (wants, offers) = (self.wants_offers(), &mut self.offers);
        let needs_revive = std::mem::take(&mut offers.needs_revive) && offers.has_filters;
        if wants && (offers.is_asking != Some(true) || needs_revive) {
            (offers.has_filters, offers.revived_at) = (false, self.now.monotonic);
            self.outbox.push(Action::Revive);
        } else if !wants && offers.is_asking != Some(false) {
            self.outbox.push(Action::Suppress);
        }
        offers.is_asking = Some(wants);
    }
}
