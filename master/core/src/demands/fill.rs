//! Fills the earmarks of changed agents. This follows every input, so no offer or launch can take the room first.

use super::{
    earmarks::{Earmark, EarmarkId, Priority, State},
    timing::USE_WITHIN,
};
use crate::{Master, agents::Agent};
use proto_types::{
    AgentId, Resource, ResourceName, Resources, Role,
    resources::{Quantities, Value},
};

impl Agent {
    /// The amounts among these resources that any task of the role could use. A reservation belongs to particular tasks
    /// if it has volumes, or if a scheduler has made it.
    pub(crate) fn keepable(&self, resources: &Resources, role: &Role) -> Resources {
        if !resources.has_reservations() {
            return resources.clone();
        }
        let is_particular = |resource: &Resource| {
            self.reservation_of(resource).is_some_and(|one| one.is_schedulers() || !one.info.volumes.is_empty())
        };
        resources.iter().filter(|one| one.kind.usable_by(role) && !is_particular(one)).cloned().collect()
    }
}

impl Master {
    pub(crate) fn keep_room(&mut self) {
        while let Some(agent) = self.agents.to_keep.first().cloned() {
            self.fill_earmarks(&agent);
            self.agents.to_keep.remove(&agent);
        }
    }

    fn fill_earmarks(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id) else { return };
        let is_closed = |earmark: &Earmark| !self.may_use(agent, &earmark.framework);
        let mut pool = agent.free_and_kept();
        self.remove_earmarks(self.earmarks_on(id).filter(|(_, one)| is_closed(one)).map(|(id, _)| id).collect());
        for earmark in self.earmarks_on(id).map(|(id, _)| id).collect::<Vec<_>>() {
            self.fill(earmark, &mut pool);
        }
        if self.agents.get(id).is_some_and(|agent| !agent.kept.is_empty()) {
            self.demands.to_offer.insert(id.clone());
        }
    }

    fn fill(&mut self, id: EarmarkId, pool: &mut Resources) {
        self.demands.earmarks[&id].offer.take_if(|offer| self.offers.get(&offer.id).is_none());
        let earmark = &self.demands.earmarks[&id];
        let Some(agent) = self.agents.get(&earmark.agent) else { return };
        let wanted =
            earmark.offer.as_ref().map_or_else(|| earmark.need.clone(), |offer| earmark.need.minus(&offer.amounts));
        let mut usable = agent.keepable(pool, &earmark.role);
        if id.priority == Priority::Replacement {
            usable.saturating_subtract(&take(&usable, &self.kept_for_other_guarantees(earmark)));
        }
        let allowed = self.within_bounds(id, agent, &usable);
        let kept = take(&allowed, &wanted);
        let lack = wanted.minus(&kept.quantities());
        if id.priority == Priority::Place && !lack.is_empty() {
            // A place must not collect the room of other tasks.
            return self.remove_earmark(id);
        }
        pool.saturating_subtract(&kept);
        self.set_kept(id, kept);
        let state = match &self.demands.earmarks[&id].offer {
            _ if !lack.is_empty() && allowed != usable => State::Bounded,
            _ if !lack.is_empty() => State::Collecting,
            Some(offer) if !offer.is_ready => State::Returning,
            _ => State::Full,
        };
        self.set_state(id, state);
    }

    /// A replacement fills first, but must leave this much of the pool: tasks may have been killed for it.
    fn kept_for_other_guarantees(&self, earmark: &Earmark) -> Quantities {
        let all = self.earmarks_on(&earmark.agent);
        let others = all.filter(|(id, one)| id.priority == Priority::Guarantee && one.framework != earmark.framework);
        others.fold(Quantities::default(), |sum, (_, one)| {
            let is_on_offer = one.offer.as_ref().is_some_and(|offer| self.offers.get(&offer.id).is_some());
            sum.plus(&if is_on_offer { one.kept.quantities() } else { one.collected() })
        })
    }

    /// The part of the resources that limits and guarantees let the earmark have.
    fn within_bounds(&self, id: EarmarkId, agent: &Agent, usable: &Resources) -> Resources {
        let earmark = &self.demands.earmarks[&id];
        if id.priority == Priority::Place || self.roles.has_no_bounds(&earmark.role) {
            return usable.clone();
        }
        let (room, has) = (self.room(&earmark.role), earmark.kept.unreserved());
        let yields = id.priority > Priority::Guarantee;
        // Only a guarantee of the same resource comes before the guarantees of other roles.
        let is_guaranteed = |name: &ResourceName| {
            let mut nodes = crate::roles::ancestors(&earmark.role).filter_map(|role| self.roles.get(&role));
            id.priority == Priority::Guarantee && nodes.any(|node| node.guarantee.get(name).milli() > 0)
        };
        let limits = room.limit.iter().map(|(name, more)| (name.clone(), has.scalar(name) + *more));
        let unlent = self.roles.unlent_to(&earmark.role);
        let beside_unlent =
            unlent.iter().map(|(name, amount)| (name, self.agents.free.get(name).saturating_sub(*amount)));
        let spare = room.spare.iter().filter(|(name, _)| !is_guaranteed(name)).map(|(name, more)| (name, *more));
        let spare = spare
            .chain(beside_unlent.filter(|(name, _)| is_guaranteed(name)))
            .map(|(name, more)| (name.clone(), (has.scalar(name) + more).max(earmark.inherited.get(name))));
        let usable = match yields && !room.borrows && !earmark.moves_guarantees {
            true => agent.without_guarantees(usable.clone(), &earmark.role),
            false => usable.clone(),
        };
        usable.shrunk_to(&limits.chain(spare).collect())
    }

    /// Notes how full an earmark is. It is ready when its whole gang is full.
    fn set_state(&mut self, id: EarmarkId, state: State) {
        let earmark = &mut self.demands.earmarks[&id];
        if earmark.state.min(State::Full) == state {
            return;
        }
        let before = std::mem::replace(&mut earmark.state, state);
        let list = self.demands.lists.get_mut(&earmark.framework);
        let Some(waiting) = list.and_then(|list| list.waiting.get_mut(earmark.purpose.demand()?)) else {
            earmark.state = if state == State::Full { State::Ready } else { state };
            return;
        };
        for (count, least) in [(&mut waiting.collected, State::Returning), (&mut waiting.full, State::Full)] {
            *count = *count + usize::from(state >= least) - usize::from(before >= least);
        }
        let is_ready = state == State::Full && (!waiting.demand.all_at_once || waiting.is_full());
        if is_ready || before >= State::Ready {
            for id in self.demands.group_of(id) {
                let earmark = &mut self.demands.earmarks[&id];
                earmark.state = if is_ready { State::Ready } else { earmark.state.min(State::Full) };
                earmark.deadline = self.now.monotonic + USE_WITHIN;
                self.demands.to_offer.insert(earmark.agent.clone());
            }
        }
    }
}

/// Up to these amounts of the resources, the reserved ones first.
fn take(resources: &Resources, wanted: &Quantities) -> Resources {
    let mut wanted = wanted.clone();
    let of_kind = |reserved: bool| resources.iter().filter(move |one| one.kind.reservation.is_some() == reserved);
    let part = |resource: &Resource| {
        let (Value::Scalar(has), name) = (&resource.value, &resource.kind.name) else { return None };
        let taken = wanted.get(name).min(*has);
        wanted.set(name, wanted.get(name).saturating_sub(taken));
        Some(Resource { kind: resource.kind.clone(), value: Value::Scalar(taken) })
    };
    of_kind(true).chain(of_kind(false)).filter_map(part).collect()
}
