//! What the tasks of jobs have in addition: time limits, and for scripts a step on all agents and an epilog.

use super::{End, ProcessId};
use crate::{
    checker::job_results::ScriptEnd,
    kernel::{Event, hosts::AgentIndex},
    world::World,
};
use batch_api::{
    CLOCK_TOLERANCE_MS, RankId,
    slurm::{Release, SUPERVISOR_CONFIG, StepRecord, StepReport, SupervisorConfig, TerminationReport},
};
use batch_core::{Command, RequestId};
use proto_types::{KillPolicy, TaskInfo, TaskKey, TaskStatus};
use std::time::Duration;

/// The key of every attempt.
pub const STEP_KEY: &str = "key";

/// A supervisor waits this long for agents that do not confirm the job's end.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(CLOCK_TOLERANCE_MS + 1000);

/// A script exits this long after its step has lost a task.
const STEP_BREAKS_AFTER: Duration = Duration::from_millis(20);

/// Something that happens to a task of a job.
#[derive(Debug)]
pub enum JobEvent {
    TimeLimit,
    ScriptExits,
    /// The executor sends the update that has waited for the epilog.
    EpilogEnds(ProcessId, Box<TaskStatus>),
}

/// The process that runs a job of `sbatch` on one agent.
#[derive(Debug, Default)]
pub(super) struct Supervisor {
    /// The number of the job's agents. Only the first supervisor knows it.
    nodes: u32,
    started_ms: u64,
    /// Whether its step has lost a task. The script then exits as if nothing had happened.
    is_step_broken: bool,
    /// Its script's end, once that has come.
    script_end: Option<ScriptEnd>,
    pub(super) report: TerminationReport,
}

impl Supervisor {
    /// None: the task is no part of a job of `sbatch`.
    pub(super) fn of(task: &TaskInfo, now_ms: u64) -> Option<Self> {
        let config: SupervisorConfig = serde_json::from_str(task.command.environment.get(SUPERVISOR_CONFIG)?).ok()?;
        Some(Self { nodes: config.capacities.len() as u32, started_ms: now_ms, ..Self::default() })
    }
}

/// The task with another rank in the same attempt. Scripts are no arrays here.
fn with_rank(key: &TaskKey, rank: u32) -> Option<TaskKey> {
    let id = RankId { rank, ..RankId::of(&key.task)? };
    Some(TaskKey { framework: key.framework.clone(), task: id.task(false) })
}

impl World {
    pub(crate) fn on_job_event(&mut self, index: AgentIndex, key: &TaskKey, event: JobEvent) {
        match event {
            JobEvent::TimeLimit => self.on_time_limit(index, key),
            JobEvent::ScriptExits => self.on_script_exits(index, key),
            JobEvent::EpilogEnds(id, status) => {
                self.send_update(index, id, *status);
                self.end_if_done(index, id);
            }
        }
    }

    fn on_time_limit(&mut self, index: AgentIndex, key: &TaskKey) {
        let holder = self.machine(index).holder_of(key);
        let is_asked = self.machine(index).is_being_killed(key);
        let Some(run) = self.machine(index).runs.get_mut(key).filter(|run| run.over.is_none()) else { return };
        run.is_too_long = !is_asked;
        match holder {
            Some(id) => self.kill_task(index, id, &key.task, KillPolicy::UNDRAINED),
            // The next executor enforces the limit.
            None => self.kernel.after(Duration::from_secs(1), Event::Job(index, key.clone(), JobEvent::TimeLimit)),
        }
    }

    fn supervisor(&mut self, index: AgentIndex, key: &TaskKey) -> Option<&mut Supervisor> {
        self.machine(index).runs.get_mut(key).filter(|run| run.over.is_none())?.supervisor.as_mut()
    }

    /// The agent on which a task runs now.
    fn agent_running(&self, key: &TaskKey) -> Option<AgentIndex> {
        self.checker.evidence.tasks.get(key).filter(|record| record.runs())?.started
    }

    /// A task has ended. If it has served a script that still runs, that script's step breaks.
    pub(super) fn break_step(&mut self, ended: &TaskKey) {
        let Some(first) = with_rank(ended, 0) else { return };
        let Some(index) = self.agent_running(&first) else { return };
        let Some(supervisor) = self.supervisor(index, &first).filter(|first| first.script_end.is_none()) else {
            return;
        };
        supervisor.is_step_broken = true;
        self.kernel.after(STEP_BREAKS_AFTER, Event::Job(index, first, JobEvent::ScriptExits));
    }

    /// A script exits. Its supervisor releases the other agents, reports the step, and ends.
    fn on_script_exits(&mut self, index: AgentIndex, key: &TaskKey) {
        let Some(supervisor) = self.supervisor(index, key).filter(|first| first.script_end.is_none()) else { return };
        let nodes = supervisor.nodes;
        let start_ms = supervisor.started_ms;
        let is_step_broken = supervisor.is_step_broken;
        let others = self.undisturbed_others(key, nodes);
        let end = match &others {
            _ if is_step_broken => ScriptEnd::AfterBrokenStep,
            None => ScriptEnd::Uncertain,
            // Agents of release 0.5 do not confirm, and a connection may fail.
            Some(_) if nodes > 1 && self.kernel.rngs.tasks.once_in(5) => ScriptEnd::Unconfirmed,
            Some(_) => ScriptEnd::Confirmed,
        };
        let has_unreported_steps = !self.report_step(key, start_ms);
        let release = match end {
            ScriptEnd::Confirmed if nodes > 1 => Release::Confirmed,
            _ if self.is_another_being_killed(key, nodes) => Release::Refused,
            _ => Release::Unanswered,
        };
        if let Some(supervisor) = self.supervisor(index, key) {
            supervisor.script_end = Some(end);
            supervisor.report = TerminationReport { release, has_unreported_steps, failure: None };
        }
        self.checker.script_exits(&key.task, end);
        if end != ScriptEnd::Confirmed && release != Release::Refused {
            let Some(number) = self.machine(index).runs.get(key).map(|run| run.number) else { return };
            return self.kernel.after(RELEASE_TIMEOUT, Event::TaskEnds(index, key.clone(), number));
        }
        for (agent, other) in others.into_iter().flatten() {
            self.exit_task(agent, &other);
        }
        self.exit_task(index, key);
    }

    /// The tasks that serve a script. None: one of them does not run, or is being stopped.
    fn undisturbed_others(&mut self, first: &TaskKey, nodes: u32) -> Option<Vec<(AgentIndex, TaskKey)>> {
        let mut others = Vec::new();
        for rank in 1..nodes {
            let key = with_rank(first, rank)?;
            let index = self.agent_running(&key)?;
            if self.machine(index).is_being_killed(&key) {
                return None;
            }
            others.push((index, key));
        }
        Some(others)
    }

    fn is_another_being_killed(&mut self, first: &TaskKey, nodes: u32) -> bool {
        let mut others = (1..nodes).filter_map(|rank| with_rank(first, rank));
        others.any(|key| self.agent_running(&key).is_some_and(|index| self.machine(index).is_being_killed(&key)))
    }

    /// Writes a script's step to its sandbox. Returns whether the batch framework has it too.
    fn report_step(&mut self, key: &TaskKey, start_ms: u64) -> bool {
        let step = StepRecord { start_ms, end_ms: Some(self.kernel.now.now(0).wall.0), ..StepRecord::default() };
        self.step_files.insert(key.task.clone(), step.clone());
        let Some(id) = RankId::of(&key.task).filter(|_| self.batch().is_some()) else { return false };
        let report = StepReport { key: STEP_KEY.to_owned(), steps: vec![step], failure: None, unstarted: false };
        let request = RequestId(self.next_request());
        self.ask_batch(request, Command::RecordSteps { job: id.element.job, report });
        true
    }

    /// Sends the last update of a supervisor after its epilog. Some epilogs outlast the job's time limit.
    pub(super) fn run_epilog(&mut self, index: AgentIndex, id: ProcessId, key: TaskKey, status: TaskStatus) {
        let rng = &mut self.kernel.rngs.tasks;
        let longest = if rng.once_in(4) { Duration::from_secs(60) } else { Duration::from_millis(100) };
        let length = rng.between(Duration::ZERO, longest);
        self.kernel.after(length, Event::Job(index, key, JobEvent::EpilogEnds(id, Box::new(status))));
    }

    /// How a task ends whose process exits now. The real executor reports a kill if it has already sent the signal.
    pub(super) fn end_of_exit(&mut self, index: AgentIndex, key: &TaskKey, code: i32) -> End {
        let is_asked = self.machine(index).is_being_killed(key);
        match self.machine(index).runs.get(key) {
            Some(run) if run.is_too_long => End::TimedOut,
            Some(run) if run.supervisor.is_some() && is_asked => End::Killed,
            _ => End::Exited(code),
        }
    }
}
