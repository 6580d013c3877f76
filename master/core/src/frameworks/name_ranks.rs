//! Records the order in which owners began to use each framework name. If several owners use one name, DNS gives the
//! name to the earliest owner.
//!
//! The ranks follow the order of the entries in the registry, and a snapshot of the registry preserves that order. The
//! frameworks' registration times cannot replace the ranks, for two reasons. An old framework could switch to a name,
//! and would then come before the name's first user. And a scheduler that restarts with a new framework id would lose
//! its position.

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

    /// Adds a framework to its owner's claim on the name, and creates the claim if necessary.
    ///
    /// `kept` is a rank that the framework already had, for example under its previous owner. The claim gets that rank,
    /// unless the claim's own rank is lower.
    ///
    /// Returns the claim's rank and a list of frameworks. The caller must give that rank to each framework in the list.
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

    /// Lists the frameworks that are not removed, sorted by `name_rank`.
    ///
    /// A snapshot of the registry lists the frameworks in this order. A new leader assigns ranks as it reads the
    /// snapshot, so the order of the ranks survives a failover.
    pub(crate) fn by_name_rank(&self) -> Vec<(&FrameworkId, &Framework)> {
        let mut frameworks: Vec<_> = self.iter().filter(|(_, framework)| !framework.removed).collect();
        frameworks.sort_by_key(|(id, framework)| (framework.name_rank, *id));
        frameworks
    }
}
