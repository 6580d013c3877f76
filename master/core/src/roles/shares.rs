//! Dominant shares as fixed-point numbers.

use super::{WEIGHT_DEFAULT_MILLI, ranking::Share};
use proto_types::{ResourceName, Scalar, resources::Quantities};

/// One whole cluster at weight 1. Finer would overflow with the smallest weight, coarser would take small tasks of a
/// large cluster for equal.
pub(crate) const WHOLE: u128 = 1_000_000_000_000;

/// One value for room without GPUs, and one for room with some. GPUs only count in the shares for the latter, so that
/// using the few GPUs of a cluster does not cost all its CPUs.
pub(crate) type ByScope<T> = [T; 2];

/// The index into a [`ByScope`] for room with so many GPUs.
pub(crate) fn scope(gpus: Scalar) -> usize {
    usize::from(gpus > Scalar::ZERO)
}

pub(crate) fn without_gpus(amounts: &Quantities) -> Quantities {
    let mut rest = amounts.clone();
    rest.set(&ResourceName::Gpus, Scalar::ZERO);
    rest
}

pub(super) fn shares(allocated: &Quantities, total: &Quantities) -> ByScope<Share> {
    let all = dominant(allocated, total) as Share;
    match allocated.get(&ResourceName::Gpus) {
        Scalar::ZERO => [all, all],
        _ => [dominant(&without_gpus(allocated), total) as Share, all],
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

/// The largest fraction that the amounts are of the total, over all names.
pub(crate) fn dominant(amounts: &Quantities, total: &Quantities) -> u128 {
    // Fractions are compared by multiplying, because dividing such large numbers is slow.
    let (part, whole) = amounts.iter().fold((0, 1), |(part, whole), (name, amount)| {
        let amount = amount.milli();
        let all = total.get(name).milli();
        let is_larger = all > 0 && u128::from(amount) * u128::from(whole) > u128::from(part) * u128::from(all);
        if is_larger { (amount, all) } else { (part, whole) }
    });
    (u128::from(part) * WHOLE / u128::from(whole)).min(u128::from(u64::MAX))
}
