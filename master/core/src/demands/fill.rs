//! Divides an agent's free resources among the agent's earmarks, which keep resources for waiting tasks.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, Priority, State},
    timing::USE_WITHIN,
};
use crate::{agents::Agent, roles::ancestors, state::cluster::Cluster};
use proto_types::{
    AgentId, Resource, ResourceName, Resources, Role, Scalar,
    resources::{Quantities, Value},
    time::Monotonic,
};

impl Agent {
    /// Returns the part of `resources` that any task of the role could use. The result excludes reservations that have
    /// volumes or that a scheduler has made, because those are meant for particular tasks.
    pub(crate) fn keepable(&self, resources: &Resources, role: &Role) -> Resources {
        if !resources.has_reservations() {
            return resources.clone();
        }
        let is_particular = |resource: &Resource| {
            self.reservation_of(resource).is_some_and(|held| held.is_schedulers() || !held.info.volumes.is_empty())
        };
        resources.iter().filter(|resource| resource.kind.usable_by(role) && !is_particular(resource)).cloned().collect()
    }
}

impl Planner {
    /// Removes the earmarks of frameworks that may no longer use the agent.
    pub(super) fn remove_closed_earmarks(&mut self, cluster: Cluster<'_>, id: &AgentId) -> Vec<ClusterChange> {
        let mut closed = Vec::new();
        for (earmark_id, earmark) in self.earmarks.on(id) {
            if !cluster.agents.get(id).is_some_and(|agent| cluster.may_use(agent, &earmark.framework)) {
                closed.push(earmark_id);
            }
        }
        let mut changes = Vec::new();
        self.remove_earmarks(closed, &mut changes);
        changes
    }

    /// Moves the resources that the earmark needs from `room` to the earmark. `room` has the agent's free and kept
    /// resources that the earmarks ahead of this one have not taken.
    pub(super) fn fill(&mut self, cluster: Cluster<'_>, id: EarmarkId, room: &mut Resources) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        self.earmarks[id].offer.take_if(|offer| cluster.offers.get(&offer.id).is_none());
        let earmark = &self.earmarks[id];
        let Some(agent) = cluster.agents.get(&earmark.agent) else {
            debug_assert!(false, "only the earmarks of known agents are filled");
            return changes;
        };
        let wanted = match &earmark.offer {
            Some(offer) => earmark.need.minus(&offer.amounts),
            None => earmark.need.clone(),
        };
        let mut usable = agent.keepable(room, &earmark.role);
        if id.priority == Priority::Replacement {
            usable.saturating_subtract(&take(&usable, &self.kept_for_other_guarantees(cluster, earmark)));
        }
        let allowed = within_bounds(cluster, id.priority, earmark, agent, &usable);
        let kept = take(&allowed, &wanted);
        let lacks_room = !wanted.minus(&kept.quantities()).is_empty();
        if id.priority == Priority::Place && lacks_room {
            // A place is an earmark for the resources of one ended task. It must not wait for the resources of
            // other tasks.
            self.remove_earmark(id, &mut changes);
            return changes;
        }
        let state = if lacks_room && allowed != usable {
            State::Bounded
        } else if lacks_room {
            State::Collecting
        } else if earmark.offer.as_ref().is_some_and(|offer| !offer.is_ready) {
            State::Returning
        } else {
            State::Full
        };
        room.saturating_subtract(&kept);
        self.set_kept(id, kept, &mut changes);
        self.set_state(id, state, cluster.now.monotonic);
        changes
    }

    /// Returns the resources that earmarks on the agent have collected for other frameworks' guarantees. `replacement`
    /// has a higher priority than those earmarks, but must not take these resources, because the master may have killed
    /// tasks to free them.
    fn kept_for_other_guarantees(&self, cluster: Cluster<'_>, replacement: &Earmark) -> Quantities {
        let mut kept = Quantities::default();
        for (id, earmark) in self.earmarks.on(&replacement.agent) {
            if id.priority == Priority::Guarantee && earmark.framework != replacement.framework {
                let is_on_offer = earmark.offer.as_ref().is_some_and(|offer| cluster.offers.get(&offer.id).is_some());
                kept.join(&if is_on_offer { earmark.kept.quantities() } else { earmark.collected() });
            }
        }
        kept
    }

    /// Sets the earmark's state, and updates the counters of its demand. An earmark that is `Full` becomes `Ready` at
    /// once, but an earmark of a gang first waits until all of the gang's earmarks are full.
    fn set_state(&mut self, id: EarmarkId, state: State, now: Monotonic) {
        let earmark = &mut self.earmarks[id];
        if earmark.state.min(State::Full) == state {
            return;
        }
        let before = std::mem::replace(&mut earmark.state, state);
        let list = self.lists.get_mut(&earmark.framework);
        let Some(waiting) = list.and_then(|list| list.waiting.get_mut(earmark.purpose.demand()?)) else {
            // An earmark without a demand keeps an ended task's resources. It belongs to no gang, so it need not wait
            // for other earmarks.
            earmark.state = if state == State::Full { State::Ready } else { state };
            return;
        };
        waiting.collected += usize::from(state >= State::Returning);
        waiting.collected -= usize::from(before >= State::Returning);
        waiting.full += usize::from(state >= State::Full);
        waiting.full -= usize::from(before >= State::Full);
        let is_ready = state == State::Full && (!waiting.demand.all_at_once || waiting.is_full());
        if is_ready || before >= State::Ready {
            for member in self.group_of(id) {
                let earmark = &mut self.earmarks[member];
                earmark.state = if is_ready { State::Ready } else { earmark.state.min(State::Full) };
                earmark.deadline = now + USE_WITHIN;
                self.to_offer.insert(earmark.agent.clone());
            }
        }
    }
}

/// Returns the part of `usable` that the earmark may take without violating a limit or a guarantee.
fn within_bounds(
    cluster: Cluster<'_>,
    priority: Priority,
    earmark: &Earmark,
    agent: &Agent,
    usable: &Resources,
) -> Resources {
    let role = &earmark.role;
    if priority == Priority::Place || cluster.roles.has_no_bounds(role) {
        return usable.clone();
    }
    let headroom = cluster.room(role);
    let held = earmark.kept.unreserved();
    // The earmark may ignore other roles' guarantees only for the kinds of resources that its own role is guaranteed.
    let is_guaranteed = |name: &ResourceName| {
        let mut nodes = ancestors(role).filter_map(|above| cluster.roles.get(&above));
        priority == Priority::Guarantee && nodes.any(|node| node.guarantee.get(name) > Scalar::ZERO)
    };
    let beside_guarantees =
        |name: &ResourceName, more: Scalar| (name.clone(), (held.scalar(name) + more).max(earmark.inherited.get(name)));
    let mut bounds = Vec::new();
    for (name, more) in headroom.limit.iter() {
        bounds.push((name.clone(), held.scalar(name) + *more));
    }
    for (name, more) in headroom.spare.iter().filter(|(name, _)| !is_guaranteed(name)) {
        bounds.push(beside_guarantees(name, *more));
    }
    for (name, unlent) in cluster.roles.unlent_to(role).iter().filter(|(name, _)| is_guaranteed(name)) {
        bounds.push(beside_guarantees(name, cluster.agents.free.get(name).saturating_sub(*unlent)));
    }
    let mut usable = usable.clone();
    if priority > Priority::Guarantee && !headroom.borrows && !earmark.moves_guarantees {
        usable = agent.without_guarantees(usable, role);
    }
    usable.shrunk_to(&bounds.into_iter().collect())
}

/// Takes up to the amounts `wanted` from `resources`. Reserved resources are taken first.
fn take(resources: &Resources, wanted: &Quantities) -> Resources {
    let reserved = resources.iter().filter(|resource| resource.kind.reservation.is_some());
    let unreserved = resources.iter().filter(|resource| resource.kind.reservation.is_none());
    let mut wanted = wanted.clone();
    let mut taken = Vec::new();
    for resource in reserved.chain(unreserved) {
        if let Value::Scalar(available) = resource.value {
            let name = &resource.kind.name;
            let amount = wanted.get(name).min(available);
            wanted.set(name, wanted.get(name).saturating_sub(amount));
            taken.push(Resource { kind: resource.kind.clone(), value: Value::Scalar(amount) });
        }
    }
    taken.into_iter().collect()
}
