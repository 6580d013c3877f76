//! Completes the stored releases for a new leader.

use crate::{app::Timestamp, deployment::ActionKind, run_spec::RunSpec, scheduler::Marathon};
use std::collections::BTreeSet;

impl Marathon {
    pub(crate) fn recover_releases(&mut self) {
        let unknown: Vec<RunSpec> =
            self.view.specs().filter(|spec| !self.view.releases.contains_key(spec.id())).collect();
        let unfinished = self.view.deployments.values().flat_map(|deployment| deployment.unfinished());
        for action in unfinished.filter(|action| action.kind == ActionKind::RestartApplication) {
            self.view.releases.entry(action.id.clone()).or_default().is_rolling_out = true;
        }
        unknown.iter().for_each(|spec| self.derive_releases(spec));
        self.dirty.extend(self.view.releases.keys().cloned());
    }

    /// Versions before 0.4 stored no releases. They follow from the serving instances and the results of deployments.
    fn derive_releases(&mut self, spec: &RunSpec) {
        let (id, current) = (spec.id(), spec.config_version());
        let serving = self.instances.of_app(id).filter(|one| one.serves()).map(|one| one.config_version);
        let oldest_serving = serving.filter(|version| *version < current).min();
        let earlier = self.view.versions_of(id).map(|one| one.config_version());
        let earlier = earlier.filter(|one| *one < oldest_serving.unwrap_or(current) && !self.view.has_failed(*one));
        let accepted: BTreeSet<Timestamp> = earlier.chain(oldest_serving).collect();
        let Some(last_good) = accepted.last().copied() else { return };
        self.change_releases(id, |all| (all.last_good, all.accepted) = (Some(last_good), Vec::from_iter(accepted)));
        let has_failed = oldest_serving.is_some() || self.view.has_failed(current);
        if spec.run_once().is_some() || self.view.is_unfinished(spec) {
            return;
        }
        if !has_failed || self.has_run_for(spec, self.view.min_healthy_time(spec)) {
            self.accept(spec);
            // It may have run for months, so its next crash loop must not start the version before it.
            self.change_releases(id, |all| all.previous = None);
        } else {
            self.fail_release(spec, "its deployment did not finish".to_owned());
        }
    }
}
