//! The core, its store and a master. Messages wait in queues until a test delivers them.

use crate::agent::Agent;
use docker_front_core::{
    Action, Amounts, Answer, Command, Config, Container, ContainerState, Event, Input, Placed, Placement, Pool,
    Refusal, RequestId, View,
};
use durable_core::{Effect, Machine};
use proto_types::{
    ExecutorId, FrameworkId, Now, Offer, OfferId, Rejection, RejectionKind, Resources, Role, SchedulerEvent, TaskState,
    demand::{Demand, KeptRoom, OfferDetails},
    reconcile::Query,
    scheduling::Acceptance,
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

pub(crate) const AGENT: &str = "cpus:4;mem:4096;ports:[31000-31009]";
pub(crate) const WITH_ENGINE: &str = "docker-engine:v20";

pub(crate) struct World {
    pub(crate) config: Config,
    pub(crate) pool: Pool,
    pub(crate) now: Now,
    pub(crate) store: BTreeMap<String, Vec<u8>>,
    pub(crate) agents: Vec<Agent>,
    /// From the core to the master and the engines.
    pub(crate) calls: VecDeque<Action>,
    /// From the master to the core.
    pub(crate) events: VecDeque<SchedulerEvent>,
    pub(crate) answers: BTreeMap<RequestId, Result<Answer, Refusal>>,
    pub(crate) history: Vec<Event>,
    /// The offers that are out, by agent.
    pub(crate) offers: BTreeMap<usize, (OfferId, Resources)>,
    filters: BTreeMap<usize, Resources>,
    pub(crate) is_suppressed: bool,
    /// Whether the core's own requests to start a container fail to reach the engine.
    pub(crate) loses_starts: bool,
    pub(crate) demands: Option<Vec<Demand>>,
    /// What offers say about kept room and executors.
    pub(crate) kept: Vec<KeptRoom>,
    pub(crate) executors: Vec<ExecutorId>,
    pub(crate) conditions: Vec<proto_types::AgentCondition>,
    pub(crate) commits: usize,
    pub(crate) writes: usize,
    pub(crate) actions: usize,
    numbers: u64,
}

/// A container of the user `ann`.
pub(crate) fn container(name: &str, millicpus: u64) -> Placement {
    Placement {
        owner: "ann".to_owned(),
        name: Some(name.to_owned()),
        image: "busybox".to_owned(),
        amounts: Amounts { millicpus, mem: 64, gpus: 0 },
        ..Placement::default()
    }
}

impl World {
    /// Two agents whose engines are connected.
    pub(crate) fn new() -> Self {
        Self::with(|_| {})
    }

    pub(crate) fn with(configure: impl FnOnce(&mut Config)) -> Self {
        let mut world =
            Self::idle(vec![Agent::new(1, AGENT, WITH_ENGINE), Agent::new(2, AGENT, WITH_ENGINE)], configure);
        world.ask(Command::ConnectEngines).unwrap();
        world
    }

    /// A pool that has had no request yet.
    pub(crate) fn idle(agents: Vec<Agent>, configure: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::new(ExecutorId::new("docker-node").unwrap(), Default::default(), "seed".to_owned());
        config.cluster = Arc::new(|| "cluster".to_owned());
        configure(&mut config);
        let now = Now { monotonic: Monotonic(Duration::from_secs(1000)), wall: Wall(1_800_000_000_000) };
        let mut world = Self {
            pool: Pool::new(config.clone(), now),
            config,
            now,
            store: BTreeMap::new(),
            agents,
            calls: VecDeque::new(),
            events: VecDeque::new(),
            answers: BTreeMap::new(),
            history: Vec::new(),
            offers: BTreeMap::new(),
            filters: BTreeMap::new(),
            is_suppressed: true,
            loses_starts: false,
            demands: None,
            kept: Vec::new(),
            executors: Vec::new(),
            conditions: Vec::new(),
            commits: 0,
            writes: 0,
            actions: 0,
            numbers: 0,
        };
        world.subscribe();
        world.settle();
        world
    }

    pub(crate) fn subscribe(&mut self) {
        self.offers.clear();
        self.events.clear();
        let framework = FrameworkId::new("F1").unwrap();
        self.input(Input::Scheduler(SchedulerEvent::Subscribed { framework, resumed: false }));
    }

    /// A new leader starts from the store. Everything that was under way is lost.
    pub(crate) fn restart_front(&mut self) {
        self.config.seed.push('+');
        self.pool = Pool::recover(self.config.clone(), &self.store, self.now).unwrap();
        self.calls.clear();
        for agent in &mut self.agents {
            agent.has_tunnel = false;
            agent.reports.clear();
        }
        self.subscribe();
        if self.view().awaits_agents() {
            let known = self.agents.iter().map(|agent| (agent.id.clone(), (*agent.info).clone())).collect();
            self.input(Input::KnownAgents(known));
        }
    }

    pub(crate) fn view(&self) -> View {
        self.pool.view()
    }

    pub(crate) fn input(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.pool.handle(self.now, input, &mut effects);
        for effect in effects {
            self.actions += 1;
            match effect {
                Effect::Commit(_, writes) => {
                    self.commits += 1;
                    self.writes += writes.len();
                    for write in writes {
                        match write.value {
                            Some(value) => self.store.insert(write.key, value),
                            None => self.store.remove(&write.key),
                        };
                    }
                }
                Effect::Do { action: Action::Reply(request, answer), .. } => {
                    assert!(self.answers.insert(request, answer).is_none(), "a second answer");
                }
                Effect::Do { action: Action::Record(event), .. } => self.history.push(*event),
                Effect::Do { action, .. } => self.calls.push_back(action),
            }
        }
    }

    pub(crate) fn deliver_call(&mut self) -> bool {
        let Some(call) = self.calls.pop_front() else { return false };
        match call {
            Action::Accept(acceptance) => self.accept(acceptance),
            Action::Decline(offers, refuse) => {
                for (index, (_, resources)) in self.offers.extract_if(.., |_, (id, _)| offers.contains(id)) {
                    self.filters.extend((!refuse.is_zero()).then_some((index, resources)));
                }
            }
            Action::Kill(task) => {
                self.agents.iter_mut().filter(|agent| agent.is_connected).for_each(|agent| agent.kill(&task))
            }
            Action::SetDemands(demands) => self.demands = Some(demands),
            Action::Suppress => self.is_suppressed = true,
            Action::Revive => {
                self.is_suppressed = false;
                self.filters = BTreeMap::new();
            }
            Action::Reconcile(queries) => self.reconcile(&queries),
            Action::StartContainer(..) if self.loses_starts => {}
            Action::StartContainer(ref agent, ref id)
            | Action::StopContainer(ref agent, ref id)
            | Action::RemoveContainer(ref agent, ref id)
            | Action::RemoveLostContainer(ref agent, ref id) => {
                let agent = self.agents.iter_mut().find(|own| own.id == *agent).unwrap();
                match agent.key_of_id(id).filter(|_| agent.has_tunnel && agent.is_engine_up) {
                    Some(key) if matches!(call, Action::StopContainer(..)) => agent.stop(&key),
                    Some(key) if matches!(call, Action::StartContainer(..)) => {
                        agent.set_state(&key, ContainerState::Running)
                    }
                    Some(key) => agent.remove(&key),
                    None => {}
                }
            }
            Action::RenameContainer { agent, id, name } => {
                self.agents.iter_mut().find(|own| own.id == agent).unwrap().rename(&id, name);
            }
            Action::Acknowledge(_) | Action::CorrectInterruption { .. } | Action::Record(_) | Action::Reply(..) => {}
        }
        true
    }

    fn accept(&mut self, Acceptance { offers, launches, filters }: Acceptance) {
        let executor = launches[0].executor.clone().unwrap().resources;
        let tasks = launches.into_iter().flat_map(|launch| launch.tasks);
        let Some((index, _)) = self.offers.extract_if(.., |_, (id, _)| offers.contains(id)).next() else {
            let message = "the offer is gone".to_owned();
            let rejection = Rejection { kind: RejectionKind::OfferGone, field: String::new(), message, free: None };
            let rejected =
                tasks.map(|task| SchedulerEvent::Rejected { task: task.id.clone(), rejection: rejection.clone() });
            return self.events.extend(rejected);
        };
        tasks.for_each(|task| self.agents[index].launch(&executor, task));
        self.filters.extend((!filters.refuse.is_zero()).then(|| (index, self.agents[index].free.clone())));
    }

    /// The answers travel behind the updates of their agents.
    fn reconcile(&mut self, queries: &[Query]) {
        for agent in &mut self.agents {
            let asked = queries.iter().filter(|query| query.agent.as_ref() == Some(&agent.id)).map(|query| &query.task);
            let all = agent.tasks.values().filter(|_| queries.is_empty()).map(|task| &task.info.id);
            let answers: Vec<_> = asked.chain(all).map(|task| agent.status(task, agent.state_of(task))).collect();
            agent.updates.extend(answers);
        }
    }

    pub(crate) fn offer(&mut self, index: usize) -> bool {
        let agent = &self.agents[index];
        let is_refused = self.filters.get(&index).is_some_and(|refused| refused.contains(&agent.free));
        if self.is_suppressed
            || is_refused
            || !agent.is_connected
            || agent.free.is_empty()
            || self.offers.contains_key(&index)
        {
            return false;
        }
        self.numbers += 1;
        let id = OfferId::new(self.numbers.to_string()).unwrap();
        self.offers.insert(index, (id.clone(), agent.free.clone()));
        let mut details = OfferDetails::new(id.clone());
        details.kept = self.kept.clone();
        details.executors = self.executors.clone();
        details.conditions.clone_from(&self.conditions);
        self.events.extend((!details.is_empty()).then(|| SchedulerEvent::OfferDetails(vec![details])));
        self.events.push_back(SchedulerEvent::Offers(vec![Offer {
            id,
            framework: FrameworkId::new("F1").unwrap(),
            role: Role::new("docker").unwrap(),
            agent: agent.id.clone(),
            agent_info: Arc::clone(&agent.info),
            resources: agent.free.clone(),
            unavailability: None,
        }]));
        true
    }

    pub(crate) fn rescind(&mut self, index: usize) {
        self.events.extend(self.offers.remove(&index).map(|(id, _)| SchedulerEvent::Rescinded(vec![id])));
    }

    /// Another framework takes these resources.
    pub(crate) fn occupy(&mut self, index: usize, resources: &str) {
        self.rescind(index);
        self.agents[index].free.subtract(&resources.parse().unwrap()).unwrap();
    }

    pub(crate) fn deliver_event(&mut self) -> bool {
        self.events.pop_front().map(|event| self.input(Input::Scheduler(event))).is_some()
    }

    pub(crate) fn deliver_update(&mut self, index: usize) -> bool {
        let agent = &mut self.agents[index];
        let status = if agent.is_connected { agent.updates.pop_front() } else { None };
        status.map(|status| self.input(Input::Scheduler(SchedulerEvent::Update(status)))).is_some()
    }

    pub(crate) fn deliver_report(&mut self, index: usize) -> bool {
        let agent = &mut self.agents[index];
        if agent.executor.is_some() && !agent.has_tunnel && agent.reports.is_empty() {
            agent.open_tunnel();
        }
        let input = agent.reports.pop_front().map(|report| Input::Node { agent: agent.id.clone(), report });
        input.map(|input| self.input(input)).is_some()
    }

    /// Delivers everything. No time passes.
    pub(crate) fn settle(&mut self) {
        let agents = 0..self.agents.len();
        while self.deliver_call()
            || self.deliver_event()
            || agents.clone().any(|index| self.deliver_update(index) || self.deliver_report(index))
            || agents.clone().any(|index| self.offer(index))
        {}
    }

    pub(crate) fn tick(&mut self) {
        self.now.monotonic = self.now.monotonic + Duration::from_millis(200);
        self.now.wall.0 += 200;
        self.input(Input::Tick);
    }

    pub(crate) fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds * 5 {
            self.settle();
            self.tick();
        }
        self.settle();
    }

    pub(crate) fn send(&mut self, command: Command) -> RequestId {
        self.numbers += 1;
        let request = RequestId(self.numbers);
        self.input(Input::Command { request, command });
        request
    }

    /// Lets only as much time pass as the answer needs.
    pub(crate) fn answer(&mut self, request: RequestId) -> Result<Answer, Refusal> {
        for _ in 0..200 {
            self.settle();
            if let Some(answer) = self.answers.remove(&request) {
                return answer;
            }
            self.tick();
        }
        panic!("no answer within 40 s");
    }

    pub(crate) fn ask(&mut self, command: Command) -> Result<Answer, Refusal> {
        let request = self.send(command);
        self.answer(request)
    }

    pub(crate) fn place(&mut self, placement: Placement) -> Result<Placed, Refusal> {
        let Answer::Placed(placed) = self.ask(Command::Place(Box::new(placement)))? else { panic!("a wrong answer") };
        Ok(*placed)
    }

    pub(crate) fn agent_of(&mut self, container: &Container) -> &mut Agent {
        self.agents.iter_mut().find(|agent| agent.id == container.agent).unwrap()
    }

    /// `docker create`.
    pub(crate) fn create(&mut self, placement: Placement) -> Result<Arc<Container>, Refusal> {
        let placed = self.place(placement)?;
        let key = placed.container.key.clone();
        let id = self.agent_of(&placed.container).create(&placed);
        self.ask(Command::Created { key: key.clone(), id })?;
        Ok(Arc::clone(&self.view().containers[&key]))
    }

    /// `docker start`.
    pub(crate) fn start(&mut self, container: &Container) -> Result<(), Refusal> {
        self.ask(Command::Start(container.key.clone()))?;
        assert!(self.claim(container).is_some(), "a start without a claim");
        self.set_state(container, ContainerState::Running);
        Ok(())
    }

    /// `docker run -d`.
    pub(crate) fn run(&mut self, placement: Placement) -> Arc<Container> {
        let container = self.create(placement).unwrap();
        self.start(&container).unwrap();
        container
    }

    pub(crate) fn set_state(&mut self, container: &Container, state: ContainerState) {
        self.agent_of(container).set_state(&container.key.0, state);
        self.settle();
    }

    /// The state of the container's task at its agent.
    pub(crate) fn claim(&mut self, container: &Container) -> Option<TaskState> {
        self.agent_of(container).tasks.get(&container.key.0).map(|task| task.state)
    }

    pub(crate) fn recorded(&self) -> Vec<&'static str> {
        self.history.iter().map(|event| event.kind).collect()
    }

    pub(crate) fn problems(&self) -> Vec<String> {
        self.view().problems(self.now.wall).into_iter().map(|problem| problem.title).collect()
    }
}

/// The status and the message of a refusal.
pub(crate) fn refusal<T: std::fmt::Debug>(result: Result<T, Refusal>) -> String {
    let refusal = result.unwrap_err();
    format!("{} {refusal}", refusal.status())
}
