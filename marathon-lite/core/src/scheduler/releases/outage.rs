//! Gives up a release that keeps failing after its deployment had to stop all old instances first.

use crate::{
    app::PathId,
    deployment::{Deployment, Overdue},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::Marathon,
};

impl Marathon {
    /// An app or pod that stays down until this deployment ends, because only then does the last good version return.
    pub(crate) fn outage_in(&self, deployment: &Deployment) -> Option<Overdue> {
        let mut open = deployment.progress.all_open().filter(|_| !deployment.is_rollback);
        open.find_map(|(id, _)| self.outage_of(id, deployment))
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

    fn outage_of(&self, id: &PathId, deployment: &Deployment) -> Option<Overdue> {
        let spec = RunSpec::find(&deployment.target, id).filter(|_| self.fallbacks.is_idle(id))?;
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
        Some(Overdue { id: id.clone(), rollback: spec.upgrade_strategy().rollback_on_failure, reason })
    }
}
