//! Tasks as processes: how they start, end and are reported.

use super::{
    End, ExecutorEvent, Held, ProcessId, Run,
    jobs::{JobEvent, Supervisor},
    plan_of,
};
use crate::{
    checker::invariants::Invariant,
    kernel::{Event, hosts::AgentIndex},
    world::World,
};
use proto_types::{
    AgentCondition, ConditionKind, KillPolicy, TaskId, TaskKey, TaskState, TaskStatus, VolumeInfo,
    executor_messages::{FromExecutor, NumberedStatus, TaskLaunch},
    status::{Reason, Source},
};

impl World {
    pub(super) fn launch_task(&mut self, index: AgentIndex, id: ProcessId, launch: TaskLaunch, group: Option<u64>) {
        let now_ms = self.kernel.now.now(0).wall.0;
        let machine = self.machine(index);
        let Some(process) = machine.processes.get_mut(&id) else { return };
        let key = TaskKey { framework: process.framework.clone(), task: launch.task.id.clone() };
        if process.tasks.contains_key(&key.task) || process.ending {
            return;
        }
        let held =
            Held { number: 0, group, policy: launch.task.kill_policy, asked: None, is_in_epilog: false, over: false };
        process.tasks.insert(key.task.clone(), held);
        if process.node.is_some() {
            return self.launch_claim(index, id, &key, &launch.task);
        }
        if launch.adopt {
            match machine.runs.get(&key).map(|run| run.over) {
                Some(None) => self.report(index, id, &key.task, TaskState::Running, None),
                Some(Some(end)) => self.report_end(index, id, &key.task, end),
                None => {
                    let reason =
                        Some((Reason::ExecutorTerminated, "an earlier executor had it and left nothing of it"));
                    self.report(index, id, &key.task, TaskState::Failed, reason);
                }
            }
            return;
        }
        if machine.fails_launches {
            self.checker.evidence.failed_launches += 1;
            let reason = Some((Reason::ContainerLaunchFailed, "the machine fails every launch"));
            return self.report(index, id, &key.task, TaskState::Failed, reason);
        }
        machine.volumes.extend(VolumeInfo::of_task(&launch.task).map(|volume| (volume.id.clone(), volume)));
        machine.started += 1;
        let number = machine.started;
        let plan = plan_of(&launch.task);
        let code = plan.map_or(0, |(_, code)| code);
        let supervisor = Supervisor::of(&launch.task, now_ms);
        let is_supervised = supervisor.is_some();
        machine.runs.insert(key.clone(), Run { number, code, over: None, is_too_long: false, supervisor });
        self.checker.task_started(index, &key, &self.agents[index.0 as usize].info);
        self.kernel.note(format_args!("{index} runs {key}"));
        self.report(index, id, &key.task, TaskState::Starting, None);
        self.report(index, id, &key.task, TaskState::Running, None);
        if let Some(limit) = launch.task.max_completion_time.filter(|_| launch.task.job_id().is_some()) {
            self.kernel.after(limit, Event::Job(index, key.clone(), JobEvent::TimeLimit));
        }
        match plan {
            Some((length, _)) if is_supervised => {
                self.kernel.after(length, Event::Job(index, key, JobEvent::ScriptExits));
            }
            Some((length, _)) => self.kernel.after(length, Event::TaskEnds(index, key, number)),
            None => {}
        }
    }

    /// A task's process exits earlier than planned.
    pub(crate) fn exit_task(&mut self, index: AgentIndex, key: &TaskKey) {
        let Some(number) = self.machine(index).runs.get(key).map(|run| run.number) else { return };
        self.on_task_ends(index, key, number);
    }

    /// A task's process ends by itself.
    pub(crate) fn on_task_ends(&mut self, index: AgentIndex, key: &TaskKey, number: u64) {
        let machine = self.machine(index);
        let Some(run) = machine.runs.get(key).filter(|run| run.number == number && run.over.is_none()) else { return };
        let code = run.code;
        let holder = machine.holder_of(key);
        let end = self.end_of_exit(index, key, code);
        self.end_run(index, key, end);
        if let Some(id) = holder {
            self.report_end(index, id, &key.task, end);
        }
    }

    pub(super) fn end_run(&mut self, index: AgentIndex, key: &TaskKey, end: End) {
        let Some(run) = self.machine(index).runs.get_mut(key) else { return };
        if run.over.is_none() {
            run.over = Some(end);
            let is_supervised = run.supervisor.is_some();
            self.kernel.note(format_args!("{index} ends {key}: {end:?}"));
            self.checker.task_ended(index, key, end);
            if is_supervised {
                self.break_step(key);
            }
        }
    }

    /// An agent tells an executor to kill a task.
    pub(super) fn check_kill(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId) {
        let Some(process) = self.machine(index).processes.get(&id) else { return };
        let key = TaskKey { framework: process.framework.clone(), task: task.clone() };
        let owner = self.checker.evidence.frameworks.get(&key.framework);
        let is_durable = owner.is_some_and(|owner| self.framework(*owner).behaviour.is_durable());
        let is_wanted = self.checker.evidence.tasks.get(&key).is_some_and(|record| record.runs() && !record.killed);
        let is_reclaimable = self.settings.guarantee_of_services().is_some() && !self.checker.apps.can_serve(task);
        if is_durable && is_wanted && !is_reclaimable && self.settings.loses_no_tasks() {
            self.checker.violate(Invariant::DrainsLeaveTasksToTheirFrameworks, format!("{index} kills {key}"));
        }
    }

    pub(super) fn kill_task(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId, policy: KillPolicy) {
        let quick = self.executor_delay();
        let held = self.machine(index).processes.get(&id).and_then(|process| process.tasks.get(task));
        if policy.drain.is_none() && held.is_some_and(|held| held.asked.is_some()) {
            // It is being killed already, and nobody leaves it less time.
            return;
        }
        let policy = policy.or(held.map(|held| held.policy).unwrap_or_default());
        let drain = policy.drain.unwrap_or_default();
        let grace = policy.grace.unwrap_or(self.settings.agent.kill_grace);
        let polite = self.kernel.rngs.tasks.between(quick, grace);
        let asked = self.kernel.now + drain;
        let Some(process) = self.machine(index).processes.get_mut(&id) else { return };
        let later = |held: &Held| held.asked.is_none_or(|before| asked < before);
        let Some(held) = process.tasks.get_mut(task).filter(|held| !held.over && !held.is_in_epilog && later(held))
        else {
            return;
        };
        if held.asked.replace(asked).is_none() {
            self.report(index, id, task, TaskState::Killing, None);
        }
        self.kernel.after(drain + polite.min(grace), Event::Executor(index, id, ExecutorEvent::Killed(task.clone())));
    }

    pub(super) fn executor_killed(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId) {
        let Some(process) = self.machine(index).processes.get(&id) else { return };
        if process.tasks.get(task).is_none_or(|held| held.over || held.is_in_epilog) {
            return;
        }
        let key = TaskKey { framework: process.framework.clone(), task: task.clone() };
        let is_too_long = self.machine(index).runs.get(&key).is_some_and(|run| run.is_too_long);
        let end = if is_too_long { End::TimedOut } else { End::Killed };
        self.end_run(index, &key, end);
        self.report_end(index, id, task, end);
    }

    pub(super) fn report_end(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId, end: End) {
        let (state, reason) = match end {
            End::Exited(0) => (TaskState::Finished, None),
            End::Exited(_) => {
                (TaskState::Failed, Some((Reason::CommandExecutorFailed, "it exited otherwise than with 0")))
            }
            End::Killed => (TaskState::Killed, None),
            End::TimedOut => (TaskState::Failed, Some((Reason::MaxCompletionTimeReached, "it ran too long"))),
            End::Lost => (TaskState::Failed, Some((Reason::ExecutorTerminated, "it died with its executor"))),
        };
        self.report(index, id, task, state, reason);
        self.end_group(index, id, task, end);
        self.end_if_done(index, id);
    }

    /// Those that live and die together with a task that did not end well are killed.
    pub(super) fn end_group(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId, end: End) {
        if end == End::Exited(0) {
            return;
        }
        let Some(process) = self.machine(index).processes.get(&id) else { return };
        let Some(group) = process.tasks.get(task).and_then(|held| held.group) else { return };
        let same = |(_, held): &(&TaskId, &Held)| held.group == Some(group) && !held.over;
        let others: Vec<TaskId> = process.tasks.iter().filter(same).map(|(other, _)| other.clone()).collect();
        for other in others {
            self.kill_task(index, id, &other, KillPolicy::UNDRAINED);
        }
    }

    pub(super) fn report(
        &mut self,
        index: AgentIndex,
        id: ProcessId,
        task: &TaskId,
        state: TaskState,
        reason: Option<(Reason, &str)>,
    ) {
        let wall = self.kernel.now.now(0).wall;
        let mut status = TaskStatus::new(task.clone(), state, Source::Executor, wall);
        if let Some((reason, message)) = reason {
            status = status.because(reason, message);
            let fault = AgentCondition::of_launch(ConditionKind::CannotLaunch, "", message);
            status.set_machine_fault((reason == Reason::ContainerLaunchFailed).then_some(&fault));
        }
        let machine = self.machine(index);
        let Some(process) = machine.processes.get_mut(&id) else { return };
        let key = TaskKey { framework: process.framework.clone(), task: task.clone() };
        let supervisor = machine.runs.get(&key).and_then(|run| run.supervisor.as_ref());
        match supervisor.filter(|_| state.is_terminal()).zip(process.tasks.get_mut(task)) {
            Some((supervisor, held)) => {
                held.is_in_epilog = true;
                status.data = serde_json::to_vec(&supervisor.report).unwrap_or_default();
                if state == TaskState::Finished {
                    let exit = TaskStatus { state: TaskState::Running, exit_code: Some(0), ..status.clone() };
                    self.send_update(index, id, exit);
                }
                self.run_epilog(index, id, key, status);
            }
            None => self.send_update(index, id, status),
        }
    }

    pub(super) fn send_update(&mut self, index: AgentIndex, id: ProcessId, status: TaskStatus) {
        let Some(process) = self.machine(index).processes.get_mut(&id) else { return };
        let Some(held) = process.tasks.get_mut(&status.task) else { return };
        held.number += 1;
        held.over |= status.state.is_terminal();
        let numbered = NumberedStatus { number: held.number, status };
        process.unacknowledged.push(numbered.clone());
        if let Some(connection) = process.connection {
            self.pipe(index, id, 1, ExecutorEvent::Sends(connection, FromExecutor::Updates(vec![numbered])));
        }
    }

    pub(super) fn tasks_held(&mut self, index: AgentIndex, id: ProcessId) -> Vec<TaskId> {
        let Some(process) = self.machine(index).processes.get(&id) else { return Vec::new() };
        process.tasks.iter().filter(|(_, held)| !held.over).map(|(task, _)| task.clone()).collect()
    }
}
