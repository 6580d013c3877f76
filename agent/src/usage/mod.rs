//! Measures the resources that tasks, executors and the machine really use, and reports them to the master.
//!
//! Everything is measured from outside, so executors of any version work, and launches do not wait for it. Processes,
//! containers and sandboxes have a loop each, so a slow one does not delay the others.

mod cgroups;
mod containers;
mod current;
mod directories;
mod local;
mod machine;
mod meter;
mod oom_order;
mod processes;
mod report;
mod rounds;
mod sandboxes;
pub(crate) mod walk;

pub(crate) use current::{Amounts, Current};

use crate::{read_model::Model, resources::disk::Disk};
use agent_core::TaskView;
use agent_executor::{docker::Engine, isolation::Isolation, layout::Layout};
use membership::Member;
use meter::{Meter, Sample};
use proffer_proto::v1;
use proffer_server::shutdown::CancellationToken;
use proto_types::{ExecutorId, FrameworkId, TaskKey, TaskState};
use rounds::{Round, Rounds};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::sync::{Notify, watch};

pub(crate) type ExecutorKey = (FrameworkId, ExecutorId);

/// The measurements. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Usages {
    model: Model,
    disk: watch::Receiver<Option<Disk>>,
    interval: Duration,
    meters: Arc<Mutex<Meters>>,
    changes: watch::Sender<u64>,
    /// An object has its first values, or all tasks have new ones. They are reported at once.
    news: Arc<Notify>,
}

#[derive(Debug)]
pub(crate) struct Sources {
    pub(crate) isolation: Isolation,
    pub(crate) engine: Engine,
    pub(crate) layout: Layout,
    /// Between two measurements of volumes and temporary files.
    pub(crate) disk_interval: Duration,
    /// What is wrong with the machine, for `proffer status`.
    pub(crate) problems: Vec<v1::AgentProblem>,
    pub(crate) network_problems: watch::Receiver<Vec<v1::AgentProblem>>,
}

#[derive(Debug, Default)]
struct Meters {
    machine: Meter,
    tasks: BTreeMap<TaskKey, Meter>,
    sandboxes: BTreeMap<TaskKey, u64>,
    directories: Vec<(directories::Directory, u64)>,
    executors: BTreeMap<ExecutorKey, Meter>,
    has_news: bool,
}

/// A running task of a built-in executor, or one whose own executor has named its container.
#[derive(Debug)]
struct Target {
    key: TaskKey,
    /// 0: not known.
    pid: u32,
    /// Empty for a process task.
    container: String,
}

impl Usages {
    /// Nothing is measured until [`Usages::start`].
    pub(crate) fn new(model: Model, disk: watch::Receiver<Option<Disk>>, interval: Duration) -> Self {
        Self { model, disk, interval, meters: Arc::default(), changes: watch::Sender::default(), news: Arc::default() }
    }

    pub(crate) fn start(&self, sources: Sources, member: Member, stop: &CancellationToken) {
        let rounds = || Rounds::new(self.interval, self.model.starts());
        let hierarchy = match sources.isolation {
            Isolation::Cgroups(hierarchy) => Some(hierarchy),
            Isolation::Posix => None,
        };
        spawn(stop, local::keep_measuring(self.clone(), hierarchy, rounds()));
        spawn(stop, containers::keep_measuring(self.clone(), sources.engine, rounds()));
        spawn(stop, directories::keep_measuring(self.clone(), sources.layout.clone(), sources.disk_interval));
        spawn(stop, sandboxes::keep_measuring(self.clone(), sources.layout, rounds()));
        spawn(stop, oom_order::keep_adjusting(self.model.clone()));
        spawn(stop, report::keep_reporting(self.clone(), member, sources.problems, sources.network_problems));
    }

    /// Changes after each round of measurements.
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn is_machine_due(&self, round: Round) -> bool {
        round == Round::All || !self.meters().machine.has_usage()
    }

    fn due_tasks(&self, round: Round) -> Vec<Target> {
        let mut targets = self.targets();
        let meters = self.meters();
        targets.retain(|task| round == Round::All || !meters.tasks.get(&task.key).is_some_and(Meter::has_usage));
        targets
    }

    fn due_sandboxes(&self, round: Round) -> Vec<TaskKey> {
        let keys = self.targets().into_iter().map(|task| task.key);
        let meters = self.meters();
        keys.filter(|key| round == Round::All || !meters.sandboxes.contains_key(key)).collect()
    }

    fn due_executors(&self, round: Round) -> Vec<(ExecutorKey, u32)> {
        let mut all: Vec<_> = self.model.read().executors.iter().map(|(key, view)| (key.clone(), view.pid)).collect();
        let meters = self.meters();
        all.retain(|(key, pid)| {
            *pid != 0 && (round == Round::All || !meters.executors.get(key).is_some_and(Meter::has_usage))
        });
        all
    }

    fn targets(&self) -> Vec<Target> {
        let data = self.model.read();
        let running = data.tasks.iter().filter(|(_, task)| is_running(task));
        let targets = running.filter_map(|(key, task)| {
            // The processes of a framework's own executor are measured together with it.
            let status = task.latest.container.as_ref();
            let status = status.filter(|status| task.executor.is_built_in() || !status.container_id.is_empty())?;
            Some(Target { key: key.clone(), pid: status.pid, container: status.container_id.clone() })
        });
        targets.collect()
    }

    fn note_machine(&self, sample: Sample, at: Instant) {
        let mut meters = self.meters();
        meters.has_news |= meters.machine.note(sample, at);
    }

    fn note_task(&self, key: TaskKey, sample: Sample, at: Instant) {
        let mut meters = self.meters();
        meters.has_news |= meters.tasks.entry(key).or_default().note(sample, at);
    }

    fn note_executor(&self, key: ExecutorKey, sample: Sample, at: Instant) {
        let mut meters = self.meters();
        meters.has_news |= meters.executors.entry(key).or_default().note(sample, at);
    }

    fn note_sandboxes(&self, sizes: Vec<(TaskKey, u64)>) {
        self.meters().sandboxes.extend(sizes);
    }

    /// The model is always locked before the meters.
    fn forget_ended(&self) {
        let data = self.model.read();
        let mut meters = self.meters();
        let runs = |key: &TaskKey| data.tasks.get(key).is_some_and(|task| is_running(task));
        meters.tasks.retain(|key, _| runs(key));
        meters.sandboxes.retain(|key, _| runs(key));
        meters.executors.retain(|key, _| data.executors.contains_key(key));
    }

    /// Has the values of a regular round reported at once, because autoscaling waits for them.
    fn end_round(&self, round: Round, has_tasks: bool) {
        if round == Round::All && has_tasks {
            self.news.notify_one();
        }
    }

    fn publish(&self) {
        self.changes.send_modify(|version| *version += 1);
        if std::mem::take(&mut self.meters().has_news) {
            self.news.notify_one();
        }
    }

    fn meters(&self) -> MutexGuard<'_, Meters> {
        self.meters.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_running(task: &TaskView) -> bool {
    matches!(task.latest.state, TaskState::Running | TaskState::Killing)
}

fn spawn(stop: &CancellationToken, work: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(stop.clone().run_until_cancelled_owned(work));
}
