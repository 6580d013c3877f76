//! The batch framework's core with one agent.

use anyhow::{Context, Result, ensure};
use batch_api::{
    Spec,
    policy::{Policy, PolicyChange},
};
use batch_core::{Batch, Body, Command, Config, Input, RequestId};
use durable_core::{Effect, Machine};
use proto_types::{
    AgentId, AgentInfo, FrameworkId, Now, Offer, OfferId, Resources, Role, SchedulerEvent, TaskId, TaskState,
    TaskStatus,
    status::Source,
    time::{Monotonic, Wall},
};
use std::{collections::VecDeque, sync::Arc, time::Duration};

const NOW: Now = Now { monotonic: Monotonic(Duration::from_secs(1)), wall: Wall(1_000_000) };

/// Offers the agent whenever a master would: after a revive, after a task's end, and if the rest was not refused.
pub(super) struct Cluster {
    batch: Batch,
    /// The next offer. Its resources are neither used nor held by the core.
    offer: Offer,
    held: Resources,
    is_suppressed: bool,
    is_refused: bool,
    /// The running tasks, the oldest first. Their descriptions are dropped at the launch, as in the real framework.
    pub(super) running: VecDeque<(TaskId, Resources)>,
}

impl Cluster {
    /// A cluster with this number of cpus and plenty of memory.
    pub(super) fn new(cpus: usize) -> Result<Self> {
        let resources: Resources = format!("cpus:{cpus};mem:{}", cpus * 4096).parse()?;
        let framework = FrameworkId::new("batch")?;
        let offer = Offer {
            id: OfferId::new("offer")?,
            framework: framework.clone(),
            role: Role::any(),
            agent: AgentId::new("agent")?,
            agent_info: Arc::new(AgentInfo { resources: resources.clone(), ..AgentInfo::default() }),
            resources,
            unavailability: None,
        };
        let batch = Batch::new(Config::default(), NOW);
        let held = Resources::default();
        let mut cluster =
            Self { batch, offer, held, is_suppressed: false, is_refused: false, running: VecDeque::new() };
        cluster.input(Input::Scheduler(SchedulerEvent::Subscribed { framework, resumed: false }))?;
        Ok(cluster)
    }

    /// Submits copies of a job.
    pub(super) fn submit(&mut self, count: usize, spec: &Spec) -> Result<()> {
        (0..count).try_for_each(|_| {
            let command = Command::Submit { user: "ann".to_owned(), spec: Box::new(spec.clone()) };
            self.input(Input::Command { request: RequestId(0), command })
        })
    }

    /// Applies a policy, and submits the jobs of these users. Nothing is offered meanwhile.
    pub(super) fn fill(&mut self, policy: Policy, jobs: impl Iterator<Item = (String, Spec)>) -> Result<()> {
        let apply = Command::ApplyPolicy(Box::new(PolicyChange { policy, ..PolicyChange::default() }));
        let submissions = jobs.map(|(user, spec)| Command::Submit { user, spec: Box::new(spec) });
        let mut commands = std::iter::once(apply).chain(submissions);
        commands.try_for_each(|command| self.handle(Input::Command { request: RequestId(0), command }))
    }

    /// Offers what is free, even if it was refused.
    pub(super) fn offer(&mut self) -> Result<()> {
        let offer = self.offer.clone();
        self.held.add(&std::mem::take(&mut self.offer.resources));
        self.handle(Input::Scheduler(SchedulerEvent::Offers(vec![offer])))
    }

    /// Lets tasks succeed, one after the other. Fails if none runs.
    pub(super) fn finish(&mut self, count: usize) -> Result<()> {
        (0..count).try_for_each(|_| {
            let (task, resources) = self.running.pop_front().context("no task runs")?;
            self.offer.resources.add(&resources);
            self.is_refused = false;
            self.input(Input::Scheduler(SchedulerEvent::Update(TaskStatus::new(
                task,
                TaskState::Finished,
                Source::Executor,
                NOW.wall,
            ))))
        })
    }

    fn input(&mut self, input: Input) -> Result<()> {
        self.handle(input)?;
        while !self.is_suppressed && !self.is_refused && !self.offer.resources.is_empty() {
            self.offer()?;
        }
        Ok(())
    }

    fn handle(&mut self, input: Input) -> Result<()> {
        let mut effects = Vec::new();
        self.batch.handle(NOW, input, &mut effects);
        for effect in effects {
            let Effect::Do { action, .. } = effect else { continue };
            match action {
                Body::Accept { acceptances, .. } => {
                    for task in acceptances.iter().flat_map(|one| &one.launches).flat_map(|launch| &launch.tasks) {
                        ensure!(self.held.subtract(&task.resources).is_ok(), "{} uses more than was offered", task.id);
                        self.running.push_back((task.id.clone(), task.resources.clone()));
                    }
                    self.take_back(acceptances[0].filters.refuse);
                }
                Body::Decline(_, refuse) => self.take_back(refuse),
                Body::Suppress => self.is_suppressed = true,
                Body::Revive => {
                    self.is_suppressed = false;
                    self.is_refused = false;
                }
                Body::Reply(_, Err(refused)) => return Err(refused.into()),
                _ => {}
            }
        }
        Ok(())
    }

    fn take_back(&mut self, refuse: Duration) {
        self.offer.resources.add(&std::mem::take(&mut self.held));
        self.is_refused = !refuse.is_zero();
    }
}
