//! Tells whether an app or pod was reconfigured, and whether its instances count as healthy and ready.

use crate::{instances::Instance, run_spec::RunSpec};

impl RunSpec {
    /// Whether anything but the number of instances differs from an earlier version; a restart says so by its version.
    pub(crate) fn is_reconfigured(&self, before: &Self) -> bool {
        self.config_version() != before.config_version() || !self.runs_the_same_as(before)
    }

    /// Whether all that is known of an instance's health is good, and all that should be known is.
    pub(crate) fn finds_healthy(&self, instance: &Instance) -> bool {
        let is_new = instance.config_version == self.config_version();
        match self {
            // An old instance was launched with the checks of its own version.
            Self::App(app) => instance.is_healthy(if is_new { app.health_checks.len() } else { instance.health.len() }),
            Self::Pod(pod) if is_new => {
                let checked = pod.containers.iter().filter(|container| container.health_check.is_some());
                checked.into_iter().all(|container| {
                    let task = instance.containers.iter().find(|task| task.name == container.name);
                    task.is_some_and(|task| task.healthy == Some(true))
                })
            }
            Self::Pod(_) => instance.containers.iter().all(|task| task.healthy != Some(false)),
        }
    }

    /// Whether an instance is ready, or nobody asks whether it is.
    pub(crate) fn finds_ready(&self, instance: &Instance) -> bool {
        match self {
            Self::App(app) => app.readiness_checks.is_empty() || instance.readiness.ready,
            Self::Pod(_) => true,
        }
    }
}
