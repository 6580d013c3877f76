//! The framework with a small cluster around it.

use batch_api::{JobId, Spec};
use batch_core::{Answer, Batch, Body, Command, Config, Event, Input, Job, Refused, RequestId, View};
use durable_core::{CommitNumber, Effect, Machine, ObjectWrite};
use proto_types::{
    AgentId, AgentInfo, FrameworkId, Now, Offer, OfferId, Rejection, RejectionKind, Resources, Role, SchedulerEvent,
    TaskId, TaskInfo, TaskState, TaskStatus,
    agent::{Drain, Unavailability},
    demand::{Demand, KeptFor, KeptRoom, OfferDetails},
    drain::{AgentNotice, AgentNotices},
    scheduling::Acceptance,
    status::{Reason, Source},
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

/// An agent of the cluster.
struct Agent {
    info: Arc<AgentInfo>,
    /// What is neither used nor offered.
    free: Resources,
    /// What was refused until when; no more than that is not offered before.
    refused: Option<(Resources, Monotonic)>,
    offers: BTreeMap<OfferId, Resources>,
    maintenance: Option<Unavailability>,
    drain: Option<Drain>,
    /// The demand for which its offers are kept, or the time for which they are lent.
    kept_for: Option<String>,
    lent_for: Option<Duration>,
    conditions: Vec<proto_types::AgentCondition>,
    /// What services use, and what the apps on every agent use of that.
    services: [proto_types::resources::Quantities; 2],
}

impl Agent {
    fn new(name: &str, resources: &str) -> Self {
        let resources: Resources = resources.parse().unwrap();
        let info = AgentInfo { hostname: name.to_owned(), resources: resources.clone(), ..AgentInfo::default() };
        Self {
            info: Arc::new(info),
            free: resources,
            refused: None,
            offers: BTreeMap::new(),
            maintenance: None,
            drain: None,
            kept_for: None,
            lent_for: None,
            conditions: Vec::new(),
            services: Default::default(),
        }
    }

    /// Takes offers back; what was in them.
    fn take_back(&mut self, offers: &[OfferId]) -> Resources {
        let mut all = Resources::default();
        offers.iter().filter_map(|offer| self.offers.remove(offer)).for_each(|resources| all.add(&resources));
        all
    }

    /// These resources are free, and not wanted before this time.
    fn refuse(&mut self, resources: &Resources, until: Monotonic) {
        self.free.add(resources);
        self.refused = Some((resources.clone(), until));
    }
}

/// A task of the cluster.
#[derive(Clone)]
pub(crate) struct Task {
    pub(crate) agent: String,
    pub(crate) info: Arc<TaskInfo>,
    pub(crate) state: TaskState,
    pub(crate) began: u64,
}

/// The framework, the cluster that it runs on, and what it stored.
pub(crate) struct World {
    pub(crate) batch: Batch,
    /// The settings of the next leader.
    pub(crate) config: Config,
    pub(crate) tasks: BTreeMap<TaskId, Task>,
    pub(crate) now: Now,
    /// What was recorded for the history.
    pub(crate) events: Vec<Event>,
    pub(crate) mail: crate::mail::MailServer,
    /// What was sent to executors.
    pub(crate) controls: Vec<batch_api::TaskControl>,
    pub(crate) loses_controls: bool,
    /// Whether only the test ends tasks.
    pub(crate) ignores_kills: bool,
    /// The grace period of each kill, in seconds.
    pub(crate) graces: Vec<Option<u64>>,
    pub(crate) demands: Vec<Demand>,
    /// The tasks that no demand replaced when they were told of their preemption.
    pub(crate) unreplaced: Vec<TaskId>,
    /// How many offers were made.
    pub(crate) offered: usize,
    agents: BTreeMap<String, Agent>,
    pub(crate) store: BTreeMap<String, Vec<u8>>,
    committed: CommitNumber,
    effects: VecDeque<Effect<Body>>,
    /// Updates that are not acknowledged yet.
    updates: BTreeMap<TaskId, TaskStatus>,
    told: VecDeque<Input>,
    answers: BTreeMap<RequestId, Result<Answer, Refused>>,
    numbers: u64,
    pub(crate) suppressed: bool,
    /// After so many effects the leader dies; none: never.
    pub(crate) crash_after: Option<u32>,
    /// Whether the master knows successors.
    pub(crate) has_successors: bool,
    /// Whether the start of a successor is only reported together with its end.
    pub(crate) gathers: bool,
    /// Whether each offer comes in an event of its own.
    pub(crate) splits_offers: bool,
    /// The successors that wait, by the task that has their resources.
    lines: BTreeMap<TaskId, VecDeque<TaskId>>,
}

impl World {
    /// A world with these agents.
    pub(crate) fn new(agents: &[(&str, &str)]) -> Self {
        let now = Now { monotonic: Monotonic(Duration::from_secs(1)), wall: Wall(1_000_000) };
        let mut world = Self {
            batch: Batch::new(Config::default(), now),
            config: Config::default(),
            tasks: BTreeMap::new(),
            now,
            events: Vec::new(),
            mail: Default::default(),
            controls: Vec::new(),
            loses_controls: false,
            ignores_kills: false,
            graces: Vec::new(),
            demands: Vec::new(),
            unreplaced: Vec::new(),
            offered: 0,
            agents: agents.iter().map(|(name, resources)| ((*name).to_owned(), Agent::new(name, resources))).collect(),
            store: BTreeMap::new(),
            committed: CommitNumber(0),
            effects: VecDeque::new(),
            updates: BTreeMap::new(),
            told: VecDeque::new(),
            answers: BTreeMap::new(),
            numbers: 0,
            suppressed: false,
            crash_after: None,
            has_successors: true,
            gathers: false,
            splits_offers: false,
            lines: BTreeMap::new(),
        };
        world.subscribe();
        world.settle();
        world
    }

    fn subscribe(&mut self) {
        self.suppressed = false;
        self.told.clear();
        for agent in self.agents.values_mut() {
            let offers: Vec<OfferId> = agent.offers.keys().cloned().collect();
            let offered = agent.take_back(&offers);
            agent.free.add(&offered);
            agent.refused = None;
        }
        self.input(Input::Scheduler(SchedulerEvent::Subscribed {
            framework: FrameworkId::new("f").unwrap(),
            resumed: false,
        }));
        // What was not acknowledged comes again.
        self.told.extend(self.updates.values().cloned().map(SchedulerEvent::Update).map(Input::Scheduler));
    }

    /// The leader dies with everything that it had not done yet; another one begins with what is stored.
    pub(crate) fn crash(&mut self) {
        self.effects.clear();
        self.committed = CommitNumber(0);
        self.batch = Batch::recover(self.config.clone(), &self.store, self.now).expect("what was stored");
        self.subscribe();
    }

    pub(crate) fn input(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.batch.handle(self.now, input, &mut effects);
        self.effects.extend(effects);
    }

    /// Does everything that is to be done now.
    pub(crate) fn settle(&mut self) {
        for _ in 0..100_000 {
            if let Some(effect) = self.effects.pop_front() {
                if self.crash_after == Some(0) {
                    self.crash_after = None;
                    self.crash();
                    continue;
                }
                self.crash_after = self.crash_after.map(|left| left - 1);
                self.act(effect);
            } else if let Some(input) = self.told.pop_front() {
                self.input(input);
            } else if !self.offer() {
                return;
            }
        }
        panic!("it does not come to rest");
    }

    fn act(&mut self, effect: Effect<Body>) {
        let action = match effect {
            Effect::Commit(number, writes) => {
                self.committed = number;
                for ObjectWrite { key, value } in writes {
                    match value {
                        Some(value) => self.store.insert(key, value),
                        None => self.store.remove(&key),
                    };
                }
                return;
            }
            Effect::Do { after, action } => {
                assert!(after.is_none_or(|after| after <= self.committed), "{action:?} comes before its commit");
                action
            }
        };
        if let Body::Kill(_, policy) = &action {
            self.graces.push(policy.grace.map(|grace| grace.as_secs()));
        }
        match action {
            Body::Accept { acceptances, all_or_nothing } => self.accept(&acceptances, all_or_nothing),
            Body::Decline(offers, refuse) => {
                for agent in self.agents.values_mut() {
                    let refused = agent.take_back(&offers);
                    if !refused.is_empty() {
                        agent.refuse(&refused, self.now.monotonic + refuse);
                    }
                }
            }
            // Tasks with so much time are ended by the tests.
            Body::Kill(_, policy) if policy.drain.or(policy.grace).is_some_and(|time| time.as_secs() >= 60) => {}
            Body::Kill(..) if self.ignores_kills => {}
            Body::Control(..) if self.loses_controls => {}
            Body::Control(_, control) if control.drops_successors => {
                let mut waiting = self.waiting();
                waiting.retain(|task| self.tasks[task.as_str()].info.successor_of() == Some(control.task.as_str()));
                waiting.iter().for_each(|task| self.end(task, TaskState::Dropped, None));
            }
            Body::Control(_, control) => {
                if control.preemption.is_some() && !self.demands.iter().any(|one| one.replaces.contains(&control.task))
                {
                    self.unreplaced.push(control.task.clone());
                }
                self.controls.push(control);
            }
            Body::SetDemands(demands) => self.demands = demands,
            Body::Kill(tasks, _) => tasks.iter().for_each(|task| self.end(task.as_str(), TaskState::Killed, None)),
            Body::Acknowledge(status) => drop(self.updates.remove(&status.task)),
            Body::Suppress => self.suppressed = true,
            Body::Revive => {
                self.suppressed = false;
                self.agents.values_mut().for_each(|agent| agent.refused = None);
            }
            Body::Reconcile(queries) => {
                let asked: Vec<TaskId> = match queries.is_empty() {
                    true => self
                        .tasks
                        .iter()
                        .filter(|(_, task)| !task.state.is_terminal())
                        .map(|(id, _)| id.clone())
                        .collect(),
                    false => queries.into_iter().map(|query| query.task).collect(),
                };
                for id in asked {
                    let state = self.tasks.get(&id).map(|task| task.state).filter(|state| !state.is_terminal());
                    // One that ended and was not acknowledged is told of by its update.
                    if !self.updates.get(&id).is_some_and(|update| update.state.is_terminal()) {
                        let mut status = status(&id, state.unwrap_or(TaskState::Unknown), 0, self.now);
                        status.reason = Some(Reason::Reconciliation);
                        self.told.push_back(Input::Scheduler(SchedulerEvent::Update(status)));
                    }
                }
            }
            Body::Mail { message, .. } => self.told.push_back(Input::Mailed(self.mail.receive(message))),
            Body::MailLost { why, .. } => self.mail.losses.push(why),
            Body::Record(event) => self.events.push(*event),
            Body::Reply(request, answer) => drop(self.answers.insert(request, answer)),
        }
    }

    fn accept(&mut self, acceptances: &[Acceptance], all_or_nothing: bool) {
        let stands = |acceptance: &Acceptance| {
            self.agents.values().any(|agent| acceptance.offers.iter().all(|offer| agent.offers.contains_key(offer)))
        };
        let standing: Vec<bool> = acceptances.iter().map(stands).collect();
        let aborted = all_or_nothing && standing.contains(&false);
        for (acceptance, stands) in acceptances.iter().zip(standing) {
            let tasks = acceptance.launches.iter().flat_map(|launch| &launch.tasks);
            if stands && !aborted {
                self.launch(acceptance, tasks.cloned().collect());
                continue;
            }
            let kind = if aborted { RejectionKind::GangAborted } else { RejectionKind::OfferGone };
            for task in tasks {
                let rejection = Rejection { kind, field: String::new(), message: "gone".to_owned(), free: None };
                self.told.push_back(Input::Scheduler(SchedulerEvent::Rejected { task: task.id.clone(), rejection }));
            }
        }
    }

    fn launch(&mut self, acceptance: &Acceptance, tasks: Vec<Arc<TaskInfo>>) {
        let (successors, tasks): (Vec<_>, Vec<_>) = tasks.into_iter().partition(|task| task.successor_of().is_some());
        let offers = &acceptance.offers;
        let (name, agent) = self.agents.iter_mut().find(|(_, agent)| agent.offers.contains_key(&offers[0])).unwrap();
        let mut left = agent.take_back(offers);
        tasks.iter().for_each(|task| left.subtract(&task.resources).expect("no more than was offered"));
        agent.refuse(&left, self.now.monotonic + acceptance.filters.refuse);
        let name = name.clone();
        for info in tasks {
            let id = info.id.clone();
            let task = Task { agent: name.clone(), info, state: TaskState::Running, began: self.now.wall.0 };
            assert!(self.tasks.insert(id.clone(), task).is_none(), "{id} runs twice");
            self.update(&id, TaskState::Running, None);
        }
        successors.into_iter().for_each(|info| self.add_to_chain(info));
    }

    fn add_to_chain(&mut self, info: Arc<TaskInfo>) {
        let id = info.id.clone();
        let first = &self.tasks[info.successor_of().unwrap()];
        if !self.has_successors {
            let rejection =
                Rejection { kind: RejectionKind::Conflict, field: String::new(), message: String::new(), free: None };
            return self.told.push_back(Input::Scheduler(SchedulerEvent::Rejected { task: id, rejection }));
        }
        assert_eq!(info.resources, first.info.resources);
        self.lines.entry(first.info.id.clone()).or_default().push_back(id.clone());
        let task = Task { agent: first.agent.clone(), info, state: TaskState::Staging, began: self.now.wall.0 };
        assert!(self.tasks.insert(id.clone(), task).is_none(), "{id} runs twice");
    }

    /// The successors that wait.
    pub(crate) fn waiting(&self) -> Vec<String> {
        let waiting = self.tasks.iter().filter(|(_, task)| task.state == TaskState::Staging);
        waiting.map(|(id, _)| id.to_string()).collect()
    }

    /// Each agent with what is neither used nor offered.
    pub(crate) fn agents(&self) -> impl Iterator<Item = (&Arc<AgentInfo>, &Resources)> {
        self.agents.values().map(|agent| (&agent.info, &agent.free))
    }

    /// The framework gets the master's list of agents.
    pub(crate) fn list_agents(&mut self) {
        let listed = |agent: &Agent| batch_core::ListedAgent::new(&agent.info, &agent.services[0], &agent.services[1]);
        let agents = self.agents.iter().map(|(name, agent)| (AgentId::new(name).unwrap(), listed(agent)));
        self.input(Input::Agents(agents.collect()));
    }

    /// Marks resources that are occupied as those of a service.
    pub(crate) fn mark_service(&mut self, agent: &str, resources: &str, on_every_agent: bool) {
        let sums = &mut self.agents.get_mut(agent).unwrap().services[..=usize::from(on_every_agent)];
        sums.iter_mut().for_each(|sum| sum.add(&resources.parse().unwrap()));
    }

    /// The master keeps the agent's room for the first demand.
    pub(crate) fn keep(&mut self, agent: &str) {
        self.keep_for(agent, 0);
    }

    pub(crate) fn keep_for(&mut self, agent: &str, demand: usize) {
        self.agents.get_mut(agent).unwrap().kept_for = Some(self.demands[demand].id.clone());
    }

    /// The master offers the agent only for tasks that end within this time.
    pub(crate) fn lend(&mut self, agent: &str, seconds: u64) {
        self.agents.get_mut(agent).unwrap().lent_for = Some(Duration::from_secs(seconds));
    }

    /// Offers occupied room in one event. Each part may be lent for some seconds.
    pub(crate) fn offer_together(&mut self, agent: &str, parts: [(&str, Option<u64>); 2]) {
        let mut offers = Vec::new();
        let mut details = Vec::new();
        for (resources, seconds) in parts {
            self.vacate(agent, resources);
            self.agents.get_mut(agent).unwrap().lent_for = seconds.map(Duration::from_secs);
            self.make_offers(&mut offers, &mut details);
        }
        self.told.extend([SchedulerEvent::OfferDetails(details), SchedulerEvent::Offers(offers)].map(Input::Scheduler));
        self.agents.get_mut(agent).unwrap().lent_for = Some(Duration::ZERO);
        self.settle();
    }

    pub(crate) fn unanswered_offers(&self) -> usize {
        self.agents.values().map(|agent| agent.offers.len()).sum()
    }

    /// Another agent joins the cluster.
    pub(crate) fn join(&mut self, name: &str, resources: &str) {
        self.join_with(name, resources, "");
    }

    pub(crate) fn join_with(&mut self, name: &str, resources: &str, attributes: &str) {
        let mut agent = Agent::new(name, resources);
        Arc::make_mut(&mut agent.info).attributes = proto_types::resources::parse_attributes(attributes).unwrap();
        self.agents.insert(name.to_owned(), agent);
        self.settle();
    }

    /// Plans an agent's maintenance and its drain, or cancels them.
    pub(crate) fn plan(&mut self, name: &str, maintenance: Option<Unavailability>, drain: Option<Drain>) {
        let agent = self.agents.get_mut(name).unwrap();
        agent.maintenance = maintenance;
        agent.drain = drain;
        let notice = AgentNotice::new(AgentId::new(name).unwrap(), Arc::clone(&agent.info), drain, maintenance);
        self.told.push_back(Input::Scheduler(SchedulerEvent::AgentNotices(AgentNotices::new(vec![notice], false))));
        self.settle();
    }

    /// The agent's next offers name these conditions.
    pub(crate) fn set_conditions(&mut self, name: &str, conditions: Vec<proto_types::AgentCondition>) {
        let agent = self.agents.get_mut(name).unwrap();
        agent.conditions = conditions;
        agent.refused = None;
        self.settle();
    }

    /// Another framework has this.
    pub(crate) fn occupy(&mut self, agent: &str, resources: &str) {
        let resources: Resources = resources.parse().unwrap();
        self.agents.get_mut(agent).unwrap().free.subtract(&resources).expect("it is free");
    }

    /// Another framework has this no more.
    pub(crate) fn vacate(&mut self, agent: &str, resources: &str) {
        self.agents.get_mut(agent).unwrap().free.add(&resources.parse().unwrap());
    }

    /// A task ends.
    pub(crate) fn end(&mut self, id: &str, state: TaskState, reason: Option<Reason>) {
        let Some((id, task)) = self.tasks.get_key_value(id).map(|(id, task)| (id.clone(), task.clone())) else {
            return;
        };
        if task.state.is_terminal() {
            return;
        }
        if self.gathers && task.state == TaskState::Running {
            self.update(&id, TaskState::Running, None);
        }
        self.update(&id, state, reason);
        let mut line = self.lines.remove(&id).unwrap_or_default();
        line.retain(|successor| self.tasks[successor].state == TaskState::Staging);
        if let Some(next) = line.pop_front() {
            self.tasks.get_mut(&next).unwrap().state = TaskState::Running;
            if !self.gathers {
                self.update(&next, TaskState::Running, None);
            }
            self.lines.insert(next, line);
        } else if task.state != TaskState::Staging {
            self.agents.get_mut(&task.agent).unwrap().free.add(&task.info.resources);
        }
    }

    /// A task is reported in this state.
    pub(crate) fn update(&mut self, id: &TaskId, state: TaskState, reason: Option<Reason>) {
        self.numbers += 1;
        let mut status = status(id, state, self.numbers, self.now);
        status.reason = reason;
        if state.is_terminal() && self.tasks[id].state == TaskState::Staging {
            status.source = Source::Agent;
        }
        status.exit_code = (state == TaskState::Failed).then_some(3);
        self.tasks.get_mut(id).unwrap().state = state;
        self.updates.insert(id.clone(), status.clone());
        self.told.push_back(Input::Scheduler(SchedulerEvent::Update(status)));
    }

    /// The framework gets this update, and so does each of its leaders until one acknowledges it.
    pub(crate) fn deliver(&mut self, status: TaskStatus) {
        self.tasks.get_mut(&status.task).unwrap().state = status.state;
        self.updates.insert(status.task.clone(), status.clone());
        self.told.push_back(Input::Scheduler(SchedulerEvent::Update(status)));
        self.settle();
    }

    /// Offers what is free; false: nothing is to be offered.
    fn offer(&mut self) -> bool {
        let mut offers = Vec::new();
        let mut details = Vec::new();
        self.make_offers(&mut offers, &mut details);
        self.offered += offers.len();
        let any = !offers.is_empty();
        if any {
            self.told.push_back(Input::Scheduler(SchedulerEvent::OfferDetails(details)));
            self.told.push_back(Input::Scheduler(SchedulerEvent::Offers(offers)));
        }
        any
    }

    fn make_offers(&mut self, offers: &mut Vec<Offer>, details: &mut Vec<OfferDetails>) {
        for (name, agent) in self.agents.iter_mut().filter(|_| !self.suppressed) {
            let now = self.now.monotonic;
            let is_refused =
                agent.refused.as_ref().is_some_and(|(refused, until)| now < *until && refused.contains(&agent.free));
            if agent.free.is_empty() || is_refused || agent.drain.is_some() {
                continue;
            }
            self.numbers += 1;
            let id = OfferId::new(self.numbers.to_string()).unwrap();
            let resources = std::mem::take(&mut agent.free);
            agent.offers.insert(id.clone(), resources.clone());
            let mut more = OfferDetails::new(id.clone());
            more.time_limit = agent.lent_for;
            more.conditions.clone_from(&agent.conditions);
            more.used_on_every_agent.clone_from(&agent.services[1]);
            let replacing =
                self.demands.iter().find(|one| !one.replaces.is_empty() && one.agents.contains(name.as_str()));
            let kept_for = agent.kept_for.clone().or_else(|| replacing.map(|demand| demand.id.clone()));
            more.kept.extend(kept_for.map(|id| KeptRoom::new(KeptFor::Demand(id), resources.quantities())));
            details.push(more);
            offers.push(Offer {
                id,
                framework: FrameworkId::new("f").unwrap(),
                role: Role::any(),
                agent: AgentId::new(name).unwrap(),
                agent_info: Arc::clone(&agent.info),
                resources,
                unavailability: agent.maintenance,
            });
            if self.splits_offers {
                break;
            }
        }
    }

    /// Time passes, in steps of a second.
    pub(crate) fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now.monotonic = self.now.monotonic + Duration::from_secs(1);
            self.now.wall.0 += 1000;
            let late = |task: &Task| {
                let control = self.controls.iter().rev().find(|control| control.task == task.info.id);
                let limit = control
                    .map_or(task.info.max_completion_time, |one| one.time_limit_seconds.map(Duration::from_secs));
                let limit = limit.filter(|_| !task.state.is_terminal());
                limit.is_some_and(|limit| task.began + limit.as_millis() as u64 <= self.now.wall.0)
            };
            let late: Vec<TaskId> =
                self.tasks.iter().filter(|(_, task)| late(task)).map(|(id, _)| id.clone()).collect();
            for task in late {
                self.end(task.as_str(), TaskState::Failed, Some(Reason::MaxCompletionTimeReached));
            }
            self.input(Input::Tick);
            self.settle();
        }
    }

    /// What a client is answered.
    pub(crate) fn ask(&mut self, command: Command) -> Result<Answer, Refused> {
        let jobs = self.view().jobs.len();
        loop {
            self.numbers += 1;
            let request = RequestId(self.numbers);
            self.input(Input::Command { request, command: command.clone() });
            self.settle();
            if let Some(answer) = self.answers.remove(&request) {
                return answer;
            }
            // A leader that died did not answer. Whoever submitted looks for the job before asking again.
            let last = self.view().jobs.keys().next_back().copied();
            if let Some(last) = last.filter(|_| self.view().jobs.len() > jobs) {
                return Ok(Answer::Submitted(last));
            }
        }
    }

    /// Submits a job of this user.
    pub(crate) fn submit(&mut self, user: &str, spec: &str) -> JobId {
        let spec: Spec = serde_json::from_str(spec).unwrap();
        match self.ask(Command::Submit { user: user.to_owned(), spec: Box::new(spec) }) {
            Ok(Answer::Submitted(id)) => id,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn view(&self) -> View {
        self.batch.view()
    }

    pub(crate) fn job(&self, id: JobId) -> Arc<Job> {
        Arc::clone(&self.view().jobs[&id])
    }

    /// With what a job is over.
    pub(crate) fn outcome(&self, id: JobId) -> &'static str {
        self.job(id).outcome().map_or("", |outcome| outcome.name())
    }

    /// The tasks that run.
    pub(crate) fn running(&self) -> Vec<&str> {
        let runs = |task: &Task| !task.state.is_terminal() && task.state != TaskState::Staging;
        self.tasks.iter().filter(|(_, task)| runs(task)).map(|(id, _)| id.as_str()).collect()
    }

    /// Everything that runs ends well.
    pub(crate) fn finish_all(&mut self) {
        let running: Vec<String> = self.running().into_iter().map(str::to_owned).collect();
        running.iter().for_each(|id| self.end(id, TaskState::Finished, None));
        self.settle();
    }
}

fn status(task: &TaskId, state: TaskState, sequence: u64, now: Now) -> TaskStatus {
    TaskStatus { sequence, ..TaskStatus::new(task.clone(), state, Source::Executor, now.wall) }
}
