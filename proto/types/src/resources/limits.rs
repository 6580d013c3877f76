//! Upper bounds on resources, by resource name.
//!
//! [`Quantities`] cannot hold such bounds, because it treats a missing amount as zero. Here, the two differ: a bound of
//! zero allows nothing, and a missing bound allows any amount.

use super::{Quantities, ResourceName, Scalar};
use std::fmt;

/// The maximum amounts of some resources. The list is sorted by resource name, and has each name once. A resource that
/// is not listed is unlimited.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Limits(Vec<(ResourceName, Scalar)>);

impl Limits {
    /// The bounds in order of name.
    pub fn iter(&self) -> impl Iterator<Item = &(ResourceName, Scalar)> {
        self.0.iter()
    }

    /// Whether nothing is bounded.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The bound for the resource with this name, or `None` if that resource is unlimited.
    #[must_use]
    pub fn get(&self, name: &ResourceName) -> Option<Scalar> {
        self.position(name).ok().map(|index| self.0[index].1)
    }

    /// The bound for the resource with this name, as a mutable reference.
    pub fn get_mut(&mut self, name: &ResourceName) -> Option<&mut Scalar> {
        self.position(name).ok().map(|index| &mut self.0[index].1)
    }

    /// Sets the bound for the resource with this name, unless the existing bound is lower.
    pub fn tighten(&mut self, name: &ResourceName, bound: Scalar) {
        match self.position(name) {
            Ok(index) => self.0[index].1 = self.0[index].1.min(bound),
            Err(index) => self.0.insert(index, (name.clone(), bound)),
        }
    }

    /// Whether these amounts are within the bounds.
    #[must_use]
    pub fn admit(&self, amounts: &Quantities) -> bool {
        self.0.iter().all(|(name, bound)| amounts.get(name) <= *bound)
    }

    fn position(&self, name: &ResourceName) -> Result<usize, usize> {
        self.0.binary_search_by(|(mine, _)| mine.cmp(name))
    }
}

impl FromIterator<(ResourceName, Scalar)> for Limits {
    fn from_iter<I: IntoIterator<Item = (ResourceName, Scalar)>>(bounds: I) -> Self {
        let mut limits = Self::default();
        for (name, bound) in bounds {
            limits.tighten(&name, bound);
        }
        limits
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (name, bound)) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ";" };
            write!(f, "{separator}{name}:{bound}")?;
        }
        Ok(())
    }
}
