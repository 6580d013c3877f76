//! The current usage next to the requests, for reports, metrics and pages.

use super::{ExecutorKey, Usages, meter::Meter};
use crate::resources::disk::Disk;
use proffer_proto::v1;
use proto_types::{ConditionKind, Resources, TaskKey, time::Wall};
use std::{collections::BTreeMap, time::Duration};

/// Values are stale after this many intervals, but not before [`AGE_MIN`].
const MISSED_MAX: u32 = 3;
const AGE_MIN: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Amounts {
    pub(crate) requested: v1::Usage,
    pub(crate) used: v1::Usage,
}

/// The usage of everything on the agent. Stale values are left out.
#[derive(Debug, Default)]
pub(crate) struct Current {
    /// The requests of all tasks and executors, and the usage of the whole machine.
    pub(crate) machine: Amounts,
    pub(crate) disk: Option<Disk>,
    pub(crate) conditions_since: BTreeMap<ConditionKind, Wall>,
    /// The tasks that have not ended.
    pub(crate) tasks: BTreeMap<TaskKey, Amounts>,
    /// A framework's own executor includes its tasks.
    pub(crate) executors: BTreeMap<ExecutorKey, Amounts>,
}

impl Amounts {
    pub(crate) fn sum<'a>(all: impl Iterator<Item = &'a Self>) -> Self {
        all.fold(Self::default(), |mut sum, one| {
            sum.requested.add(&one.requested);
            sum.used.add(&one.used);
            sum
        })
    }
}

impl Usages {
    pub(crate) fn current(&self) -> Current {
        let disk = *self.disk.borrow();
        let age_max = (self.interval * MISSED_MAX).max(AGE_MIN);
        let data = self.model.read();
        let meters = self.meters();
        let amounts = |resources: &Resources, meter: Option<&Meter>, disk_bytes| Amounts {
            requested: v1::Usage::requested(|name| resources.scalar(name)),
            used: v1::Usage { disk_bytes, ..meter.and_then(|meter| meter.usage(age_max)).unwrap_or_default() },
        };
        let used = data.agent.as_ref().map(|agent| agent.used.clone()).unwrap_or_default();
        let machine = amounts(&used, Some(&meters.machine), disk.map(|disk| disk.used_bytes));
        let mut current =
            Current { machine, disk, conditions_since: data.conditions_since.clone(), ..Current::default() };
        for (key, executor) in &data.executors {
            current.executors.insert(key.clone(), amounts(&executor.resources, meters.executors.get(key), None));
        }
        for (key, task) in data.tasks.iter().filter(|(_, task)| !task.latest.state.is_terminal()) {
            let Some(info) = &task.info else { continue };
            let own = amounts(&info.resources, meters.tasks.get(key), meters.sandboxes.get(key).copied());
            current.tasks.insert(key.clone(), own);
            if !task.executor.is_built_in()
                && let Some(executor) = current.executors.get_mut(&(key.framework.clone(), task.executor.clone()))
            {
                executor.requested.add(&own.requested);
            }
        }
        current
    }
}
