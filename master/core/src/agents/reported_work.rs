//! Compares the tasks and executors that a registering agent reports with the master's records.

use crate::{LinkId, Master, state::accounting::Charges, tasks::Task};
use proto_types::{
    AgentId, FrameworkId, TaskKey, TaskState, TaskStatus,
    link::{AgentExecutor, AgentTask, ToAgent},
    status::{Reason, Source},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Collects the changes that result from the tasks which a registering agent reports. An agent may have many tasks, so
/// the master applies all changes together after the last task.
#[derive(Debug, Default)]
struct RegisteredTasks {
    /// The tasks that this master did not know.
    new: BTreeSet<TaskKey>,
    charges: Charges,
    /// The frameworks that have new updates.
    to_notify: BTreeSet<FrameworkId>,
}

impl Master {
    /// Records which frameworks have tasks or executors on the agent. If such a framework was removed, this tells the
    /// agent to shut the framework down.
    pub(super) fn record_reported_frameworks(
        &mut self,
        id: &AgentId,
        link: LinkId,
        executors: &[AgentExecutor],
        tasks: &[AgentTask],
    ) {
        let of_tasks = tasks.iter().map(|task| &task.key.framework);
        let of_executors = executors.iter().map(|executor| &executor.framework);
        let met: BTreeSet<&FrameworkId> = of_tasks.chain(of_executors).collect();
        for framework in met {
            if self.is_removed_framework(framework) {
                self.out.send_agent(self.last_removal, link, ToAgent::ShutdownFramework(framework.clone()));
            } else if let Some(known) = self.frameworks.change_on(framework, id) {
                known.agents.insert(id.clone());
                self.send_registration_notice(framework, id);
            }
        }
    }

    /// Replaces the master's list of the agent's custom executors with the list that the agent reports. The list
    /// includes executors of removed frameworks, because those executors use resources until they end.
    pub(super) fn record_reported_executors(&mut self, id: &AgentId, held: Vec<AgentExecutor>) {
        let custom = held.into_iter().filter(|executor| !executor.info.id.is_built_in());
        let executors: BTreeMap<_, _> =
            custom.map(|executor| ((executor.framework.clone(), executor.info.id.clone()), executor)).collect();
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "an agent is admitted before its executors are recorded");
            return;
        };
        let old = std::mem::take(&mut agent.executors);
        for executor in old.values() {
            self.discharge(id, &executor.framework, &executor.role, &executor.info.resources);
        }
        for executor in executors.values() {
            self.charge(id, &executor.framework, &executor.role, &executor.info.resources);
        }
        if let Some(agent) = self.agents.change(id) {
            agent.executors = executors;
        }
    }

    /// Reconciles the master's tasks with the tasks that the agent reports. The agent's report wins, so a task that the
    /// agent does not report has ended.
    pub(super) fn reconcile_reported_tasks(&mut self, id: &AgentId, held: Vec<AgentTask>, was_unreachable: bool) {
        let mut missing = self.agents.get(id).map(|agent| agent.tasks.clone()).unwrap_or_default();
        let mut done = Vec::new();
        let mut taken = RegisteredTasks::default();
        self.release_orphans(id);
        for mut task in held {
            if let Some(info) = &mut task.info {
                self.shared_resources.share(info);
            }
            let known = missing.remove(&task.key);
            if !known && self.is_removed_framework(&task.key.framework) {
                done.extend(task.unacknowledged.iter().map(|status| (task.key.clone(), status.sequence)));
                self.charge_orphan(id, &task);
                continue;
            }
            self.record_reported_task(id, task, was_unreachable, &mut taken);
        }
        self.acknowledge_to_agent(id, done);
        if let Some(agent) = self.agents.change(id) {
            agent.tasks.append(&mut taken.new);
        }
        self.charge_tasks(id, taken.charges);
        for key in missing {
            self.on_task_missing(id, &key);
            taken.to_notify.insert(key.framework);
        }
        for framework in taken.to_notify {
            self.send_updates(&framework);
        }
    }

    fn record_reported_task(
        &mut self,
        id: &AgentId,
        mut held: AgentTask,
        was_unreachable: bool,
        taken: &mut RegisteredTasks,
    ) {
        for status in &mut held.unacknowledged {
            self.add_known_cause(id, &held.key, status);
        }
        self.add_known_cause(id, &held.key, &mut held.latest);
        let Some(framework) = self.frameworks.change(&held.key.framework) else { return };
        let completed = framework.completed_views.contains_key(&held.key.task);
        if framework.tasks.get(&held.key.task).map_or(completed, |known| known.agent != *id) {
            self.kill_orphan(id, &held);
            return;
        }
        let AgentTask { key, executor, role, info, latest, unacknowledged } = held;
        let was_left_out = framework.has_reconciled_all && !framework.tasks.contains_key(&key.task);
        let task = framework.tasks.entry(key.task.clone()).or_insert_with(|| {
            taken.new.insert(key.clone());
            let first = unacknowledged.first().map_or(latest.sequence + 1, |status| status.sequence);
            let acknowledged = first.saturating_sub(1);
            Box::new(Task {
                info,
                agent: id.clone(),
                executor,
                role,
                principal: framework.principal.clone(),
                started: latest.timestamp,
                latest: latest.clone(),
                tail: VecDeque::new(),
                sent: 0,
                acknowledged,
                received: acknowledged,
                master_sequence: 0,
                control_number: None,
                charged: false,
                lost: false,
                waits: false,
                successors: VecDeque::new(),
            })
        });
        let mut has_updates = false;
        for status in unacknowledged {
            if task.is_new(status.sequence) {
                task.push(status);
                has_updates = true;
            }
        }
        if !has_updates && task.state() == TaskState::Unreachable {
            task.latest = TaskStatus { sequence: 0, ..latest.clone() };
        }
        if task.is_active() {
            taken.charges.add(&key.framework, task);
        }
        if has_updates {
            framework.backlog.insert(key.task.clone());
            taken.to_notify.insert(key.framework.clone());
        }
        self.frameworks.touched_tasks.insert(key.clone());
        self.sync_accounts(&key);
        if (was_unreachable || was_left_out) && !has_updates && !latest.state.is_terminal() {
            let reason = if was_unreachable { Reason::AgentReregistered } else { Reason::Reconciliation };
            let status =
                TaskStatus { sequence: 0, ..latest }.because(reason, "the agent came back and the task is still there");
            self.queue_master_update(&key, status);
            taken.to_notify.insert(key.framework);
        }
    }

    /// Reports a task as DROPPED or GONE, because the task's agent has registered again and has not reported the task.
    fn on_task_missing(&mut self, id: &AgentId, key: &TaskKey) {
        let Some(task) = self.frameworks.task(key) else { return };
        if task.state().is_terminal() {
            return;
        }
        let never_reported = task.received == 0;
        let (state, reason, message) = if never_reported {
            let message = "the agent did not accept the task: it lost its connection before the task arrived, \
                or it could not write to its disk";
            (TaskState::Dropped, Reason::AgentDisconnected, message)
        } else {
            (TaskState::Gone, Reason::AgentRestarted, "the agent came back without the task")
        };
        let mut status =
            TaskStatus::new(key.task.clone(), state, Source::Master, self.now.wall).because(reason, message);
        status.agent = Some(id.clone());
        self.queue_master_update(key, status);
    }
}
