//! Finds the first framework in the ranking that gets an offer of an agent, and remembers why earlier ones don't.

use super::{Allocator, Headroom, WhyNot, offerable, skipped_frameworks::Refusals, waiting::Waiting};
use crate::{
    Master,
    agents::Agent,
    roles::{
        ranking::{Member, ROOT},
        slots::{Slot, Slots},
    },
};
use proto_types::{AgentId, FrameworkId, Resources, Role};

pub(super) struct Candidate {
    pub(super) role: Role,
    pub(super) framework: FrameworkId,
    /// The framework's entry in the role.
    pub(super) slot: Slot,
    pub(super) resources: Resources,
}

struct Search<'a> {
    master: &'a Master,
    id: &'a AgentId,
    agent: &'a Agent,
    refusals: &'a mut Refusals,
    parked: &'a mut Slots,
    waiting: &'a mut Waiting,
}

impl Allocator {
    /// The next offer of the agent. None if no framework gets any of its free resources.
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
        Search { master, id, agent, refusals, parked: &mut self.parked, waiting: &mut self.waiting }.below(ROOT)
    }
}

impl Search<'_> {
    /// The next member of `parent` whose answer is not known. Advances `position` past it.
    fn next_open(&self, parent: Slot, position: &mut usize) -> Option<Slot> {
        let members = self.master.roles.ranking().members(parent);
        let found = members.first_outside(*position, [&self.refusals.slots, self.parked])?;
        *position = found + 1;
        Some(members.order()[found])
    }

    /// The first candidate below an entry. If there is none, later searches skip the entry.
    fn below(&mut self, slot: Slot) -> Option<Candidate> {
        let ranking = self.master.roles.ranking();
        let candidate = match ranking.member(slot) {
            Member::FrameworksOf(role) => self.among_frameworks(role, slot),
            _ => self.among_roles(slot),
        };
        if candidate.is_none() {
            for known in [&mut self.refusals.slots, &mut *self.parked] {
                if ranking.members(slot).first_outside(0, [known, known]).is_none() {
                    known.insert(slot);
                }
            }
        }
        candidate
    }

    fn among_roles(&mut self, parent: Slot) -> Option<Candidate> {
        let mut position = 0;
        while let Some(slot) = self.next_open(parent, &mut position) {
            if let Some(candidate) = self.below(slot) {
                return Some(candidate);
            }
        }
        None
    }

    fn among_frameworks(&mut self, role: &Role, parent: Slot) -> Option<Candidate> {
        let master = self.master;
        let room = master.room(role);
        // Stays true until the agent is noted as waiting for room.
        let mut may_wait = !room.cutting(&self.agent.free).is_empty();
        let mut position = 0;
        while let Some(slot) = self.next_open(parent, &mut position) {
            let Member::Framework(id) = master.roles.ranking().member(slot) else { continue };
            let Some(framework) = master.frameworks.get_by(master.roles.framework_at(slot), id) else { continue };
            match offerable(self.agent, id, framework, role, &room) {
                Ok(resources) => return Some(Candidate { role: role.clone(), framework: id.clone(), slot, resources }),
                Err(WhyNot::NoCredit | WhyNot::OffersExpired) => self.parked.insert(slot),
                Err(WhyNot::Limit | WhyNot::Guaranteed) if master.is_starved(framework, role, &room) => {
                    self.parked.insert(slot);
                    self.waiting.add_framework(role, &room, id);
                }
                Err(_) => {
                    self.refusals.slots.insert(slot);
                    if may_wait
                        && offerable(
                            self.agent,
                            id,
                            framework,
                            role,
                            &Headroom { borrows: room.borrows, ..Headroom::default() },
                        )
                        .is_ok()
                    {
                        self.refusals.wait_for_headroom(self.id, role, &room, self.waiting);
                        may_wait = false;
                    }
                }
            }
        }
        None
    }
}
