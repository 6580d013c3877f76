//! Computes each role's current share, fair share and guaranteed share, for the console's charts.

use super::{Planner, fair_shares::FairShares};
use crate::{
    roles::{
        ancestors,
        shares::{WHOLE, dominant, without_gpus},
    },
    state::cluster::Cluster,
};
use proto_types::Role;
use std::collections::BTreeMap;

/// Dominant shares of a role and the roles below it, in thousandths of the cluster without its GPUs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleShare {
    pub role: Role,
    /// The share that the role's tasks use. Offered and earmarked resources do not count.
    pub held: u64,
    pub fair: u64,
    pub guaranteed: u64,
}

impl Planner {
    pub(crate) fn role_shares(&self, cluster: Cluster<'_>) -> Vec<RoleShare> {
        let shares = FairShares::new(self, cluster);
        let total = without_gpus(&cluster.roles.capacity());
        let mut fair: BTreeMap<Role, u128> = BTreeMap::new();
        for (role, own) in shares.without_gpus() {
            for above in ancestors(role) {
                *fair.entry(above).or_default() += own;
            }
        }
        let milli = |share: u128| ((share * 1000 + WHOLE / 2) / WHOLE) as u64;
        let roles = cluster.roles.iter().map(|(role, node)| RoleShare {
            role: role.clone(),
            held: milli(dominant(&shares.used_by(role), &total)),
            fair: milli(fair.get(role).copied().unwrap_or(0).min(WHOLE)),
            guaranteed: milli(dominant(&node.guarantee, &total)),
        });
        roles.collect()
    }
}
