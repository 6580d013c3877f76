//! Takes status updates from agents, sends them to schedulers, and drops them when they are acknowledged.

use super::truncate;
use crate::{Body, Change, LinkId, Master, frameworks::Framework, state::accounting::Charges, tasks::Task};
use proto_types::{
    AgentId, FrameworkId, TaskId, TaskKey, TaskState, TaskStatus,
    link::ToAgent,
    reported_output::TaskOutput,
    scheduling::Event,
    status::{MASTER_SEQUENCES, Reason, Source},
    weight::{BATCH_MAX, Weigh as _},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The master omits task output from updates while a scheduler has this many unacknowledged updates. So at most 64 MiB
/// of output waits for a slow scheduler.
const IN_FLIGHT_WITH_OUTPUT_MAX: u32 = 4096;

/// The stdout and stderr that arrived with status updates, by task and sequence number. The master either forwards an
/// output at once or drops it, and never stores it.
type Outputs = BTreeMap<(TaskId, u64), TaskOutput>;

impl Master {
    pub(crate) fn on_updates(&mut self, agent: &AgentId, updates: Vec<(FrameworkId, TaskStatus)>) {
        let mut frameworks: BTreeMap<FrameworkId, Outputs> = BTreeMap::new();
        let mut to_acknowledge = Vec::new();
        for (framework, mut status) in updates {
            let key = TaskKey { framework, task: status.task.clone() };
            if status.state.is_terminal() {
                self.release_orphan(agent, &key);
            }
            let Some(task) = self.frameworks.task(&key) else {
                // No scheduler waits for this update. The framework was removed, or the task's end was already
                // acknowledged.
                to_acknowledge.push((key, status.sequence));
                continue;
            };
            if task.agent != *agent {
                // The update belongs to an older task with the same id, for which no scheduler waits.
                to_acknowledge.push((key, status.sequence));
                continue;
            }
            if !task.is_new(status.sequence) {
                // The agent has resent an update, because it has no acknowledgement yet. If the scheduler has already
                // acknowledged the update, that acknowledgement was lost on its way to the agent. So send the
                // acknowledgement again.
                if status.sequence <= task.acknowledged {
                    to_acknowledge.push((key, task.acknowledged));
                }
                continue;
            }
            let output = status.take_output().map(|output| ((key.task.clone(), status.sequence), output));
            frameworks.entry(key.framework.clone()).or_default().extend(output);
            self.add_known_cause(agent, &key, &mut status);
            self.queue_agent_update(&key, status);
            self.sync_accounts(&key);
        }
        self.acknowledge_to_agent(agent, to_acknowledge);
        for (framework, outputs) in frameworks {
            self.send_updates_with(&framework, &outputs);
        }
    }

    /// Adds the master's knowledge of why a task stops to a status from its agent. Every such status passes through
    /// here, whether it arrives as an update or with a registration.
    ///
    /// The agent usually names a reclaim or a drain itself. It does not if it has restarted since the kill, or if its
    /// version is too old. It does not name a drain either if the framework has requested the kill.
    pub(crate) fn add_known_cause(&self, agent: &AgentId, key: &TaskKey, status: &mut TaskStatus) {
        if self.planner.is_reclaimed(key) {
            status.mark_reclaimed();
        }
        self.drop_if_machine_fault(status);
        if self.agents.get(agent).is_some_and(|agent| agent.duty.drain().is_some()) {
            status.mark_drained();
        }
    }

    pub(crate) fn insert_task(&mut self, key: &TaskKey, task: Task) {
        if let Some(agent) = self.agents.change(&task.agent) {
            agent.tasks.insert(key.clone());
        }
        let has_custom_executor = !task.executor.is_built_in();
        if let Some(framework) = self.frameworks.change(&key.framework) {
            framework.tasks.insert(key.task.clone(), Box::new(task));
        }
        self.frameworks.touched_tasks.insert(key.clone());
        if has_custom_executor {
            self.track_launch(key, false);
        }
    }

    /// Queues an agent's new update for the task's scheduler.
    fn queue_agent_update(&mut self, key: &TaskKey, status: TaskStatus) {
        let Some(task) = self.frameworks.change_task(key) else {
            debug_assert!(false, "updates of unknown tasks are only acknowledged");
            return;
        };
        task.push(status);
        if let Some(framework) = self.frameworks.change_unseen(&key.framework) {
            framework.backlog.insert(key.task.clone());
        }
    }

    /// Queues an update that the master has made itself. The master resends this update until the scheduler
    /// acknowledges it, like any other update.
    pub(crate) fn queue_master_update(&mut self, key: &TaskKey, mut status: TaskStatus) {
        let Some(task) = self.frameworks.change_task(key) else { return };
        status.source = Source::Master;
        status.sequence = task.next_master_sequence(self.epoch);
        status.executor = Some(task.executor.clone());
        task.push(status);
        if let Some(framework) = self.frameworks.change(&key.framework) {
            framework.backlog.insert(key.task.clone());
        }
        self.sync_accounts(key);
    }

    /// Charges or releases the task's resources to match the task's state. If the task's framework was removed, this
    /// also acknowledges the task's updates.
    pub(crate) fn sync_accounts(&mut self, key: &TaskKey) {
        let Some(task) = self.frameworks.task(key) else { return };
        let active = task.is_active();
        let terminal = task.state().is_terminal();
        if terminal && !task.successors.is_empty() {
            if let Some(successor) = self.pass_to_successor(key) {
                self.sync_accounts(&successor);
            }
            // Now handle the ended task itself. `pass_to_successor` has emptied its list of successors, so this call
            // does not enter this branch again.
            return self.sync_accounts(key);
        }
        let charged = task.charged;
        let agent = task.agent.clone();
        let lost = task.state() == TaskState::Unreachable;
        let has_custom_executor = !task.executor.is_built_in();
        if lost != task.lost {
            self.count_lost(key, lost);
        }
        if has_custom_executor {
            self.track_launch(key, false);
        }
        if active != charged || terminal {
            self.update_charge(key, &agent, active);
            if terminal && let Some(agent) = self.agents.change(&agent) {
                agent.kills.remove(key);
            }
        }
        if terminal && let Some(info) = self.frameworks.change_task(key).and_then(|task| task.info.as_mut()) {
            truncate::description(info);
        }
        if self.frameworks.get(&key.framework).is_some_and(|framework| framework.removed) {
            self.acknowledge_all(key);
        }
    }

    /// Adds the task to the `lost_tasks` counters of its agent and framework, or subtracts it if `lost` is false. These
    /// counters are for unreachable tasks, which hold no resources but have not ended.
    fn count_lost(&mut self, key: &TaskKey, lost: bool) {
        if self.frameworks.task(key).is_none_or(|task| task.lost == lost) {
            return;
        }
        let Some(task) = self.frameworks.change_task(key) else {
            debug_assert!(false, "the task was found above");
            return;
        };
        task.lost = lost;
        let agent = task.agent.clone();
        let count = |tasks: &mut u32| if lost { *tasks += 1 } else { *tasks = tasks.saturating_sub(1) };
        if let Some(framework) = self.frameworks.change(&key.framework) {
            count(&mut framework.lost_tasks);
        }
        if let Some(agent) = self.agents.change(&agent) {
            count(&mut agent.lost_tasks);
        }
    }

    fn update_charge(&mut self, key: &TaskKey, agent: &AgentId, active: bool) {
        if !active {
            self.discharge_task(key);
        } else if let Some(task) = self.frameworks.change_task(key) {
            let mut charges = Charges::default();
            charges.add(&key.framework, task);
            self.charge_tasks(agent, charges);
        }
    }

    pub(crate) fn send_updates(&mut self, id: &FrameworkId) {
        self.send_updates_with(id, &Outputs::new());
    }

    fn send_updates_with(&mut self, id: &FrameworkId, outputs: &Outputs) {
        loop {
            let Some(framework) = self.frameworks.change_unseen(id) else { return };
            if !framework.is_connected() {
                return;
            }
            let mut agents = BTreeSet::new();
            let batch = next_batch(framework, outputs, &mut agents);
            if batch.is_empty() {
                return;
            }
            let after = agents.iter().filter_map(|agent| self.agents.get(agent)?.written).max();
            self.send_event(id, after, Event::Updates(batch));
        }
    }

    pub(crate) fn on_acknowledge(&mut self, id: &FrameworkId, acknowledgements: Vec<(TaskId, u64)>) {
        let mut by_link: BTreeMap<LinkId, Vec<(TaskKey, u64)>> = BTreeMap::new();
        for (task_id, sequence) in acknowledgements {
            let key = TaskKey { framework: id.clone(), task: task_id };
            // The task may be missing, because a scheduler can repeat an acknowledgement after the master has moved the
            // task to the completed tasks.
            let Some(task) = self.frameworks.change_task(&key) else { continue };
            let freed = u32::try_from(task.acknowledge(sequence)).unwrap_or(u32::MAX);
            let agent = task.agent.clone();
            let done = task.is_done();
            if let Some(framework) = self.frameworks.change_unseen(id) {
                framework.in_flight = framework.in_flight.saturating_sub(freed);
            }
            if sequence < MASTER_SEQUENCES
                && let Some(link) = self.agents.get(&agent).and_then(|agent| agent.link)
            {
                by_link.entry(link).or_default().push((key.clone(), sequence));
            }
            if done {
                self.complete(&key);
            }
        }
        for (link, acknowledgements) in by_link {
            self.out.send_agent(None, link, ToAgent::Acknowledge(acknowledgements));
        }
        self.send_updates(id);
    }

    pub(crate) fn acknowledge_to_agent(&mut self, agent: &AgentId, acknowledgements: Vec<(TaskKey, u64)>) {
        if acknowledgements.is_empty() {
            return;
        }
        if let Some(link) = self.agents.get(agent).and_then(|agent| agent.link) {
            // The master may be acknowledging these updates only because it has removed their framework. An agent
            // forgets acknowledged updates, and a new leader would still need them if the removal were lost. So the
            // message waits until the latest removal is stored.
            self.out.send_agent(self.last_removal, link, ToAgent::Acknowledge(acknowledgements));
        }
    }

    /// Acknowledges all updates of a task whose framework was removed, because no scheduler is left to
    /// acknowledge them.
    pub(crate) fn acknowledge_all(&mut self, key: &TaskKey) {
        let wall = self.now.wall;
        let Some(task) = self.frameworks.change_task(key) else { return };
        let agent = task.agent.clone();
        let received = task.received;
        task.acknowledge(received);
        task.acknowledge(u64::MAX);
        // The master need not wait for an unreachable task. If the task's agent returns, the master tells the agent to
        // shut the removed framework down, which kills the task. No later update changes the record, so it ends now.
        if task.state() == TaskState::Unreachable {
            let message = "its framework was removed while its agent was unreachable; the agent kills it on its return";
            let killed = TaskStatus { state: TaskState::Killed, timestamp: wall, ..task.latest.clone() };
            task.latest = killed.because(Reason::FrameworkRemoved, message);
        }
        let done = task.is_done();
        if received > 0 {
            self.acknowledge_to_agent(&agent, vec![(key.clone(), received)]);
        }
        if done {
            self.count_lost(key, false);
            self.track_launch(key, true);
            self.complete(key);
        }
    }

    /// Moves a task to its framework's list of completed tasks. Call this once the task's terminal update
    /// is acknowledged.
    fn complete(&mut self, key: &TaskKey) {
        let Some(framework) = self.frameworks.change_unseen(&key.framework) else {
            debug_assert!(false, "the callers have just found the task in its framework");
            return;
        };
        let Some(mut task) = framework.tasks.remove(&key.task) else {
            debug_assert!(false, "the callers have just found the task");
            return;
        };
        truncate::status(&mut task.latest);
        framework.backlog.remove(&key.task);
        if let Some(agent) = self.agents.change_unseen(&task.agent) {
            agent.tasks.remove(key);
            agent.kills.remove(key);
        }
        if self.agents.draining.contains(&task.agent) {
            // The agent's drain may have waited for this acknowledgement.
            self.agents.touched.insert(task.agent.clone());
        }
        framework.completed.push_back(key.task.clone());
        let hostname = self.agents.get(&task.agent).map_or("", |agent| &agent.info.hostname);
        let view = Arc::new(task.view(hostname));
        framework.completed_views.insert(key.task.clone(), Arc::clone(&view));
        let mut forgotten = None;
        if framework.completed.len() > self.config.completed_tasks_max {
            forgotten = framework.completed.pop_front();
        }
        if let Some(id) = &forgotten {
            framework.completed_views.remove(id);
        }
        let empty_and_dead = framework.removed && framework.tasks.is_empty();
        self.out.push(None, Body::Changed(Change::Task(key.clone(), view)));
        if let Some(task) = forgotten {
            let key = TaskKey { framework: key.framework.clone(), task };
            self.out.push(None, Body::Changed(Change::TaskForgotten(key)));
        }
        if empty_and_dead {
            self.archive_framework(&key.framework.clone());
        }
    }
}

/// Takes the next batch of updates to send to the framework's scheduler.
///
/// The scheduler's credit is the number of unacknowledged updates that it accepts at a time. The batch ends when that
/// number is reached, or when the batch fills a message.
fn next_batch(framework: &mut Framework, outputs: &Outputs, agents: &mut BTreeSet<AgentId>) -> Vec<TaskStatus> {
    let mut batch = Vec::new();
    let mut weight = 0;
    let credit = framework.wants.credit.updates;
    while weight < BATCH_MAX && framework.in_flight < credit {
        let Some(task_id) = framework.backlog.first() else { break };
        if let Some(task) = framework.tasks.get_mut(task_id)
            && let Some(status) = task.tail.get(task.sent)
        {
            let mut status = status.clone();
            if framework.in_flight < IN_FLIGHT_WITH_OUTPUT_MAX
                && let Some(output) = outputs.get(&(task_id.clone(), status.sequence))
            {
                status.set_output(output);
            }
            weight += status.weight();
            batch.push(status);
            agents.insert(task.agent.clone());
            task.sent += 1;
            framework.in_flight += 1;
            if task.sent < task.tail.len() {
                continue;
            }
        }
        framework.backlog.pop_first();
    }
    batch
}
