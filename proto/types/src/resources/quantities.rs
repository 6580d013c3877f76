//! Plain sums by name, for shares, quotas and minimums.

use super::{Resource, ResourceName, Resources, Scalar, Value};
use smallvec::SmallVec;
use std::fmt;

/// Amounts by name, whatever they are reserved for. Sorted, each name once, no zeroes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Quantities(SmallVec<[(ResourceName, Scalar); 4]>);

impl Quantities {
    /// The amounts in order of name.
    pub fn iter(&self) -> impl Iterator<Item = &(ResourceName, Scalar)> {
        self.0.iter()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How much there is of this.
    #[must_use]
    #[inline]
    pub fn get(&self, name: &ResourceName) -> Scalar {
        self.position(name).map_or(Scalar::ZERO, |index| self.0[index].1)
    }

    /// Sets how much there is of this.
    pub fn set(&mut self, name: &ResourceName, amount: Scalar) {
        self.change(name, |_| amount);
    }

    fn change(&mut self, name: &ResourceName, change: impl FnOnce(Scalar) -> Scalar) {
        let position = self.position(name);
        let amount = change(position.map_or(Scalar::ZERO, |index| self.0[index].1));
        match (position, amount) {
            (Ok(index), Scalar::ZERO) => drop(self.0.remove(index)),
            (Ok(index), _) => self.0[index].1 = amount,
            (Err(_), Scalar::ZERO) => {}
            (Err(index), _) => self.0.insert(index, (name.clone(), amount)),
        }
    }

    /// Adds the scalars of `resources`.
    pub fn add(&mut self, resources: &Resources) {
        for (name, amount) in scalars(resources) {
            self.change(name, |mine| mine + amount);
        }
    }

    /// Takes the scalars of `resources` away, down to zero.
    pub fn subtract(&mut self, resources: &Resources) {
        for (name, amount) in scalars(resources) {
            self.change(name, |mine| mine.saturating_sub(amount));
        }
    }

    /// Adds the scalars of `resources` that are for everybody.
    pub fn add_unreserved(&mut self, resources: &Resources) {
        for (name, amount) in unreserved(resources) {
            self.change(name, |mine| mine + amount);
        }
    }

    /// Takes the scalars of `resources` that are for everybody away, down to zero.
    pub fn subtract_unreserved(&mut self, resources: &Resources) {
        for (name, amount) in unreserved(resources) {
            self.change(name, |mine| mine.saturating_sub(amount));
        }
    }

    /// Adds all of `other`.
    pub fn join(&mut self, other: &Self) {
        for (name, amount) in &other.0 {
            self.change(name, |mine| mine + *amount);
        }
    }

    /// What is left of each when `other` is taken away, down to zero.
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        Self(
            self.0
                .iter()
                .map(|(name, amount)| (name.clone(), amount.saturating_sub(other.get(name))))
                .filter(|(_, left)| *left > Scalar::ZERO)
                .collect(),
        )
    }

    /// Whether none of the amounts exceeds that of `other`.
    #[must_use]
    pub fn fits_in(&self, other: &Self) -> bool {
        self.0.iter().all(|(name, amount)| *amount <= other.get(name))
    }

    #[inline]
    fn position(&self, name: &ResourceName) -> Result<usize, usize> {
        if let ResourceName::Custom(_) = name {
            return self.0.binary_search_by(|(mine, _)| mine.cmp(name));
        }
        // The few usual names sort first.
        let index = self.0.iter().take_while(|(mine, _)| mine < name).count();
        if self.0.get(index).is_some_and(|(mine, _)| mine == name) { Ok(index) } else { Err(index) }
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
        for (index, (name, amount)) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ";" };
            write!(f, "{separator}{name}:{amount}")?;
        }
        Ok(())
    }
}

fn scalars(resources: &Resources) -> impl Iterator<Item = (&ResourceName, Scalar)> {
    resources.iter().filter_map(scalar)
}

fn unreserved(resources: &Resources) -> impl Iterator<Item = (&ResourceName, Scalar)> {
    resources.iter().filter(|resource| resource.kind.reservation.is_none()).filter_map(scalar)
}

fn scalar(resource: &Resource) -> Option<(&ResourceName, Scalar)> {
    match &resource.value {
        Value::Scalar(amount) => Some((&resource.kind.name, *amount)),
        _ => None,
    }
}
