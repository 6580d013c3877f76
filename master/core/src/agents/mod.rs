//! The table of agents. The submodules follow an agent from its registration until it is gone.

mod agent;
mod conditions;
mod copies;
pub(crate) mod drain;
mod free_resources;
pub(crate) mod generation;
pub(crate) mod gone;
pub(crate) mod liveness;
pub(crate) mod maintenance;
pub(crate) mod notices;
pub(crate) mod register;
mod reported_work;
pub(crate) mod reservation_owners;
pub(crate) mod reservations;
mod returns;
pub(crate) mod unknown_users;
mod unreserved_volumes;
pub(crate) mod volume_access;
mod volume_transfers;
pub(crate) mod volumes;

pub(crate) use agent::{Agent, Filter, Reserved};
pub(crate) use free_resources::unused;

use crate::{
    agents::gone::GoneCause,
    effect::AgentState,
    input::LinkId,
    state::collections::{Handle, Table, Touched},
};
use proto_types::{
    AgentId, Principal,
    agent::{AdminState, Unavailability},
    resources::Quantities,
    time::Wall,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

#[derive(Debug, Default)]
pub(crate) struct Agents {
    by_id: Table<AgentId, Agent>,
    links: BTreeMap<LinkId, AgentId>,
    /// The agents that have not registered in this term and are not gone.
    unregistered: BTreeSet<AgentId>,
    /// The agents that have free resources. The set may also contain agents that no longer have free
    /// resources. [`Agents::first_offerable`] removes such agents lazily, so making and declining an offer
    /// does not change this set.
    offerable: BTreeSet<AgentId>,
    /// The agents that the next allocation round must examine.
    pub(crate) dirty: BTreeMap<AgentId, Handle>,
    /// The agents that have earmarks and have changed. An earmark collects resources for a waiting task. The master
    /// must still pass the free resources of these agents to their earmarks.
    pub(crate) to_keep: BTreeSet<AgentId>,
    pub(crate) touched: Touched<AgentId>,
    pub(crate) draining: BTreeSet<AgentId>,
    /// The agents whose drain or maintenance has changed since the master last sent notices to the schedulers.
    pub(crate) notices_due: BTreeSet<AgentId>,
    /// The times at which maintenance windows begin or end.
    pub(crate) maintenance: BTreeSet<(Wall, AgentId)>,
    /// The gone agents, the oldest first.
    pub(crate) gone: BTreeSet<(Wall, AgentId)>,
    /// The free unreserved resources of all agents together.
    pub(crate) free: Quantities,
}

impl Agents {
    pub(crate) fn get(&self, id: &AgentId) -> Option<&Agent> {
        self.by_id.get(id)
    }

    /// See [`Table::select`].
    pub(crate) fn select(&mut self, handle: Handle) {
        self.by_id.select(handle);
    }

    /// Returns a mutable reference to the agent, and marks the agent so that the master publishes a new `AgentView`.
    pub(crate) fn change(&mut self, id: &AgentId) -> Option<&mut Agent> {
        let agent = self.by_id.get_mut(id)?;
        self.touched.insert(id.clone());
        Some(agent)
    }

    /// Returns a mutable reference to the agent. Use this only for changes that do not affect the published
    /// `AgentView`.
    pub(crate) fn change_unseen(&mut self, id: &AgentId) -> Option<&mut Agent> {
        self.by_id.get_mut(id)
    }

    /// Whether the master is still waiting for an agent in the registry to register with this leader.
    pub(crate) fn are_awaited(&self) -> bool {
        self.unregistered.iter().filter_map(|id| self.get(id)).any(|agent| agent.state == AgentState::Recovered)
    }

    /// Whether this leader has marked some agent as unreachable because the agent did not register with it in time.
    /// `term_began` is the time at which this master became the leader.
    pub(crate) fn have_failed_to_return(&self, term_began: Wall) -> bool {
        let mut missing = self.unregistered.iter().filter_map(|id| self.get(id));
        missing.any(|agent| agent.state == AgentState::Unreachable && agent.since >= term_began)
    }

    /// Whether some agent has not registered in this term. Such an agent may run tasks that this master does not know.
    pub(crate) fn may_hold_unknown_tasks(&self) -> bool {
        !self.unregistered.is_empty()
    }

    pub(crate) fn insert(&mut self, id: AgentId, agent: Agent) {
        self.touched.insert(id.clone());
        self.unregistered.insert(id.clone());
        self.by_id.insert(id, agent);
    }

    /// Removes the agent from the table and from its indexes.
    pub(crate) fn remove(&mut self, id: &AgentId) -> Option<Agent> {
        let agent = self.by_id.remove(id)?;
        self.offerable.remove(id);
        self.dirty.remove(id);
        self.unregistered.remove(id);
        self.draining.remove(id);
        self.gone.remove(&(agent.since, id.clone()));
        self.set_maintenance_times(id, agent.unavailability, None);
        Some(agent)
    }

    pub(crate) fn set_admin_state(&mut self, id: &AgentId, duty: AdminState, by: &Principal) {
        let Some(agent) = self.change(id) else { return };
        let drain_changed = agent.duty.drain() != duty.drain();
        agent.duty = duty;
        agent.admin_state_by = by.clone();
        if drain_changed {
            self.notices_due.insert(id.clone());
        }
        if matches!(duty, AdminState::Draining(_)) {
            self.draining.insert(id.clone());
        } else {
            self.draining.remove(id);
        }
    }

    pub(crate) fn set_unavailability(&mut self, id: &AgentId, planned: Option<Unavailability>, by: &Principal) {
        let Some(agent) = self.change(id) else { return };
        let old = std::mem::replace(&mut agent.unavailability, planned);
        agent.unavailability_by = by.clone();
        if old != planned {
            self.notices_due.insert(id.clone());
        }
        self.set_maintenance_times(id, old, planned);
    }

    fn set_maintenance_times(&mut self, id: &AgentId, old: Option<Unavailability>, new: Option<Unavailability>) {
        for edge in old.into_iter().flat_map(maintenance_times) {
            self.maintenance.remove(&(edge, id.clone()));
        }
        self.maintenance.extend(new.into_iter().flat_map(maintenance_times).map(|edge| (edge, id.clone())));
    }

    pub(crate) fn end_maintenance(&mut self, id: &AgentId, by: &Principal) {
        self.set_unavailability(id, None, by);
        let began = |agent: &Agent| agent.duty.drain().is_some_and(|drain| drain.maintenance);
        if self.get(id).is_some_and(began) {
            self.set_admin_state(id, AdminState::Active, by);
        }
    }

    /// Marks the agent as gone. This also ends the agent's reservations, drain and maintenance.
    pub(crate) fn set_gone(&mut self, id: &AgentId, since: Wall, by: &Principal, cause: GoneCause) {
        let Some(agent) = self.change(id) else { return };
        agent.state = AgentState::Gone;
        agent.gone_cause = cause;
        agent.since = since;
        agent.marked_by = by.clone();
        agent.lose_volumes();
        self.unregistered.remove(id);
        self.gone.insert((since, id.clone()));
        self.set_admin_state(id, AdminState::Active, by);
        self.set_unavailability(id, None, by);
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&AgentId, &Agent)> {
        self.by_id.iter()
    }

    /// See [`Table::starting_at`].
    pub(crate) fn starting_at(&self, position: usize) -> impl Iterator<Item = (&AgentId, &Agent)> {
        self.by_id.starting_at(position)
    }

    pub(crate) fn by_link(&self, link: LinkId) -> Option<&AgentId> {
        self.links.get(&link)
    }

    pub(crate) fn bind(&mut self, link: LinkId, id: &AgentId) {
        self.unregistered.remove(id);
        self.links.insert(link, id.clone());
    }

    pub(crate) fn unbind(&mut self, link: LinkId) -> Option<AgentId> {
        self.links.remove(&link)
    }

    /// Recomputes the agent's free resources, and marks the agent for the next allocation round.
    pub(crate) fn account(&mut self, id: &AgentId) {
        self.account_after(id, |agent| agent.unused = agent.unused());
    }

    /// Applies `change`, recomputes the agent's free resources, and marks the agent for the next allocation round.
    ///
    /// `change` may change which resources are offered, or kept for waiting tasks. It must not change which resources
    /// the agent has or its tasks use, because this function relies on the cached result of [`Agent::unused`]. Call
    /// [`Agents::account`] after such a change.
    pub(crate) fn account_after(&mut self, id: &AgentId, change: impl FnOnce(&mut Agent)) {
        let Some(agent) = self.by_id.get_mut(id) else { return };
        change(agent);
        self.free.subtract_unreserved(&agent.free);
        agent.free = agent.free_and_kept();
        if agent.has_earmarks {
            agent.free.saturating_subtract(&agent.kept);
            self.to_keep.insert(id.clone());
        }
        self.free.add_unreserved(&agent.free);
        self.touched.insert(id.clone());
        if agent.free.is_empty() {
            self.dirty.remove(id);
            return;
        }
        if !std::mem::replace(&mut agent.is_listed, true) {
            self.offerable.insert(id.clone());
        }
        self.mark_for_allocation(id);
    }

    pub(crate) fn set_has_earmarks(&mut self, id: &AgentId, has_earmarks: bool) {
        let Some(agent) = self.by_id.get_mut(id) else { return };
        agent.has_earmarks = has_earmarks;
        if has_earmarks {
            self.to_keep.insert(id.clone());
        }
    }

    pub(crate) fn mark_for_allocation(&mut self, id: &AgentId) {
        if let Some(handle) = self.by_id.handle(id) {
            self.dirty.insert(id.clone(), handle);
        }
    }

    /// Returns the first agent that has free resources and whose id is in `range`.
    pub(crate) fn first_offerable(&mut self, range: (Bound<&AgentId>, Bound<&AgentId>)) -> Option<AgentId> {
        loop {
            let id = self.offerable.range::<AgentId, _>(range).next()?.clone();
            match self.by_id.get_mut(&id) {
                Some(agent) if !agent.free.is_empty() => return Some(id),
                Some(agent) => agent.is_listed = false,
                None => {}
            }
            self.offerable.remove(&id);
        }
    }
}

/// Lists the start of a maintenance window, and its end if it has one.
fn maintenance_times(planned: Unavailability) -> impl Iterator<Item = Wall> {
    [planned.start].into_iter().chain(planned.end)
}
