//! Decides whether a demand may have further room, and by which right.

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

/// A demand asks for `need`, after it has been granted `earlier` in the same search.
#[derive(Clone, Copy)]
pub(super) struct Claim<'a> {
    pub(super) framework: &'a FrameworkId,
    pub(super) waiting: &'a PendingDemand,
    pub(super) earlier: &'a Quantities,
    pub(super) need: &'a Quantities,
}

impl Planner {
    /// The first rule that applies decides.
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
        // One earmark keeps a demand from starving. Further ones must not take the framework away from its share.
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

/// Whether the role, or one above it, would exceed its limit with so much more.
fn exceeds_limit(roles: &Roles, shares: &FairShares, role: &Role, more: &Quantities) -> bool {
    ancestors(role).any(|above| {
        let limit = roles.get(&above).map(|node| &node.limit).filter(|limit| !limit.is_empty());
        limit.is_some_and(|limit| !limit.admit(&shares.used_and_claimed_by(&above).plus(more)))
    })
}

/// Whether the need only fits into the cluster with room that is guaranteed to other roles.
fn needs_other_guarantees(roles: &Roles, role: &Role, need: &Quantities) -> bool {
    roles.has_guarantees()
        && !need.fits_in(&roles.capacity().minus(&roles.withheld_from(role)))
        && need.fits_in(&roles.capacity())
}

/// The role, or the nearest one above it, whose guarantee covers `need`. `used_then` says what a role would use with it.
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
