//! The table of tasks, with indexes of their deadlines and groups.

use crate::task::Task;
use proto_types::{TaskId, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Deref,
};

/// All tasks by id. Reading goes through the map; changes go through methods, which maintain the indexes.
#[derive(Debug, Default)]
pub(crate) struct Tasks {
    by_id: BTreeMap<TaskId, Task>,
    /// The next deadline of every task except `borrowed`.
    deadlines: BTreeSet<(Monotonic, TaskId)>,
    /// The task that `get_mut` returned last. Its deadline may be changing, so it is left out of `deadlines` until
    /// another task is borrowed.
    borrowed: Option<TaskId>,
    /// The tasks of each group that has not failed.
    groups: BTreeMap<u64, BTreeSet<TaskId>>,
}

impl Deref for Tasks {
    type Target = BTreeMap<TaskId, Task>;

    fn deref(&self) -> &Self::Target {
        &self.by_id
    }
}

impl Tasks {
    /// Adds a new task, which has no deadline yet.
    pub(crate) fn insert(&mut self, id: TaskId, task: Task) {
        if let Some(group) = task.group {
            self.groups.entry(group).or_default().insert(id.clone());
        }
        self.by_id.insert(id, task);
    }

    pub(crate) fn get_mut(&mut self, id: &TaskId) -> Option<&mut Task> {
        if self.borrowed.as_ref() != Some(id) {
            self.index_borrowed();
            self.borrowed = Some(id.clone());
            if let Some(due) = self.deadline_of(id) {
                self.deadlines.remove(&(due, id.clone()));
            }
        }
        self.by_id.get_mut(id)
    }

    /// Removes a task that is over, and so has no deadline.
    pub(crate) fn remove(&mut self, id: &TaskId) {
        let Some(group) = self.by_id.remove(id).and_then(|task| task.group) else { return };
        // A group that has failed is already removed.
        let Some(members) = self.groups.get_mut(&group) else { return };
        members.remove(id);
        if members.is_empty() {
            self.groups.remove(&group);
        }
    }

    /// The tasks of this task's group, including the task itself.
    pub(crate) fn group_of(&self, id: &TaskId) -> impl Iterator<Item = &Task> {
        let members = self.by_id.get(id).and_then(|task| self.groups.get(&task.group?));
        members.into_iter().flatten().filter_map(|member| self.by_id.get(member))
    }

    /// Removes a failed group and returns its tasks. Further calls return no tasks.
    pub(crate) fn take_group(&mut self, group: u64) -> BTreeSet<TaskId> {
        self.groups.remove(&group).unwrap_or_default()
    }

    pub(crate) fn next_deadline(&self) -> Option<Monotonic> {
        let of_borrowed = self.borrowed.as_ref().and_then(|id| self.deadline_of(id));
        self.deadlines.first().map(|(due, _)| *due).into_iter().chain(of_borrowed).min()
    }

    pub(crate) fn due(&mut self, now: Monotonic) -> BTreeSet<TaskId> {
        self.index_borrowed();
        self.deadlines.iter().take_while(|(due, _)| *due <= now).map(|(_, id)| id.clone()).collect()
    }

    fn index_borrowed(&mut self) {
        let entry = self.borrowed.take().and_then(|id| Some((self.deadline_of(&id)?, id)));
        self.deadlines.extend(entry);
    }

    fn deadline_of(&self, id: &TaskId) -> Option<Monotonic> {
        self.by_id.get(id)?.next_deadline()
    }
}
