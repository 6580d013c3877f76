//! Decides which ZooKeeper servers vote, and which of two ensembles of one cluster is outdated.

use std::collections::BTreeSet;

/// More voters would only slow down every write.
const VOTERS_MAX: usize = 5;

/// The voters of an ensemble, with the numbers that say how recent they are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lineage {
    /// How often the cluster has continued from a single machine.
    pub resets: u32,
    pub voters: BTreeSet<u32>,
    /// The version of ZooKeeper's configuration, which grows when the voters change.
    pub version: i64,
}

impl Lineage {
    /// Whether this is a second copy of the cluster that `current` has replaced. The number of writes says nothing about
    /// that, because a copy may have gone on for longer.
    #[must_use]
    pub fn is_outdated_by(&self, current: &Self) -> bool {
        self.voters != current.voters && (self.resets, self.version) < (current.resets, current.version)
    }
}

/// Adds serving servers to the voters, up to the largest odd number that is possible. Returns `None` if it adds none.
///
/// An even number of voters survives no more failures than the odd number below it, but needs a larger majority.
#[must_use]
pub fn grown(voters: &BTreeSet<u32>, serving: &BTreeSet<u32>) -> Option<BTreeSet<u32>> {
    let candidates: Vec<u32> = serving.difference(voters).copied().collect();
    let possible = VOTERS_MAX.min(voters.len() + candidates.len());
    let odd = if possible % 2 == 1 { possible } else { possible.checked_sub(1)? };
    let added = odd.checked_sub(voters.len()).filter(|added| *added > 0)?;
    Some(voters.iter().chain(&candidates[..added]).copied().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_grow_only_to_an_odd_number_of_at_most_five() {
        let grow = |voters: &[u32], serving: &[u32]| {
            grown(&voters.iter().copied().collect(), &serving.iter().copied().collect()).map(Vec::from_iter)
        };
        assert_eq!(grow(&[1], &[1, 2]), None);
        assert_eq!(grow(&[1], &[1, 2, 3, 4]), Some(vec![1, 2, 3]));
        assert_eq!(grow(&[2, 3], &[2, 3]), None);
        assert_eq!(grow(&[2, 3], &[2, 3, 4]), Some(vec![2, 3, 4]));
        assert_eq!(grow(&[1, 2, 3], &[2, 3, 4]), None, "a dead voter stays until the operator removes it");
        assert_eq!(grow(&[1, 2, 3], &[1, 2, 3, 4, 5, 6, 7]), Some(vec![1, 2, 3, 4, 5]));
        assert_eq!(grow(&[], &[]), None);
    }
}
