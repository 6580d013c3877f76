//! Handles chains of successors. A successor is a task that waits on its agent, and takes over the resources of the
//! task before it. The master charges a chain's resources to one task of the chain at a time, and never frees the
//! resources between two tasks.

use crate::{
    Master,
    budgets::Booking,
    offers::{accept::reject, plan::FieldPath},
    tasks::Task,
};
use proto_types::{FrameworkId, Rejection, RejectionKind, TaskId, TaskInfo, TaskKey, task::Launch};
use std::{collections::BTreeMap, sync::Arc};

/// The tasks of one launch that can be the first task of a chain. A later task of the launch joins a chain by naming
/// one of these tasks in `successor_of`.
#[derive(Debug, Default)]
pub(crate) struct ChainHeads(Option<BTreeMap<TaskId, Arc<TaskInfo>>>);

impl ChainHeads {
    /// Creates an empty table if the launch has successors, and otherwise `ChainHeads(None)`, which records no tasks.
    ///
    /// A task group or a launch with a custom executor also gets `None`, because those cannot have successors.
    pub(crate) fn of(launch: &Launch) -> Self {
        let may_have = !launch.group && launch.executor.is_none();
        let has = || launch.tasks.iter().any(|task| task.successor_of().is_some());
        Self((may_have && has()).then(BTreeMap::new))
    }

    pub(crate) fn add(&mut self, task: &Arc<TaskInfo>) {
        if let Some(heads) = self.0.as_mut().filter(|_| task.successor_of().is_none()) {
            heads.insert(task.id.clone(), Arc::clone(task));
        }
    }

    /// Checks that a successor can take over the resources of the task `first`.
    pub(crate) fn check(&self, at: FieldPath<'_>, successor: &TaskInfo, first: &str) -> Result<(), Rejection> {
        let field = || format!("{at}.successor_of");
        let Some(heads) = &self.0 else {
            let message = "task groups and custom executors cannot have successors".to_owned();
            return Err(reject(RejectionKind::Invalid, field(), message));
        };
        let Some(first) = heads.get(first) else {
            let message = "must name an accepted task that comes earlier in this launch and is not a successor itself";
            return Err(reject(RejectionKind::GangAborted, field(), message.to_owned()));
        };
        if first.resources != successor.resources {
            let message = format!("must equal the resources of task {}, which are {}", first.id, first.resources);
            return Err(reject(RejectionKind::Invalid, format!("{at}.resources"), message));
        }
        Ok(())
    }
}

impl Master {
    /// Appends a successor to its chain. The chain's first task is already in the table, because it comes earlier in
    /// the same launch.
    pub(crate) fn append_to_chain(&mut self, framework: &FrameworkId, successor: &TaskInfo) {
        let Some(first) = successor.successor_of().and_then(|first| TaskId::new(first).ok()) else { return };
        if let Some(first) = self.frameworks.change_task(&TaskKey { framework: framework.clone(), task: first }) {
            first.successors.push_back(successor.id.clone());
        }
    }

    /// Passes an ended task's resources to the next waiting task in its chain, and returns the key of that task.
    pub(crate) fn pass_to_successor(&mut self, key: &TaskKey) -> Option<TaskKey> {
        let task = self.frameworks.change_task(key)?;
        let mut successors = std::mem::take(&mut task.successors);
        let keys = std::iter::from_fn(|| successors.pop_front());
        let next = keys.map(|task| TaskKey { framework: key.framework.clone(), task }).find(|next| {
            self.frameworks.task(key).zip(self.frameworks.task(next)).is_some_and(|(task, next)| next.can_succeed(task))
        })?;
        let task = self.frameworks.change_task(key)?;
        let charged = std::mem::take(&mut task.charged);
        let before = task.owned_info();
        let successor = self.frameworks.change_task(&next)?;
        successor.waits = false;
        successor.charged = charged;
        successor.successors = successors;
        if charged {
            // The successor may have another owner, so move the resources from the old owner's account to the new
            // one's.
            let role = successor.role.clone();
            let after = successor.owned_info();
            self.count_for_owners(&key.framework, &role, after.as_slice(), Booking::Add);
            self.count_for_owners(&key.framework, &role, before.as_slice(), Booking::Subtract);
        }
        Some(next)
    }
}

impl Task {
    /// Whether this task still waits to take over the resources of the task `before`.
    ///
    /// Being listed as a successor of `before` is not enough. The listed task may have been dropped, and the scheduler
    /// may have reused its id for an unrelated task. So this also compares the agent, the role and the resources.
    fn can_succeed(&self, before: &Self) -> bool {
        let same_place = self.agent == before.agent && self.role == before.role;
        self.waits && !self.state().is_terminal() && same_place && self.resources() == before.resources()
    }
}
