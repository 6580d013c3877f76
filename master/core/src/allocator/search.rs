//! Finds the first framework in the ranking that can get an offer of an agent. Also remembers why the frameworks before
//! it can get no offer.

use super::{Allocator, Headroom, WhyNot, offerable, skipped_frameworks::Refusals, waiting::Waiting};
use crate::{
    Master,
    agents::Agent,
    roles::{
        ranking::{Member, ROOT, Ranking},
        slots::{Slot, Slots},
    },
};
use proto_types::{AgentId, FrameworkId, Resources, Role};

pub(super) struct Candidate {
    pub(super) role: Role,
    pub(super) framework: FrameworkId,
    /// The framework's slot in the role's ranking.
    pub(super) slot: Slot,
    pub(super) resources: Resources,
}

struct Search<'a> {
    master: &'a Master,
    ranking: &'a Ranking,
    id: &'a AgentId,
    agent: &'a Agent,
    refusals: &'a mut Refusals,
    parked: &'a mut Slots,
    waiting: &'a mut Waiting,
}

impl Allocator {
    /// Finds the next offer to make of this agent. Returns `None` if no framework can get any of the
    /// agent's free resources.
    pub(super) fn next_candidate(
        &mut self,
        master: &Master,
        id: &AgentId,
        agent: &Agent,
        refusals: &mut Refusals,
    ) -> Option<Candidate> {
        refusals.update(master, id, &agent.free, &mut self.waiting);
        if agent.free.is_empty() || refusals.slots.contains(ROOT) || self.parked.contains(ROOT) {
            return None;
        }
        let ranking = master.roles.ranking_for(&agent.free);
        Search { master, ranking, id, agent, refusals, parked: &mut self.parked, waiting: &mut self.waiting }
            .first_below(ROOT)
    }
}

impl Search<'_> {
    /// Returns the next member of `parent` that is in neither `refusals` nor `parked`, and so may get an offer of the
    /// agent. Moves `position` past that member.
    fn next_open(&self, parent: Slot, position: &mut usize) -> Option<Slot> {
        let members = self.ranking.members(parent);
        let found = members.first_outside(*position, [&self.refusals.slots, self.parked])?;
        *position = found + 1;
        Some(members.order()[found])
    }

    /// Returns the first framework that can get an offer in the part of the ranking below `slot`. If there is none,
    /// this may mark the slot so that later searches skip it.
    fn first_below(&mut self, slot: Slot) -> Option<Candidate> {
        let candidate = match self.ranking.member(slot) {
            Member::FrameworksOf(role) => {
                let room = self.master.as_cluster().room(role);
                let mut may_wait = !room.bounds_below(&self.agent.free).is_empty();
                self.among_frameworks(role, slot, &room, &mut may_wait)
            }
            _ => self.among_roles(slot),
        };
        if candidate.is_none() {
            self.skip_if_all_members_are_skipped(slot);
        }
        candidate
    }

    fn skip_if_all_members_are_skipped(&mut self, slot: Slot) {
        for skipped in [&mut self.refusals.slots, &mut *self.parked] {
            if self.ranking.members(slot).first_outside(0, [skipped, skipped]).is_none() {
                skipped.insert(slot);
            }
        }
    }

    fn among_roles(&mut self, parent: Slot) -> Option<Candidate> {
        let mut position = 0;
        while let Some(slot) = self.next_open(parent, &mut position) {
            if let Some(candidate) = self.first_below(slot) {
                return Some(candidate);
            }
        }
        None
    }

    /// Returns the first framework below `parent` that can get an offer. `may_wait` is true if more headroom would
    /// let the role take more of this agent. The search clears `may_wait` once it has listed the agent as waiting
    /// for that headroom.
    fn among_frameworks(
        &mut self,
        role: &Role,
        parent: Slot,
        room: &Headroom,
        may_wait: &mut bool,
    ) -> Option<Candidate> {
        let master = self.master;
        let mut position = 0;
        while let Some(slot) = self.next_open(parent, &mut position) {
            let Member::Framework(id) = self.ranking.member(slot) else {
                if let Some(of_owner) = self.among_frameworks(role, slot, room, may_wait) {
                    return Some(of_owner);
                }
                self.skip_if_all_members_are_skipped(slot);
                continue;
            };
            let Some(framework) = master.frameworks.get_by(master.roles.framework_at(slot), id) else { continue };
            if master.budgets.closed_partition(id, self.agent).is_some() {
                self.refusals.slots.insert(slot);
                continue;
            }
            let budget = master.budgets.room_for_offers(framework);
            match offerable(&self.master.frameworks, self.agent, id, framework, role, (room, &budget)) {
                Ok(resources) => return Some(Candidate { role: role.clone(), framework: id.clone(), slot, resources }),
                Err(WhyNot::NoCredit | WhyNot::OffersExpired | WhyNot::Budget) => self.parked.insert(slot),
                Err(WhyNot::Limit | WhyNot::Guaranteed) if master.is_starved(framework, role, room) => {
                    self.parked.insert(slot);
                    self.waiting.add_framework(role, room, id);
                }
                Err(_) => {
                    self.refusals.slots.insert(slot);
                    let unbounded = Headroom { borrows: room.borrows, ..Headroom::default() };
                    if *may_wait
                        && offerable(&self.master.frameworks, self.agent, id, framework, role, (&unbounded, &budget))
                            .is_ok()
                    {
                        self.refusals.wait_for_headroom(self.id, role, room, self.waiting);
                        *may_wait = false;
                    }
                }
            }
        }
        None
    }
}
