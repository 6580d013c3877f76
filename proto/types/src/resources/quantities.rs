//! Plain sums of scalar resources by name. They are used for shares, quotas and minimum offer sizes.

use super::{Resource, ResourceName, Resources, Scalar, Value, sums::place};
use std::{fmt, sync::Arc};

/// Amounts by resource name, regardless of reservations. Iteration is sorted by name, and skips zero amounts.
#[derive(PartialEq, Eq, Hash)]
pub struct Quantities {
    /// The amounts of cpus, mem, disk and gpus. These four have fixed slots, even if they are zero. That makes updates
    /// fast, which matters because every offer changes many `Quantities`.
    usual: [(ResourceName, Scalar); 4],
    /// The amounts of all other names, sorted and without zeroes. An empty list is stored as `None`.
    others: Option<Arc<Vec<(ResourceName, Scalar)>>>,
}

impl Quantities {
    /// No amounts.
    pub const NONE: Self = Self::new([Scalar::ZERO; 4], None);

    #[inline]
    const fn new([cpus, mem, disk, gpus]: [Scalar; 4], others: Option<Arc<Vec<(ResourceName, Scalar)>>>) -> Self {
        use ResourceName::{Cpus, Disk, Gpus, Mem};
        Self { usual: [(Cpus, cpus), (Mem, mem), (Disk, disk), (Gpus, gpus)], others }
    }

    /// The amounts in order of name.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = &(ResourceName, Scalar)> {
        self.usual.iter().filter(|(_, amount)| *amount != Scalar::ZERO).chain(self.others())
    }

    /// Whether all amounts are zero.
    #[must_use]
    #[inline]
    pub const fn is_empty(&self) -> bool {
        let [cpus, mem, disk, gpus] = &self.usual;
        cpus.1.milli() | mem.1.milli() | disk.1.milli() | gpus.1.milli() == 0 && self.others.is_none()
    }

    /// The amount with this name, or zero.
    #[must_use]
    #[inline]
    pub fn get(&self, name: &ResourceName) -> Scalar {
        match place(name) {
            Some(place) => self.usual[place].1,
            None => self.get_other(name),
        }
    }

    /// Sets the amount with this name.
    pub fn set(&mut self, name: &ResourceName, amount: Scalar) {
        self.change(name, |_| amount);
    }

    #[inline]
    fn change(&mut self, name: &ResourceName, change: impl FnOnce(Scalar) -> Scalar) {
        match place(name) {
            Some(place) => self.usual[place].1 = change(self.usual[place].1),
            None => self.set_other(name, change(self.get_other(name))),
        }
    }

    /// Adds the scalars of `resources`.
    #[inline]
    pub fn add(&mut self, resources: &Resources) {
        self.combine(resources, |_| true, |mine, amount| mine + amount);
    }

    /// Subtracts the scalars of `resources`, stopping at zero.
    #[inline]
    pub fn subtract(&mut self, resources: &Resources) {
        self.combine(resources, |_| true, Scalar::saturating_sub);
    }

    /// Adds the unreserved scalars of `resources`.
    #[inline]
    pub fn add_unreserved(&mut self, resources: &Resources) {
        self.combine(resources, is_unreserved, |mine, amount| mine + amount);
    }

    /// Subtracts the unreserved scalars of `resources`, stopping at zero.
    #[inline]
    pub fn subtract_unreserved(&mut self, resources: &Resources) {
        self.combine(resources, is_unreserved, Scalar::saturating_sub);
    }

    /// For each scalar in `resources`, replaces the amount of the same name by `combine(amount, scalar)`. Skips the
    /// resources for which `counts` returns false.
    ///
    /// `counts` must return true for every unreserved resource. If `resources` has cached sums, all of its entries are
    /// unreserved, and this function uses the sums without calling `counts`.
    #[inline]
    fn combine(
        &mut self,
        resources: &Resources,
        counts: impl Fn(&Resource) -> bool,
        combine: impl Fn(Scalar, Scalar) -> Scalar,
    ) {
        if let Some(sums) = resources.sums() {
            for ((_, mine), amount) in self.usual.iter_mut().zip(sums.amounts) {
                *mine = combine(*mine, amount);
            }
            return;
        }
        for resource in resources.iter().filter(|resource| counts(resource)) {
            if let Value::Scalar(amount) = resource.value {
                self.change(&resource.kind.name, |mine| combine(mine, amount));
            }
        }
    }

    /// Adds all of `other`.
    pub fn join(&mut self, other: &Self) {
        for (name, amount) in other.iter() {
            self.change(name, |mine| mine + *amount);
        }
    }

    /// Returns these amounts minus `other`, stopping at zero.
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        let mut left = self.clone();
        for (name, amount) in other.iter() {
            left.change(name, |mine| mine.saturating_sub(*amount));
        }
        left
    }

    /// The sum of both.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        let mut sum = self.clone();
        sum.join(other);
        sum
    }

    /// Multiplies each amount by `count`, up to [`Scalar::MAX`].
    #[must_use]
    pub fn times(&self, count: u32) -> Self {
        let times = |amount: Scalar| amount.milli().saturating_mul(count.into());
        self.iter().map(|(name, amount)| (name.clone(), Scalar::from_milli(times(*amount)))).collect()
    }

    /// Whether each amount is at most the amount with the same name in `other`.
    #[must_use]
    pub fn fits_in(&self, other: &Self) -> bool {
        self.iter().all(|(name, amount)| *amount <= other.get(name))
    }

    #[inline]
    fn others(&self) -> &[(ResourceName, Scalar)] {
        self.others.as_deref().map_or(&[], Vec::as_slice)
    }

    fn get_other(&self, name: &ResourceName) -> Scalar {
        self.position(name).map_or(Scalar::ZERO, |index| self.others()[index].1)
    }

    fn set_other(&mut self, name: &ResourceName, amount: Scalar) {
        let position = self.position(name);
        if position.is_err() && amount == Scalar::ZERO {
            return;
        }
        let others = Arc::make_mut(self.others.get_or_insert_default());
        match (position, amount) {
            (Ok(index), Scalar::ZERO) => drop(others.remove(index)),
            (Ok(index), _) => others[index].1 = amount,
            (Err(index), _) => others.insert(index, (name.clone(), amount)),
        }
        self.others.take_if(|others| others.is_empty());
    }

    fn position(&self, name: &ResourceName) -> Result<usize, usize> {
        self.others().binary_search_by(|(mine, _)| mine.cmp(name))
    }
}

impl Default for Quantities {
    #[inline]
    fn default() -> Self {
        Self::new([Scalar::ZERO; 4], None)
    }
}

impl Clone for Quantities {
    /// This is faster than a derived `clone`, because it does not have to clone the predefined resource names.
    #[inline]
    fn clone(&self) -> Self {
        Self::new(self.usual.each_ref().map(|(_, amount)| *amount), self.others.clone())
    }
}

impl fmt::Debug for Quantities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Quantities").field(&self.iter().collect::<Vec<_>>()).finish()
    }
}

impl FromIterator<(ResourceName, Scalar)> for Quantities {
    fn from_iter<I: IntoIterator<Item = (ResourceName, Scalar)>>(amounts: I) -> Self {
        let mut quantities = Self::default();
        for (name, amount) in amounts {
            quantities.set(&name, quantities.get(&name) + amount);
        }
        quantities
    }
}

impl fmt::Display for Quantities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (name, amount)) in self.iter().enumerate() {
            let separator = if index == 0 { "" } else { ";" };
            write!(f, "{separator}{name}:{amount}")?;
        }
        Ok(())
    }
}

fn is_unreserved(resource: &Resource) -> bool {
    resource.kind.reservation.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection, prelude::*};
    use std::collections::BTreeMap;

    const NAMES: [&str; 7] = ["b", "gpus", "ports", "cpus", "a", "disk", "mem"];

    proptest! {
        #[test]
        fn usual_and_other_names_behave_like_one_sorted_map(changes in collection::vec((0..7_usize, 0..3_u64), 0..30)) {
            let mut quantities = Quantities::default();
            let mut plain = BTreeMap::new();
            for (name, amount) in changes {
                let name = ResourceName::new(NAMES[name]);
                let amount = Scalar::from_units(amount);
                let copy = quantities.clone();
                let before = quantities.get(&name);
                quantities.set(&name, amount);
                prop_assert_eq!((copy.get(&name), quantities.get(&name)), (before, amount));
                prop_assert_eq!(quantities.minus(&copy).is_empty(), amount <= before);
                plain.insert(name, amount);
                plain.retain(|_, amount| *amount != Scalar::ZERO);
                prop_assert!(quantities.iter().cloned().eq(plain.clone()));
                prop_assert_eq!(&quantities, &Quantities::from_iter(plain.clone()));
            }
        }
    }
}
