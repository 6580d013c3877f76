//! Notices when the kernel kills processes of running tasks for lack of memory, and notes kills in the tasks' output.

use crate::{cgroup::container_cgroup, event::Event, host::safe_path::open_regular, options::Options};
use executor_core::{Adoption, Exit, Input};
use proffer_os::memory::{OomKills, cgroup_in_container, task_cgroup};
use proto_types::{TaskId, status::ContainerStatus};
use std::{
    collections::BTreeMap,
    fs::File,
    io::Write,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{sync::mpsc, task::spawn_blocking, time::sleep};

/// The time between two readings of the counters.
const INTERVAL: Duration = Duration::from_secs(2);

/// The running tasks. Clones are the same.
#[derive(Debug, Clone)]
pub(crate) struct OomWatch {
    options: Arc<Options>,
    running: Arc<Mutex<BTreeMap<TaskId, ContainerStatus>>>,
}

/// The memory cgroup of each task, and the kills that were reported.
type Seen = BTreeMap<TaskId, (PathBuf, u64)>;

impl OomWatch {
    pub(crate) fn new(options: &Options) -> Self {
        Self { options: Arc::new(options.clone()), running: Arc::default() }
    }

    pub(crate) fn note(&self, input: &Input) {
        match input {
            Input::Started { task, container }
            | Input::Adopted { task, adoption: Adoption::Running { container, .. } } => {
                self.running().insert(task.clone(), container.clone());
            }
            Input::Exited { task, exit } | Input::Adopted { task, adoption: Adoption::Exited(exit) } => {
                self.running().remove(task);
                self.note_in_output(task, exit);
            }
            _ => {}
        }
    }

    pub(crate) async fn run(self, events: mpsc::Sender<Event>) {
        let mut seen = Seen::new();
        loop {
            sleep(INTERVAL).await;
            if self.running().is_empty() {
                continue;
            }
            let watch = self.clone();
            let Ok((inputs, now)) = spawn_blocking(move || watch.poll(seen)).await else { return };
            seen = now;
            for input in inputs {
                let _ = events.send(Event::Input(input)).await;
            }
        }
    }

    fn poll(&self, mut before: Seen) -> (Vec<Input>, Seen) {
        let running = self.running().clone();
        let mut inputs = Vec::new();
        let mut seen = Seen::new();
        for (task, container) in running {
            let known = before.remove(&task).or_else(|| Some((self.cgroup(&container)?, 0)));
            let Some((cgroup, reported)) = known else { continue };
            let kills = OomKills::read(&cgroup);
            if kills.count > reported {
                let count = kills.count;
                let is_machine_full = kills.is_machine_full();
                inputs.push(Input::OomKilled { task: task.clone(), count, is_machine_full });
            }
            seen.insert(task, (cgroup, kills.count));
        }
        (inputs, seen)
    }

    fn cgroup(&self, container: &ContainerStatus) -> Option<PathBuf> {
        if container.container_id.is_empty() {
            return task_cgroup(container.pid);
        }
        let id = &container.container_id;
        let parent = self.options.docker.cgroup_parent.as_deref();
        parent.and_then(|parent| container_cgroup(parent, id)).or_else(|| cgroup_in_container(container.pid, id))
    }

    /// Users and tools search the output for `oom-kill`.
    fn note_in_output(&self, task: &TaskId, exit: &Exit) {
        let Some(why) = exit.oom_cause() else { return };
        let path = self.options.layout().sandbox(&self.options.identity.framework, task).join("stderr");
        let line = format!("proffer: oom-kill: the kernel killed a process of this task, because {why}\n");
        // The task's status says it too.
        let _ = open_regular(&path, File::options().append(true)).and_then(|mut file| file.write_all(line.as_bytes()));
    }

    fn running(&self) -> MutexGuard<'_, BTreeMap<TaskId, ContainerStatus>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
