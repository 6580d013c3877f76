//! Runs one allocation round, and decides which agents the round visits in which order.

use super::{Allocator, RoundReport, search::Candidate};
use crate::{
    Body, Change, LogIndex, Master, demands::launches::KeptParts, roles::slots::Slot, state::collections::Handle,
};
use proto_types::{AgentId, FrameworkId, Offer, Role, demand::OfferDetails};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

pub(super) struct Round<'a> {
    master: &'a mut Master,
    allocator: &'a mut Allocator,
    /// The frameworks that want offers again, for example after a revive. The round also tries the unchanged agents for
    /// them. The value lists the framework's slots in the ranking, one for each role.
    wanting: BTreeMap<FrameworkId, Vec<Slot>>,
    /// The frameworks that got offers in this round, ordered by when each framework got its first offer.
    served: Vec<FrameworkId>,
    report: RoundReport,
}

impl<'a> Round<'a> {
    /// Makes and sends all offers that have become possible since the last round.
    pub(super) fn run(master: &'a mut Master, allocator: &'a mut Allocator) -> RoundReport {
        master.roles.refresh();
        let report = RoundReport::default();
        let mut round = Self { master, allocator, wanting: BTreeMap::new(), served: Vec::new(), report };
        round.offer_kept_room();
        let roles = round.review_headroom();
        round.wake_frameworks();
        let changed = std::mem::take(&mut round.master.agents.dirty);
        round.offer_changed(&changed);
        round.serve_wanting(&changed);
        for role in &roles {
            while let Some(agent) = round.allocator.waiting.pop_agent(role, &round.master.as_cluster().room(role)) {
                round.offer_agent(&agent);
            }
        }
        round.allocator.free = round.master.agents.free.clone();
        for id in round.served {
            if let Some(framework) = round.master.frameworks.change(&id) {
                std::mem::take(&mut framework.batch).send(round.master, &id);
            }
        }
        round.report
    }

    /// Returns the waiting roles whose headroom may have grown since the last round. Adds a waiting framework of those
    /// roles to `wanting` if the headroom is now enough for an offer.
    fn review_headroom(&mut self) -> BTreeSet<Role> {
        let mut roles = self.allocator.waiting.relaxed_roles(&self.master.roles.take_relaxed());
        let master = &*self.master;
        if self.allocator.may_have_more_headroom(master) {
            roles.extend(self.allocator.waiting.behind_guarantees.iter().cloned());
        }
        self.allocator.need_changes = master.roles.need_changes();
        for (id, slot) in self.allocator.take_unblocked(master, &roles) {
            self.wanting.entry(id).or_default().push(slot);
        }
        roles
    }

    fn wake_frameworks(&mut self) {
        for id in std::mem::take(&mut self.master.frameworks.dirty) {
            let Some(framework) = self.master.frameworks.get(&id) else { continue };
            let slots =
                framework.info.roles.iter().filter_map(|role| self.master.roles.active_slot(role, &id)).collect();
            self.wanting.insert(id, slots);
        }
        let ranking = self.master.roles.ranking();
        self.allocator.parked.remove(self.wanting.values().flatten().flat_map(|slot| ranking.ancestors(*slot)));
        self.report.frameworks = self.wanting.len();
    }

    fn offer_changed(&mut self, changed: &BTreeMap<AgentId, Handle>) {
        for (id, handle) in changed {
            self.master.agents.select(*handle);
            self.offer_agent(id);
        }
    }

    /// Offers the agents that have not changed since the last round to the frameworks in `wanting`.
    ///
    /// A framework that has let its offers expire gets only one offer at a time, and may be unable to use most agents.
    /// So its search begins after the agent of its last expired offer, and it sees every agent in turn.
    fn serve_wanting(&mut self, changed: &BTreeMap<AgentId, Handle>) {
        let mut taking = Vec::new();
        let mut resuming = BTreeSet::new();
        for (id, slots) in &self.wanting {
            match self.master.frameworks.get(id).and_then(|framework| framework.expiry.last_agent()) {
                Some(last) => resuming.extend(slots.iter().map(|slot| (last.clone(), *slot))),
                None => taking.extend(slots),
            }
        }
        let mut silent: Vec<Slot> = resuming.iter().map(|(_, slot)| *slot).collect();
        for slot in &silent {
            self.allocator.parked.insert(*slot);
        }
        let mut start = Bound::Unbounded;
        for (last, slot) in resuming {
            self.offer_range(start, Bound::Included(&last), changed, &mut taking);
            self.allocator.parked.remove(self.master.roles.ranking().ancestors(slot));
            taking.push(slot);
            start = Bound::Excluded(last);
        }
        self.offer_range(start, Bound::Unbounded, changed, &mut taking);
        self.offer_range(Bound::Unbounded, Bound::Unbounded, changed, &mut silent);
    }

    /// Offers the unchanged agents in a range of ids. Stops early when no framework in `taking` can get any
    /// more offers.
    fn offer_range(
        &mut self,
        mut start: Bound<AgentId>,
        end: Bound<&AgentId>,
        changed: &BTreeMap<AgentId, Handle>,
        taking: &mut Vec<Slot>,
    ) {
        while let Some(slot) = taking.last() {
            if self.allocator.parked.contains(*slot) {
                taking.pop();
                continue;
            }
            let Some(agent) = self.master.agents.first_offerable((start.as_ref(), end)) else { return };
            if !changed.contains_key(&agent) {
                self.offer_agent(&agent);
            }
            start = Bound::Excluded(agent);
        }
    }

    /// Offers the agent's free resources to one framework after another, until no framework wants the
    /// remaining resources.
    fn offer_agent(&mut self, id: &AgentId) {
        self.report.agents += 1;
        // The refusals are moved out of the agent, because the search changes them while it borrows the
        // rest of the master.
        let Some(agent) = self.master.agents.change_unseen(id) else { return };
        let mut refusals = std::mem::take(&mut agent.refusals);
        while let Some(agent) = self.master.agents.get(id)
            && let Some(candidate) = self.allocator.next_candidate(self.master, id, agent, &mut refusals)
        {
            let takes_all = candidate.resources == agent.free;
            self.offer(id, candidate, None);
            if takes_all {
                // Another search would see that the free resources have changed, and clear the agent's refusals.
                // Stopping here preserves the refusals, which hold again if the framework declines this offer.
                break;
            }
        }
        if let Some(agent) = self.master.agents.change_unseen(id) {
            agent.refusals = refusals;
        }
        self.master.agents.dirty.remove(id);
        // The agent's change is published now, while the agent is still in the processor's cache.
        self.master.publish_agents();
    }

    fn offer_kept_room(&mut self) {
        for id in self.master.planner.take_agents_to_offer() {
            while let Some((candidate, kept)) = self.master.next_kept_offer(&id) {
                self.offer(&id, candidate, Some(kept));
            }
        }
    }

    fn offer(
        &mut self,
        id: &AgentId,
        Candidate { role, framework, slot, resources }: Candidate,
        kept: Option<KeptParts>,
    ) {
        let Some(agent) = self.master.agents.get(id) else {
            debug_assert!(false, "a candidate is only found on a known agent");
            return;
        };
        let offer = Arc::new(Offer {
            id: self.master.ids.offer(),
            framework,
            role,
            agent: id.clone(),
            agent_info: Arc::clone(&agent.info),
            resources,
            unavailability: agent.unavailability,
        });
        let mut details = OfferDetails::new(offer.id.clone());
        let after = agent.written;
        let own = agent.executors.keys().filter(|(framework, _)| *framework == offer.framework);
        details.executors.extend(own.map(|(_, executor)| executor.clone()));
        details.conditions.extend(agent.conditions.failing().cloned());
        details.used_on_every_agent.clone_from(&agent.services.on_every_agent);
        if let Some(kept) = kept {
            self.master.plan(|planner, cluster| planner.hand_out(cluster, kept, &offer.resources, &mut details));
        }
        self.hold(&offer, slot);
        self.publish_and_batch(offer, details, after);
    }

    fn hold(&mut self, offer: &Arc<Offer>, slot: Slot) {
        let master = &mut *self.master;
        let need_changes = master.roles.need_changes();
        master.hold(offer, slot);
        let expires = master.now.monotonic + master.config.offer_timeout;
        master.offers.insert(master.ids.offers_made(), Arc::clone(offer), expires);
        if master.roles.need_changes() != need_changes && has_inherited_reservation(offer) {
            self.allocator.wake_behind_guarantees(master);
        }
        self.report.offers += 1;
    }

    /// Publishes the offer, and adds it to its framework's batch. A full batch is sent at once.
    fn publish_and_batch(&mut self, offer: Arc<Offer>, details: OfferDetails, after: Option<LogIndex>) {
        let Some(framework) = self.master.frameworks.change_unseen(&offer.framework) else {
            debug_assert!(false, "only a known framework is a candidate");
            return;
        };
        if framework.batch.is_empty() {
            self.served.push(offer.framework.clone());
        }
        if let Some(full) = framework.batch.add(&offer, details, after) {
            full.send(self.master, &offer.framework);
        }
        self.master.out.push(after, Body::Changed(Change::Offer(offer.id.clone(), offer)));
    }
}

/// Whether the offer has resources that are reserved for a role above the offer's role. Such an offer can meet a
/// guarantee without taking unreserved resources. So it is the only kind of offer that can increase the headroom of
/// other roles.
fn has_inherited_reservation(offer: &Offer) -> bool {
    offer
        .resources
        .iter()
        .filter_map(|resource| resource.kind.reservation.as_ref())
        .any(|reservation| reservation.role != offer.role)
}
