//! Adds, subtracts and compares [`Resources`].

use super::{
    Kind, Limits, Quantities, Ranges, Resource, ResourceName, Resources, Scalar, Value,
    sums::{Sums, place},
};
use crate::Role;

/// The error for a subtraction of more resources than there are.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("needs {needed}, has {available}")]
pub struct Insufficient {
    /// The resource that is short, with the amount that was requested. If several resources are short, this is the
    /// first one.
    pub needed: Resources,
    /// The available amount of that resource, as text.
    pub available: String,
}

impl Resources {
    /// Iterates over the resources, sorted by kind.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Resource> {
        self.0.iter()
    }

    /// Whether there are no resources.
    #[must_use]
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether anything is reserved for a role.
    #[must_use]
    #[inline]
    pub fn has_reservations(&self) -> bool {
        self.sums().is_none() && self.iter().any(|resource| resource.kind.reservation.is_some())
    }

    #[inline]
    pub(crate) fn sums(&self) -> Option<&Sums> {
        self.0.sums()
    }

    /// The total amount with this name, whether it is reserved or not.
    #[must_use]
    #[inline]
    pub fn scalar(&self, name: &ResourceName) -> Scalar {
        if let Some(sums) = self.sums() {
            return place(name).map_or(Scalar::ZERO, |place| sums.amounts[place]);
        }
        self.0
            .iter()
            .filter(|resource| resource.kind.name == *name)
            .map(|resource| if let Value::Scalar(amount) = resource.value { amount } else { Scalar::ZERO })
            .sum()
    }

    /// All ports, whether they are reserved or not.
    #[must_use]
    pub fn ports(&self) -> Ranges {
        self.0.iter().filter(|resource| resource.kind.name == ResourceName::Ports).fold(
            Ranges::default(),
            |ports, resource| match &resource.value {
                Value::Ranges(ranges) => ports.union(ranges),
                _ => ports,
            },
        )
    }

    /// The total of each scalar resource, by resource name.
    #[must_use]
    pub fn quantities(&self) -> Quantities {
        let mut quantities = Quantities::default();
        quantities.add(self);
        quantities
    }

    /// The part that a framework of this role may use.
    #[must_use]
    pub fn usable_by(&self, role: &Role) -> Self {
        if self.sums().is_some() || self.iter().all(|resource| resource.kind.usable_by(role)) {
            return self.clone();
        }
        Self(self.0.iter().filter(|resource| resource.kind.usable_by(role)).cloned().collect())
    }

    /// The part that is not reserved for any role.
    #[must_use]
    pub fn unreserved(&self) -> Self {
        Self(self.0.iter().filter(|resource| resource.kind.reservation.is_none()).cloned().collect())
    }

    /// Returns these resources as an agent lists them when it registers with the master. The amounts stay the same.
    ///
    /// An agent's list does not show persistent volumes and dynamic reservations, because the master adds those later.
    /// So a volume becomes plain disk space, and dynamically reserved cpus become unreserved cpus. Static reservations
    /// stay.
    #[must_use]
    pub fn as_registered(&self) -> Self {
        let is_registered = |kind: &Kind| {
            kind.volume.is_none() && kind.reservation.as_ref().is_none_or(|reservation| reservation.id.is_none())
        };
        if self.0.iter().all(|resource| is_registered(&resource.kind)) {
            return self.clone();
        }
        self.0
            .iter()
            .map(|resource| Resource { kind: resource.kind.as_registered(), value: resource.value.clone() })
            .collect()
    }

    /// The resources that are in both `self` and `other`.
    #[must_use]
    pub fn common(&self, other: &Self) -> Self {
        self.minus(&self.minus(other))
    }

    /// Adds one resource. Set items and range numbers that are already present count only once.
    pub fn add_resource(&mut self, resource: Resource) {
        if resource.value.is_empty() {
            return;
        }
        self.0.edit(|list| match position(list, &resource) {
            Ok(index) => add_owned_value(&mut list[index].value, resource.value),
            Err(index) => list.insert(index, resource),
        });
    }

    /// Adds all of `other`.
    pub fn add(&mut self, other: &Self) {
        if self.is_empty() {
            return self.clone_from(other);
        }
        if other.is_empty() {
            return;
        }
        self.0.edit(|list| {
            for resource in other.iter() {
                match position(list, resource) {
                    Ok(index) => add_value(&mut list[index].value, &resource.value),
                    Err(index) => list.insert(index, resource.clone()),
                }
            }
        });
    }

    /// Whether these resources include all of `other`.
    #[must_use]
    pub fn contains(&self, other: &Self) -> bool {
        self.0.is_copy_of(&other.0) || other.0.iter().all(|resource| self.contains_resource(resource))
    }

    fn contains_resource(&self, resource: &Resource) -> bool {
        position(&self.0, resource).is_ok_and(|index| contains_value(&self.0[index].value, &resource.value))
    }

    /// Subtracts all of `other`.
    ///
    /// # Errors
    /// The error names the first resource of which too little is available. In that case, nothing is subtracted.
    pub fn subtract(&mut self, other: &Self) -> Result<(), Insufficient> {
        if let Some(missing) = other.0.iter().find(|resource| !self.contains_resource(resource)) {
            return Err(self.insufficient(missing));
        }
        self.saturating_subtract(other);
        Ok(())
    }

    /// Removes as much of `wanted` as is available, and returns the removed part.
    pub fn take(&mut self, wanted: &Resource) -> Option<Resource> {
        let index = position(&self.0, wanted).ok()?;
        let value = common_value(&self.0[index].value, &wanted.value);
        self.0.edit(|list| subtract_at(list, index, &value));
        Some(Resource { kind: wanted.kind.clone(), value }).filter(|taken| !taken.value.is_empty())
    }

    /// Returns these resources minus `other`. If `other` has more of a resource, the result has none of that resource.
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        if self.0.is_copy_of(&other.0) {
            return Self::default();
        }
        let mut left = self.clone();
        left.saturating_subtract(other);
        left
    }

    /// Subtracts as much of `other` as is available.
    pub fn saturating_subtract(&mut self, other: &Self) {
        if self.0.is_copy_of(&other.0) {
            *self = Self::default();
        } else if !self.is_empty() && !other.is_empty() {
            self.0.edit(|list| {
                for resource in other.iter() {
                    if let Ok(index) = position(list, resource) {
                        subtract_at(list, index, &resource.value);
                    }
                }
            });
        }
    }

    /// Returns a copy in which each unreserved scalar resource is reduced to at most its entry in `limits`. Reserved
    /// resources stay unchanged.
    #[must_use]
    pub fn shrunk_to(&self, limits: &Limits) -> Self {
        if limits.iter().all(|(name, bound)| self.scalar(name) <= *bound) {
            return self.clone();
        }
        let mut left = limits.clone();
        let mut shrunk = Vec::new();
        for resource in self.iter() {
            let limit = match resource.kind.reservation {
                None => left.get_mut(&resource.kind.name),
                Some(_) => None,
            };
            let (Value::Scalar(amount), Some(limit)) = (&resource.value, limit) else {
                shrunk.push(resource.clone());
                continue;
            };
            let granted = (*amount).min(*limit);
            *limit = limit.saturating_sub(granted);
            if granted > Scalar::ZERO {
                shrunk.push(Resource { kind: resource.kind.clone(), value: Value::Scalar(granted) });
            }
        }
        Self(shrunk.into_iter().collect())
    }

    fn insufficient(&self, missing: &Resource) -> Insufficient {
        let available = match position(&self.0, missing) {
            Ok(index) => self.0[index].to_string(),
            Err(_) => format!("no {}", missing.kind.name),
        };
        Insufficient { needed: Self::from_iter([missing.clone()]), available }
    }
}

impl FromIterator<Resource> for Resources {
    fn from_iter<I: IntoIterator<Item = Resource>>(resources: I) -> Self {
        let mut bag = Self::default();
        for resource in resources {
            bag.add_resource(resource);
        }
        bag
    }
}

/// Returns `Ok` with the index of the entry that has the same kind as `resource`. If there is no such entry, returns
/// `Err` with the index at which to insert the resource.
fn position(list: &[Resource], resource: &Resource) -> Result<usize, usize> {
    list.binary_search_by(|mine| {
        mine.kind.cmp(&resource.kind).then_with(|| discriminant(&mine.value).cmp(&discriminant(&resource.value)))
    })
}

fn subtract_at(list: &mut Vec<Resource>, index: usize, value: &Value) {
    subtract_value(&mut list[index].value, value);
    if list[index].value.is_empty() {
        list.remove(index);
    }
}

fn discriminant(value: &Value) -> u8 {
    match value {
        Value::Scalar(_) => 0,
        Value::Ranges(_) => 1,
        Value::Set(_) => 2,
    }
}

fn add_value(mine: &mut Value, other: &Value) {
    match (mine, other) {
        (Value::Scalar(mine), Value::Scalar(other)) => *mine += *other,
        (Value::Ranges(mine), Value::Ranges(other)) => *mine = mine.union(other),
        (Value::Set(mine), Value::Set(other)) => mine.extend(other.iter().cloned()),
        _ => unreachable!("the position of a resource agrees in the kind of its value"),
    }
}

/// Adds `other` to `mine`. The items of a set are moved instead of copied.
fn add_owned_value(mine: &mut Value, other: Value) {
    match (mine, other) {
        (Value::Set(mine), Value::Set(other)) => mine.extend(other),
        (mine, other) => add_value(mine, &other),
    }
}

fn contains_value(mine: &Value, other: &Value) -> bool {
    match (mine, other) {
        (Value::Scalar(mine), Value::Scalar(other)) => mine >= other,
        (Value::Ranges(mine), Value::Ranges(other)) => mine.contains(other),
        (Value::Set(mine), Value::Set(other)) => mine.is_superset(other),
        _ => false,
    }
}

fn common_value(mine: &Value, other: &Value) -> Value {
    match (mine, other) {
        (Value::Scalar(mine), Value::Scalar(other)) => Value::Scalar((*mine).min(*other)),
        (Value::Ranges(mine), Value::Ranges(other)) => Value::Ranges(mine.difference(&mine.difference(other))),
        (Value::Set(mine), Value::Set(other)) => Value::Set(mine.intersection(other).cloned().collect()),
        _ => Value::Scalar(Scalar::ZERO),
    }
}

fn subtract_value(mine: &mut Value, other: &Value) {
    match (mine, other) {
        (Value::Scalar(mine), Value::Scalar(other)) => *mine = mine.saturating_sub(*other),
        (Value::Ranges(mine), Value::Ranges(other)) => *mine = mine.difference(other),
        (Value::Set(mine), Value::Set(other)) => {
            for item in other {
                mine.remove(item);
            }
        }
        _ => {}
    }
}
