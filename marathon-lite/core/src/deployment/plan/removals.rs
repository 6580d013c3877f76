//! Decides in which step of its deployment a removed app or pod stops.

use crate::{
    deployment::Action,
    group::{Root, routes_of},
    run_spec::RunSpec,
};
use std::collections::{BTreeMap, BTreeSet};

/// When a removed app or pod stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StopTime {
    First,
    BeforeLayer(usize),
    Last,
}

/// What the other actions of a deployment start.
#[derive(Default)]
pub(super) struct Successors {
    /// Each route, with the first layer that starts an app with it.
    routes: BTreeMap<String, usize>,
    /// The first layer that starts a new service.
    first_new: Option<usize>,
    first_migration: Option<usize>,
}

impl Successors {
    pub(super) fn of(layers: &BTreeMap<usize, Vec<Action>>, original: &Root, target: &Root) -> Self {
        let mut successors = Self::default();
        for (layer, actions) in layers {
            let specs = actions.iter().filter_map(|action| RunSpec::find(target, &action.id));
            for spec in specs.filter(|spec| spec.instances() > 0) {
                for route in routes_of(&spec) {
                    successors.routes.entry(route).or_insert(*layer);
                }
                if spec.run_once().is_some() {
                    successors.first_migration.get_or_insert(*layer);
                } else if !original.has(spec.id()) {
                    successors.first_new.get_or_insert(*layer);
                }
            }
        }
        successors
    }

    /// A removed app serves until another one has taken over its route. It also waits for a migration, because the old
    /// code keeps running if that fails. An app that allows no additional instance stops before its possible successors
    /// start, as in its updates.
    pub(super) fn stop_time(&self, removed: &RunSpec, target: &Root) -> StopTime {
        let id = removed.id();
        let instances = removed.instances();
        let route_layers: BTreeSet<usize> =
            routes_of(removed).iter().filter_map(|route| self.routes.get(route).copied()).collect();
        let is_needed = self.first_migration.is_some() || !route_layers.is_empty();
        let is_path_taken = target.has(id) || id.ancestors().any(|above| RunSpec::find(target, &above).is_some());
        if !is_needed || is_path_taken || instances == 0 {
            return StopTime::First;
        }
        if removed.drain_bounds(instances).1 > instances {
            return StopTime::Last;
        }
        match route_layers.into_iter().chain(self.first_new).min() {
            None => StopTime::Last,
            Some(layer) if self.first_migration.is_some_and(|migration| migration < layer) => {
                StopTime::BeforeLayer(layer)
            }
            Some(_) => StopTime::First,
        }
    }
}
