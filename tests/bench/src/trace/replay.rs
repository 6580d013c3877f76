//! Runs a workload through the batch framework's core, with simulated time and a master that offers everything at once.

use super::workload::{Recorded, Workload};
use anyhow::{Context, Result, ensure};
use batch_api::{
    RankId, Spec, Starts,
    policy::{Policy, PolicyChange, Qos},
};
use batch_core::{Batch, Body, Command, Config, Input, RequestId};
use durable_core::{Effect, Machine};
use proto_types::{
    AgentId, AgentInfo, FrameworkId, Now, Offer, OfferId, ResourceName, Resources, Role, SchedulerEvent, TaskId,
    TaskState, TaskStatus,
    scheduling::Acceptance,
    status::Source,
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

const CPUS_PER_AGENT: u32 = 32;

/// Jobs with a time limit of at most this many seconds have the QOS `short`, which goes first.
pub(super) const SHORT_SECONDS: u64 = 1800;

/// While jobs wait, the core gets a tick at least this often, in seconds. They come faster after an event, because
/// preemption takes several.
const TICK_SECONDS: u64 = 60;

/// The replay fails if jobs wait on an empty cluster for this many seconds.
const STUCK_SECONDS: u64 = 86_400;

#[derive(Debug, Clone, Copy)]
pub(super) struct Rules {
    pub(super) backfill: bool,
    /// Whether short jobs preempt the others, which later continue where they stopped.
    pub(super) preemption: bool,
}

#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// The seconds that each job has spent waiting, in the order of the workload.
    pub(super) waits: Vec<u64>,
    /// The share of the CPUs that was in use until the last submission.
    pub(super) utilisation: f64,
    pub(super) preemptions: usize,
}

struct Task {
    agent: usize,
    resources: Resources,
    ends: u64,
}

struct Replay<'a> {
    jobs: &'a [Recorded],
    batch: Batch,
    now: u64,
    /// The next offer of each agent, with what is neither used nor offered.
    agents: Vec<Offer>,
    offered: BTreeMap<OfferId, (usize, Resources)>,
    offers_made: u64,
    is_suppressed: bool,
    /// Whether a task has started or ended, or the core has asked for offers since the last ones.
    has_changes: bool,
    tasks: BTreeMap<TaskId, Task>,
    ends: BTreeSet<(u64, TaskId)>,
    /// The seconds that each job still has to run, as of its latest start.
    left: Vec<u64>,
    finished: usize,
    used_cpus: f64,
    inputs: VecDeque<Input>,
    outcome: Outcome,
}

pub(super) fn run(workload: &Workload, rules: Rules) -> Result<Outcome> {
    let mut replay = Replay::new(workload, rules)?;
    let last = workload.jobs.last().map_or(0, |job| job.submitted);
    let mut coming = workload.jobs.iter().peekable();
    let mut submitted = 0;
    let mut busy = 0.0;
    let mut last_event = 0;
    while replay.finished < workload.jobs.len() {
        while let Some((_, task)) = replay.ends.first().filter(|(at, _)| *at <= replay.now).cloned() {
            last_event = replay.now;
            replay.end(task, TaskState::Finished);
        }
        while let Some(job) = coming.next_if(|job| job.submitted <= replay.now) {
            replay.command(Command::Submit { user: format!("user{}", job.user), spec: Box::new(spec(job)) });
            submitted += 1;
            last_event = replay.now;
        }
        replay.inputs.push_back(Input::Tick);
        replay.schedule()?;
        let calm = replay.now - last_event;
        ensure!(
            calm < STUCK_SECONDS || !replay.tasks.is_empty() || replay.finished == submitted,
            "jobs wait on an empty cluster"
        );
        let tick = (replay.finished < submitted).then_some(replay.now + calm.clamp(1, TICK_SECONDS));
        let events = [replay.ends.first().map(|(at, _)| *at), coming.peek().map(|job| job.submitted), tick];
        let Some(next) = events.into_iter().flatten().min() else { break };
        busy += replay.used_cpus * (next.min(last) - replay.now.min(last)) as f64;
        replay.now = next;
    }
    Ok(Outcome { utilisation: busy / (f64::from(workload.cpus) * last.max(1) as f64), ..replay.outcome })
}

fn spec(job: &Recorded) -> Spec {
    Spec {
        command: vec!["work".to_owned()],
        starts: Some(Starts::First),
        tasks: Some(job.cpus),
        mem: 64.0,
        time_limit_seconds: Some(job.time_limit),
        qos: Some(if job.time_limit <= SHORT_SECONDS { "short" } else { "long" }.to_owned()),
        ..Spec::default()
    }
}

const fn now(seconds: u64) -> Now {
    Now { monotonic: Monotonic(Duration::from_secs(seconds)), wall: Wall(1_000_000_000_000 + 1000 * seconds) }
}

impl<'a> Replay<'a> {
    fn new(workload: &'a Workload, rules: Rules) -> Result<Self> {
        let framework = FrameworkId::new("batch")?;
        let agent = |number: u32| -> Result<Offer> {
            let cpus = CPUS_PER_AGENT.min(workload.cpus - number * CPUS_PER_AGENT);
            let resources: Resources = format!("cpus:{cpus};mem:{};ports:[20000-20999]", cpus * 1024).parse()?;
            let hostname = format!("n{number}");
            Ok(Offer {
                id: OfferId::new("offer")?,
                framework: framework.clone(),
                role: Role::any(),
                agent: AgentId::new(hostname.as_str())?,
                agent_info: Arc::new(AgentInfo { hostname, resources: resources.clone(), ..AgentInfo::default() }),
                resources,
                unavailability: None,
            })
        };
        let agents = (0..workload.cpus.div_ceil(CPUS_PER_AGENT)).map(agent).collect::<Result<_>>()?;
        let mut replay = Self {
            jobs: &workload.jobs,
            batch: Batch::new(Config { backfill: rules.backfill, ..Config::default() }, now(0)),
            now: 0,
            agents,
            offered: BTreeMap::new(),
            offers_made: 0,
            is_suppressed: false,
            has_changes: true,
            tasks: BTreeMap::new(),
            ends: BTreeSet::new(),
            left: workload.jobs.iter().map(|job| job.run_time).collect(),
            finished: 0,
            used_cpus: 0.0,
            inputs: [Input::Scheduler(SchedulerEvent::Subscribed { framework, resumed: false })].into(),
            outcome: Outcome { waits: vec![0; workload.jobs.len()], ..Outcome::default() },
        };
        let preempts = if rules.preemption { vec!["long".to_owned()] } else { Vec::new() };
        let short = Qos { priority: 1, preempts, ..Qos::default() };
        let qos = [("short".to_owned(), short), ("long".to_owned(), Qos::default())].into();
        let policy = Policy { qos, ..Policy::default() };
        replay.command(Command::ApplyPolicy(Box::new(PolicyChange { policy, ..PolicyChange::default() })));
        Ok(replay)
    }

    fn command(&mut self, command: Command) {
        self.inputs.push_back(Input::Command { request: RequestId(0), command });
    }

    fn report(&mut self, task: TaskId, state: TaskState) {
        let status = TaskStatus::new(task, state, Source::Executor, now(self.now).wall);
        self.inputs.push_back(Input::Scheduler(SchedulerEvent::Update(status)));
    }

    /// Offers what is free, again and again, until the core starts and stops nothing more.
    fn schedule(&mut self) -> Result<()> {
        self.handle_inputs()?;
        while !self.is_suppressed && std::mem::take(&mut self.has_changes) {
            let mut offers = Vec::new();
            for (index, agent) in self.agents.iter_mut().enumerate() {
                if agent.resources.scalar(&ResourceName::Cpus).milli() > 0 {
                    self.offers_made += 1;
                    agent.id = OfferId::new(self.offers_made.to_string().as_str())?;
                    offers.push(agent.clone());
                    self.offered.insert(agent.id.clone(), (index, std::mem::take(&mut agent.resources)));
                }
            }
            if !offers.is_empty() {
                self.inputs.push_back(Input::Scheduler(SchedulerEvent::Offers(offers)));
            }
            self.handle_inputs()?;
        }
        Ok(())
    }

    fn handle_inputs(&mut self) -> Result<()> {
        let mut effects = Vec::new();
        while let Some(input) = self.inputs.pop_front() {
            self.batch.handle(now(self.now), input, &mut effects);
            for effect in effects.drain(..) {
                let Effect::Do { action, .. } = effect else { continue };
                self.has_changes |= matches!(action, Body::Accept { .. } | Body::Revive);
                match action {
                    Body::Accept { acceptances, .. } => acceptances.iter().try_for_each(|one| self.accept(one))?,
                    Body::Decline(offers, _) => drop(self.take_back(&offers)?),
                    Body::Kill(tasks, _) => tasks.into_iter().for_each(|task| self.end(task, TaskState::Killed)),
                    Body::Suppress => self.is_suppressed = true,
                    Body::Revive => self.is_suppressed = false,
                    Body::Reply(_, Err(refused)) => return Err(refused.into()),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Returns the agent of the offers.
    fn take_back(&mut self, offers: &[OfferId]) -> Result<usize> {
        offers.iter().try_fold(0, |_, offer| {
            let (agent, resources) = self.offered.remove(offer).context("the core answered an offer twice")?;
            self.agents[agent].resources.add(&resources);
            Ok(agent)
        })
    }

    fn accept(&mut self, acceptance: &Acceptance) -> Result<()> {
        let agent = self.take_back(&acceptance.offers)?;
        for task in acceptance.launches.iter().flat_map(|launch| &launch.tasks) {
            ensure!(self.agents[agent].resources.subtract(&task.resources).is_ok(), "{} does not fit", task.id);
            let id = RankId::of(&task.id).context("a task of no job")?;
            let ends = self.now + self.left[position(id)];
            self.used_cpus += task.resources.scalar(&ResourceName::Cpus).as_f64();
            self.ends.insert((ends, task.id.clone()));
            self.tasks.insert(task.id.clone(), Task { agent, resources: task.resources.clone(), ends });
            self.report(task.id.clone(), TaskState::Running);
        }
        Ok(())
    }

    fn end(&mut self, id: TaskId, state: TaskState) {
        let Some(task) = self.tasks.remove(&id) else { return };
        self.has_changes = true;
        self.ends.remove(&(task.ends, id.clone()));
        self.agents[task.agent].resources.add(&task.resources);
        self.used_cpus -= task.resources.scalar(&ResourceName::Cpus).as_f64();
        if let Some(index) = RankId::of(&id).filter(|id| id.rank == 0).map(position) {
            if state == TaskState::Finished {
                self.outcome.waits[index] = self.now - self.jobs[index].submitted - self.jobs[index].run_time;
                self.finished += 1;
            } else {
                self.left[index] = task.ends - self.now;
                self.outcome.preemptions += 1;
            }
        }
        self.report(id, state);
    }
}

/// The place of a task's job in the workload. The core numbers its jobs from 1.
const fn position(task: RankId) -> usize {
    task.element.job.0 as usize - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replay(jobs: &[(u64, u64, u32)], backfill: bool, preemption: bool) -> Outcome {
        let job = |&(submitted, run_time, cpus)| Recorded { submitted, run_time, time_limit: run_time, cpus, user: 1 };
        let workload = Workload { cpus: 64, jobs: jobs.iter().map(job).collect(), skipped: 0 };
        run(&workload, Rules { backfill, preemption }).unwrap()
    }

    #[test]
    fn backfill_starts_a_narrow_job_without_delaying_the_wide_one() {
        let jobs = [(0, 10_000, 48), (100, 5000, 64), (200, 2000, 16)];
        let without = replay(&jobs, false, false);
        assert_eq!((without.waits, without.utilisation), (vec![0, 9900, 14_800], 0.75));
        assert_eq!(replay(&jobs, true, false).waits, [0, 9900, 0]);
    }

    #[test]
    fn a_short_job_preempts_a_long_one_which_continues_later() {
        let jobs = [(0, 10_000, 64), (1000, 600, 8)];
        assert_eq!(replay(&jobs, true, false).waits, [0, 9000]);
        let with = replay(&jobs, true, true);
        assert!(matches!((&with.waits[..], with.preemptions), ([600..=610, 0..=10], 1)), "{with:?}");
    }
}
