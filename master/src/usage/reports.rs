//! The usage of agents, executors and tasks, as agents have reported it.

use super::object_usage::{Latest, ObjectUsage, forget_old};
use crate::read_model::Snapshot;
use master_core::{
    effect::{AgentState, AgentView},
    problems::{SetupProblem, clock_ahead_ms},
};
use proffer_client::printable;
use proffer_proto::v1;
use proto_types::{
    AgentId, ExecutorId, FrameworkId, Now, TaskKey,
    attributes::RESOLVER,
    subject::{Subject, SubjectKind},
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The most records in one report, and the most executors that are kept per agent.
pub(super) const RECORDS_MAX: usize = 1000;

/// Values are stale after this many missed reports.
const MISSED_MAX: u32 = 3;

/// The bounds of an agent's interval between reports, as far as it is believed.
const INTERVAL_MIN: Duration = Duration::from_secs(3);
const INTERVAL_MAX: Duration = Duration::from_secs(20 * 60);

/// The pause between an agent's reports, per agent of the cluster. The master gets at most 500 reports per second.
const PAUSE_PER_AGENT: Duration = Duration::from_millis(2);

/// Smaller differences between clocks are ignored, in milliseconds.
const CLOCK_TOLERANCE_MS: u64 = 2000;

/// The most problems of one agent, and the most characters in each of their texts.
const PROBLEMS_MAX: usize = 16;
const TEXT_MAX: usize = 1000;

#[derive(Debug, Default)]
pub(super) struct Reports {
    pub(super) agents: BTreeMap<AgentId, Agent>,
    pub(super) tasks: BTreeMap<TaskKey, ObjectUsage>,
}

/// An agent's machine and its executors.
#[derive(Debug)]
pub(super) struct Agent {
    pub(super) machine: ObjectUsage,
    pub(super) executors: BTreeMap<(FrameworkId, ExecutorId), Latest>,
    /// The IP address from which it reports.
    pub(super) address: String,
    clock: Option<ClockDifference>,
    problems: Vec<v1::AgentProblem>,
}

#[derive(Debug, Clone, Copy)]
struct ClockDifference {
    ahead_ms: i64,
    since: Wall,
    /// A delayed report looks like a clock that is behind, so that needs the agent's measurement or a second report.
    is_confirmed: bool,
}

/// The least time between two reports of an agent.
pub(super) fn pause(snapshot: &Snapshot) -> Duration {
    PAUSE_PER_AGENT.saturating_mul(u32::try_from(snapshot.agents.len()).unwrap_or(u32::MAX))
}

impl Reports {
    /// Takes in an agent's report, without the records about objects that are not on this agent.
    pub(super) fn note(
        &mut self,
        snapshot: &Snapshot,
        (id, view): (&AgentId, &AgentView),
        report: &v1::UsageReport,
        now: Now,
    ) {
        let interval = Duration::from_millis(report.interval_ms).clamp(INTERVAL_MIN, INTERVAL_MAX);
        let lifetime = interval.max(pause(snapshot)) * MISSED_MAX;
        for record in &report.records {
            let Some(subject) = &record.subject else { continue };
            let requested = record.requested.unwrap_or_default();
            let used = record.used.unwrap_or_default();
            let latest = Latest { requested, used, time: now, lifetime };
            match SubjectKind::named(&subject.kind) {
                Some(SubjectKind::Agent) => {
                    let requested = v1::Usage::requested(|name| view.used.scalar(name));
                    self.note_machine(id, Latest { requested, ..latest }, report);
                }
                Some(SubjectKind::Executor) => self.note_executor(snapshot, id, subject, latest),
                Some(SubjectKind::Task) => self.note_task(snapshot, id, subject, latest),
                _ => {}
            }
        }
    }

    /// The machine's record begins each round of reports, so the executors of the previous round are dropped.
    fn note_machine(&mut self, id: &AgentId, latest: Latest, report: &v1::UsageReport) {
        let objects = self.agents.len();
        let new = || Agent {
            machine: ObjectUsage::new(latest),
            executors: BTreeMap::new(),
            address: String::new(),
            clock: None,
            problems: Vec::new(),
        };
        let agent = self.agents.entry(id.clone()).or_insert_with(new);
        agent.machine.note(latest, objects);
        agent.executors.clear();
        agent.clock = ClockDifference::after(agent.clock, report, latest.time.wall);
        agent.problems = report.problems.iter().take(PROBLEMS_MAX).map(limited).collect();
    }

    fn note_executor(&mut self, snapshot: &Snapshot, agent: &AgentId, subject: &v1::Subject, latest: Latest) {
        let Some((framework, _)) = snapshot.frameworks.get_key_value(subject.framework_id.as_str()) else { return };
        if let (Some(agent), Ok(executor)) = (self.agents.get_mut(agent), ExecutorId::new(&subject.id))
            && agent.executors.len() < RECORDS_MAX
        {
            agent.executors.insert((framework.clone(), executor), latest);
        }
    }

    fn note_task(&mut self, snapshot: &Snapshot, agent: &AgentId, subject: &v1::Subject, latest: Latest) {
        let (Ok(framework), Ok(task)) = (subject.framework_id.parse(), subject.id.parse()) else { return };
        let Some((key, view)) = snapshot.tasks.get_key_value(&TaskKey { framework, task }) else { return };
        let Some(info) = view.info.as_ref().filter(|_| view.agent == *agent) else { return };
        let latest = Latest { requested: v1::Usage::requested(|name| info.resources.scalar(name)), ..latest };
        let objects = self.tasks.len();
        self.tasks.entry(key.clone()).or_insert_with(|| ObjectUsage::new(latest)).note(latest, objects);
    }

    pub(super) fn forget_old(&mut self, now: Monotonic) {
        forget_old(&mut self.agents, |agent| &agent.machine.latest, now);
        forget_old(&mut self.tasks, |task| &task.latest, now);
    }

    /// The agents whose clocks differ: by how many milliseconds they are ahead, and since when.
    pub(super) fn clock_differences(&self, now: Monotonic) -> Vec<(AgentId, i64, Wall)> {
        let differences = self.agents.iter().filter_map(|(id, agent)| {
            let clock = agent.clock.filter(|clock| clock.is_confirmed && agent.machine.latest.is_current(now))?;
            Some((id.clone(), clock.ahead_ms, clock.since))
        });
        differences.collect()
    }

    pub(super) fn setups(&self, snapshot: &Snapshot) -> Vec<SetupProblem> {
        let all = self.agents.iter().flat_map(|(id, agent)| agent.problems.iter().map(move |problem| (id, problem)));
        let setups = all.filter_map(|(id, problem)| {
            let view = snapshot.agents.get(id).filter(|view| view.state == AgentState::Connected)?;
            let v1::AgentProblem { state, reason, command, affects_apps } = problem.clone();
            let apps = if affects_apps { apps_on(snapshot, id) } else { Vec::new() };
            Some(SetupProblem { agent: Subject::agent(id, &view.info.hostname), state, reason, command, apps })
        });
        setups.collect()
    }

    /// The agents that run apps without a network, although other agents have one.
    pub(super) fn without_network(&self, snapshot: &Snapshot) -> Vec<SetupProblem> {
        let has_network = |view: &AgentView| view.info.attributes.named(RESOLVER).next().is_some();
        if !snapshot.agents.values().any(|view| has_network(view)) {
            return Vec::new();
        }
        let has_reported =
            |id: &AgentId| self.agents.get(id).is_some_and(|agent| agent.problems.iter().any(|one| one.affects_apps));
        let agents =
            snapshot.agents.iter().filter(|(_, view)| view.state == AgentState::Connected && !has_network(view));
        let setups = agents.filter(|(id, _)| !has_reported(id)).map(|(id, view)| SetupProblem {
            agent: Subject::agent(id, &view.info.hostname),
            state: "runs without --network".to_owned(),
            reason:
                "Unlike on other agents, its tasks cannot use the cluster's names and stable addresses. Restart it \
                     with --network."
                    .to_owned(),
            command: String::new(),
            apps: apps_on(snapshot, id),
        });
        setups.filter(|setup| !setup.apps.is_empty()).collect()
    }
}

fn apps_on(snapshot: &Snapshot, agent: &AgentId) -> Vec<String> {
    let tasks = crate::lists::on_agent(snapshot, agent, std::ops::Bound::Unbounded)
        .map(|(_, task)| task)
        .filter(|task| !task.latest.state.is_terminal());
    let apps: BTreeSet<&str> = tasks.filter_map(|task| task.info.as_ref()?.app_id()).collect();
    apps.into_iter().map(str::to_owned).collect()
}

/// Cuts the texts. The command is left out instead, because a part of a command is wrong.
fn limited(problem: &v1::AgentProblem) -> v1::AgentProblem {
    let line = |text: &str| printable::line(text, TEXT_MAX).into_owned();
    let command = Some(line(&problem.command)).filter(|command| *command == problem.command).unwrap_or_default();
    v1::AgentProblem { state: line(&problem.state), reason: line(&problem.reason), command, ..*problem }
}

impl ClockDifference {
    fn after(before: Option<Self>, report: &v1::UsageReport, now: Wall) -> Option<Self> {
        let ahead_ms = clock_ahead_ms(Wall(report.now_ms), now, report.behind_ms);
        (ahead_ms.unsigned_abs() > CLOCK_TOLERANCE_MS).then(|| Self {
            ahead_ms,
            since: before.map_or(now, |before| before.since),
            is_confirmed: ahead_ms > 0 || report.behind_ms.is_some() || before.is_some(),
        })
    }
}
