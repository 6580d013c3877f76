//! Takes in the reports of load balancers.

use crate::{
    app::PathId,
    scheduler::{Answer, Marathon},
    traffic::Traffic,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A report can contain responses that are this old.
const REPORT_AGE_MAX: Duration = Duration::from_secs(5);

impl Marathon {
    pub(crate) fn on_traffic(&mut self, balancer: &str, apps: BTreeMap<PathId, Traffic>) -> Answer {
        let now = self.wall();
        for (id, traffic) in apps {
            if let Some(load) = self.scaling.autoscaled.get_mut(&id) {
                load.note(balancer, traffic, self.now.monotonic);
            }
            if self.view.root.app(&id).is_some() {
                let known = Arc::make_mut(self.view.traffic.entry(id).or_default());
                known.series.add(&traffic, now);
                known.errors.add(&traffic, now);
            }
        }
        Answer::Done
    }

    /// Finds the apps whose instances answer with errors. An app without serving instances has other problems.
    pub(super) fn judge_responses(&mut self) {
        let now = self.wall();
        let with_errors = self.view.traffic.iter().filter(|(_, traffic)| traffic.errors.has_errors());
        for id in with_errors.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            let started = self.instances.of_app(&id).filter(|one| one.serves()).filter_map(|one| one.started_at).min();
            if let Some(traffic) = self.view.traffic.get_mut(&id) {
                Arc::make_mut(traffic).errors.judge(started.unwrap_or(now).after(REPORT_AGE_MAX), now);
            }
        }
    }
}
