//! An earmark is a claim on the room of one agent. It takes what becomes free there before the allocator sees it.

use super::timing::USE_WITHIN;
use proto_types::{
    AgentId, FrameworkId, OfferId, Resources, Role,
    demand::KeptFor,
    resources::Quantities,
    time::{Monotonic, Wall},
};

/// Why an earmark may take room. The earlier kinds fill first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Priority {
    Place,
    Replacement,
    Guarantee,
    /// A service within its fair share.
    Service,
    FairShare,
}

/// How far an earmark has come. Each state includes what the earlier ones have reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    /// It lacks room, and a limit or a guarantee keeps it from taking what is free.
    Bounded,
    /// It lacks room until tasks end.
    Collecting,
    /// It has enough, but a part is on offer for other tasks.
    Returning,
    /// It waits for the other earmarks of its gang.
    Full,
    /// A task can start in it. Its next offer ignores the framework's filters.
    Ready,
    Offered,
}

/// All agents fill their earmarks in the order of these ids, so two gangs never wait for each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EarmarkId {
    pub(crate) priority: Priority,
    pub(super) number: u64,
}

/// A claim on the room of one agent, for one task or for a gang's tasks there.
#[derive(Debug)]
pub(crate) struct Earmark {
    pub(crate) framework: FrameworkId,
    pub(crate) role: Role,
    pub(crate) agent: AgentId,
    pub(crate) purpose: KeptFor,
    pub(crate) need: Quantities,
    /// The room that it keeps, without the part that is on offer.
    pub(crate) kept: Resources,
    pub(crate) offer: Option<KeptOffer>,
    /// The room that replaced tasks have freed for it. It may keep this room even while guarantees are unmet.
    pub(super) inherited: Quantities,
    pub(crate) state: State,
    /// Whether it may take the room in which unused guarantees are kept. They move to another agent then.
    pub(super) moves_guarantees: bool,
    /// Whether the master has killed a task for the guarantees on its agent.
    pub(super) has_killed: bool,
    pub(super) made: Monotonic,
    /// By this time, its scheduler must have used the ready room, stopped the replaced tasks, or asked for the place.
    pub(super) deadline: Monotonic,
    /// When it was last offered.
    pub(crate) offered_at: Monotonic,
    /// When its demand can start at the latest. This is only computed while other demands could borrow the room.
    pub(crate) start: Option<Wall>,
    /// When a place ends at the latest.
    pub(super) expires: Monotonic,
}

/// Kept room that is on offer. It returns to its earmark unless a task takes it.
#[derive(Debug)]
pub(crate) struct KeptOffer {
    pub(crate) id: OfferId,
    pub(crate) amounts: Quantities,
    /// Whether the demand itself can start on the offer.
    pub(crate) is_ready: bool,
    /// If the room is lent for backfill, its tasks must have ended by then.
    pub(crate) until: Option<Wall>,
}

impl Earmark {
    pub(super) fn new(
        framework: &FrameworkId,
        role: &Role,
        agent: AgentId,
        purpose: KeptFor,
        need: Quantities,
        now: Monotonic,
    ) -> Self {
        Self {
            framework: framework.clone(),
            role: role.clone(),
            agent,
            purpose,
            need,
            kept: Resources::default(),
            offer: None,
            inherited: Quantities::default(),
            state: State::Collecting,
            moves_guarantees: false,
            has_killed: false,
            made: now,
            deadline: now + USE_WITHIN,
            offered_at: now,
            start: None,
            expires: now,
        }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.state >= State::Ready
    }

    /// Leaves out the resources that the earmark does not need.
    pub(super) fn relevant(&self, amounts: &Quantities) -> Quantities {
        self.need.iter().map(|(name, _)| (name.clone(), amounts.get(name))).collect()
    }

    /// The kept room, including the part that is on offer.
    pub(crate) fn collected(&self) -> Quantities {
        let mut amounts = self.offer.as_ref().map(|offer| offer.amounts.clone()).unwrap_or_default();
        amounts.add(&self.kept);
        amounts
    }
}

pub(super) fn need_of<'a>(earmarks: impl Iterator<Item = &'a Earmark>) -> Quantities {
    earmarks.fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.need))
}
