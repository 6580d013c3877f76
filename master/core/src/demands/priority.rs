//! Decides whether the planner may keep more resources for a demand, and with which priority.

use super::{
    Planner,
    earmark::Priority,
    fair_shares::FairShares,
    pending::{Obstacle, PendingDemand},
};
use crate::{
    roles::{Roles, ancestors},
    state::cluster::Cluster,
};
use proto_types::{FrameworkId, Role, Scalar, resources::Quantities};

/// The resources `need` that a demand asks to have earmarked. `earlier` has the resources for the demand's preceding
/// tasks in the same search, which have no earmarks yet.
#[derive(Clone, Copy)]
pub(super) struct Claim<'a> {
    pub(super) framework: &'a FrameworkId,
    pub(super) waiting: &'a PendingDemand,
    pub(super) earlier: &'a Quantities,
    pub(super) need: &'a Quantities,
}

impl Planner {
    /// Returns the priority of an earmark for the claim, or the reason why the claim gets no earmark. The first
    /// matching rule decides.
    pub(super) fn priority(
        &self,
        cluster: Cluster<'_>,
        shares: &FairShares,
        claim: Claim<'_>,
    ) -> Result<Priority, Obstacle> {
        let Claim { framework, waiting, earlier, need } = claim;
        let claimed = earlier.plus(need);
        if exceeds_limit(cluster.roles, shares, &waiting.role, &claimed) {
            return Err(Obstacle::Limit);
        }
        let principal = cluster.frameworks.get(framework).map(|found| &found.principal);
        if principal.is_some_and(|principal| cluster.budgets.is_exceeded(principal, &waiting.demand, &claimed)) {
            return Err(Obstacle::Budget);
        }
        let used_then = |role: &Role| shares.guarantee_used_by(role).plus(&claimed);
        if guaranteeing_role(cluster.roles, &waiting.role, need, used_then).is_some() {
            return Ok(Priority::Guarantee);
        }
        if needs_other_guarantees(cluster.roles, &waiting.role, need) {
            return Err(Obstacle::Guarantees);
        }
        let list = &self.lists[framework];
        if cluster.now.monotonic < list.paused_until {
            return Err(Obstacle::Unused);
        }
        if self.yields_turn(shares, framework, waiting, cluster.now.monotonic) {
            return Err(Obstacle::Turn);
        }
        let is_first_earmark = earlier.is_empty() && waiting.earmarks.is_empty();
        // One earmark is enough to keep a demand from starving. So a further earmark must not move the framework
        // farther from its fair share.
        let is_justified = is_first_earmark || shares.approaches_share(framework, &waiting.role, earlier, need);
        if is_justified && shares.may_earmark(framework, waiting, earlier, need) {
            return Ok(if waiting.demand.service { Priority::Service } else { Priority::FairShare });
        }
        if is_first_earmark && (waiting.right.is_some() || list.has_passed_over(waiting)) {
            return Ok(Priority::FairShare);
        }
        Err(Obstacle::FairShare)
    }
}

/// Whether the resources `more` would take the role, or a role above it, over its limit.
fn exceeds_limit(roles: &Roles, shares: &FairShares, role: &Role, more: &Quantities) -> bool {
    ancestors(role).any(|above| {
        let limit = roles.get(&above).map(|node| &node.limit).filter(|limit| !limit.is_empty());
        limit.is_some_and(|limit| !limit.admit(&shares.used_and_claimed_by(&above).plus(more)))
    })
}

/// Whether `need` fits into the cluster only by using resources that are guaranteed to other roles.
fn needs_other_guarantees(roles: &Roles, role: &Role, need: &Quantities) -> bool {
    roles.has_guarantees()
        && !need.fits_in(&roles.capacity().minus(&roles.withheld_from(role)))
        && need.fits_in(&roles.capacity())
}

/// Returns the nearest role whose guarantee covers `need`, starting at `role` and going up the tree. `used_then` must
/// return the resources that a role would use if it also had `need`.
pub(crate) fn guaranteeing_role(
    roles: &Roles,
    role: &Role,
    need: &Quantities,
    used_then: impl Fn(&Role) -> Quantities,
) -> Option<Role> {
    ancestors(role).find(|above| {
        let guarantee = roles.get(above).into_iter().flat_map(|node| node.guarantee.iter());
        let mut needed = guarantee.filter(|(name, _)| need.get(name) > Scalar::ZERO).peekable();
        needed.peek().is_some() && needed.all(|(name, guaranteed)| used_then(above).get(name) <= *guaranteed)
    })
}
