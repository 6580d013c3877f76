//! Records the order in which owners began to use each framework name. If several owners use one name, DNS gives the
//! name to the earliest owner.
//!
//! The order follows the order of the registry's entries, and a snapshot preserves it. Registration times would give
//! the wrong order, because an old framework can change its name, and a scheduler can restart with a new framework id.

use super::{Framework, Frameworks, named::is_same_owner};
use proto_types::{FrameworkId, Principal};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct NameRanks {
    /// For each framework name, one claim for each owner who uses the name.
    claims: BTreeMap<String, Vec<Claim>>,
    names: BTreeMap<FrameworkId, String>,
    last_rank: u64,
}

/// One owner's use of one framework name. The claim lasts while the owner has at least one framework with that name.
#[derive(Debug)]
struct Claim {
    owner: Principal,
    rank: u64,
    frameworks: BTreeSet<FrameworkId>,
}

impl NameRanks {
    /// Removes a framework from its owner's claim on a name. If no framework is left in the claim, this removes the
    /// claim and returns its name and rank.
    fn leave(&mut self, id: &FrameworkId) -> Option<(String, u64)> {
        let name = self.names.remove(id)?;
        let claims = self.claims.get_mut(&name)?;
        let place = claims.iter().position(|claim| claim.frameworks.contains(id))?;
        claims[place].frameworks.remove(id);
        if !claims[place].frameworks.is_empty() {
            return None;
        }
        let rank = claims.remove(place).rank;
        if claims.is_empty() {
            self.claims.remove(&name);
        }
        Some((name, rank))
    }

    /// Adds a framework to its owner's claim on the name. `kept` is a rank that the framework already had,
    /// for example before it got a new owner. Returns the claim's rank, and the frameworks whose rank the
    /// caller must set to that value.
    fn join(&mut self, id: &FrameworkId, name: &str, owner: &Principal, kept: Option<u64>) -> (u64, Vec<FrameworkId>) {
        self.names.insert(id.clone(), name.to_owned());
        self.last_rank += 1;
        let rank = kept.unwrap_or(self.last_rank);
        let claims = self.claims.entry(name.to_owned()).or_default();
        let Some(claim) = claims.iter_mut().find(|claim| is_same_owner(&claim.owner, owner)) else {
            claims.push(Claim { owner: owner.clone(), rank, frameworks: [id.clone()].into() });
            return (rank, vec![id.clone()]);
        };
        claim.frameworks.insert(id.clone());
        if claim.rank < rank {
            return (claim.rank, vec![id.clone()]);
        }
        claim.rank = rank;
        (rank, claim.frameworks.iter().cloned().collect())
    }
}

impl Frameworks {
    /// Updates the framework's `name_rank`. Call this after a framework is stored, renamed, handed over or removed.
    pub(crate) fn update_name_rank(&mut self, id: &FrameworkId) {
        let ended = self.name_ranks.leave(id);
        let Some(framework) = self.by_id.get(id).filter(|framework| !framework.removed) else { return };
        let kept = ended.filter(|(name, _)| *name == framework.info.name).map(|(_, rank)| rank);
        let (rank, ids) = self.name_ranks.join(id, &framework.info.name, &framework.principal, kept);
        for id in ids {
            if let Some(framework) = self.change(&id) {
                framework.name_rank = rank;
            }
        }
    }

    /// Lists the frameworks that are not removed, sorted by `name_rank`. A new leader that replays the frameworks in
    /// this order gets ranks in the same order.
    pub(crate) fn by_name_rank(&self) -> Vec<(&FrameworkId, &Framework)> {
        let mut frameworks: Vec<_> = self.iter().filter(|(_, framework)| !framework.removed).collect();
        frameworks.sort_by_key(|(id, framework)| (framework.name_rank, *id));
        frameworks
    }
}
