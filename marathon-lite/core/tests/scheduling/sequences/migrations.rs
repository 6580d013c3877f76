//! What commands can rely on while a migration runs, or after it has failed.

use super::{
    file::{MIGRATION, Variant},
    program::{Part, Quality, Release},
    rule::Rule,
    shop::Shop,
};
use crate::world::path;
use marathon_lite_core::run_spec::RunSpec;
use proto_types::TaskState;

impl Shop {
    fn running(&self, part: Part) -> Vec<Release> {
        let tasks = self.world.cluster.alive().filter(|(_, task)| task.state != TaskState::Killing);
        tasks.map(|(id, task)| Release::of(id, task)).filter(|release| release.program.part == part).collect()
    }

    /// A command reports success as soon as this flag is off, so it must stay on while the migration runs.
    pub(super) fn check_running_migration(&mut self) {
        let Some(running) = self.running(Part::Migration).pop() else { return };
        let explanation = self.world.view().explain(&path(MIGRATION), self.now());
        if explanation.is_some_and(|explanation| !explanation.is_migrating) {
            self.rules.violate(Rule::CommandsWaitForAMigration, format!("{running:?} still runs"));
        }
    }

    /// Whether a failed migration is all that could keep a new password from the web app.
    pub(super) fn has_only_failed_migration(&self) -> bool {
        let view = self.world.view();
        let Some(migration) = RunSpec::find(&view.root, &path(MIGRATION)) else { return false };
        let has_failed = view.ended_runs(&migration).is_some_and(|(_, failed)| failed > 0);
        let works = |part| {
            let running = self.running(part);
            let is_proven = |release: &Release| release.quality() == Quality::Good && self.rules.has_succeeded(release);
            !running.is_empty() && running.iter().all(is_proven)
        };
        // A canary waits for a person.
        let waits = self.file.variant == Variant::Canary || self.is_database_away();
        has_failed && !waits && works(Part::Database) && works(Part::Web)
    }

    /// Call this when everything has settled.
    pub(super) fn check_awaited_password(&mut self) {
        let Some(password) = self.awaited_password.take() else { return };
        let running = self.running(Part::Web);
        if running.is_empty() || running.iter().any(|release| release.password != password) {
            self.rules.violate(Rule::AFailedMigrationKeepsNoPasswordAway, format!("{running:?} lack {password}"));
        }
    }
}
