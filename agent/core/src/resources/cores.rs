//! Assigns exclusive cores. The assignment is stored in an environment variable of the task, so that it reaches the
//! journal and the executor with the task.

use crate::Agent;
use proto_types::{ResourceName, TaskInfo};
use std::{collections::BTreeMap, sync::Arc};

/// The number of pinned tasks on each core that has any.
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

    /// Up to `count` cores with the fewest tasks, in ascending order. Earlier candidates win a tie.
    fn least_used(&self, candidates: &[u32], count: usize) -> Vec<u32> {
        let mut cores = candidates.to_vec();
        cores.sort_by_cached_key(|core| self.0.get(core));
        cores.truncate(count);
        cores.sort_unstable();
        cores
    }
}

impl Agent {
    /// Assigns cores to the tasks that request them. Tasks share cores only if the agent offers more cpus than it has cores.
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
