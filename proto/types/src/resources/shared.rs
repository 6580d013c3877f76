//! The list inside [`super::Resources`]. Clones share one list in memory until one of the clones is changed.

use super::{Resource, sums::Sums};
use std::{
    fmt,
    hash::{Hash, Hasher},
    ops::Deref,
    sync::Arc,
};

/// A list of resources whose clones share their memory until one of them is changed.
///
/// Cheap clones matter because the master often has the same resources in several places, such as an agent's free
/// resources, an offer, and the event that carries the offer.
#[derive(Clone, Default)]
pub(super) struct Shared(Option<Arc<List>>);

/// The content of a [`Shared`] list that is not empty.
#[derive(Clone, Default)]
struct List {
    resources: Vec<Resource>,
    sums: Option<Sums>,
}

impl Shared {
    pub(super) fn edit<T>(&mut self, change: impl FnOnce(&mut Vec<Resource>) -> T) -> T {
        let list = Arc::make_mut(self.0.get_or_insert_default());
        let result = change(&mut list.resources);
        if list.resources.is_empty() {
            self.0 = None;
        } else {
            list.sums = Sums::of(&list.resources);
        }
        result
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    #[inline]
    pub(super) fn sums(&self) -> Option<&Sums> {
        self.0.as_deref().map_or(Some(&Sums::EMPTY), |list| list.sums.as_ref())
    }

    /// Whether both lists share the same memory. If they do, they are equal, and their entries need not be compared.
    #[inline]
    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr)
    }
}

impl Deref for Shared {
    type Target = [Resource];

    #[inline]
    fn deref(&self) -> &[Resource] {
        self.0.as_deref().map_or(&[], |list| list.resources.as_slice())
    }
}

impl FromIterator<Resource> for Shared {
    fn from_iter<I: IntoIterator<Item = Resource>>(resources: I) -> Self {
        let resources = Vec::from_iter(resources);
        Self((!resources.is_empty()).then(|| Arc::new(List { sums: Sums::of(&resources), resources })))
    }
}

impl PartialEq for Shared {
    fn eq(&self, other: &Self) -> bool {
        self.is_copy_of(other) || **self == **other
    }
}

impl Eq for Shared {}

impl Hash for Shared {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}
