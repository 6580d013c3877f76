//! Limits the running deployments of each top-level group, so that one team's stuck deployments block no other team.

use crate::{
    app::PathId,
    deployment::DeploymentId,
    group::Root,
    scheduler::{Marathon, Refused},
};
use std::collections::{BTreeMap, BTreeSet};

/// All groups together may have the deployments of this many full groups.
const FULL_GROUPS_MAX: usize = 100;

impl Marathon {
    /// Checks that a deployment to `target` may start. It counts in each group whose apps or pods it changes. With `force`,
    /// the deployments that it cancels don't count.
    pub(crate) fn check_deployment_limit(
        &self,
        target: &Root,
        retried: &BTreeSet<PathId>,
        force: bool,
    ) -> Result<(), Refused> {
        let view = &self.view;
        let max = self.config.deployments_max;
        if view.deployments.len() < max {
            return Ok(());
        }
        let apps = target.changed_apps(&view.root).into_iter().map(|change| change.id);
        let pods = target.changed_pods(&view.root).into_iter().map(|change| change.id);
        let changed: Vec<PathId> = apps.chain(pods).chain(retried.iter().cloned()).collect();
        let locks = changed.iter().filter(|_| force).filter_map(|id| view.locks.get(id));
        let cancelled: BTreeSet<&DeploymentId> = locks.map(|lock| &lock.deployment).collect();
        let mut running: BTreeMap<Option<&str>, BTreeSet<&DeploymentId>> =
            changed.iter().map(|id| (id.top_level_group(), BTreeSet::new())).collect();
        for (id, lock) in view.locks.iter().filter(|(_, lock)| !cancelled.contains(&lock.deployment)) {
            if let Some(of_group) = running.get_mut(&id.top_level_group()) {
                of_group.insert(&lock.deployment);
            }
        }
        let total = max.saturating_mul(FULL_GROUPS_MAX);
        let why = match running.iter().find(|(_, of_group)| of_group.len() >= max) {
            Some((Some(group), _)) => format!("the group /{group} may have {max}"),
            Some((None, _)) => format!("apps and pods outside groups may have {max}"),
            None if changed.is_empty() || view.deployments.len() - cancelled.len() < total => return Ok(()),
            None => format!("all groups together may have {total}"),
        };
        Err(Refused::TooManyDeployments(why))
    }
}
