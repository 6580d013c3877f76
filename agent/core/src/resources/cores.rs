//! Assigns exclusive CPU cores to tasks. The agent stores the assigned cores in an environment variable of the task, so
//! that they are journalled and sent to the executor as part of the task.

use crate::Agent;
use proto_types::{ResourceName, TaskInfo};
use std::{collections::BTreeMap, sync::Arc};

/// The number of tasks that are pinned to each core. Cores without pinned tasks have no entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct CoreLoad(BTreeMap<u32, usize>);

impl CoreLoad {
    pub(crate) fn add(&mut self, task: &TaskInfo) {
        for core in task.assigned_cores() {
            *self.0.entry(core).or_default() += 1;
        }
    }

    pub(crate) fn remove(&mut self, task: &TaskInfo) {
        for core in task.assigned_cores() {
            if let Some(tasks @ 2..) = self.0.remove(&core) {
                self.0.insert(core, tasks - 1);
            }
        }
    }

    /// Returns up to `count` of the candidate cores, sorted by number. It chooses the cores with the fewest pinned
    /// tasks, and prefers earlier candidates in a tie.
    fn least_used(&self, candidates: &[u32], count: usize) -> Vec<u32> {
        let mut cores = candidates.to_vec();
        cores.sort_by_cached_key(|core| self.0.get(core));
        cores.truncate(count);
        cores.sort_unstable();
        cores
    }
}

impl Agent {
    /// Assigns cores to the tasks that request exclusive cores.
    ///
    /// Each task gets the cores with the fewest pinned tasks. So two tasks share a core only if the agent's resource
    /// `cpus` is larger than its number of cores.
    pub(crate) fn assign_cores(&self, tasks: &mut [Arc<TaskInfo>]) {
        let mut load = None;
        for task in tasks.iter_mut().filter(|task| task.exclusive_cores()) {
            let load = load.get_or_insert_with(|| self.frameworks.cores.clone());
            let cores = load.least_used(&self.config.cores, self.core_count(task));
            Arc::make_mut(task).set_assigned_cores(&cores);
            load.add(task);
        }
    }

    fn core_count(&self, task: &TaskInfo) -> usize {
        let cpus = task.resources.scalar(&ResourceName::Cpus);
        let qualifies = cpus.milli().is_multiple_of(1000) || cpus == self.info.resources.scalar(&ResourceName::Cpus);
        if qualifies { usize::try_from(cpus.milli() / 1000).unwrap_or(usize::MAX) } else { 0 }
    }
}
