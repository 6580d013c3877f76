//! Compares each role's share with its fair share and its guarantee, for the console's charts.

use super::fair_shares::FairShares;
use crate::{
    Master,
    roles::{
        ancestors,
        shares::{WHOLE, dominant, without_gpus},
    },
};
use proto_types::Role;
use std::collections::BTreeMap;

/// Dominant shares of a role and the roles below it, in thousandths of the cluster without its GPUs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleShare {
    pub role: Role,
    /// What its tasks hold. Offers and kept room do not count.
    pub held: u64,
    pub fair: u64,
    pub guaranteed: u64,
}

impl Master {
    pub(crate) fn role_shares(&self) -> Vec<RoleShare> {
        let (shares, total) = (FairShares::new(self), without_gpus(&self.roles.capacity()));
        let mut fair: BTreeMap<Role, u128> = BTreeMap::new();
        for (role, own) in shares.without_gpus() {
            ancestors(role).for_each(|above| *fair.entry(above).or_default() += own);
        }
        let milli = |share: u128| ((share * 1000 + WHOLE / 2) / WHOLE) as u64;
        let all = self.roles.iter().map(|(role, node)| RoleShare {
            role: role.clone(),
            held: milli(dominant(&shares.used_by(role), &total)),
            fair: milli(fair.get(role).copied().unwrap_or(0).min(WHOLE)),
            guaranteed: milli(dominant(&node.guarantee, &total)),
        });
        all.collect()
    }
}
