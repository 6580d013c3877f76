//! Saves memory by letting tasks with equal resources share one `Resources` value. An unshared value takes a sixth of a
//! task's memory.

use crate::state::collections::Set;
use proto_types::{Resources, TaskInfo};
use std::sync::Arc;

/// The master clears the table when it reaches this size. The table would otherwise grow without limit, because tasks
/// with different ports have different resources.
const KNOWN_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct SharedResources(Set<Resources>);

impl SharedResources {
    /// Makes the task share its `Resources` value with earlier tasks that have equal resources. This does nothing if
    /// another `Arc` points to the task, because the task cannot be changed then.
    pub(crate) fn share(&mut self, task: &mut Arc<TaskInfo>) {
        let Some(task) = Arc::get_mut(task) else { return };
        if let Some(known) = self.0.get(&task.resources) {
            task.resources = known.clone();
            return;
        }
        if self.0.len() >= KNOWN_MAX {
            self.0.clear();
        }
        self.0.insert(task.resources.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::harness::task;

    #[test]
    fn equal_resources_become_one_list_and_the_table_stays_small() {
        let mut shared = SharedResources::default();
        let lists = ["cpus:1", "cpus:2", "cpus:1"].map(|resources| {
            let mut info = task("t", resources);
            shared.share(&mut info);
            assert_eq!(info.resources.to_string(), resources);
            info.resources.iter().next().map(std::ptr::from_ref)
        });
        assert!(lists[0] == lists[2] && lists[0] != lists[1]);
        for mem in 1..=3 * KNOWN_MAX {
            shared.share(&mut task("t", &format!("mem:{mem}")));
        }
        assert!(shared.0.len() <= KNOWN_MAX);
    }
}
