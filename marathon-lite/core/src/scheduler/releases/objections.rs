//! Holds a release back while a load balancer says that it could not serve it. Its instances may all be healthy.

use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::{Answer, Marathon, View},
};
use std::{collections::BTreeMap, time::Duration};

/// A load balancer repeats its reports at least twice in this time.
pub(super) const VALID_FOR: Duration = Duration::from_secs(12);

/// Why a load balancer would stop serving an app with the routes of this version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Objection {
    pub version: Timestamp,
    pub reason: String,
}

impl Marathon {
    pub(crate) fn on_objections(&mut self, balancer: &str, apps: BTreeMap<PathId, Objection>) -> Answer {
        let until = self.wall().after(VALID_FOR);
        for (id, Objection { version, reason }) in apps {
            let waits =
                |spec: RunSpec| !self.view.has_passed_trial(&spec) && !self.view.min_healthy_time(&spec).is_zero();
            if RunSpec::find(&self.view.root, &id).filter(|spec| spec.version() == version).is_some_and(waits) {
                let reason = format!("the load balancer {balancer} could not serve the new version: {reason}");
                self.view.objections.insert(id.clone(), (Objection { version, reason }, until));
                self.release_checks.insert((until, id.clone()));
                self.dirty.insert(id);
            }
        }
        Answer::Done
    }

    /// Forgets an objection that is outdated.
    pub(super) fn follow_objection(&mut self, spec: &RunSpec) {
        let is_outdated =
            |(objection, until): &(Objection, Timestamp)| *until <= self.wall() || objection.version != spec.version();
        if self.view.objections.get(spec.id()).is_some_and(is_outdated) {
            self.view.objections.remove(spec.id());
        }
    }
}

impl View {
    pub(crate) fn objection(&self, id: &PathId) -> Option<&Objection> {
        self.objections.get(id).map(|(objection, _)| objection)
    }
}
