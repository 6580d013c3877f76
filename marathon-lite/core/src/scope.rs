//! A part of the tree, for callers who may not see all of it.

use crate::app::PathId;
use imbl::OrdMap;
use std::ops::Bound;

/// Some paths, and everything below them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scope(Vec<PathId>);

impl FromIterator<PathId> for Scope {
    fn from_iter<I: IntoIterator<Item = PathId>>(paths: I) -> Self {
        Self(paths.into_iter().collect())
    }
}

impl Scope {
    /// Whether an app, a pod or a whole group is in it.
    #[must_use]
    pub fn contains(&self, id: &PathId) -> bool {
        self.0.iter().any(|path| is_within(id, path))
    }

    /// Whether at least a part of a group is in it.
    #[must_use]
    pub fn touches(&self, group: &PathId) -> bool {
        self.contains(group) || self.0.iter().any(|path| is_within(path, group))
    }

    /// The groups above its paths.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = PathId> {
        self.0.iter().flat_map(PathId::ancestors)
    }

    /// The entries of a map that are in it. The others are not looked at.
    pub(crate) fn select<V: Clone>(&self, map: &OrdMap<PathId, V>) -> OrdMap<PathId, V> {
        let mut selected = OrdMap::new();
        for path in &self.0 {
            let (from, to) = path.bounds_below();
            let bounds: (Bound<&str>, Bound<&str>) = (Bound::Included(&from), Bound::Excluded(&to));
            let entries = map.get_key_value(path).into_iter().chain(map.range::<_, str>(bounds));
            selected.extend(entries.map(|(id, value)| (id.clone(), value.clone())));
        }
        selected
    }
}

/// Whether an id is this path or below it.
pub(crate) fn is_within(id: &PathId, path: &PathId) -> bool {
    let rest = id.as_str().strip_prefix(path.as_str());
    path.is_root() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
