//! Rebuilds the agent's state from the journal after a restart.

use super::fact::{ExecutorStart, Fact, LaunchRecord, UpdateRecord};
use crate::{
    Agent, Body, Config, Effect,
    effect_queue::EffectQueue,
    executors::{Executor, Phase},
    frameworks::{FrameworkState, Frameworks},
    tasks::{Delivery, Task, forgotten::Forgotten, places::Places, successors::Chains},
    timers::Timers,
};
use proto_types::{
    Epoch, ExecutorId, FrameworkId, Now, TaskKey, TaskState, TaskStatus,
    status::{Reason, Source},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// How many sequence numbers of a task the agent skips if the journal may have lost some of the task's updates.
///
/// A crash of the machine can lose non-terminal updates, because the agent does not sync them. A damaged file can lack
/// any update. The master may already have received the lost updates. If the agent used their numbers again, the master
/// would discard the new updates as duplicates. The agent assumes that no task has lost more updates than this number.
pub(crate) const UPDATES_LOST_MAX: u64 = 1_000_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recovered {
    pub facts: Vec<Fact>,
    /// Whether the machine has rebooted since the journal was written. If so, no task or executor has survived.
    pub rebooted: bool,
    /// Whether the journal may have lost records that masters or executors already know of.
    pub incomplete: bool,
}

impl Agent {
    #[must_use]
    pub fn recover(config: Config, recovered: Recovered, now: Now) -> (Self, Vec<Effect>) {
        let info = Arc::new(config.info.clone());
        let mut agent = Self {
            config,
            info,
            now,
            id: None,
            cluster: None,
            epoch: Epoch::default(),
            link: None,
            frameworks: Frameworks::default(),
            connections: BTreeMap::new(),
            forgotten: Forgotten::default(),
            chains: Chains::default(),
            places: Places::default(),
            wiping: BTreeSet::new(),
            in_transfer: BTreeSet::new(),
            timers: Timers::default(),
            effect_queue: EffectQueue::default(),
            starts: 0,
            is_stopping: false,
            shrunk: false,
            last_ping: 0,
            conditions: Default::default(),
            was_refused_as_copy: false,
            view_changed: true,
        };
        for fact in recovered.facts {
            agent.replay(fact);
        }
        agent.assign_missing_gpus();
        agent.shrunk = !agent.info.resources.contains(&agent.frameworks.used);
        if recovered.rebooted || recovered.incomplete {
            agent.allow_for_lost_updates();
        }
        agent.resume(recovered.rebooted);
        agent.frameworks.unmark_removed();
        agent.publish();
        let effects = std::mem::take(&mut agent.effect_queue.effects);
        (agent, effects)
    }

    fn replay(&mut self, fact: Fact) {
        match fact {
            Fact::Identified { agent, cluster } => {
                self.id = Some(agent);
                self.cluster = Some(cluster);
            }
            Fact::Abandoned => {
                self.id = None;
                for framework in self.frameworks.by_id.values_mut() {
                    framework.state = FrameworkState::Abandoned;
                }
            }
            Fact::EpochSeen(epoch) => self.epoch = self.epoch.max(epoch),
            Fact::ExecutorStarting(start) => self.replay_start(*start),
            Fact::ExecutorEnded { framework, executor } => {
                self.frameworks.remove_executor(&framework, &executor);
                self.frameworks.remove_if_empty(&framework);
            }
            Fact::TaskLaunched(launch) => self.replay_launch(*launch),
            Fact::UpdateMade(update) => self.replay_update(*update),
            Fact::UpdateAcknowledged { key, sequence } => {
                self.apply_acknowledgement(&key, sequence);
                self.frameworks.remove_if_empty(&key.framework);
            }
            Fact::FrameworkShutDown(framework) => {
                if let Some(known) = self.frameworks.by_id.get_mut(&framework) {
                    known.state = known.state.max(FrameworkState::ShutDown);
                }
            }
            Fact::TasksForgotten { framework, tasks } => {
                for task in tasks {
                    let key = TaskKey { framework: framework.clone(), task };
                    self.forgotten.insert(key, self.config.finished_max);
                }
            }
        }
    }

    fn replay_start(&mut self, start: ExecutorStart) {
        let framework = start.framework.clone();
        let id = start.info.id.clone();
        self.orphan_tasks(&framework, &id);
        match self.frameworks.change_executor(&framework, &id) {
            Some(executor) => executor.token = start.token,
            None => self.frameworks.insert_executor(&framework, Executor::new(start, Phase::Disconnected)),
        }
    }

    fn replay_launch(&mut self, mut launch: LaunchRecord) {
        let group = launch.group.then(|| self.frameworks.new_group());
        for info in launch.tasks {
            let key = TaskKey { framework: launch.framework.clone(), task: info.id.clone() };
            if self.frameworks.task(&key).is_some() {
                continue;
            }
            let staging = TaskStatus::new(info.id.clone(), TaskState::Staging, Source::Agent, self.now.wall);
            let mut task = Task::new(launch.executor.clone(), launch.role.clone(), staging);
            task.gpus = launch.gpus.remove(&info.id).unwrap_or_default();
            task.info = Some(info);
            task.group = group;
            task.user = launch.user.clone();
            task.delivery = Delivery::Sent;
            self.frameworks.insert_task(&key, task);
        }
    }

    fn replay_update(&mut self, update: UpdateRecord) {
        let UpdateRecord { framework, status, number, role } = update;
        let key = TaskKey { framework, task: status.task.clone() };
        if self.frameworks.task(&key).is_none() {
            let executor = status.executor.clone().unwrap_or_else(ExecutorId::built_in);
            let staging = TaskStatus::new(key.task.clone(), TaskState::Staging, Source::Agent, self.now.wall);
            self.frameworks.insert_task(&key, Task::new(executor, role, staging));
        }
        if self.frameworks.task(&key).is_some_and(|task| status.sequence > task.sequence) {
            self.apply_update(&key, number, status, None);
        }
    }

    fn allow_for_lost_updates(&mut self) {
        for key in self.frameworks.select(|task| !task.is_over()) {
            if let Some(task) = self.frameworks.change_task(&key) {
                // Skip the sequence numbers that lost updates may have used. Adding a constant is not enough: an
                // earlier run of the agent may have added it too, and the journal may have lost the updates of that
                // run. So the number also rises to the wall clock in milliseconds, which is normally higher than the
                // numbers of that run.
                task.sequence = (task.sequence + UPDATES_LOST_MAX).max(self.now.wall.0);
                // One of the lost updates may have told the scheduler that the task will never start. So the task must
                // not start now. `Orphaned` only lets the executor adopt the task if the task already runs.
                task.delivery = Delivery::Orphaned;
            }
        }
    }

    /// Continues the work of the agent's previous process. The agent waits for the executors that may have survived the
    /// restart, and fails the tasks that cannot have survived.
    fn resume(&mut self, rebooted: bool) {
        for key in self.frameworks.select(|task| !task.unacknowledged.is_empty()) {
            self.schedule_retry(&key, true);
        }
        for (framework, id) in self.frameworks.all_executors() {
            if rebooted {
                let why = "the agent's machine was restarted".to_owned();
                self.end_with_tasks(&framework, &id, Some((Reason::AgentRestarted, why.clone())), &why);
                continue;
            }
            self.set_phase(&framework, &id, Phase::Disconnected, Some(self.config.reconnect_timeout));
            let Some(executor) = self.frameworks.executor(&framework, &id) else {
                debug_assert!(false, "only a reboot removes executors in this loop");
                continue;
            };
            let token = executor.token.clone();
            self.effect_queue.push(None, Body::WatchExecutor { framework, executor: id, token });
        }
        for key in self.frameworks.select(|task| !task.is_over()) {
            let Some(task) = self.frameworks.task(&key) else {
                debug_assert!(false, "failing one task removes no other task");
                continue;
            };
            if self.frameworks.executor(&key.framework, &task.executor).is_none() {
                let why = "the executor ended";
                self.make_update(&key, TaskState::Failed, Reason::ExecutorTerminated, why);
            }
        }
        let frameworks: Vec<FrameworkId> = self.frameworks.by_id.keys().cloned().collect();
        for framework in frameworks {
            self.resume_shutdown(&framework);
        }
    }
}
