//! An earmark keeps resources on one agent for a waiting task. The earmark takes resources as soon as they become free,
//! before the allocator can offer them.

use super::timing::USE_WITHIN;
use proto_types::{
    AgentId, FrameworkId, OfferId, Resources, Role,
    demand::KeptFor,
    resources::Quantities,
    time::{Monotonic, Wall},
};

/// Why an earmark may take free resources. Earmarks of an earlier variant get free resources first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Priority {
    Place,
    Replacement,
    Guarantee,
    /// The earmark is for a missing instance of a service, and the service's framework is below its fair share.
    Service,
    FairShare,
}

/// How far an earmark has come in collecting resources. The variants are in order of progress, so code can
/// compare them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    /// The earmark lacks resources. Some are free, but a limit or a guarantee forbids taking them.
    Bounded,
    /// The earmark lacks resources, and waits for tasks to end.
    Collecting,
    /// The earmark has collected enough, but some of its resources are currently on offer for other tasks.
    Returning,
    /// The earmark has enough resources, but other earmarks of the same gang do not have enough yet.
    Full,
    /// A task can start with the earmark's resources. The next offer of those resources ignores the
    /// framework's filters.
    Ready,
    Offered,
}

/// On every agent, earmarks get free resources in the order of these ids. Because the order is the same everywhere, two
/// gangs never each hold resources that the other one waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EarmarkId {
    pub(crate) priority: Priority,
    pub(super) number: u64,
}

/// Keeps resources on one agent for one waiting task. For a gang, one earmark covers all of the gang's
/// tasks on that agent.
#[derive(Debug)]
pub(crate) struct Earmark {
    pub(crate) framework: FrameworkId,
    pub(crate) role: Role,
    pub(crate) agent: AgentId,
    pub(crate) purpose: KeptFor,
    pub(crate) need: Quantities,
    /// The resources that the earmark has collected, except those that are currently on offer.
    pub(crate) kept: Resources,
    pub(crate) offer: Option<KeptOffer>,
    /// The resources that the earmark has taken over from the tasks that its demand replaces. The earmark may keep
    /// these resources even while other roles' guarantees are unmet.
    pub(super) inherited: Quantities,
    pub(crate) state: State,
    /// Whether the earmark may take resources that the agent keeps free for unused guarantees. The planner then keeps
    /// resources free for those guarantees on another agent.
    pub(super) moves_guarantees: bool,
    /// Whether the master has killed a task on the earmark's agent to meet a guarantee.
    pub(super) has_killed: bool,
    pub(super) made: Monotonic,
    /// The time by which the scheduler must act to keep the earmark. Depending on the earmark, the scheduler must
    /// launch a task with the kept resources, stop the tasks that the demand replaces, or set a demand for the
    /// resources of its ended task.
    pub(super) deadline: Monotonic,
    /// When the earmark's resources were last offered.
    pub(crate) offered_at: Monotonic,
    /// The latest time at which the earmark's demand will be able to start. The planner computes this time only while
    /// other demands could borrow the earmark's resources.
    pub(crate) start: Option<Wall>,
    /// The latest end of an earmark that keeps the resources of an ended task (a place). Other earmarks
    /// ignore this field.
    pub(super) expires: Monotonic,
}

/// The resources of an earmark that are currently on offer. They return to the earmark unless a task takes them.
#[derive(Debug)]
pub(crate) struct KeptOffer {
    pub(crate) id: OfferId,
    pub(crate) amounts: Quantities,
    /// Whether the offer is enough for the earmark's own demand to start.
    pub(crate) is_ready: bool,
    /// If the offer lends the resources to other tasks (backfill), those tasks must end by this time.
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

    /// Returns `amounts` without the kinds of resources that the earmark does not need.
    pub(super) fn relevant(&self, amounts: &Quantities) -> Quantities {
        self.need.iter().map(|(name, _)| (name.clone(), amounts.get(name))).collect()
    }

    /// All resources that the earmark has collected, including those that are currently on offer.
    pub(crate) fn collected(&self) -> Quantities {
        let mut amounts = self.offer.as_ref().map(|offer| offer.amounts.clone()).unwrap_or_default();
        amounts.add(&self.kept);
        amounts
    }
}

pub(super) fn need_of<'a>(earmarks: impl Iterator<Item = &'a Earmark>) -> Quantities {
    earmarks.fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.need))
}
