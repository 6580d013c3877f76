//! Gives up a release that keeps failing after its deployment had to stop all old instances first.

use crate::{
    app::PathId,
    deployment::{Deployment, Overdue},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{Marathon, View},
};

impl Marathon {
    /// Lets the last good version return for the apps and pods that this deployment has left down. The deployment stays
    /// open, because Marathon's clients take its end for success. Returns why it must end, if an app has asked for that.
    pub(crate) fn end_outages(&mut self, deployment: &Deployment) -> Option<Overdue> {
        let open = deployment.progress.all_open().filter(|_| !deployment.is_rollback);
        for (spec, reason) in open.filter_map(|(id, _)| self.outage_of(id, deployment)).collect::<Vec<_>>() {
            let (id, strategy) = (spec.id().clone(), spec.upgrade_strategy());
            if strategy.rollback_on_failure || strategy.progress_deadline.is_some() {
                return Some(Overdue { id, rollback: strategy.rollback_on_failure, reason });
            }
            self.fail_release(&spec, reason);
            self.dirty.insert(id);
        }
        None
    }

    /// A program that has started may have converted the data in its volume. In a pod, one container is enough.
    pub(crate) fn note_started_release(&mut self, instance: &Instance) {
        let has_started =
            instance.started_at.is_some() || instance.containers.iter().any(|one| one.started_at.is_some());
        let releases = self.view.releases.get(&instance.app).filter(|all| has_started && all.has_untouched_volumes);
        if releases.is_some_and(|all| all.last_good != Some(instance.config_version)) {
            self.change_releases(&instance.app, |all| all.has_untouched_volumes = false);
        }
    }

    fn outage_of(&self, id: &PathId, deployment: &Deployment) -> Option<(RunSpec, String)> {
        let spec = RunSpec::find(&deployment.target, id)
            .filter(|_| self.fallbacks.is_idle(id) && self.view.given_up(id).is_none())?;
        self.view.lasting_crash_loop(&spec)?;
        let restarts = self.view.restarts_of(&spec)?;
        let may_return = !spec.is_resident() || self.view.releases.get(id)?.has_untouched_volumes;
        let may_serve = |one: &Instance| one.is_wanted() && (one.runs() || one.config_version != spec.config_version());
        if !may_return || self.unconfirmed.has(id) || self.view.instances_of(id).any(may_serve) {
            return None;
        }
        let reason = format!(
            "{id} was down, because its old instances had to stop first and the new ones kept failing ({}); its last \
             good version starts again",
            restarts.last.message
        );
        Some((spec, reason))
    }
}

impl View {
    /// Why a deployment no longer tries the release of this app or pod, and only waits for a fix or a rollback.
    #[must_use]
    pub fn given_up(&self, id: &PathId) -> Option<&str> {
        Some(&self.releases.get(id).filter(|all| all.is_rolling_out)?.failure.as_ref()?.reason)
    }
}
