//! Dominant shares as fixed-point numbers.

use super::{WEIGHT_DEFAULT_MILLI, ranking::Share};
use proto_types::resources::Quantities;

/// One whole cluster at weight 1. Finer would overflow with the smallest weight, coarser would take small tasks of a
/// large cluster for equal.
pub(crate) const WHOLE: u128 = 1_000_000_000_000;

pub(super) fn share(allocated: &Quantities, total: &Quantities, weight_milli: u64) -> Share {
    let mut share = dominant(allocated, total);
    if weight_milli != WEIGHT_DEFAULT_MILLI {
        share = share * u128::from(WEIGHT_DEFAULT_MILLI) / u128::from(weight_milli.max(1));
    }
    Share::try_from(share).unwrap_or(Share::MAX)
}

/// The largest fraction that the amounts are of the total, over all names.
pub(crate) fn dominant(amounts: &Quantities, total: &Quantities) -> u128 {
    // Fractions are compared by multiplying, because dividing such large numbers is slow.
    let (part, whole) = amounts.iter().fold((0, 1), |(part, whole), (name, amount)| {
        let (amount, all) = (amount.milli(), total.get(name).milli());
        let is_larger = all > 0 && u128::from(amount) * u128::from(whole) > u128::from(part) * u128::from(all);
        if is_larger { (amount, all) } else { (part, whole) }
    });
    (u128::from(part) * WHOLE / u128::from(whole)).min(u128::from(u64::MAX))
}
