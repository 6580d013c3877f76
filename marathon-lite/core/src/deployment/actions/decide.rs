//! Collects the instances of one app or pod in a deployment, and decides on its next kills and launches.

use super::{
    replace::{first_to_kill, replace},
    scale::scale,
    stop::stop,
};
use crate::{
    app::{PathId, Timestamp},
    deployment::{ActionKind, Decision, Deployment, InstanceView, Replace, Scale, progress::OpenAction},
    instances::Instance,
    run_spec::RunSpec,
};
use proto_types::TaskId;
use std::sync::Arc;

/// What is known about the release that a deployment leads to.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReleaseState {
    /// The working release, while it replaces instances that end.
    pub fallback: Option<Timestamp>,
    /// Whether its first instances have yet to stay healthy for long enough. Until then, they replace no old one.
    pub is_in_trial: bool,
    /// The number of instances that the app would have without this release.
    pub instances_before: u32,
}

impl Deployment {
    /// The version of an app or pod that this deployment looks at: the one that it leads to; of what it ends, the last.
    #[must_use]
    pub fn run_spec(&self, id: &PathId) -> Option<RunSpec> {
        RunSpec::find(&self.target, id).or_else(|| RunSpec::find(&self.original, id))
    }

    /// What is to be done now for an app or pod whose action in the current step is not finished; none: it has none. `ended`
    /// of its instances have ended for good and are not replaced, which only happens where it runs to its end.
    #[must_use]
    pub fn decide<'a>(
        &self,
        id: &PathId,
        instances: impl IntoIterator<Item = &'a Arc<Instance>>,
        ended: u32,
        ReleaseState { fallback, is_in_trial, instances_before }: ReleaseState,
        now: Timestamp,
    ) -> Option<Decision> {
        let open = self.progress.open(id)?;
        let Some(wanted) = self.spec_of(id, open) else { return Some(Decision::finished()) };
        let instances: Vec<&Arc<Instance>> = instances.into_iter().collect();
        let mut views = views(instances.iter().copied(), &wanted);
        for view in &mut views {
            view.is_working = Some(view.config_version) == fallback;
        }
        if open.kind == ActionKind::RestartApplication && is_in_trial {
            views.iter_mut().filter(|view| view.is_new).for_each(|view| view.ready = false);
        } else if open.kind == ActionKind::RestartApplication && wanted.is_every_agent() {
            // The old instance that goes first is the one whose agent has a new one.
            let replaced = crate::scheduler::replaced(instances.iter().map(|one| &***one), wanted.config_version());
            views.iter_mut().for_each(|view| view.leaving |= replaced.contains(&view.id));
        }
        if open.kind == ActionKind::ScaleApplication {
            // After a failed release, scaling launches the working release.
            for (view, instance) in views.iter_mut().zip(&instances) {
                view.is_latest |= fallback.is_some() && instance.staged_at >= self.version;
            }
            // The drain stops them when their replacements serve.
            views.retain(|view| !view.leaving);
        }
        let mut strategy = wanted.upgrade_strategy().clone();
        // Nobody may be there to promote an automatic rollback.
        strategy.canary_steps.iter_mut().for_each(|step| step.manual &= !self.is_rollback);
        // Two versions of a migration must not run side by side.
        if wanted.run_once().is_some() {
            strategy.minimum_health_capacity = 0.0;
            strategy.maximum_over_capacity = 0.0;
        }
        Some(match open.kind {
            ActionKind::StartApplication => Decision::finished(),
            ActionKind::StopApplication => stop(&views),
            ActionKind::ScaleApplication => scale(&Scale {
                instances: wanted.instances(),
                ended,
                replaces_drained: wanted.replaces_drained(),
                views: &views,
            }),
            ActionKind::RestartApplication => replace(&Replace {
                strategy: &strategy,
                instances: wanted.instances(),
                instances_before,
                is_in_trial,
                resident: wanted.is_resident(),
                kill_selection: wanted.kill_selection(),
                ended,
                views: &views,
                canary: open.canary,
                room_made: open.room_made,
                fallback,
                old_max: open.old_max,
                now,
            }),
        })
    }

    /// The old instances of an app or pod that is being replaced, in the order in which they go.
    #[must_use]
    pub fn old_instances<'a>(
        &self,
        id: &PathId,
        instances: impl IntoIterator<Item = &'a Arc<Instance>>,
    ) -> Vec<TaskId> {
        let Some(wanted) = RunSpec::find(&self.target, id) else { return Vec::new() };
        first_to_kill(&views(instances, &wanted), wanted.kill_selection(), false, usize::MAX)
    }

    fn spec_of(&self, id: &PathId, open: &OpenAction) -> Option<RunSpec> {
        let root = if open.kind == ActionKind::StopApplication { &self.original } else { &self.target };
        RunSpec::find(root, id)
    }
}

fn views<'a>(instances: impl IntoIterator<Item = &'a Arc<Instance>>, wanted: &RunSpec) -> Vec<InstanceView> {
    instances.into_iter().map(|instance| InstanceView::of(instance, wanted)).collect()
}
