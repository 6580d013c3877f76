//! The list inside a bag of resources. Copies share it until one of them changes.

use super::Resource;
use std::{
    fmt,
    hash::{Hash, Hasher},
    ops::Deref,
    sync::Arc,
};

/// A list that is copied on write. The same bag is often in an agent's account, an offer, an event and a filter.
#[derive(Clone, Default)]
pub(super) struct Shared(Option<Arc<Vec<Resource>>>);

impl Shared {
    /// The list, to be changed.
    pub(super) fn edit(&mut self) -> &mut Vec<Resource> {
        Arc::make_mut(self.0.get_or_insert_default())
    }

    /// Whether both use the same memory, so that they are equal without a comparison.
    #[inline]
    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr)
    }
}

impl Deref for Shared {
    type Target = [Resource];

    #[inline]
    fn deref(&self) -> &[Resource] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }
}

impl FromIterator<Resource> for Shared {
    fn from_iter<I: IntoIterator<Item = Resource>>(resources: I) -> Self {
        let list = Vec::from_iter(resources);
        Self((!list.is_empty()).then(|| Arc::new(list)))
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
