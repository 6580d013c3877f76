//! Decides whether a removed app or pod stops in the first step of its deployment, or in the last.

use crate::{
    app::PathId,
    group::{Root, routes_of},
    run_spec::RunSpec,
};
use std::collections::BTreeSet;

/// What the other actions of a deployment start.
pub(super) struct Successors {
    routes: BTreeSet<String>,
    has_migration: bool,
}

impl Successors {
    pub(super) fn of<'a>(target: &Root, ids: impl Iterator<Item = &'a PathId>) -> Self {
        let mut successors = Self { routes: BTreeSet::new(), has_migration: false };
        for spec in ids.filter_map(|id| RunSpec::find(target, id)).filter(|spec| spec.instances() > 0) {
            successors.routes.extend(routes_of(&spec));
            successors.has_migration |= spec.run_once().is_some();
        }
        successors
    }

    /// A removed app serves until another one has taken over its route. It also waits for a migration, because the old
    /// code keeps running if that fails. An app that allows no additional instance stops first, as in its updates.
    pub(super) fn stops_last(&self, removed: &RunSpec, target: &Root) -> bool {
        let id = removed.id();
        let is_needed = self.has_migration || !self.routes.is_disjoint(&routes_of(removed));
        let instances = removed.instances();
        let allows_more = instances > 0 && removed.drain_bounds(instances).1 > instances;
        let is_path_taken = target.has(id) || id.ancestors().any(|above| RunSpec::find(target, &above).is_some());
        is_needed && allows_more && !is_path_taken
    }
}
