//! Holds a release back while a load balancer says that it could not serve it. Its instances may all be healthy.

use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::{Answer, Marathon},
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
            let waits = |spec: RunSpec| !self.view.is_stable(&spec) && !self.view.min_healthy_time(&spec).is_zero();
            if RunSpec::find(&self.view.root, &id).filter(|spec| spec.version() == version).is_some_and(waits) {
                let reason = format!("the load balancer {balancer} could not serve the new version: {reason}");
                self.view.releases.entry(id.clone()).or_default().objection =
                    Some((Objection { version, reason }, until));
                self.dirty.insert(id);
            }
        }
        Answer::Done
    }

    /// Forgets an objection that is outdated.
    pub(super) fn follow_objection(&mut self, spec: &RunSpec) {
        let now = self.wall();
        let Some(releases) = self.view.releases.get_mut(spec.id()) else { return };
        releases.objection.take_if(|(objection, until)| *until <= now || objection.version != spec.version());
        let until = releases.objection.as_ref().map(|(_, until)| *until);
        self.stable_at.extend(until.map(|until| (spec.id().clone(), until)));
    }
}
