//! Records in which order owners have taken their frameworks' names. DNS gives a name to the earliest owner.
//!
//! The order comes from the registry, and a snapshot keeps it. Registration times would be wrong, because an old
//! framework can take another name, and a scheduler can restart with a new id.

use super::{Framework, Frameworks, named::is_same_owner};
use proto_types::{FrameworkId, Principal};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct NameRanks {
    /// Each name has one claim for each owner who uses it.
    claims: BTreeMap<String, Vec<Claim>>,
    names: BTreeMap<FrameworkId, String>,
    last_rank: u64,
}

/// One owner's frameworks with the same name. The claim lasts as long as any of these frameworks.
#[derive(Debug)]
struct Claim {
    owner: Principal,
    rank: u64,
    frameworks: BTreeSet<FrameworkId>,
}

impl NameRanks {
    /// Removes a framework from its claim. If that ends the claim, it returns the claim's name and rank.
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

    /// Adds a framework to its owner's claim on the name. `kept` is the framework's earlier rank, for example before a
    /// hand-over. Returns a rank, and the frameworks that get it.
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
    /// Call this after a framework is stored, renamed, handed over or removed.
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

    /// Lists the frameworks that are not removed. Replaying them in this order restores the order of their ranks.
    pub(crate) fn by_name_rank(&self) -> Vec<(&FrameworkId, &Framework)> {
        let mut frameworks: Vec<_> = self.iter().filter(|(_, framework)| !framework.removed).collect();
        frameworks.sort_by_key(|(id, framework)| (framework.name_rank, *id));
        frameworks
    }
}
