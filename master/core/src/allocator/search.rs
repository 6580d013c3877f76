//! Finds the first framework in the ranking that gets an offer of an agent, and remembers why earlier ones don't.

use super::{Allocator, Room, WhyNot, offerable, refusals::Refusals, slots::Slots, waiting::Waiting};
use crate::{
    Master,
    agents::Agent,
    roles::ranking::{Member, ROOT, Slot},
};
use proto_types::{AgentId, FrameworkId, Resources, Role};
use std::slice::Iter;

/// The next offer to make.
pub(super) struct Taker {
    pub(super) role: Role,
    pub(super) framework: FrameworkId,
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
    pub(super) fn next_taker(&mut self, master: &Master, id: &AgentId, agent: &Agent) -> Option<Taker> {
        let refusals = self.refusals.entry(id.clone()).or_default();
        refusals.update(master, id, &agent.free, &mut self.waiting);
        if agent.free.is_empty() {
            return None;
        }
        Search { master, id, agent, refusals, parked: &mut self.parked, waiting: &mut self.waiting }.among(&[ROOT])
    }
}

impl Search<'_> {
    /// Skips the entries whose answer is known.
    fn next_open(&self, slots: &mut Iter<'_, Slot>) -> Option<Slot> {
        slots.find(|slot| !self.refusals.slots.contains(**slot) && !self.parked.contains(**slot)).copied()
    }

    fn among(&mut self, slots: &[Slot]) -> Option<Taker> {
        let ranking = self.master.roles.ranking();
        let mut slots = slots.iter();
        while let Some(slot) = self.next_open(&mut slots) {
            let taker = match ranking.member(slot) {
                Member::FrameworksOf(role) => self.among_frameworks(role, ranking.members(slot)),
                _ => self.among(ranking.members(slot)),
            };
            if taker.is_some() {
                return taker;
            }
            self.refusals.slots.insert_if_complete(ranking, slot);
            self.parked.insert_if_complete(ranking, slot);
        }
        None
    }

    fn among_frameworks(&mut self, role: &Role, slots: &[Slot]) -> Option<Taker> {
        let master = self.master;
        let room = master.room(role);
        // Stays true until the agent is noted as waiting for room.
        let mut may_wait = !room.cutting(&self.agent.free).is_empty();
        let mut slots = slots.iter();
        while let Some(slot) = self.next_open(&mut slots) {
            let Member::Framework(id) = master.roles.ranking().member(slot) else { continue };
            let Some(framework) = master.frameworks.get(id) else { continue };
            match offerable(self.agent, id, framework, role, &room) {
                Ok(resources) => return Some(Taker { role: role.clone(), framework: id.clone(), resources }),
                Err(WhyNot::NoCredit | WhyNot::Neglected) => self.parked.insert(slot),
                Err(WhyNot::Limit | WhyNot::Guaranteed) if master.is_starved(framework, role, &room) => {
                    self.parked.insert(slot);
                    self.waiting.add_framework(role, &room, id);
                }
                Err(_) => {
                    self.refusals.slots.insert(slot);
                    if may_wait && offerable(self.agent, id, framework, role, &Room::default()).is_ok() {
                        self.refusals.wait_for_room(self.id, role, &room, self.waiting);
                        may_wait = false;
                    }
                }
            }
        }
        None
    }
}
