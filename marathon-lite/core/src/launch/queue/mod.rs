//! The launch queue: the instances that apps still need, their delays, and whether offers are wanted.

pub(crate) mod backoff;
pub(crate) mod instance_counts;
pub(crate) mod item;
pub(crate) mod match_state;

use super::{
    Delay, QueueItem, Settings,
    demands::Urgency,
    offers::{agent_list::AgentList, known_agents::KnownAgents, seen_ports::SeenPorts},
};
use crate::{
    app::{Backoff, PathId, Timestamp},
    instances::Instance,
    reservations::port_ranges,
    run_spec::RunSpec,
};
use backoff::Backoffs;
use imbl::OrdMap;
use instance_counts::InstanceCounts;
use match_state::MatchState;
use proto_types::AgentId;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Refused offers are asked back no more often than this: a thousand apps that are made one after the other would have
/// the whole cluster offered a thousand times.
const REVIVE_INTERVAL: Duration = Duration::from_millis(100);

/// Whether the master is to send offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interest {
    /// It is, also of what was refused: revive.
    Wanted,
    /// It is not: suppress.
    Unwanted,
}

/// The apps and pods that want instances.
#[derive(Debug, Clone)]
pub struct LaunchQueue {
    pub(super) settings: Settings,
    /// As shown; an item is shared with those who look at it and copied when it changes.
    pub(super) items: OrdMap<PathId, Arc<QueueItem>>,
    /// One for each item.
    pub(super) states: BTreeMap<PathId, MatchState>,
    /// All items in the order of their demands, so that a tick only looks at the first ones.
    pub(super) by_urgency: BTreeSet<(Urgency, PathId)>,
    /// Their instances, counted; also of those that want nothing now.
    pub(super) tallies: BTreeMap<PathId, InstanceCounts>,
    backoffs: Backoffs,
    /// The last good configuration of apps with an unfinished release. It has delays of its own, which are not stored.
    fallbacks: BTreeMap<PathId, (Timestamp, Backoffs)>,
    /// The ends of delays of items.
    delays: BTreeSet<(Timestamp, PathId)>,
    pub(super) agents: KnownAgents,
    pub(super) agent_list: AgentList,
    /// The conditions that the next offers name.
    pub(crate) next_conditions: BTreeMap<proto_types::OfferId, Vec<proto_types::AgentCondition>>,
    /// Whether the master keeps room for demands.
    pub(crate) has_demands: bool,
    pub(super) ports: SeenPorts,
    /// What the master was told last; none: it has to be told.
    sent: Option<Interest>,
    /// Whether something is wanted that earlier refusals did not know of.
    pub(super) news: bool,
    /// Whether refusals may keep offers away.
    pub(super) refused: bool,
    /// Since when all agents with room can be offered. Before that, a missing offer says nothing.
    pub(super) offered_since: Timestamp,
    revived_at: Timestamp,
    /// The latest time that was told.
    latest: Timestamp,
}

impl LaunchQueue {
    /// An empty one, with the delays that a leader before it found out.
    #[must_use]
    pub fn new(settings: Settings, delays: BTreeMap<PathId, Delay>) -> Self {
        Self {
            settings,
            items: OrdMap::new(),
            states: BTreeMap::new(),
            by_urgency: BTreeSet::new(),
            tallies: BTreeMap::new(),
            backoffs: Backoffs::new(delays),
            fallbacks: BTreeMap::new(),
            delays: BTreeSet::new(),
            agents: KnownAgents::default(),
            agent_list: AgentList::default(),
            next_conditions: BTreeMap::new(),
            has_demands: false,
            ports: SeenPorts::default(),
            sent: None,
            news: false,
            refused: false,
            offered_since: Timestamp::default(),
            revived_at: Timestamp::default(),
            latest: Timestamp::default(),
        }
    }

    /// What is wanted, for readers. A clone costs nothing.
    #[must_use]
    pub const fn items(&self) -> &OrdMap<PathId, Arc<QueueItem>> {
        &self.items
    }

    #[must_use]
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// An app or a pod wants so many instances more than it has; 0: none any more.
    pub fn want(&mut self, spec: &RunSpec, count: u32, now: Timestamp) {
        let id = spec.id();
        self.backoffs_of(id, spec.config_version()).configured(id, spec.config_version());
        let Some(item) = self.items.get_mut(id).filter(|_| count > 0) else {
            if count == 0 {
                return self.remove(id);
            }
            return self.insert(spec, count, now, now);
        };
        if item.spec.is(spec) {
            if item.count != count {
                self.news |= item.count < count;
                Arc::make_mut(item).count = count;
            }
            return;
        }
        let same_config = item.spec.config_version() == spec.config_version();
        let since = item.since;
        if same_config {
            let item = Arc::make_mut(item);
            self.news |= item.count < count;
            item.spec = spec.clone();
            item.count = count;
            let mut state = MatchState::new(spec, &self.settings, now);
            state.demand = self.states.remove(id).map(|before| before.demand).unwrap_or_default();
            state.demand.invalidate();
            self.states.insert(id.clone(), state);
        } else {
            let replaced = self.states.get(id).map(|before| before.demand.replaced.clone()).unwrap_or_default();
            self.remove(id);
            self.insert(spec, count, since, now);
            replaced.iter().for_each(|(task, agent)| self.replaces(id, task, agent));
        }
        self.delay(id, now);
    }

    pub(crate) fn set_fallback(&mut self, id: &PathId, config_version: Option<Timestamp>) {
        self.fallbacks.remove(id);
        self.fallbacks.extend(config_version.map(|version| (id.clone(), (version, Backoffs::default()))));
    }

    /// Whether instances of this configuration are queued.
    pub(crate) fn holds(&self, spec: &RunSpec) -> bool {
        self.items.get(spec.id()).is_some_and(|item| item.spec.config_version() == spec.config_version())
    }

    /// Whether this configuration waits after failures, queued or not.
    pub(crate) fn is_delayed(&mut self, spec: &RunSpec, now: Timestamp) -> bool {
        self.backoffs_of(spec.id(), spec.config_version()).until(spec.id(), now).is_some()
    }

    /// Whether an app has found no place for this long, although it is not delayed.
    pub(crate) fn is_unplaced_for(&self, id: &PathId, time: Duration, now: Timestamp) -> bool {
        self.items.get(id).is_some_and(|item| item.delayed_until.is_none()) && self.search_time(id, now) >= time
    }

    fn backoffs_of(&mut self, id: &PathId, config_version: Timestamp) -> &mut Backoffs {
        match self.fallbacks.get_mut(id) {
            Some((good, backoffs)) if *good == config_version => backoffs,
            _ => &mut self.backoffs,
        }
    }

    /// Limits the wanted instances of an app or pod to one agent, or lifts that limit.
    pub(crate) fn pin(&mut self, id: &PathId, agent: Option<&AgentId>) {
        if let Some(state) = self.states.get_mut(id).filter(|state| state.needs.only_on.as_ref() != agent) {
            state.needs.only_on = agent.cloned();
            state.demand.invalidate();
            self.news = true;
        }
    }

    /// Whether the master has had the time to learn of all its agents.
    pub(crate) fn knows_all_agents(&self, now: Timestamp) -> bool {
        now >= self.offered_since
    }

    /// Nothing more is wanted of this; its failures are remembered, should it want something again.
    pub fn clear_demand(&mut self, id: &PathId) {
        self.remove(id);
    }

    pub fn forget(&mut self, id: &PathId) {
        self.remove(id);
        self.tallies.remove(id);
        self.backoffs.reset(id);
    }

    /// An instance failed after it ran for `ran`: the next launch of this configuration waits.
    pub fn failed(&mut self, id: &PathId, config_version: Timestamp, backoff: &Backoff, ran: Duration, now: Timestamp) {
        self.backoffs_of(id, config_version).failed(id, config_version, backoff, ran, now);
        self.delay(id, now);
    }

    /// What failed before does not count any more: launch at once.
    pub fn reset_delay(&mut self, id: &PathId, now: Timestamp) {
        self.backoffs.reset(id);
        self.fallbacks.get_mut(id).into_iter().for_each(|(_, backoffs)| backoffs.reset(id));
        self.delay(id, now);
    }

    /// The delays that changed since this was last asked for, to be stored; none: there is none any more. Costs nothing
    /// while none does.
    pub fn take_changed_delays(&mut self) -> Vec<(PathId, Option<Delay>)> {
        self.backoffs.take_changed()
    }

    /// An app may be able to use offers that it has declined.
    pub(crate) fn unblock(&mut self, id: &PathId) {
        if let Some(item) = self.items.get_mut(id) {
            Arc::make_mut(item).blocked = None;
            self.news = true;
        }
    }

    /// An instance is gone: where its app could not be before, it may be now.
    pub fn instance_gone(&mut self, id: &PathId, now: Timestamp) {
        if let Some(state) = self.states.get_mut(id) {
            state.searches(now);
        }
        self.news |=
            self.items.get(id).is_some_and(|item| !item.spec.constraints().is_empty() || item.spec.is_every_agent());
    }

    /// An instance runs that a leader before this one launched.
    pub fn found(&mut self, instance: &Instance) {
        self.ports.see(&instance.agent, &port_ranges(&instance.host_ports));
    }

    pub fn agent_gone(&mut self, agent: &AgentId) {
        self.agents.forget(agent);
        self.ports.forget(agent);
        let ids: Vec<PathId> = self
            .items
            .iter()
            .filter(|(_, item)| item.last_unused_offers.contains_key(agent))
            .map(|(id, _)| id.clone())
            .collect();
        for id in ids {
            if let Some(item) = self.items.get_mut(&id) {
                Arc::make_mut(item).last_unused_offers.remove(agent);
            }
        }
    }

    /// A new subscription: the master knows nothing of what it was told.
    pub fn subscribed(&mut self) {
        self.sent = None;
        self.refused = false;
        self.has_demands = true;
    }

    /// Offers can come again, and those of all agents from this time on.
    pub const fn offered_from(&mut self, time: Timestamp) {
        self.offered_since = time;
    }

    /// What the master is to be told now; none: nothing new.
    pub fn interest(&mut self, now: Timestamp) -> Option<Interest> {
        self.end_delays(now);
        let interest = if self.items.is_empty() { Interest::Unwanted } else { Interest::Wanted };
        self.news &= self.refused && interest == Interest::Wanted;
        if self.sent == Some(interest) {
            let lately = self.revived_at <= now && now.since(self.revived_at) < REVIVE_INTERVAL;
            if !self.news || lately {
                return None;
            }
        }
        self.sent = Some(interest);
        self.news = false;
        if interest == Interest::Wanted {
            self.refused = false;
            self.revived_at = now;
        }
        Some(interest)
    }

    /// When something changes by itself: the next delay that ends.
    #[must_use]
    pub fn next_wake(&self) -> Option<Timestamp> {
        self.delays.first().map(|(until, _)| *until)
    }

    /// Takes the delays off that are over.
    pub(super) fn end_delays(&mut self, now: Timestamp) {
        if now < self.latest {
            // The clock was set back. No delay becomes longer than it was meant to be.
            let ids: Vec<PathId> = self.delays.iter().map(|(_, id)| id.clone()).collect();
            ids.iter().for_each(|id| self.delay(id, now));
        }
        self.latest = now;
        while let Some((until, id)) = self.delays.first()
            && *until <= now
        {
            let key = (*until, id.clone());
            self.delays.remove(&key);
            if let Some(item) = self.items.get_mut(&key.1) {
                Arc::make_mut(item).delayed_until = None;
                self.news = true;
            }
            if let Some(state) = self.states.get_mut(&key.1) {
                state.end_delay(now);
            }
        }
    }

    /// When somebody who cannot use an offer now can: after a delay, or when it has waited for a better one for long.
    pub(super) fn wakes(&self, now: Timestamp) -> impl Iterator<Item = Timestamp> {
        let settling =
            self.states.values().filter_map(|state| state.accepts_worse_at(self.settings.preference_timeout));
        // A declined agent is the best one again as soon as the awaited one has got an instance.
        self.next_wake().into_iter().chain(settling).chain(self.awaits_offer(now).then_some(now))
    }

    fn insert(&mut self, spec: &RunSpec, count: u32, since: Timestamp, now: Timestamp) {
        let id = spec.id();
        self.items.insert(id.clone(), Arc::new(QueueItem::new(spec.clone(), count, since)));
        self.states.insert(id.clone(), MatchState::new(spec, &self.settings, now));
        self.reorder(id);
        self.news = true;
        self.delay(id, now);
    }

    pub(super) fn remove(&mut self, id: &PathId) {
        if let Some(item) = self.items.remove(id) {
            if let Some(state) = self.states.remove(id) {
                self.by_urgency.remove(&(state.demand.urgency, id.clone()));
            }
            if let Some(until) = item.delayed_until {
                self.delays.remove(&(until, id.clone()));
            }
        }
    }

    /// Brings an item's delay to what the failures say.
    fn delay(&mut self, id: &PathId, now: Timestamp) {
        let Some(config_version) = self.items.get(id).map(|item| item.spec.config_version()) else { return };
        let until = self.backoffs_of(id, config_version).until(id, now);
        let Some(item) = self.items.get_mut(id).filter(|item| item.delayed_until != until) else { return };
        let before = std::mem::replace(&mut Arc::make_mut(item).delayed_until, until);
        self.news |= until.is_none();
        if let Some(before) = before {
            self.delays.remove(&(before, id.clone()));
        }
        if let Some(until) = until {
            self.delays.insert((until, id.clone()));
        }
    }
}
