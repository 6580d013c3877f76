//! Divides the cluster by weight down a tree. What a branch does not want goes to the others.

use crate::roles::{
    WEIGHT_DEFAULT_MILLI,
    shares::{WHOLE, dominant},
};
use proto_types::{ResourceName, Scalar, resources::Quantities};

/// With two scarce resources, each further division at least halves what is left over.
const DIVISIONS_MAX: usize = 8;
/// Less than this is not divided again.
const LEFT_MIN: u128 = WHOLE / 1000;

pub(super) struct Division<'a> {
    total: &'a Quantities,
    /// Parents stand before their children.
    branches: Vec<Branch>,
    leaves: Vec<Leaf>,
}

#[derive(Default)]
struct Branch {
    parent: usize,
    children: Vec<usize>,
    weight: u128,
    wanted: u128,
    /// The share of its limit.
    most: Option<u128>,
    fair: u128,
}

struct Leaf {
    branch: usize,
    /// All that it wants, and the dominant share of that.
    amounts: Quantities,
    share: u128,
}

impl<'a> Division<'a> {
    pub(super) const ROOT: usize = 0;

    pub(super) fn new(total: &'a Quantities) -> Self {
        Self { total, branches: vec![Branch { fair: WHOLE, ..Branch::default() }], leaves: Vec::new() }
    }

    pub(super) fn add_branch(&mut self, parent: usize, weight_milli: u64, most: Option<u128>) -> usize {
        let index = self.branches.len();
        self.branches[parent].children.push(index);
        self.branches.push(Branch { parent, weight: weight_milli.max(1).into(), most, ..Branch::default() });
        index
    }

    /// Adds somebody who wants these amounts in all. None: the whole cluster.
    pub(super) fn add_leaf(&mut self, parent: usize, wanted: Option<Quantities>) -> usize {
        let amounts = wanted.unwrap_or_else(|| self.total.clone());
        let (branch, share) = (self.add_branch(parent, WEIGHT_DEFAULT_MILLI, None), dominant(&amounts, self.total));
        self.branches[branch].wanted = share.min(WHOLE);
        self.leaves.extend((share > 0).then_some(Leaf { branch, amounts, share }));
        branch
    }

    pub(super) fn fair(&self, branch: usize) -> u128 {
        self.branches[branch].fair
    }

    pub(super) fn largest_below(&self, parent: usize) -> u128 {
        self.branches[parent].children.iter().map(|child| self.fair(*child)).max().unwrap_or(0)
    }

    /// Shares of different dominant resources can add up to more than one cluster. As in DRF, they grow until a resource
    /// is used up.
    pub(super) fn divide(&mut self) {
        self.sum_and_sort();
        for _ in 0..DIVISIONS_MAX {
            (0..self.branches.len()).for_each(|parent| self.divide_among_children(parent));
            let (left, root) = (WHOLE.saturating_sub(self.share_given()), &mut self.branches[Self::ROOT]);
            if left < LEFT_MIN || root.wanted <= root.fair {
                break;
            }
            root.fair += left;
        }
    }

    /// The most modest children go first, so that the others divide what they leave.
    fn sum_and_sort(&mut self) {
        let tree = &mut self.branches;
        for index in (0..tree.len()).rev() {
            let mut children = std::mem::take(&mut tree[index].children);
            children.sort_by_cached_key(|child| tree[*child].wanted * WHOLE / tree[*child].weight);
            let Branch { parent, wanted, most, .. } = tree[index];
            (tree[index].children, tree[index].wanted) = (children, wanted.min(most.unwrap_or(wanted)));
            if index != Self::ROOT {
                tree[parent].wanted += tree[index].wanted;
            }
        }
    }

    fn divide_among_children(&mut self, parent: usize) {
        let tree = &mut self.branches;
        let children = std::mem::take(&mut tree[parent].children);
        let (mut left, mut weights) =
            (tree[parent].fair, children.iter().map(|child| tree[*child].weight).sum::<u128>());
        for child in &children {
            let child = &mut tree[*child];
            child.fair = child.wanted.min(left * child.weight / weights);
            (left, weights) = (left - child.fair, weights - child.weight);
        }
        tree[parent].children = children;
    }

    /// How much of the scarcest resource the fair shares take together.
    fn share_given(&self) -> u128 {
        let given = |(name, all): &(ResourceName, Scalar)| {
            // The amounts are in millionths, so that many small shares lose little to rounding.
            let part =
                |leaf: &Leaf| u128::from(leaf.amounts.get(name).milli()) * 1000 * self.fair(leaf.branch) / leaf.share;
            self.leaves.iter().map(part).sum::<u128>() * (WHOLE / 1000) / u128::from(all.milli())
        };
        self.total.iter().map(given).max().unwrap_or(WHOLE)
    }
}
