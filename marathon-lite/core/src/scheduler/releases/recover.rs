//! Reads the stored releases for a new leader, and migrates those of earlier versions.

use crate::{
    app::{PathId, Timestamp},
    deployment::ActionKind,
    release::{Record, Releases, Runs, Situation},
    reservations::Reservation,
    run_spec::RunSpec,
    scheduler::{Marathon, View},
};
use std::collections::{BTreeMap, BTreeSet};

impl Marathon {
    pub(crate) fn recover_releases(&mut self, mut records: BTreeMap<PathId, Record>) {
        self.update_instances_in_view();
        for spec in self.view.specs().collect::<Vec<_>>() {
            let record = records.remove(spec.id()).unwrap_or_else(|| self.view.derive_record(&spec, self.wall()));
            match record.releases_of(spec.config_version()) {
                Some(releases) => self.restore_releases(&spec, releases.clone()),
                None => self.migrate_releases(&spec, &record),
            }
        }
        // These belong to apps that a deployment removes, or that an earlier leader has not cleaned up.
        for (id, record) in records {
            self.view.releases.insert(id.clone(), record.of_removed_app());
            self.dirty.insert(id);
        }
        // An earlier version may have started them.
        for instance in self.view.instances.clone().values().flat_map(|instances| instances.values()) {
            if instance.has_started() {
                self.note_release_on_volume(instance);
            }
        }
    }

    fn restore_releases(&mut self, spec: &RunSpec, mut releases: Releases) {
        // Version 0.5 scales an app without writing its record.
        if spec.version() > spec.config_version() && spec.instances() > releases.instances_before() {
            releases.scale(spec.instances());
        }
        self.view.releases.insert(spec.id().clone(), releases);
    }

    fn migrate_releases(&mut self, spec: &RunSpec, record: &Record) {
        let id = spec.id();
        let releases = record.migrate(self.view.situation_of(spec));
        let working = releases.working().filter(|_| record.has_untouched_volumes);
        let last_release = Some(working.unwrap_or(spec.config_version()));
        self.view.releases.insert(id.clone(), releases);
        for volume in self.reservations.clone().of_app(id).filter(|volume| volume.status.is_owned()) {
            self.put_reservation(Reservation { last_release, ..volume.clone() });
        }
        self.store_releases(id);
    }
}

impl View {
    fn situation_of(&self, spec: &RunSpec) -> Situation {
        let id = spec.id();
        let newest = spec.config_version();
        let action = self.unfinished_action(id);
        let deployment = self.deployment_of(id).filter(|_| action.is_some());
        let has_begun = self.instances_of(id).any(|instance| instance.config_version == newest)
            || self.restarts_of(spec).is_some()
            || self.runs.get(id).is_some_and(|runs| runs.config_version == newest);
        let before = deployment.and_then(|deployment| RunSpec::find(&deployment.original, id));
        let is_only_scaled = before.as_ref().is_some_and(|before| before.config_version() == newest);
        let is_rolling_out = action == Some(ActionKind::RestartApplication);
        let is_held =
            deployment.is_some_and(|deployment| !deployment.is_rollback) && (is_rolling_out || !is_only_scaled);
        Situation {
            newest,
            is_run_once: spec.run_once().is_some(),
            has_completed: matches!(self.result_of_runs(spec), Some(Runs::Succeeded | Runs::Repeated)),
            is_rolling_out,
            is_waiting: is_held && !has_begun,
            instances_before: before.filter(|_| !is_only_scaled).map_or(spec.instances(), |before| before.instances()),
        }
    }

    /// Versions before 0.4 stored no releases. They follow from the serving instances and the results of deployments.
    fn derive_record(&self, spec: &RunSpec, now: Timestamp) -> Record {
        let id = spec.id();
        let current = spec.config_version();
        let serving = self.instances_of(id).filter(|instance| instance.serves());
        let oldest_serving = serving.map(|instance| instance.config_version).filter(|release| *release < current).min();
        let earlier = self.versions_of(id).map(|version| version.config_version());
        let earlier =
            earlier.filter(|release| *release < oldest_serving.unwrap_or(current) && !self.has_failed(*release));
        let mut history = Vec::from_iter(earlier.chain(oldest_serving).collect::<BTreeSet<Timestamp>>());
        let is_rolling_out = self.unfinished_action(id) == Some(ActionKind::RestartApplication);
        if history.is_empty() || is_rolling_out || spec.run_once().is_some() {
            return Record::of_history(history);
        }
        let has_failed = oldest_serving.is_some() || self.has_failed(current);
        if has_failed && self.count_instances(spec, self.min_healthy_time(spec), now).proven == 0 {
            return Record::of_history(history).with_failure(current, now, "its deployment did not finish".to_owned());
        }
        history.push(current);
        Record::of_history(history)
    }
}
