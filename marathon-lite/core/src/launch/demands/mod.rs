//! Describes the launch queue as demands, so that the master keeps room for it.

mod scope;

use super::{
    LaunchQueue, MatchInput,
    matching::{held_offers::LIST_AGE_MAX, needs::amounts_of, reservations::vacant},
};
use crate::{
    app::{PathId, Timestamp},
    instances::FailedAgents,
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::{
    AgentId, ResourceName, Resources, Role, TaskId,
    demand::{DEMAND_ID_BYTES_MAX, DEMANDS_MAX, Demand},
};
use scope::Scope;
use std::collections::VecDeque;

/// A demand names this many replaced tasks at most. The master also matches places by their size.
pub(crate) const REPLACED_MAX: usize = 128;
/// The master refuses a list of more than 256 KiB.
const BYTES_MAX: usize = 250 << 10;
/// One call renews no more scopes after it has looked at this many agents.
const STEPS_MAX: usize = 50_000;

/// What a queued app remembers for its demand.
#[derive(Debug, Clone, Default)]
pub(crate) struct DemandState {
    /// The ended and stopping tasks whose room it wants, the oldest first.
    pub(super) replaced: VecDeque<(TaskId, AgentId)>,
    /// None: it is not known yet.
    scope: Option<Scope>,
    /// When the scope was computed. None: it is outdated.
    renewed: Option<Timestamp>,
    /// Its key in the order of demands.
    pub(super) urgency: Urgency,
}

/// Apps that could lose a place come first, then those that have waited longest. Those that fit nowhere come last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Urgency {
    has_no_place: bool,
    fits_nowhere: bool,
    since: Timestamp,
}

impl DemandState {
    /// The app may be able to use other agents now.
    pub(crate) const fn invalidate(&mut self) {
        self.renewed = None;
    }
}

impl LaunchQueue {
    /// The queued instances of an app or pod want the room of this task.
    pub(crate) fn replaces(&mut self, id: &PathId, task: &TaskId, agent: &AgentId) {
        let Some(demand) = self.states.get_mut(id).map(|state| &mut state.demand) else { return };
        if demand.replaced.iter().all(|(known, _)| known != task) {
            if demand.replaced.len() == REPLACED_MAX {
                demand.replaced.pop_front();
            }
            demand.replaced.push_back((task.clone(), agent.clone()));
            demand.invalidate();
            self.reorder(id);
        }
    }

    /// The demands in these roles, as many as the master accepts. Those of the queue follow the given ones.
    pub(crate) fn demands(&mut self, first: Vec<Demand>, roles: &[Role], input: &MatchInput<'_>) -> Vec<Demand> {
        let mut demands = Vec::new();
        let mut steps = 0;
        let mut bytes = 0;
        let most_urgent: Vec<PathId> = self.by_urgency.iter().take(DEMANDS_MAX).map(|(_, id)| id.clone()).collect();
        let queued = most_urgent.iter().filter_map(|id| {
            if steps < STEPS_MAX {
                steps += self.renew_scope(id, input);
            }
            self.prepare_retry(id, input);
            self.demand(id, input)
        });
        for demand in first.into_iter().chain(queued).filter(|demand| is_valid(demand, roles)).take(DEMANDS_MAX) {
            let total = bytes + size_bound(&demand);
            if total <= BYTES_MAX {
                bytes = total;
                demands.push(demand);
            }
        }
        demands
    }

    /// Keeps the list of agents current while an app may have to look for an agent on which it has not failed. Otherwise
    /// each retry would wait for that list.
    fn prepare_retry(&mut self, id: &PathId, input: &MatchInput<'_>) {
        let Some((item, state)) = self.items.get(id).zip(self.states.get(id)) else { return };
        let ahead = LIST_AGE_MAX / 2;
        let is_due = match item.delayed_until {
            Some(until) => until.since(input.now) <= ahead,
            None => state.may_await_offer(input.now),
        };
        if is_due && input.failed_agents(&item.spec).is_some_and(FailedAgents::has_any) {
            self.agent_list.get_or_request(ahead, input.now);
        }
    }

    /// Moves a queued app to its position in the order of demands.
    pub(super) fn reorder(&mut self, id: &PathId) {
        let Some((item, state)) = self.items.get(id).zip(self.states.get_mut(id)) else { return };
        let demand = &mut state.demand;
        let fits_nowhere = demand.scope.as_ref().is_some_and(|scope| scope.is_empty);
        let urgency = Urgency { has_no_place: demand.replaced.is_empty(), fits_nowhere, since: item.since };
        self.by_urgency.remove(&(std::mem::replace(&mut demand.urgency, urgency), id.clone()));
        self.by_urgency.insert((urgency, id.clone()));
    }

    /// A demand that only keeps the places of these tasks, for an app or pod that is not queued yet.
    pub(crate) fn demand_for_places(&self, spec: &RunSpec, tasks: Vec<TaskId>) -> Demand {
        let mut demand = Demand::new(spec.id().as_str(), &Resources::default(), tasks.len().div_ceil(spec.tasks()));
        demand.role = Some(self.settings.role_of(spec));
        demand.resources = amounts_of(spec).into_iter().collect();
        demand.replaces = tasks;
        demand.service = true;
        demand.delayed = true;
        demand
    }

    fn demand(&self, id: &PathId, input: &MatchInput<'_>) -> Option<Demand> {
        let (item, state) = self.items.get(id).zip(self.states.get(id))?;
        let scope = state.demand.scope.clone().unwrap_or_else(Scope::only_places);
        // An instance with a reservation has its room already, unless only the disk was kept.
        let vacant = match state.needs.reservation {
            true => vacant(input, id, input.instances.get(id).unwrap_or(&OrdMap::new())),
            false => Vec::new(),
        };
        let mut demand =
            Demand::new(id.as_str(), &Resources::default(), (item.count as usize).saturating_sub(vacant.len()));
        demand.role = Some(self.settings.role_of(&item.spec));
        demand.resources = state.needs.size();
        demand.constraints.extend(Some(scope.conditions).filter(|group| !group.is_empty()));
        demand.agents = scope.agents;
        demand.excluded_agents = scope.excluded;
        demand.per_agent = scope.per_agent;
        demand.replaces = state.demand.replaced.iter().map(|(task, _)| task.clone()).collect();
        demand.service = item.spec.run_once().is_none();
        demand.delayed = scope.wants_only_places
            || !item.delay(input.now).is_zero()
            || state.awaits_better(self.settings.preference_timeout, input.now);
        if let Some(reduced) = vacant.iter().find(|one| one.is_reduced && one.presence.is_reachable()) {
            return Some(beside_volumes(demand, &item.spec, reduced.agent()));
        }
        (!scope.is_empty).then_some(demand)
    }
}

/// Narrows a demand to one instance on the agent that has its disk.
fn beside_volumes(mut demand: Demand, spec: &RunSpec, agent: &AgentId) -> Demand {
    demand.resources = amounts_of(spec).into_iter().filter(|(name, _)| *name != ResourceName::Disk).collect();
    demand.count = 1;
    demand.agents = [agent.clone()].into();
    demand.constraints.clear();
    demand.excluded_agents.clear();
    demand
}

/// One invalid demand would make the master refuse the whole list.
fn is_valid(demand: &Demand, roles: &[Role]) -> bool {
    demand.count > 0
        && demand.id.len() <= DEMAND_ID_BYTES_MAX
        && !demand.resources.is_empty()
        && demand.per_agent != Some(0)
        && demand.role.as_ref().is_some_and(|role| roles.contains(role))
}

/// An upper bound of a demand's bytes on the wire.
fn size_bound(demand: &Demand) -> usize {
    const NUMBERS: usize = 160;
    const PER_TEXT: usize = 8;
    let agents = demand.agents.iter().chain(&demand.excluded_agents).map(AgentId::as_str);
    let names = agents.chain(demand.replaces.iter().map(TaskId::as_str)).chain(demand.role.iter().map(Role::as_str));
    let conditions = demand.constraints.iter().flatten().map(|condition| condition.to_string().len());
    NUMBERS + demand.id.len() + names.map(str::len).chain(conditions).map(|bytes| bytes + PER_TEXT).sum::<usize>()
}
