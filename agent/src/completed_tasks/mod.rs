//! Completed tasks whose sandboxes still exist. The agent reports them to each new leader, so that users can find their
//! results and logs after any number of failovers.

mod last_lines;

use crate::journal::frame::{self, Frame};
use agent_executor::layout::Layout;
use last_lines::LastLines;
use membership::Member;
use proffer_proto::v1;
use proto_types::{
    ExecutorId, TaskKey, TaskStatus,
    link::{FromAgent, PastTask},
};
use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};
use tracing::warn;

/// Tasks that are remembered, the newest: a few megabytes.
pub(crate) const TASKS_MAX: usize = 10_000;

/// Tasks in one message. Each is far below a kilobyte, as a rule.
const TASKS_PER_MESSAGE: usize = 100;

/// The remembered tasks. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct CompletedTasks {
    store: Arc<Mutex<Store>>,
    last_lines: Option<Arc<LastLines>>,
}

#[derive(Debug)]
struct Store {
    path: PathBuf,
    /// By the order in which they ended.
    tasks: BTreeMap<u64, PastTask>,
    numbers: BTreeMap<TaskKey, u64>,
    next: u64,
    /// Records in the file, also those that are outdated.
    written: usize,
}

impl CompletedTasks {
    /// Reads the tasks that an earlier process of the agent remembered. Damaged records are dropped: they were only for
    /// people.
    pub(crate) fn open(path: PathBuf) -> Self {
        let mut store = Store { path, tasks: BTreeMap::new(), numbers: BTreeMap::new(), next: 0, written: 0 };
        let bytes = fs::read(&store.path).unwrap_or_default();
        let mut rest = bytes.as_slice();
        while let Frame::Whole(record, taken) = frame::read(rest) {
            let wire = <v1::PastTask as prost::Message>::decode(record).ok();
            if let Some(task) = wire.and_then(|wire| PastTask::try_from(wire).ok()) {
                store.insert(task);
            }
            store.written += 1;
            rest = &rest[taken..];
        }
        if !rest.is_empty() {
            // Records behind damage would not be read again.
            store.rewrite();
        }
        Self { store: Arc::new(Mutex::new(store)), last_lines: None }
    }

    /// Also sends the last output lines of added tasks to the cluster's history.
    pub(crate) fn reporting_to(self, member: Member, layout: Layout) -> Self {
        Self { last_lines: Some(Arc::new(LastLines { layout, member })), ..self }
    }

    /// Remembers tasks that are over. It waits for the disk.
    pub(crate) fn add(&self, tasks: impl IntoIterator<Item = PastTask>) {
        let tasks: Vec<PastTask> = tasks.into_iter().collect();
        if let Some(last_lines) = &self.last_lines {
            tasks.iter().for_each(|task| last_lines.report(task));
        }
        let mut store = self.lock();
        let mut bytes = Vec::new();
        for task in tasks {
            // Far below the largest record.
            let _ = frame::write(&mut bytes, &v1::PastTask::from(task.clone()));
            store.insert(task);
            store.written += 1;
        }
        if store.written > 2 * TASKS_MAX {
            store.rewrite();
        } else if let Err(error) = append(&store.path, &bytes) {
            warn!(%error, "cannot record which tasks have ended; the agent will forget them when it restarts");
        }
    }

    /// Forgets tasks that people cannot look at any more.
    pub(crate) fn retain(&self, keep: impl Fn(&TaskKey) -> bool) {
        let mut gone: Vec<TaskKey> = self.lock().numbers.keys().cloned().collect();
        gone.retain(|key| !keep(key));
        if gone.is_empty() {
            return;
        }
        let mut store = self.lock();
        for key in gone {
            store.remove(&key);
        }
        store.rewrite();
    }

    /// The executor of a remembered task, and its last report.
    pub(crate) fn end_of(&self, key: &TaskKey) -> Option<(ExecutorId, TaskStatus)> {
        let store = self.lock();
        let task = store.tasks.get(store.numbers.get(key)?)?;
        Some((task.executor.clone(), task.latest.clone()))
    }

    /// The newest of these tasks, the oldest first, as messages to a master.
    pub(crate) fn messages(&self, max: usize) -> Vec<FromAgent> {
        let store = self.lock();
        let skipped = store.tasks.len().saturating_sub(max);
        let newest: Vec<&PastTask> = store.tasks.values().skip(skipped).collect();
        let message = |tasks: &[&PastTask]| FromAgent::Past(tasks.iter().copied().cloned().collect());
        newest.chunks(TASKS_PER_MESSAGE).map(message).collect()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Store> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store {
    fn insert(&mut self, task: PastTask) {
        self.remove(&task.key);
        self.next += 1;
        self.numbers.insert(task.key.clone(), self.next);
        self.tasks.insert(self.next, task);
        if self.tasks.len() > TASKS_MAX
            && let Some((_, oldest)) = self.tasks.pop_first()
        {
            self.numbers.remove(&oldest.key);
        }
    }

    fn remove(&mut self, key: &TaskKey) {
        if let Some(number) = self.numbers.remove(key) {
            self.tasks.remove(&number);
        }
    }

    /// Replaces the file by one without outdated records.
    fn rewrite(&mut self) {
        let mut bytes = Vec::new();
        for task in self.tasks.values() {
            let _ = frame::write(&mut bytes, &v1::PastTask::from(task.clone()));
        }
        let new = self.path.with_extension("new");
        let _ = fs::remove_file(&new);
        match append(&new, &bytes).and_then(|()| fs::rename(&new, &self.path)) {
            Ok(()) => self.written = self.tasks.len(),
            Err(error) => warn!(%error, "cannot record which tasks have ended"),
        }
    }
}

fn append(path: &Path, bytes: &[u8]) -> io::Result<()> {
    // The last messages of tasks are not for every user of the machine.
    let mut file: File = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    file.write_all(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{Role, TaskState, status::Source, time::Wall};

    fn task(id: &str, message: &str) -> PastTask {
        let key = TaskKey { framework: "f".parse().unwrap(), task: id.parse().unwrap() };
        let latest = TaskStatus::new(key.task.clone(), TaskState::Failed, Source::Executor, Wall(1));
        let latest = TaskStatus { message: message.to_owned(), ..latest };
        let resources = "cpus:1".parse().unwrap();
        PastTask {
            key,
            executor: ExecutorId::built_in(),
            role: Role::any(),
            name: "n".to_owned(),
            resources,
            latest,
            options: Default::default(),
        }
    }

    /// The messages of the tasks that a master is told of.
    fn reported(completed_tasks: &CompletedTasks, max: usize) -> Vec<String> {
        let messages = completed_tasks.messages(max).into_iter();
        let tasks = messages.flat_map(|message| match message {
            FromAgent::Past(tasks) => tasks,
            other => panic!("{other:?}"),
        });
        tasks.map(|task| task.latest.message).collect()
    }

    #[test]
    fn tasks_are_remembered_until_they_are_of_no_use() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("past");
        let completed_tasks = CompletedTasks::open(path.clone());
        completed_tasks.add([task("a", "1"), task("b", "2")]);
        completed_tasks.add([task("a", "3")]);
        drop(completed_tasks);
        let completed_tasks = CompletedTasks::open(path.clone());
        assert_eq!(reported(&completed_tasks, 10), ["2", "3"], "each once, the newest last");
        assert_eq!(reported(&completed_tasks, 1), ["3"]);
        completed_tasks.retain(|key| key.task.as_str() == "b");
        drop(completed_tasks);
        assert_eq!(reported(&CompletedTasks::open(path), 10), ["2"]);
    }

    #[test]
    fn damage_costs_no_more_than_what_is_damaged() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("past");
        CompletedTasks::open(path.clone()).add([task("a", "1"), task("b", "2")]);
        let bytes = fs::read(&path).unwrap();
        fs::write(&path, &bytes[..bytes.len() - 3]).unwrap();
        let completed_tasks = CompletedTasks::open(path.clone());
        completed_tasks.add([task("c", "3")]);
        assert_eq!(reported(&completed_tasks, 10), ["1", "3"]);
        assert_eq!(reported(&CompletedTasks::open(path), 10), ["1", "3"]);
    }

    #[test]
    fn only_the_newest_are_remembered() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("past");
        let completed_tasks = CompletedTasks::open(path.clone());
        for part in 0..5 {
            completed_tasks.add((0..TASKS_MAX / 2).map(|number| task(&format!("{part}-{number}"), "x")));
        }
        assert_eq!(reported(&completed_tasks, usize::MAX).len(), TASKS_MAX);
        let length = fs::metadata(&path).unwrap().len();
        completed_tasks.add([task("last", "x")]);
        assert!(fs::metadata(&path).unwrap().len() < 2 * length, "the file is bounded too");
        assert_eq!(reported(&CompletedTasks::open(path), usize::MAX).len(), TASKS_MAX);
    }
}
