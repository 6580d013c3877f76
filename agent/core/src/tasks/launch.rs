//! Checks launches against the free resources, writes the launches to the journal, and sends the tasks to their
//! executor.

use crate::{
    Agent, ConnectionId,
    executors::{Executor, built_in},
    frameworks::FrameworkState,
    journal::fact::{Fact, LaunchRecord},
    message_size,
    sabotage::Switch,
    tasks::{Delivery, Task},
};
use proto_types::{
    ExecutorId, FrameworkId, Resources, Role, TaskId, TaskInfo, TaskKey, TaskState, TaskStatus,
    capabilities::Capabilities,
    executor_messages::{TaskLaunch, ToExecutor},
    link::{AgentLaunch, FromAgent},
    status::{Reason, Source},
    task::ExecutorInfo,
    weight::{BATCH_MAX, batches_by},
};
use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

struct Refusal {
    state: TaskState,
    reason: Reason,
    message: String,
}

impl Agent {
    pub(crate) fn launch(&mut self, launch: AgentLaunch) {
        let Some(AgentLaunch { framework, user, role, launch }) = self.hold_for_next_executor(launch) else { return };
        let executor = launch.executor.unwrap_or_else(built_in);
        let total = launch.tasks.len();
        let new = self.filter_new_tasks(&framework, &executor.id, &role, launch.tasks);
        let verdict = self.admit_executor(&framework, &executor);
        let mut accepted = match verdict {
            Err(refusal) => self.refuse(&framework, &executor.id, &role, new, &refusal),
            Ok(()) if launch.group && new.len() < total => {
                let refusal = Refusal {
                    state: TaskState::Dropped,
                    reason: Reason::TaskGroupInvalid,
                    message: "another task of the group has an id that was used before".to_owned(),
                };
                self.refuse(&framework, &executor.id, &role, new, &refusal)
            }
            Ok(()) => {
                let whole = self.refuse_fractional_gpus(&framework, &executor.id, &role, new, launch.group);
                self.keep_fitting_tasks(&framework, &executor, &role, whole, launch.group)
            }
        };
        if accepted.is_empty() {
            self.refuse_executor(&framework, &executor.id);
            self.frameworks.remove_if_empty(&framework);
            return;
        }
        let id = executor.id.clone();
        self.ensure_executor(&framework, executor, &role, user.as_ref());
        self.assign_cores(&mut accepted);
        let gpus = self.assign_gpus_to_all(&accepted);
        let record = LaunchRecord { framework, executor: id, tasks: accepted, group: launch.group, role, user, gpus };
        self.record_launch(record);
    }

    /// Returns the tasks whose ids are new on this agent. A task that the agent already has is skipped silently. A task
    /// that reuses the id of an ended and forgotten task is refused.
    fn filter_new_tasks(
        &mut self,
        framework: &FrameworkId,
        executor: &ExecutorId,
        role: &Role,
        tasks: Vec<Arc<TaskInfo>>,
    ) -> Vec<Arc<TaskInfo>> {
        let mut new: BTreeMap<TaskId, usize> = BTreeMap::new();
        let mut kept: Vec<Arc<TaskInfo>> = Vec::new();
        let mut used = Vec::new();
        for task in tasks {
            let key = TaskKey { framework: framework.clone(), task: task.id.clone() };
            if self.frameworks.task(&key).is_some_and(|held| !(held.is_over() && self.breaks(Switch::StartTwice))) {
                continue;
            }
            if self.forgotten.contains(&key) && !self.breaks(Switch::StartTwice) {
                used.push(task);
                continue;
            }
            if new.insert(task.id.clone(), kept.len()).is_none() {
                kept.push(task);
            }
        }
        let refusal = Refusal {
            state: TaskState::Dropped,
            reason: Reason::TaskInvalid,
            message: "a task with this id ran here before; give every task a new id".to_owned(),
        };
        self.refuse(framework, executor, role, used, &refusal);
        kept
    }

    fn admit_executor(&self, framework: &FrameworkId, executor: &ExecutorInfo) -> Result<(), Refusal> {
        let dropped =
            |reason, message: &str| Err(Refusal { state: TaskState::Dropped, reason, message: message.to_owned() });
        if self.is_stopping {
            return dropped(Reason::AgentDisconnected, "the agent is stopping");
        }
        if let Some(fault) = &self.conditions.unwritable {
            // The launch cannot be journalled, so the agent would not know the task after a restart.
            return dropped(Reason::AgentDisconnected, &fault.message);
        }
        let Some(known) = self.frameworks.by_id.get(framework) else { return Ok(()) };
        if known.state != FrameworkState::Active {
            return dropped(Reason::FrameworkRemoved, "the framework is being shut down on this agent");
        }
        match known.executors.get(&executor.id) {
            Some(present) if present.info != *executor => Err(Refusal {
                state: TaskState::Error,
                reason: Reason::TaskInvalid,
                message: format!("executor {} already runs here with a different definition", executor.id),
            }),
            _ => Ok(()),
        }
    }

    /// Returns the tasks that fit into the free resources, and drops the others. A group fits as a whole or not at all.
    fn keep_fitting_tasks(
        &mut self,
        framework: &FrameworkId,
        executor: &ExecutorInfo,
        role: &Role,
        tasks: Vec<Arc<TaskInfo>>,
        group: bool,
    ) -> Vec<Arc<TaskInfo>> {
        if self.breaks(Switch::SkipResourceCheck) {
            return tasks;
        }
        let mut free = self.info.resources.minus(&self.frameworks.used);
        let present = self.frameworks.executor(framework, &executor.id).is_some();
        let mut executor_needs = if present { Resources::default() } else { executor.resources.as_registered() };
        // A new executor gets its GPUs before its tasks do.
        let mut free_gpus = None;
        self.assign_free(&executor_needs, &mut free_gpus);
        let mut accepted = Vec::with_capacity(tasks.len());
        let parts: Vec<Vec<Arc<TaskInfo>>> =
            if group { vec![tasks] } else { tasks.into_iter().map(|task| vec![task]).collect() };
        for part in parts {
            let mut needed = executor_needs.clone();
            for task in &part {
                needed.add(&task.resources.as_registered());
            }
            let conflict = part
                .iter()
                .find_map(|task| self.volume_conflict(task).or_else(|| self.take_pinned(task, &mut free_gpus).err()));
            let verdict = match conflict {
                Some(conflict) => Err(conflict),
                None => free.subtract(&needed).map_err(|insufficient| {
                    let used = &self.frameworks.used;
                    let used = if used.is_empty() { "nothing".to_owned() } else { used.to_string() };
                    format!(
                        "the agent has too few free resources: {insufficient} (the launch needs {needed} in total; \
                         the agent has {}; in use: {used})",
                        self.info.resources
                    )
                }),
            };
            match verdict {
                Ok(()) => {
                    executor_needs = Resources::default();
                    accepted.extend(part);
                }
                Err(message) => {
                    let refusal = Refusal { state: TaskState::Dropped, reason: Reason::ResourcesUnknown, message };
                    self.refuse(framework, &executor.id, role, part, &refusal);
                }
            }
        }
        accepted
    }

    /// Refuses tasks that request a fraction of a GPU, and returns the other tasks. The agent has to check this,
    /// because masters of Proffer's first release accept such tasks.
    fn refuse_fractional_gpus(
        &mut self,
        framework: &FrameworkId,
        executor: &ExecutorId,
        role: &Role,
        tasks: Vec<Arc<TaskInfo>>,
        group: bool,
    ) -> Vec<Arc<TaskInfo>> {
        let Some(amount) = tasks.iter().find_map(|task| task.resources.gpus().err()) else { return tasks };
        let is_whole = |task: &Arc<TaskInfo>| !group && task.resources.gpus().is_ok();
        let (whole, others) = tasks.into_iter().partition(is_whole);
        let refusal = Refusal {
            state: TaskState::Error,
            reason: Reason::TaskInvalid,
            message: format!("gpus must be a whole number, not {amount}"),
        };
        self.refuse(framework, executor, role, others, &refusal);
        whole
    }

    /// Reports the tasks as not started. Returns an empty list, which callers use as the accepted tasks.
    fn refuse(
        &mut self,
        framework: &FrameworkId,
        executor: &ExecutorId,
        role: &Role,
        tasks: Vec<Arc<TaskInfo>>,
        refusal: &Refusal,
    ) -> Vec<Arc<TaskInfo>> {
        for task in tasks {
            let key = TaskKey { framework: framework.clone(), task: task.id.clone() };
            self.report_not_launched(&key, executor, role, refusal.state, refusal.reason, &refusal.message);
        }
        Vec::new()
    }

    /// Handles a launch whose tasks were all refused. If the launch would have started a custom executor, this tells
    /// the master that the executor has exited. The master needs that message to free the executor's resources, which
    /// it has counted as used since it sent the launch.
    fn refuse_executor(&mut self, framework: &FrameworkId, executor: &ExecutorId) {
        if !executor.is_built_in() && self.frameworks.executor(framework, executor).is_none() {
            let message = "none of its tasks was accepted".to_owned();
            let framework = framework.clone();
            let executor = executor.clone();
            self.send_to_master(None, FromAgent::ExecutorExited { framework, executor, message });
        }
    }

    /// Sends a terminal status update for a task that this agent never started. The agent keeps a record of the task
    /// until the update is acknowledged.
    pub(crate) fn report_not_launched(
        &mut self,
        key: &TaskKey,
        executor: &ExecutorId,
        role: &Role,
        state: TaskState,
        reason: Reason,
        message: &str,
    ) {
        let staging = TaskStatus::new(key.task.clone(), TaskState::Staging, Source::Agent, self.now.wall);
        self.frameworks.insert_task(key, Task::new(executor.clone(), role.clone(), staging));
        let fault = self.conditions.unwritable.clone().filter(|_| state == TaskState::Dropped);
        self.make_update_with(key, (state, reason, message), fault.as_ref());
    }

    fn record_launch(&mut self, record: LaunchRecord) {
        let LaunchRecord { framework, executor, tasks, group, role, user, mut gpus } = record.clone();
        let written = self.append(Fact::TaskLaunched(Box::new(record)));
        let group = group.then(|| self.frameworks.new_group());
        let mut keys = Vec::with_capacity(tasks.len());
        for info in tasks {
            self.places.on_launched(&framework, &role, &info, self.now.monotonic);
            let key = TaskKey { framework: framework.clone(), task: info.id.clone() };
            let staging = TaskStatus::new(info.id.clone(), TaskState::Staging, Source::Agent, self.now.wall);
            let mut task = Task::new(executor.clone(), role.clone(), staging);
            task.gpus = gpus.remove(&info.id).unwrap_or_default();
            task.info = Some(info);
            task.group = group;
            task.user = user.clone();
            task.written = written;
            self.frameworks.insert_task(&key, task);
            keys.push(key);
        }
        if let Some(connection) = self.frameworks.executor(&framework, &executor).and_then(Executor::connection) {
            self.stop_idling(&framework, &executor);
            self.deliver(connection, keys);
        }
    }

    /// Returns the task's built-in executor if that executor is of an older release and lacks a capability of this
    /// release. Such an executor would silently ignore the newer features of the task.
    fn outdated_executor_of(&self, key: &TaskKey) -> Option<(FrameworkId, ExecutorId)> {
        let task = self.frameworks.task(key)?;
        let executor = self.frameworks.executor(&key.framework, &task.executor)?;
        let is_current = Capabilities::EXECUTOR.iter().all(|capability| executor.capabilities.contains(capability));
        (executor.is_built_in() && !is_current).then(|| (key.framework.clone(), task.executor.clone()))
    }

    /// Sends tasks to their executor. Each task group gets a message of its own.
    pub(crate) fn deliver(&mut self, connection: ConnectionId, keys: Vec<TaskKey>) {
        if let Some((framework, executor)) = keys.iter().find_map(|key| self.outdated_executor_of(key)) {
            // Kill the outdated executor. Its replacement first adopts the running tasks, and then gets the tasks in
            // `keys`.
            return self.kill_executor(&framework, &executor, None);
        }
        let mut parts: BTreeMap<Option<crate::tasks::GroupId>, (Option<crate::LogIndex>, Vec<TaskLaunch>)> =
            BTreeMap::new();
        let adopting = !self.breaks(Switch::RestartInsteadOfAdopt);
        for key in keys {
            let Some(task) = self.frameworks.change_task(&key) else { continue };
            let Some(info) = task.info.clone() else { continue };
            let adopt = task.delivery == Delivery::Orphaned && adopting;
            if task.delivery == Delivery::Queued {
                task.delivery = Delivery::Sent;
            }
            let group = task.group;
            let written = task.written;
            let user = task.user.clone();
            let gpus = task.gpus.clone();
            let (last_written, launches) = parts.entry(group).or_default();
            *last_written = (*last_written).max(written);
            let task = self.with_gpu_variables(info, &gpus);
            launches.push(TaskLaunch { task, sandbox: PathBuf::new(), user, adopt, gpus });
        }
        for (group, (written, tasks)) in parts {
            if group.is_some() {
                // The agent never splits a task group. The group fits into one message, because it arrived in one
                // message.
                self.send_to_executor(written, connection, ToExecutor::Launch { tasks, group: true });
                continue;
            }
            for batch in batches_by(tasks, BATCH_MAX, message_size::launch_weight) {
                self.send_to_executor(written, connection, ToExecutor::Launch { tasks: batch, group: false });
            }
        }
    }
}
