//! Divides the cluster by weight down a tree. If a branch wants less than its share, the other branches get the rest. A
//! branch can also have a minimum share, which it gets regardless of its weight.

use crate::roles::{
    WEIGHT_DEFAULT_MILLI,
    shares::{WHOLE, dominant},
};
use proto_types::{ResourceName, Scalar, resources::Quantities};

/// `divide` repeats the division at most this many times. With two scarce resources, each repetition at least halves
/// the undivided part of the cluster.
const DIVISIONS_MAX: usize = 8;
/// `divide` stops when the undivided part of the cluster is smaller than this share.
const LEFT_MIN: u128 = WHOLE / 1000;
/// Shares are rounded, so two shares count as equal if they differ by less than this amount.
pub(super) const ROUNDING: u128 = 10_000;

pub(super) struct Division<'a> {
    total: &'a Quantities,
    /// Each parent comes before its children in this list.
    branches: Vec<Branch>,
    leaves: Vec<Leaf>,
}

#[derive(Default)]
struct Branch {
    parent: usize,
    children: Vec<usize>,
    weight: u128,
    wanted: u128,
    /// The branch's limit, as a share of the cluster.
    limit: Option<u128>,
    /// The branch gets at least this share, whatever its weight. The minimum covers the running service instances, or
    /// the used part of a guarantee.
    minimum: u128,
    fair: u128,
}

struct Leaf {
    branch: usize,
    /// The resources that the leaf wants in total. `share` is the dominant share of these amounts.
    amounts: Quantities,
    share: u128,
}

impl<'a> Division<'a> {
    pub(super) const ROOT: usize = 0;

    pub(super) fn new(total: &'a Quantities) -> Self {
        Self { total, branches: vec![Branch { fair: WHOLE, ..Branch::default() }], leaves: Vec::new() }
    }

    pub(super) fn add_branch(&mut self, parent: usize, weight_milli: u64, limit: Option<u128>) -> usize {
        let index = self.branches.len();
        self.branches[parent].children.push(index);
        self.branches.push(Branch { parent, weight: weight_milli.max(1).into(), limit, ..Branch::default() });
        index
    }

    /// Adds a leaf that wants these amounts in total. `None` stands for the whole cluster.
    pub(super) fn add_leaf(&mut self, parent: usize, wanted: Option<Quantities>) -> usize {
        let amounts = wanted.unwrap_or_else(|| self.total.clone());
        let branch = self.add_branch(parent, WEIGHT_DEFAULT_MILLI, None);
        let share = dominant(&amounts, self.total);
        self.branches[branch].wanted = share.min(WHOLE);
        // With this tiny minimum, a leaf without tasks always counts as below its fair share, even if the minimums of
        // other leaves take the whole cluster.
        self.branches[branch].minimum = 2 * ROUNDING;
        if share > 0 {
            self.leaves.push(Leaf { branch, amounts, share });
        }
        branch
    }

    /// Raises the branch's minimum to these amounts. The branch still gets no more than it wants.
    pub(super) fn raise_minimum(&mut self, branch: usize, amounts: &Quantities) {
        let minimum = &mut self.branches[branch].minimum;
        *minimum = dominant(amounts, self.total).max(*minimum);
    }

    pub(super) fn fair(&self, branch: usize) -> u128 {
        self.branches[branch].fair
    }

    /// Returns the largest fair share among the children of `parent`. Ignores children that get only their minimum,
    /// unless all children do.
    pub(super) fn largest_below(&self, parent: usize) -> u128 {
        let children = self.branches[parent].children.iter().map(|child| &self.branches[*child]);
        children.map(|child| (child.fair > child.minimum, child.fair)).max().map_or(0, |(_, fair)| fair)
    }

    /// Computes the fair share of each branch. `held` is the sum of the dominant shares of all frameworks'
    /// running tasks.
    ///
    /// If one framework mostly needs CPUs and another mostly memory, each can have more than half of the cluster. So
    /// the shares grow until a resource is used up, as in dominant resource fairness (DRF). But their sum exceeds one
    /// cluster only as far as `held` does, because only running tasks prove that such tasks fit together on the agents.
    pub(super) fn divide(&mut self, held: u128) {
        self.sum_and_sort();
        self.branches[Self::ROOT].fair = WHOLE.max(self.branches[Self::ROOT].minimum);
        for _ in 0..DIVISIONS_MAX {
            for parent in 0..self.branches.len() {
                self.divide_among_children(parent);
            }
            let root = &self.branches[Self::ROOT];
            let growth_max = held.saturating_sub(root.fair);
            if growth_max < LEFT_MIN || root.wanted <= root.fair {
                break;
            }
            let left = WHOLE.saturating_sub(self.share_given());
            if left < LEFT_MIN {
                break;
            }
            self.branches[Self::ROOT].fair += left.min(growth_max);
        }
    }

    /// Sums the wanted shares and the minimums below each branch. Also sorts each branch's children by how much
    /// they want relative to their weights. `divide_by_weight` needs the modest children first, to pass their
    /// unwanted shares on.
    fn sum_and_sort(&mut self) {
        let tree = &mut self.branches;
        for index in (0..tree.len()).rev() {
            let mut children = std::mem::take(&mut tree[index].children);
            children.sort_by_cached_key(|child| tree[*child].wanted * WHOLE / tree[*child].weight);
            let below = children.iter().map(|child| tree[*child].minimum).sum();
            let branch = &mut tree[index];
            branch.children = children;
            branch.wanted = branch.wanted.min(branch.limit.unwrap_or(branch.wanted));
            branch.minimum = branch.minimum.max(below).min(branch.wanted);
            let parent = branch.parent;
            if index != Self::ROOT {
                tree[parent].wanted += tree[index].wanted;
            }
        }
    }

    /// Divides the parent's share among its children by weight. If a child would get less than its minimum, it gets the
    /// minimum, and the other children divide the rest again.
    fn divide_among_children(&mut self, parent: usize) {
        let mut open = self.branches[parent].children.clone();
        let mut rest = self.branches[parent].fair;
        while !open.is_empty() {
            self.divide_by_weight(&open, rest);
            let tree = &mut self.branches;
            let before = open.len();
            open.retain(|child| {
                let Branch { fair, minimum, .. } = tree[*child];
                if fair < minimum {
                    tree[*child].fair = minimum;
                    rest = rest.saturating_sub(minimum);
                }
                fair >= minimum
            });
            if open.len() == before {
                break;
            }
        }
    }

    fn divide_by_weight(&mut self, children: &[usize], mut left: u128) {
        let mut weights: u128 = children.iter().map(|child| self.branches[*child].weight).sum();
        for child in children {
            let child = &mut self.branches[*child];
            child.fair = child.wanted.min(left * child.weight / weights);
            left -= child.fair;
            weights -= child.weight;
        }
    }

    /// Returns the fraction of the scarcest resource that all fair shares take together.
    fn share_given(&self) -> u128 {
        let given = |(name, total): &(ResourceName, Scalar)| {
            // The amounts are in millionths, so that many small shares lose little to rounding.
            let part =
                |leaf: &Leaf| u128::from(leaf.amounts.get(name).milli()) * 1000 * self.fair(leaf.branch) / leaf.share;
            self.leaves.iter().map(part).sum::<u128>() * (WHOLE / 1000) / u128::from(total.milli())
        };
        self.total.iter().map(given).max().unwrap_or(WHOLE)
    }
}
