//! Measures the load of apps in each round, and passes it on every few seconds.

use super::Driver;
use crate::{config::Apps, source::LoadReport};
use haproxy_gen_core::{
    apply::Running,
    model::{Model, unserved},
};
use proto_types::time::Monotonic;

impl Driver {
    /// `read_at` is the time at which HAProxy answered with `running`.
    pub(super) async fn report_load(&mut self, apps: &Apps, model: &Model, running: &Running, read_at: Monotonic) {
        // A proxy for stable addresses is no load balancer.
        if self.parts.route.is_some() {
            return;
        }
        self.pending_checks.set(self.parts.generator.pending_checks(apps, model));
        if self.load_meter.note(model, running, read_at) {
            let earlier = self.old_workers.sessions(self.parts.haproxy.master(), &self.status.old_workers).await;
            let period = self.load_meter.finish_period(model, &earlier, read_at);
            self.parts.metrics.apps.add(&period);
            let refused = self.pending_checks.refused.borrow().clone();
            self.parts.load_reports.send_replace(LoadReport {
                period: period.without_idle(apps),
                objections: self.parts.generator.objections(apps, model, running, &refused),
                unserved: unserved(&self.status.built_reports),
            });
        }
    }
}
