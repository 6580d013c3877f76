//! Finds old instances that block the launch of new ones.
//!
//! During an update new instances start beside the old ones. But each host may have to be unique, a port may be fixed, and
//! memory may be used up: then no new one can start while all the old ones run. This finds the fewest old instances whose
//! end makes room for a new one.

use super::{
    LaunchQueue, QueueItem, Secrets, Shortage,
    matching::{
        needs::{Needs, amounts_of},
        ports,
    },
    offers::{known_agents::KnownAgents, offered_resources::is_usable},
    queue::{instance_counts::InstanceCounts, match_state::QueryState},
    tasks,
};
use crate::{
    app::{PathId, Timestamp},
    constraints::AgentView,
    instances::Instance,
    reservations::port_ranges,
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::{AgentId, ResourceName, Resources, Scalar, TaskId, resources::Ranges};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// After this time without a launch old instances end if no agent could take a new one whatever others give back.
const SURE_AFTER: Duration = Duration::from_secs(1);
/// After this time they end if others could give something back, but don't.
const LIKELY_AFTER: Duration = Duration::from_secs(3);
/// After this time an offer no longer says what is free. If that matters, all agents are asked for offers again.
const VALID_FOR: Duration = Duration::from_secs(5);

/// After this time without a launch, the master is asked whether there is any room.
const NO_ROOM_AFTER: Duration = Duration::from_secs(5);
/// The master's answer is used for this long.
const ANSWER_VALID_FOR: Duration = Duration::from_secs(2);
/// The longest wait for that answer, and for a known agent that is away.
const WAIT_MAX: Duration = Duration::from_secs(35);

/// The old instances of an app or pod that is being updated.
#[derive(Debug, Clone, Copy)]
pub struct OldInstances<'a> {
    /// Those that may end, in the order in which they go.
    pub order: &'a [TaskId],
    /// All instances, old and new.
    pub instances: &'a OrdMap<TaskId, Arc<Instance>>,
    /// The versions that they were launched from, by their `lastConfigChangeAt`.
    pub specs: &'a BTreeMap<Timestamp, RunSpec>,
}

impl LaunchQueue {
    /// Whether the search for a place has lasted long enough to suspect that old instances are in the way.
    #[must_use]
    pub fn is_stuck(&self, id: &PathId, now: Timestamp) -> bool {
        let Some(item) = self.items.get(id) else { return false };
        item.delayed_until.is_none() && item.blocked.is_none() && self.search_time(id, now) >= SURE_AFTER
    }

    /// Whether the search for a place has lasted long enough to suspect that no agent has room.
    #[must_use]
    pub fn finds_no_room(&self, id: &PathId, now: Timestamp) -> bool {
        self.is_stuck(id, now) && self.search_time(id, now) >= NO_ROOM_AFTER
    }

    /// Whether the master's accounts have no room for another instance. None: the master has to be asked.
    pub fn is_full(&mut self, id: &PathId, now: Timestamp) -> Option<bool> {
        let Some(state) = self.states.get_mut(id) else { return Some(false) };
        match state.query {
            QueryState::Answered { at, is_full } if now.since(at) < ANSWER_VALID_FOR => Some(is_full),
            QueryState::Unanswered { since } => (now.since(since) >= WAIT_MAX).then_some(true),
            QueryState::Answered { .. } | QueryState::NotAsked => {
                state.query = QueryState::Unanswered { since: now };
                None
            }
        }
    }

    /// Whether an app or pod waits for the answer to a question that was sent at this time.
    #[must_use]
    pub fn awaits_answer(&self, id: &PathId, asked: Timestamp) -> bool {
        let query = self.states.get(id).map(|state| state.query);
        matches!(query, Some(QueryState::Unanswered { since }) if since <= asked)
    }

    /// Whether an agent that was offered lately is not among these.
    #[must_use]
    pub fn misses_agent(&self, is_present: impl Fn(&AgentId) -> bool) -> bool {
        self.agents.iter().any(|(agent, _)| !is_present(agent))
    }

    /// Notes the master's answer. An agent that is missing may only be restarting, so it is waited for.
    pub fn note_room(&mut self, id: &PathId, has_room: bool, misses_agent: bool, now: Timestamp) {
        let waits = misses_agent && self.search_time(id, now) < WAIT_MAX;
        if let Some(state) = self.states.get_mut(id) {
            state.query = QueryState::Answered { at: now, is_full: !has_room && !waits };
        }
    }

    /// How long all agents with room could have been offered to this app, and none was good enough.
    pub(crate) fn search_time(&self, id: &PathId, now: Timestamp) -> Duration {
        let Some(state) = self.states.get(id) else { return Duration::ZERO };
        // Until then it refuses what it could have.
        let accepts_worse_at = state.accepts_worse_at(self.settings.preference_timeout).unwrap_or_default();
        now.since(state.searching_since.max(accepts_worse_at).max(self.offered_since))
    }

    /// The fewest old instances that have to end before a new one finds room. Empty if there may be room without that, if
    /// their end would not help, or if offers are still expected.
    pub fn in_the_way(
        &mut self,
        id: &PathId,
        old: OldInstances<'_>,
        secrets: Secrets<'_>,
        now: Timestamp,
    ) -> Vec<TaskId> {
        if !self.is_stuck(id, now) {
            return Vec::new();
        }
        let is_long = self.search_time(id, now) >= LIKELY_AFTER;
        let (Some(item), Some(state)) = (self.items.get(id), self.states.get_mut(id)) else { return Vec::new() };
        // Where all agents are full, no offer has shown this yet.
        if tasks::blocked(&item.spec, secrets).is_some() {
            return Vec::new();
        }
        let mut search = Search::new(item, &state.needs, now, old);
        if !is_long && !search.is_sure(&self.agents) {
            return Vec::new();
        }
        let fewest = search.fewest();
        if fewest.is_empty() && state.asked_again.is_none_or(|asked| now.since(asked) >= VALID_FOR) {
            // With what was free earlier it may do.
            search.valid_from = Timestamp::default();
            if !search.fewest().is_empty() {
                state.asked_again = Some(now);
                self.news = true;
            }
        }
        fewest
    }
}

/// Looks for old instances that are in the way of a new one.
struct Search<'a> {
    item: &'a QueueItem,
    needs: &'a Needs,
    /// Resources of older offers may be gone.
    valid_from: Timestamp,
    tally: InstanceCounts,
    /// Those that may end, in their order.
    old: Vec<&'a Instance>,
    /// Resources that the instances of each version hold.
    held: BTreeMap<Timestamp, Vec<(ResourceName, Scalar)>>,
}

/// Resources that an agent has for a new instance.
struct Free {
    /// In the order of the needs.
    amounts: Vec<Scalar>,
    ports: Ranges,
}

impl<'a> Search<'a> {
    fn new(item: &'a QueueItem, needs: &'a Needs, now: Timestamp, old: OldInstances<'a>) -> Self {
        let mut tally = InstanceCounts::new(&item.spec);
        tally.update(old.instances);
        let may_end = old.order.iter().filter_map(|id| old.instances.get(id)).map(|one| &**one);
        Self {
            item,
            needs,
            valid_from: Timestamp::from_millis(now.millis().saturating_sub(VALID_FOR.as_millis() as u64)),
            tally,
            // The agents of the others cannot take anybody.
            old: may_end.filter(|one| !one.is_unreachable() && !one.is_leaving()).collect(),
            held: old.specs.iter().map(|(version, spec)| (*version, amounts_of(spec))).collect(),
        }
    }

    fn fewest(&mut self) -> Vec<TaskId> {
        let mut on_agents: BTreeMap<&AgentId, (usize, Vec<&Instance>)> = BTreeMap::new();
        for (index, one) in self.old.iter().enumerate() {
            on_agents.entry(&one.agent).or_insert((index, Vec::new())).1.push(one);
        }
        let mut best: Option<(usize, usize, Vec<TaskId>)> = None;
        for (index, group) in on_agents.into_values() {
            if let Some(count) = self.enough(&group)
                && best.as_ref().is_none_or(|(least, first, _)| (count, index) < (*least, *first))
            {
                best = Some((count, index, group.iter().take(count).map(|one| one.id.clone()).collect()));
            }
        }
        match best {
            Some((1, _, one)) => one,
            best => self.elsewhere().or(best.map(|(_, _, some)| some)).unwrap_or_default(),
        }
    }

    /// How many of these, which are on one agent, have to end until a new one can take their place there.
    fn enough(&mut self, group: &[&Instance]) -> Option<usize> {
        let agent = &group.first()?.agent;
        let mut free = self.free(agent)?;
        let place = AgentView::from(*group.first()?);
        let mut count = 0;
        let found = group.iter().any(|one| {
            count += 1;
            self.tally.count(one, false);
            self.give_back(&mut free, one);
            self.has_room(&free) && self.admits(&place)
        });
        group.iter().take(count).for_each(|one| self.tally.count(one, true));
        found.then_some(count)
    }

    /// One whose end lets a new one start on another agent, which has enough of everything: by a constraint on what both
    /// agents have in common, such as a rack.
    fn elsewhere(&mut self) -> Option<Vec<TaskId>> {
        let constraints = self.item.spec.constraints();
        let mut holders: BTreeMap<(usize, String), &Instance> = BTreeMap::new();
        for one in &self.old {
            for (index, constraint) in constraints.iter().enumerate() {
                if let Some(text) = AgentView::from(*one).text(&constraint.field) {
                    holders.entry((index, text.into_owned())).or_insert(one);
                }
            }
        }
        let item = self.item;
        item.last_unused_offers.values().find_map(|unused| {
            let agent = AgentView::from(&*unused.offer.agent_info);
            let free = self.free(&unused.offer.agent)?;
            let broken =
                self.tally.rules.evaluate(&agent, &self.tally.placed).broken.filter(|_| self.has_room(&free))?;
            // Where there is only one, a constraint may bind the new one to it.
            let only = <[&Instance; 1]>::try_from(self.old.as_slice()).ok().map(|[only]| only);
            let holder = holders.get(&(broken.index, broken.found?)).copied().or(only)?;
            self.tally.count(holder, false);
            let helps = self.admits(&agent);
            self.tally.count(holder, true);
            helps.then(|| vec![holder.id.clone()])
        })
    }

    /// Whether no agent could take a new one even if all the others gave back what they have.
    fn is_sure(&self, agents: &KnownAgents) -> bool {
        let ports: BTreeSet<(&AgentId, u16)> =
            self.old.iter().flat_map(|one| one.host_ports.iter().map(move |port| (&one.agent, *port))).collect();
        let is_full = |id: &AgentId, agent: &proto_types::AgentInfo| {
            self.needs.fixed_ports.iter().any(|port| ports.contains(&(id, *port)))
                || !self.admits(&AgentView::from(agent))
        };
        agents.iter().next().is_some() && agents.iter().all(|(id, agent)| is_full(id, agent))
    }

    fn admits(&self, place: &AgentView<'_>) -> bool {
        self.tally.rules.evaluate(place, &self.tally.placed).broken.is_none()
    }

    /// Free resources of an agent, by its last offer that was refused. None if the agent can take no instance, whatever
    /// is free.
    fn free(&self, agent: &AgentId) -> Option<Free> {
        let never = |shortage: &Shortage| {
            matches!(shortage, Shortage::Maintenance { .. } | Shortage::Condition(_) | Shortage::Scarce)
        };
        let unused = self.item.last_unused_offers.get(agent);
        if unused.is_some_and(|unused| unused.shortages.iter().any(never)) {
            return None;
        }
        let Some(unused) = unused.filter(|unused| unused.timestamp >= self.valid_from) else {
            return Some(Free { amounts: vec![Scalar::ZERO; self.needs.amounts.len()], ports: Ranges::default() });
        };
        let accepted = self.needs.accepted;
        let usable = unused.offer.resources.iter().filter(|resource| {
            let reservation = resource.kind.reservation.as_ref();
            let is_reservation = reservation.is_some_and(|reservation| reservation.id.is_some());
            is_usable(resource) && !is_reservation && accepted.admits(reservation.is_some())
        });
        let usable: Resources = usable.cloned().collect();
        let amounts = self.needs.amounts.iter().map(|(name, _)| usable.scalar(name)).collect();
        Some(Free { amounts, ports: usable.ports() })
    }

    /// Counts the resources of an old instance as free.
    fn give_back(&self, free: &mut Free, old: &Instance) {
        let held = self.held.get(&old.config_version).map_or(&[][..], Vec::as_slice);
        for ((name, _), free) in self.needs.amounts.iter().zip(&mut free.amounts) {
            *free += held.iter().filter(|(held, _)| held == name).map(|(_, amount)| *amount).sum::<Scalar>();
        }
        free.ports = free.ports.union(&port_ranges(&old.host_ports));
    }

    fn has_room(&self, free: &Free) -> bool {
        self.needs.amounts.iter().zip(&free.amounts).all(|((_, needed), free)| free >= needed)
            && free.ports.count() >= self.needs.port_count
            && self.needs.fixed_ports.iter().all(|port| ports::is_free(&free.ports, *port))
    }
}
