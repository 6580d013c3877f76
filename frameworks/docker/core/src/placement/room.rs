//! The offered resources of an agent, and which container may use the parts that the master has kept.

use super::{Order, replace::is_compose_1_service};
use crate::{Amounts, Pool, claims::key_of};
use framework_core::Packing;
use proto_types::{
    AgentId, ResourceName, Scalar, TaskId,
    demand::{KeptFor, KeptRoom},
};

#[derive(Debug, Clone, Default)]
pub(super) struct Room {
    /// It includes the kept parts.
    pub(super) left: Packing,
    pub(super) kept: Vec<KeptRoom>,
}

impl Room {
    pub(super) fn has_cpus_or_mem(&self) -> bool {
        [ResourceName::Cpus, ResourceName::Mem].iter().any(|name| self.left.left().scalar(name) > Scalar::ZERO)
    }
}

impl Pool {
    /// Whether the amounts fit without the parts that are kept for other containers.
    pub(super) fn fits(&self, room: &Room, waiter: Order, amounts: Amounts) -> bool {
        amounts.scalars().iter().filter(|(_, amount)| *amount > Scalar::ZERO).all(|(name, amount)| {
            let of_others = room.kept.iter().filter(|kept| self.is_kept_from(waiter, &kept.purpose));
            of_others.fold(*amount, |sum, kept| sum + kept.resources.get(name)) <= room.left.left().scalar(name)
        })
    }

    /// Whether the amounts fit a held offer, of the given agent or of any.
    pub(super) fn is_offered(&self, agent: Option<&AgentId>, waiter: Order, amounts: Amounts) -> bool {
        match agent {
            Some(agent) => self.offers.held.get(agent).is_some_and(|offered| self.fits(&offered.room, waiter, amounts)),
            None => self.offers.held.values().any(|offered| self.fits(&offered.room, waiter, amounts)),
        }
    }

    /// The waiting container that kept room is for.
    pub(super) fn waiter_for(&self, purpose: &KeptFor) -> Option<Order> {
        match purpose.task() {
            Some(task) => self.waiter_for_place(task),
            None => self.demands.waiter(purpose.demand()?).filter(|order| self.queue.contains(*order)),
        }
    }

    /// The claim's own container, or else its replacement.
    fn waiter_for_place(&self, task: &TaskId) -> Option<Order> {
        let key = key_of(task);
        (self.containers.progress.get(&key).and_then(|progress| progress.queued))
            .or_else(|| self.queue.replacement_of(&key))
            .or_else(|| self.demands.waiter_replacing(task).filter(|order| self.queue.contains(*order)))
    }

    fn is_kept_from(&self, waiter: Order, purpose: &KeptFor) -> bool {
        match (self.waiter_for(purpose), waiter) {
            (Some(Order::New(_)), Order::Existing(_)) => false,
            (Some(other), _) => other != waiter,
            (None, _) => purpose.task().is_some_and(|task| self.needs_place_of(task)),
        }
    }

    /// Whether the container of an ended claim, or a replacement, may still ask for its room.
    fn needs_place_of(&self, task: &TaskId) -> bool {
        let Some(container) = self.view.containers.get(&key_of(task)) else { return false };
        match &container.claim {
            // The offer can arrive before the last update.
            Some(claim) => claim.task == *task && (container.is_active() || is_compose_1_service(&container.labels)),
            None => container.is_active() || self.ended_claim(&container.key).is_some(),
        }
    }
}
