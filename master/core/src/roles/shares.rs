//! Dominant shares as fixed-point numbers.

use super::{WEIGHT_DEFAULT_MILLI, ranking::Share};
use proto_types::{ResourceName, Scalar, resources::Quantities};

/// The share of an entry that holds the whole cluster and has the weight 1.
///
/// A share is divided by a weight, so a larger value would overflow with the smallest weight. A smaller value would be
/// too coarse: in a large cluster, one small task would not change a share at all.
pub(crate) const WHOLE: u128 = 1_000_000_000_000;

/// A pair of values. The first applies when the master offers resources without GPUs, and the second when it offers
/// resources with GPUs.
///
/// GPUs only count towards the second share. Otherwise, a role that uses all of a cluster's few GPUs would have the
/// highest share, and would be the last to get CPUs on other agents.
pub(crate) type ByScope<T> = [T; 2];

/// Returns the index into a [`ByScope`] for resources that include this many GPUs.
pub(crate) fn scope(gpus: Scalar) -> usize {
    usize::from(gpus > Scalar::ZERO)
}

pub(crate) fn without_gpus(amounts: &Quantities) -> Quantities {
    let mut rest = amounts.clone();
    rest.set(&ResourceName::Gpus, Scalar::ZERO);
    rest
}

pub(super) fn shares(allocated: &Quantities, total: &Quantities) -> ByScope<Share> {
    let with_gpus = dominant(allocated, total) as Share;
    match allocated.get(&ResourceName::Gpus) {
        Scalar::ZERO => [with_gpus, with_gpus],
        _ => [dominant(&without_gpus(allocated), total) as Share, with_gpus],
    }
}

pub(super) fn weighted(shares: ByScope<Share>, weights_milli: ByScope<u64>) -> ByScope<Share> {
    if weights_milli == [WEIGHT_DEFAULT_MILLI; 2] {
        return shares;
    }
    std::array::from_fn(|scope| {
        let share =
            u128::from(shares[scope]) * u128::from(WEIGHT_DEFAULT_MILLI) / u128::from(weights_milli[scope].max(1));
        Share::try_from(share).unwrap_or(Share::MAX)
    })
}

/// Computes the dominant share, which is the largest fraction of the total that any resource in `amounts` takes.
pub(crate) fn dominant(amounts: &Quantities, total: &Quantities) -> u128 {
    // Fractions are compared by multiplying, because dividing such large numbers is slow.
    let (part, whole) = amounts.iter().fold((0, 1), |(part, whole), (name, amount)| {
        let amount = amount.milli();
        let available = total.get(name).milli();
        let is_larger =
            available > 0 && u128::from(amount) * u128::from(whole) > u128::from(part) * u128::from(available);
        if is_larger { (amount, available) } else { (part, whole) }
    });
    (u128::from(part) * WHOLE / u128::from(whole)).min(u128::from(u64::MAX))
}
