//! The cgroups of custom executors, with the limits of the executor plus its tasks.
//!
//! An executor can open no GPU until it or one of its tasks has one, and all from then on: programs number the GPUs that
//! they can open, so allowing them one by one would change the numbers of running tasks.
//!
//! Limits rise before the executor receives a task. They fall a little later, and only once the executor's memory fits.
//! An executor whose tasks claim no memory has no limit, like a task without `mem`. An idle one has [`IDLE_MEMORY`].

use super::cgroups::{group_name, kill_all_in, open_procs};
use agent_core::{Body, Change, Effect};
use agent_executor::{
    cgroup::{Hierarchy, Limits},
    host::safe_path::open_regular,
    layout::Layout,
    oom_cause,
};
use proffer_proto::storage::v1::DeviceNumber;
use proto_types::{ExecutorId, FrameworkId, ResourceName, Resources, TaskKey};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Write},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tracing::{debug, warn};

/// The time between two rounds of [`ExecutorLimits::watch`].
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// Killed processes leave their cgroup within a few of these pauses.
const REMOVE_PAUSE: Duration = Duration::from_millis(50);
const REMOVE_ATTEMPTS: usize = 20;

/// The highest limit of processes that the kernel accepts.
const PIDS_MAX: u32 = 1 << 22;

/// The limit of an executor without tasks or memory of its own. It bounds the processes that tasks have left behind.
const IDLE_MEMORY: u64 = 1 << 30;

type Key = (FrameworkId, ExecutorId);

/// The cgroups of all custom executors. Clones are the same.
#[derive(Debug, Clone)]
pub(crate) struct ExecutorLimits {
    /// None: nothing is limited.
    hierarchy: Option<Arc<Hierarchy>>,
    pids_max: u32,
    /// The devices of all GPUs. Empty: none is denied.
    gpus: Arc<[DeviceNumber]>,
    executors: Arc<Mutex<BTreeMap<Key, Executor>>>,
}

#[derive(Debug, Clone, Default)]
struct Executor {
    /// Empty until its start is known.
    token: String,
    /// Thousandths of cpus and bytes of memory: its own, and those of each active task.
    own: (u64, u64),
    tasks: BTreeMap<TaskKey, (u64, u64)>,
    /// The limits of its cgroup. None: they are not set yet.
    limits: Option<Limits>,
    /// The kills for lack of memory that were reported.
    oom_kills: u64,
    /// Whether it or one of its tasks has had a GPU.
    has_gpus: bool,
    /// Whether its cgroup denied the GPUs at its start.
    starts_denied: bool,
    /// Whether its memory limit is [`IDLE_MEMORY`] and not a claim. The next task must not inherit that.
    has_idle_limit: bool,
    /// Orders the writes to its cgroup, so that old, lower limits never replace new ones. Taken before the table's lock.
    write_lock: Arc<Mutex<()>>,
}

impl ExecutorLimits {
    pub(crate) fn new(hierarchy: Option<Hierarchy>, pids_max: u32, gpus: Vec<DeviceNumber>) -> Self {
        Self { hierarchy: hierarchy.map(Arc::new), pids_max, gpus: gpus.into(), executors: Arc::default() }
    }

    /// Follows the starts and ends of custom executors and their tasks, and raises their limits.
    pub(crate) fn note(&self, effects: &[Effect]) {
        let mut changed = BTreeSet::new();
        for effect in effects {
            changed.extend(self.note_one(&effect.body));
        }
        let Some(hierarchy) = &self.hierarchy else { return };
        for key in changed {
            self.write_cgroup(&key, |executor| {
                if executor.has_gpus && !self.gpus.is_empty() {
                    // Before its start it has no cgroup, and then gets one without the restriction.
                    let _ = hierarchy.allow_devices(&cgroup(&executor.token));
                }
                let wanted = executor.wanted(self.pids_max);
                let old = executor.limits;
                // After a restart of the agent or a time without a limit, it may use more than its tasks have now.
                let kept = old.map(|old| old.memory_bytes).filter(|bytes| *bytes > 0 && !executor.has_idle_limit);
                let kept = kept.unwrap_or_else(|| executor.memory_if_above(hierarchy, wanted));
                let memory_bytes = if wanted.memory_bytes == 0 { 0 } else { wanted.memory_bytes.max(kept) };
                executor.set(hierarchy, Limits { memory_bytes, ..wanted });
            });
        }
    }

    /// Runs `write` on a copy of an executor, and keeps the limits that it sets. The kernel can block a write for long, so
    /// only this executor is locked meanwhile: the driver needs the table for every launch.
    fn write_cgroup<T>(&self, key: &Key, write: impl FnOnce(&mut Executor) -> T) -> Option<T> {
        let lock = Arc::clone(&self.executors().get(key)?.write_lock);
        let _writing = lock.lock().unwrap_or_else(PoisonError::into_inner);
        let mut copy = self.executors().get(key).filter(|executor| Arc::ptr_eq(&executor.write_lock, &lock))?.clone();
        let result = write(&mut copy);
        if let Some(executor) = self.executors().get_mut(key).filter(|executor| executor.token == copy.token) {
            executor.limits = copy.limits;
            executor.has_idle_limit = copy.has_idle_limit;
            executor.starts_denied = copy.starts_denied;
        }
        Some(result)
    }

    /// Returns the executor whose limits may have changed.
    fn note_one(&self, body: &Body) -> Option<Key> {
        match body {
            Body::StartExecutor(start) => self.change(&start.framework, &start.info.id, |executor| {
                executor.token = start.token.clone();
                executor.own = amounts(&start.info.resources);
                executor.limits = None;
                executor.has_gpus |= !start.gpus.is_empty();
            }),
            Body::WatchExecutor { framework, executor, token } => {
                self.change(framework, executor, |executor| executor.token.clone_from(token))
            }
            Body::Changed(Change::Executor(framework, id, view)) => {
                self.change(framework, id, |executor| executor.own = amounts(&view.resources))
            }
            Body::Changed(Change::Task(key, task)) if !task.executor.is_built_in() => {
                if let Some(info) = task.info.as_ref().filter(|_| !task.latest.state.is_terminal()) {
                    return self.change(&key.framework, &task.executor, |executor| {
                        executor.tasks.insert(key.clone(), amounts(&info.resources));
                        executor.has_gpus |= info.resources.gpus() != Ok(0);
                    });
                }
                self.executors().get_mut(&(key.framework.clone(), task.executor.clone()))?.tasks.remove(key);
                None
            }
            Body::Changed(Change::TaskForgotten(key)) => {
                // It may have ended and been forgotten in one step.
                for executor in self.executors().values_mut() {
                    executor.tasks.remove(key);
                }
                None
            }
            Body::Changed(Change::ExecutorEnded(framework, id)) => {
                self.executors().remove(&(framework.clone(), id.clone()));
                None
            }
            _ => None,
        }
    }

    fn change(&self, framework: &FrameworkId, id: &ExecutorId, change: impl FnOnce(&mut Executor)) -> Option<Key> {
        let key = (!id.is_built_in()).then(|| (framework.clone(), id.clone()))?;
        change(self.executors().entry(key.clone()).or_default());
        Some(key)
    }

    /// Makes the cgroup for this start of an executor. A process enters it by writing `0` to each of these files.
    pub(super) fn procs_files(&self, framework: &FrameworkId, id: &ExecutorId, token: &str) -> io::Result<Vec<File>> {
        let Some(hierarchy) = self.hierarchy.as_ref().filter(|_| !id.is_built_in()) else { return Ok(Vec::new()) };
        let mut directories = self.directories(token);
        directories.iter().try_for_each(fs::create_dir_all)?;
        let limited = self.write_cgroup(&(framework.clone(), id.clone()), |executor| -> io::Result<()> {
            let wanted = executor.wanted(self.pids_max);
            hierarchy.set_limits(&cgroup(token), wanted)?;
            executor.record(wanted);
            if !executor.has_gpus && !self.gpus.is_empty() {
                let denied = hierarchy.deny_devices(&cgroup(token), &self.gpus);
                executor.starts_denied = denied.is_ok();
                directories.extend(denied.inspect_err(|error| warn!(%error, "an executor can open all GPUs")));
            }
            Ok(())
        });
        limited.transpose()?;
        directories.iter().map(|directory| open_procs(directory)).collect()
    }

    /// A process cannot join a group later, when it gets a task with a GPU. So an executor without GPUs joins the groups
    /// of the devices too, but only if [`Self::procs_files`] has denied it the devices.
    pub(super) fn gets_gpu_groups(&self, framework: &FrameworkId, id: &ExecutorId) -> bool {
        let key = (framework.clone(), id.clone());
        self.executors().get(&key).is_some_and(|executor| executor.has_gpus || executor.starts_denied)
    }

    /// Why the kernel killed processes of this start of an executor for lack of memory, if it did.
    pub(super) fn oom_cause(&self, token: &str) -> Option<String> {
        let kills = self.hierarchy.as_ref()?.oom_kills(&cgroup(token));
        let limits = self.executors().values().find(|executor| executor.token == token)?.limits?;
        (kills.count > 0).then(|| oom_cause(limits.memory_bytes >> 20, kills.is_machine_full()))
    }

    /// Kills all processes in the cgroup of an executor that has ended, and removes the cgroup.
    pub(super) fn remove(&self, token: &str) {
        let of_devices = self.hierarchy.iter().map(|hierarchy| hierarchy.device_cgroup(&cgroup(token)));
        for directory in self.directories(token).into_iter().chain(of_devices) {
            for _ in 0..REMOVE_ATTEMPTS {
                kill_all_in(&directory);
                if fs::remove_dir(&directory).is_ok() || !directory.exists() {
                    break;
                }
                std::thread::sleep(REMOVE_PAUSE);
            }
        }
    }

    /// Lowers the limits of executors whose tasks have ended, and reports kills for lack of memory, for ever.
    pub(crate) async fn watch(self, layout: Layout) {
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            if self.hierarchy.is_some() && !self.executors().is_empty() {
                let limits = self.clone();
                let layout = layout.clone();
                let round = tokio::task::spawn_blocking(move || {
                    limits.lower();
                    limits.report_oom_kills(&layout);
                });
                let _ = round.await;
            }
        }
    }

    fn lower(&self) {
        let Some(hierarchy) = &self.hierarchy else { return };
        let keys: Vec<Key> = self.executors().keys().cloned().collect();
        for key in keys {
            self.write_cgroup(&key, |executor| {
                let wanted = executor.wanted(self.pids_max);
                let Some(old) = executor.limits.filter(|old| *old != wanted) else { return };
                let fits = wanted.memory_bytes == 0 || executor.memory_if_above(hierarchy, wanted) == 0;
                let memory_bytes = if fits { wanted.memory_bytes } else { old.memory_bytes };
                executor.set(hierarchy, Limits { memory_bytes, ..wanted });
            });
        }
    }

    /// Only the executor knows whose process it was, so the kill is noted in its output instead of a task's status.
    fn report_oom_kills(&self, layout: &Layout) {
        let Some(hierarchy) = &self.hierarchy else { return };
        let limited =
            |(key, executor): (&Key, &Executor)| Some((key.clone(), executor.token.clone(), executor.limits?));
        let limited: Vec<_> = self.executors().iter().filter_map(limited).collect();
        for (key, token, limits) in limited {
            let (framework, id) = &key;
            let kills = hierarchy.oom_kills(&cgroup(&token));
            let reported = self
                .executors()
                .get_mut(&key)
                .filter(|known| known.token == token)
                .map(|known| std::mem::replace(&mut known.oom_kills, kills.count));
            if reported.is_some_and(|reported| kills.count > reported) {
                let why = oom_cause(limits.memory_bytes >> 20, kills.is_machine_full());
                warn!(%framework, executor = %id, "the kernel killed a process of an executor, because {why}");
                let line = format!("proffer: oom-kill: the kernel killed a process of this executor, because {why}\n");
                let path = layout.executor_sandbox(framework, id).join("stderr");
                let _ = open_regular(&path, File::options().append(true))
                    .and_then(|mut file| file.write_all(line.as_bytes()));
            }
        }
    }

    fn directories(&self, token: &str) -> Vec<PathBuf> {
        let trees = self.hierarchy.iter().flat_map(|hierarchy| hierarchy.trees());
        trees.map(|tree| tree.join(cgroup(token))).collect()
    }

    fn executors(&self) -> MutexGuard<'_, BTreeMap<Key, Executor>> {
        self.executors.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Executor {
    fn is_idle(&self) -> bool {
        self.tasks.is_empty() && self.own.1 == 0
    }

    fn record(&mut self, limits: Limits) {
        self.limits = Some(limits);
        self.has_idle_limit = self.is_idle() && limits.memory_bytes == IDLE_MEMORY;
    }

    fn wanted(&self, pids_max: u32) -> Limits {
        let (cpus_milli, memory_bytes) = self.tasks.values().fold(self.own, |sum, one| (sum.0 + one.0, sum.1 + one.1));
        let memory_bytes = if self.is_idle() { IDLE_MEMORY } else { memory_bytes };
        let shares = u32::try_from(self.tasks.len() + 1).unwrap_or(u32::MAX);
        Limits { cpus_milli, memory_bytes, pids_max: pids_max.saturating_mul(shares).min(PIDS_MAX) }
    }

    /// The memory limit that it needs, with a quarter to spare, if it uses more than these limits allow. Otherwise 0.
    fn memory_if_above(&self, hierarchy: &Hierarchy, limits: Limits) -> u64 {
        let used = hierarchy.memory_bytes(&cgroup(&self.token)).map_or(0, |(used, _)| used);
        if used > limits.memory_bytes { used + used / 4 } else { 0 }
    }

    fn set(&mut self, hierarchy: &Hierarchy, limits: Limits) {
        let name = cgroup(&self.token);
        // It has no cgroup before it starts, or if an agent of version 0.2 started it.
        if self.limits == Some(limits) || !hierarchy.trees().iter().all(|tree| tree.join(&name).is_dir()) {
            return;
        }
        match hierarchy.set_limits(&name, limits) {
            Ok(()) => self.record(limits),
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
                debug!(%error, "an executor's memory is in use")
            }
            Err(error) => warn!(%error, cgroup = %name.display(), "cannot change the limits of an executor"),
        }
    }
}

fn cgroup(token: &str) -> PathBuf {
    format!("executor-{}", group_name(token)).into()
}

fn amounts(resources: &Resources) -> (u64, u64) {
    let [cpus, memory] = [ResourceName::Cpus, ResourceName::Mem].map(|name| resources.scalar(&name).milli());
    (cpus, memory.saturating_mul(1 << 20) / 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{sync::mpsc, thread};

    #[test]
    fn an_idle_executor_has_a_generous_limit_that_no_claim_inherits() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join(cgroup("t"));
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join("memory.current"), "3000").unwrap();
        fs::write(directory.join("memory.stat"), "anon 3000\n").unwrap();
        let hierarchy = Hierarchy::V2 { root: root.path().into(), controllers: vec!["memory"] };
        let limits = ExecutorLimits::new(Some(hierarchy), 10, Vec::new());
        let framework = FrameworkId::new("f").unwrap();
        let id = ExecutorId::new("e").unwrap();
        let limit_with = |claimed: u64| {
            limits.change(&framework, &id, |executor| executor.own.1 = claimed);
            let body =
                Body::WatchExecutor { framework: framework.clone(), executor: id.clone(), token: "t".to_owned() };
            limits.note(&[Effect { after: None, body }]);
            fs::read_to_string(directory.join("memory.max")).unwrap()
        };
        let idle = IDLE_MEMORY.to_string();
        assert_eq!([0, 0, 8000].map(limit_with), [idle.as_str(), idle.as_str(), "8000"]);
        limits.change(&framework, &id, |executor| executor.own.1 = 0);
        limits.lower();
        assert_eq!(fs::read_to_string(directory.join("memory.max")).unwrap(), idle);
    }

    #[test]
    fn a_blocked_write_to_one_cgroup_does_not_delay_other_executors() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join(cgroup("slow"));
        fs::create_dir(&directory).unwrap();
        // A write to one of these blocks until the test reads it.
        let [first, second] = ["cpu.weight", "pids.max"].map(|name| directory.join(name));
        for file in [&first, &second] {
            nix::unistd::mkfifo(file, nix::sys::stat::Mode::S_IRWXU).unwrap();
        }
        let hierarchy = Hierarchy::V2 { root: root.path().into(), controllers: vec!["cpu", "pids"] };
        let limits = ExecutorLimits::new(Some(hierarchy), 10, Vec::new());
        let framework = FrameworkId::new("f").unwrap();
        let key = (framework.clone(), ExecutorId::new("slow").unwrap());
        let high = Some(Limits { cpus_milli: 2000, memory_bytes: 0, pids_max: 20 });
        limits
            .executors()
            .insert(key.clone(), Executor { token: "slow".to_owned(), limits: high, ..Executor::default() });
        let body =
            Body::WatchExecutor { framework, executor: ExecutorId::new("other").unwrap(), token: "t".to_owned() };
        let (done, noted) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(|| limits.lower());
            fs::read(first).unwrap();
            scope.spawn(|| {
                limits.note(&[Effect { after: None, body }]);
                done.send(()).unwrap();
            });
            let noted = noted.recv_timeout(Duration::from_secs(30));
            assert_eq!(fs::read_to_string(second).unwrap(), "10");
            noted.expect("the driver must not wait for the write");
        });
        assert_eq!(limits.executors()[&key].limits.map(|limits| limits.pids_max), Some(10));
    }

    #[test]
    fn an_executor_that_is_not_denied_the_gpus_gets_their_groups_only_with_a_gpu() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join(cgroup("t"));
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join("cgroup.procs"), "").unwrap();
        let framework = FrameworkId::new("f").unwrap();
        let id = ExecutorId::new("e").unwrap();
        // The denial fails in a plain directory.
        for hierarchy in [None, Some(Hierarchy::V2 { root: root.path().into(), controllers: Vec::new() })] {
            let limits = ExecutorLimits::new(hierarchy, 10, vec![DeviceNumber { major: 195, minor: 0 }]);
            for has_gpus in [false, true] {
                limits.change(&framework, &id, |executor| executor.has_gpus = has_gpus);
                limits.procs_files(&framework, &id, "t").unwrap();
                assert_eq!(limits.gets_gpu_groups(&framework, &id), has_gpus);
            }
        }
    }
}
