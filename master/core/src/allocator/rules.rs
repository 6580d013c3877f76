//! Decides which of an agent's free resources a framework may be offered.

use crate::{
    Master,
    agents::Agent,
    frameworks::{Framework, Frameworks},
    state::cluster::Cluster,
};
use proto_types::{FrameworkId, ResourceName, Resources, Role, Scalar, resources::Limits, time::Monotonic};

/// Resources below both of these amounts are not worth an offer. Mesos calls this `--min_allocatable_resources`.
const CPUS_MIN: Scalar = Scalar::from_milli(10);
const MEM_MIN: Scalar = Scalar::from_units(32);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WhyNot {
    Constraint,
    /// The agent reports a fault (a condition), and the framework has nevertheless launched a task there that the
    /// fault affects.
    Condition,
    /// Another framework has reserved the agent for a period.
    Reserved,
    /// The usable resources are below the framework's minimum for an offer, or below the master's minimum.
    TooLittle,
    /// The role's limit allows too little of the agent's free resources for an offer.
    Limit,
    /// Too little is left for an offer after setting aside the guarantees of other roles.
    Guaranteed,
    /// The framework has declined an offer of this agent that contained at least these resources.
    Filtered {
        until: Monotonic,
        /// Whether the scheduler let the offer expire instead of declining it.
        ignored: bool,
    },
    /// The framework holds as many offers as it can take.
    NoCredit,
    OffersExpired,
    /// The framework's user has used up so much of their budget that the rest is too small for any offer.
    Budget,
}

/// How many more unreserved resources a role may be offered.
#[derive(Debug, Default)]
pub(crate) struct Headroom {
    /// How much more the role may get before it, or a role above it, reaches its limit.
    pub(crate) limit: Limits,
    /// How much of the cluster's free resources is left after setting aside the unmet guarantees of other roles.
    pub(crate) spare: Limits,
    /// Whether the role is reclaimable. A reclaimable role may use the resources that agents keep free for guarantees.
    pub(crate) borrows: bool,
}

impl Headroom {
    /// Returns the part of an agent's free resources that is left after setting aside the guarantees of other roles.
    pub(crate) fn beside_guarantees(&self, agent: &Agent, role: &Role, free: Resources) -> Resources {
        if self.borrows { free } else { agent.without_guarantees(free, role) }.shrunk_to(&self.spare)
    }

    /// Returns the lower of `limit` and `spare` for one resource. Returns `None` if neither restricts the resource.
    pub(super) fn get(&self, name: &ResourceName) -> Option<Scalar> {
        self.limit.get(name).into_iter().chain(self.spare.get(name)).min()
    }

    /// Whether the headroom for the resource `name` is unlimited or larger than `amount`.
    pub(super) fn exceeds(&self, name: &ResourceName, amount: Scalar) -> bool {
        self.get(name).is_none_or(|bound| bound > amount)
    }

    /// Returns the entries of `limit` and `spare` that are lower than the amounts in `free`.
    pub(super) fn bounds_below(&self, free: &Resources) -> Limits {
        self.limit.iter().chain(self.spare.iter()).filter(|(name, bound)| *bound < free.scalar(name)).cloned().collect()
    }

    /// Whether other roles' guarantees restrict some resource more tightly than the limits do.
    pub(super) fn depends_on_guarantees(&self) -> bool {
        self.spare.iter().any(|(name, spare)| self.limit.get(name).is_none_or(|limit| *spare < limit))
    }
}

impl Cluster<'_> {
    /// How many more unreserved resources the role may be offered.
    pub(crate) fn room(self, role: &Role) -> Headroom {
        let borrows = self.roles.has_guarantees() && self.roles.reclaimable(role).is_some();
        if self.roles.has_no_bounds(role) {
            return Headroom { borrows, ..Headroom::default() };
        }
        let left = |(name, withheld): &(ResourceName, Scalar)| {
            (name.clone(), self.agents.free.get(name).saturating_sub(*withheld))
        };
        Headroom {
            limit: self.roles.headroom(role),
            spare: self.roles.withheld_from(role).iter().map(left).collect(),
            borrows,
        }
    }
}

impl Master {
    /// Whether limits and guarantees leave the role too little for any offer to the framework, even on an empty agent.
    pub(super) fn is_starved(&self, framework: &Framework, role: &Role, room: &Headroom) -> bool {
        !is_enough(framework, role, |name| room.get(name).unwrap_or(Scalar::MAX))
            && !self.roles.may_have_reservations(role)
    }
}

/// Whether the amounts reach the framework's minimum for an offer. If the framework has no minimum, the master's
/// minimum applies.
fn is_enough(framework: &Framework, role: &Role, amount: impl Fn(&ResourceName) -> Scalar) -> bool {
    match framework.wants.constraints.get(role).filter(|constraints| !constraints.minimum.is_empty()) {
        Some(constraints) => constraints.minimum.iter().all(|(name, minimum)| amount(name) >= *minimum),
        None if framework.small_offers => true,
        None => amount(&ResourceName::Cpus) >= CPUS_MIN || amount(&ResourceName::Mem) >= MEM_MIN,
    }
}

/// Returns the free resources of the agent that the framework would be offered in this role, or why it gets none.
pub(crate) fn offerable(
    frameworks: &Frameworks,
    agent: &Agent,
    id: &FrameworkId,
    framework: &Framework,
    role: &Role,
    (room, budget): (&Headroom, &Limits),
) -> Result<Resources, WhyNot> {
    if framework.expiry.until().is_some() {
        return Err(WhyNot::OffersExpired);
    }
    if !framework.has_credit() {
        return Err(WhyNot::NoCredit);
    }
    if !budget.is_empty() && !is_enough(framework, role, |name| budget.get(name).unwrap_or(Scalar::MAX)) {
        return Err(WhyNot::Budget);
    }
    let constraints = framework.wants.constraints.get(role);
    if constraints.is_some_and(|constraints| !constraints.admits_agent(&agent.info)) {
        return Err(WhyNot::Constraint);
    }
    if agent.reserved_for.as_ref().is_some_and(|(owner, _)| owner != id) {
        return Err(WhyNot::Reserved);
    }
    if agent.conditions.ignored_by.contains(id) {
        return Err(WhyNot::Condition);
    }
    let usable = agent.usable(&agent.free, framework, role, frameworks);
    let enough =
        |resources: &Resources| !resources.is_empty() && is_enough(framework, role, |name| resources.scalar(name));
    if !enough(&usable) {
        return Err(WhyNot::TooLittle);
    }
    let mut allowed = usable;
    if !agent.guarantees.is_empty() && !room.borrows {
        allowed = agent.without_guarantees(allowed, role);
        if !enough(&allowed) {
            return Err(WhyNot::Guaranteed);
        }
    }
    for (bounds, reason) in [(&room.limit, WhyNot::Limit), (&room.spare, WhyNot::Guaranteed)] {
        if !bounds.is_empty() {
            allowed = allowed.shrunk_to(bounds);
            if !enough(&allowed) {
                return Err(reason);
            }
        }
    }
    if !budget.is_empty() {
        allowed = allowed.shrunk_to(budget);
        if !enough(&allowed) {
            return Err(WhyNot::TooLittle);
        }
    }
    match agent.filtered(id, role, &allowed) {
        Some(filter) => Err(WhyNot::Filtered { until: filter.timer.due(), ignored: filter.ignored }),
        None => Ok(allowed),
    }
}
