//! An index of the tasks that DNS learns of from the master, so that other tasks cost its list nothing.

use imbl::OrdMap;
use master_core::effect::TaskView;
use proto_types::{TaskKey, TaskState};
use std::sync::Arc;

/// Each task as it was when it last ran. The status of an unreachable task lacks its health and its address.
#[derive(Debug, Clone, Default)]
pub(crate) struct Discoverable(OrdMap<TaskKey, Arc<TaskView>>);

impl Discoverable {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TaskKey, &Arc<TaskView>)> {
        self.0.iter()
    }

    pub(super) fn note(&mut self, key: &TaskKey, view: &Arc<TaskView>) {
        if !wants_names(view) {
            // The record of a past task no longer has its Discovery.
            self.forget(key);
            return;
        }
        // Clients cache names, so a task that is about to end is not given out any more.
        match (view.latest.state, &view.kill) {
            (TaskState::Running, None) => drop(self.0.insert(key.clone(), Arc::clone(view))),
            (TaskState::Unreachable, None) => {}
            _ => self.forget(key),
        }
    }

    pub(super) fn forget(&mut self, key: &TaskKey) {
        // A removal copies shared nodes even if it finds nothing.
        if self.0.contains_key(key) {
            self.0.remove(key);
        }
    }
}

/// The tasks of apps get their names from marathon-lite. It is no service in a cluster without credentials.
fn wants_names(view: &TaskView) -> bool {
    let Some(info) = view.info.as_ref().filter(|info| info.discovery.is_some()) else { return false };
    let is_of_app = !view.principal.is_verified() && info.app_id().is_some();
    !view.principal.is_service() && !is_of_app
}
