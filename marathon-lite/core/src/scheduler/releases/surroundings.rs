//! Collects what an older release would find if it started now: its volumes, dependencies and secrets.

use crate::{
    app::{PathId, Timestamp},
    group::dependencies_of,
    instances::Instance,
    release::{Releases, Surroundings},
    run_spec::RunSpec,
    scheduler::View,
    secrets::{Kind, Use},
};

impl View {
    pub(crate) fn surroundings(&self, spec: &RunSpec) -> Surroundings {
        let id = spec.id();
        let mut found = Surroundings { on_volumes: self.newest_on_volumes(id), ..Surroundings::default() };
        for dependency in dependencies_of(&self.root, id) {
            if dependency.run_once().is_some() {
                let at = self.releases.get(dependency.id()).and_then(Releases::succeeded_at);
                if let Some(at) = at.filter(|at| found.last_migration.as_ref().is_none_or(|(_, last)| at > last)) {
                    found.last_migration = Some((dependency.id().clone(), at));
                }
            } else if let Some(since) = self.instances_of(dependency.id()).filter_map(serves_since).min() {
                found.dependencies_serve_since = found.dependencies_serve_since.max(since);
            } else {
                found.dependency_down = Some(dependency.id().clone());
            }
        }
        let predecessor = self.releases.get(id).and_then(|releases| self.release(id, releases.predecessor()?));
        found.outdated_secret = predecessor.and_then(|predecessor| outdated_secret(&predecessor, spec));
        found
    }

    /// The newest release that has started on a volume of this app or pod.
    pub(crate) fn newest_on_volumes(&self, id: &PathId) -> Option<Timestamp> {
        let owned = self.reservations.of_app(id).filter(|reservation| reservation.status.is_owned());
        owned.filter_map(|reservation| reservation.last_release).max()
    }
}

fn serves_since(instance: &Instance) -> Option<Timestamp> {
    let passed = instance.health.iter().flat_map(|check| [check.first_success, check.last_failure]).flatten();
    passed.chain(instance.started_at).max().filter(|_| instance.serves())
}

/// An old password may no longer work, or may have leaked.
fn outdated_secret(earlier: &RunSpec, spec: &RunSpec) -> Option<String> {
    let current = Use::all_of(spec);
    let is_replaced = |old: &Use| !current.contains(old) && current.iter().any(|new| new.name == old.name);
    let outdated = Use::all_of(earlier).into_iter().find(|old| old.name.kind == Kind::Secret && is_replaced(old))?;
    Some(outdated.name.in_words())
}
