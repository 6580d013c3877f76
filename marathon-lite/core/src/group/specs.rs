//! Reads and changes the apps and pods of a root alike.

use super::Root;
use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
};

impl Root {
    /// The apps and pods that are new or differ from `before`, as they are here.
    pub(crate) fn changed_specs(&self, before: &Self) -> Vec<RunSpec> {
        let apps = self.changed_apps(before).into_iter().filter_map(|change| change.after.map(RunSpec::App));
        let pods = self.changed_pods(before).into_iter().filter_map(|change| change.after.map(RunSpec::Pod));
        apps.chain(pods).collect()
    }

    /// The apps and pods below a group, at any depth.
    pub(crate) fn specs_below(&self, group: &PathId) -> Vec<RunSpec> {
        let apps = self.apps_below(group).cloned().map(RunSpec::App);
        apps.chain(self.pods_below(group).cloned().map(RunSpec::Pod)).collect()
    }

    /// Puts an app or pod in the place of whichever had its id.
    pub(crate) fn put_spec(&mut self, spec: RunSpec, version: Timestamp) {
        match spec {
            RunSpec::App(app) => {
                self.remove_pod(&app.id, version);
                self.put_app(app, version);
            }
            RunSpec::Pod(pod) => {
                self.remove_app(&pod.id, version);
                self.put_pod(pod, version);
            }
        }
    }

    pub(crate) fn remove_spec(&mut self, id: &PathId, version: Timestamp) {
        self.remove_app(id, version);
        self.remove_pod(id, version);
    }

    /// Whether nothing is in a group.
    pub(crate) fn is_empty_group(&self, group: &PathId) -> bool {
        self.apps_below(group).next().is_none()
            && self.pods_below(group).next().is_none()
            && self.groups_below(group).next().is_none()
    }
}
