//! A master's core with agents and schedulers that only exist as messages.

use crate::Cost;
use anyhow::{Context, Result};
use master_core::{
    Body, CallId, Change, Config, ConnectionId, Effect, Input, LinkId, Master, OperatorCall, RoleChange,
};
use proto_types::{
    AgentId, AgentInfo, Epoch, ExecutorId, Filters, FrameworkId, FrameworkInfo, KillPolicy, Labels, Now, OfferId,
    Principal, Role, SessionId, TASK_FORMAT, TaskId, TaskInfo, TaskKey, TaskState, TaskStatus,
    link::{AgentLaunch, AgentTask, FromAgent, Registration, ToAgent},
    offer::REFUSE_MAX,
    registry::Fact,
    scheduling::{Call, Event, Reply, Subscribe, Wants},
    status::Source,
    task::Command,
    time::{Monotonic, Wall},
};
use std::{sync::Arc, time::Duration};

const NOW: Now = Now { monotonic: Monotonic(Duration::from_secs(1)), wall: Wall(1_000_000) };

/// Agents and schedulers are known by their index, which is also the number of their link or connection.
pub(super) struct Cluster {
    master: Master,
    now: Now,
    principal: Principal,
    effects: Vec<Effect>,
    pub(super) agents: Vec<AgentId>,
    schedulers: Vec<(FrameworkId, SessionId)>,
    /// Unanswered offers, with the index of their scheduler.
    pub(super) offers: Vec<(usize, Vec<OfferId>)>,
    /// Launches that agents have not answered, with the index of their agent.
    launches: Vec<(usize, AgentLaunch)>,
    pub(super) seen: Seen,
}

/// What the master has done, so that operations can verify their work.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) offers: usize,
    pub(super) launched: usize,
    pub(super) roles_updated: usize,
    pub(super) drained: usize,
    pub(super) forgotten: usize,
    pub(super) explanation: String,
    /// Unacknowledged updates of the task that changed last.
    pub(super) unacknowledged: usize,
}

impl Cluster {
    pub(super) fn new() -> Result<Self> {
        let config = Config { gone_agents_max: 0, ..Config::default() };
        Ok(Self::around(Master::recover(config, "cluster".parse()?, Epoch(1), [], NOW)))
    }

    /// The next leader, to which no agent or scheduler has returned yet.
    pub(super) fn successor(&self) -> Result<Self> {
        let mut next =
            Self::around(Master::recover(Config::default(), "cluster".parse()?, Epoch(2), self.master.snapshot(), NOW));
        next.give(Input::Allocate);
        Ok(next)
    }

    fn around(master: Master) -> Self {
        Self {
            master,
            now: NOW,
            principal: Principal::anonymous(),
            effects: Vec::new(),
            agents: Vec::new(),
            schedulers: Vec::new(),
            offers: Vec::new(),
            launches: Vec::new(),
            seen: Seen::default(),
        }
    }

    pub(super) fn give(&mut self, input: Input) {
        self.master.handle(self.now, input, &mut self.effects);
        let seen = &mut self.seen;
        for effect in &self.effects {
            match &effect.body {
                Body::ToAgent(_, ToAgent::Registered { id, .. }) => self.agents.push(id.clone()),
                Body::ToAgent(link, ToAgent::Launch(launch)) => {
                    self.launches.push((link.0 as usize, (**launch).clone()))
                }
                Body::ToScheduler(connection, numbered) => match &numbered.event {
                    Event::Subscribed { framework, session, .. } => {
                        self.schedulers.push((framework.clone(), session.clone()))
                    }
                    Event::Offers(offers, _) => {
                        seen.offers += offers.len();
                        self.offers
                            .push((connection.0 as usize, offers.iter().map(|offer| offer.id.clone()).collect()));
                    }
                    _ => {}
                },
                Body::Reply(_, Ok(Reply::Verdicts(verdicts))) => {
                    seen.launched += verdicts.iter().filter(|verdict| verdict.result.is_ok()).count()
                }
                Body::Reply(_, Ok(Reply::Explanation(why))) => seen.explanation.clone_from(&why.summary),
                Body::Append(_, change) => match change.fact {
                    Fact::RoleUpdated { .. } => seen.roles_updated += 1,
                    Fact::AgentDrained { .. } => seen.drained += 1,
                    Fact::AgentForgotten { .. } => seen.forgotten += 1,
                    _ => {}
                },
                Body::Changed(Change::Task(_, view)) => seen.unacknowledged = view.unacknowledged as usize,
                _ => {}
            }
        }
        self.effects.clear();
    }

    pub(super) fn tick(&mut self) {
        self.now.monotonic = self.now.monotonic + master_core::config::TICK;
        self.give(Input::Tick);
    }

    pub(super) fn allocate(&mut self) {
        while self.master.wants_allocation() {
            self.give(Input::Allocate);
        }
    }

    /// Registers the next agent. It has an id if it returns.
    pub(super) fn register(&mut self, id: Option<AgentId>, resources: &str, tasks: Vec<AgentTask>) -> Result<()> {
        let index = self.agents.len();
        let info =
            AgentInfo { hostname: format!("host{index}"), resources: resources.parse()?, ..AgentInfo::default() };
        let registration = Registration {
            id,
            cluster: None,
            info,
            epoch: Epoch(0),
            tasks,
            executors: Vec::new(),
            task_format: TASK_FORMAT,
            capabilities: Default::default(),
            places: Vec::new(),
            volumes: Vec::new(),
            conditions: Vec::new(),
            boot: Default::default(),
        };
        self.say(index, FromAgent::Register(Box::new(registration)));
        self.agents.get(index).map(drop).context("the master refused an agent")
    }

    pub(super) fn add_agents(&mut self, count: usize, resources: &str) -> Result<()> {
        (0..count).try_for_each(|_| self.register(None, resources, Vec::new()))
    }

    pub(super) fn add_frameworks(&mut self, count: usize, role: &Role) {
        for _ in 0..count {
            let framework = FrameworkInfo {
                id: None,
                name: "framework".to_owned(),
                user: None,
                roles: vec![role.clone()],
                failover_timeout: Duration::from_secs(3600),
                webui_url: String::new(),
                hostname: String::new(),
                labels: Labels::new(),
            };
            let request = Subscribe {
                drain_policy: Default::default(),
                small_offers: false,
                skips_reservations: false,
                by_name: false,
                state_version: None,
                framework,
                incarnation: 1,
                scheduler: None,
                cluster: None,
                wants: Wants::default(),
                resume: None,
            };
            let connection = ConnectionId(self.schedulers.len() as u64);
            self.give(Input::Subscribe { connection, principal: self.principal.clone(), request: Box::new(request) });
        }
    }

    /// A running task of a scheduler, as an agent reports it when it registers.
    pub(super) fn running(&self, scheduler: usize, role: &Role, info: Arc<TaskInfo>) -> AgentTask {
        let key = TaskKey { framework: self.schedulers[scheduler].0.clone(), task: info.id.clone() };
        let latest = status(&key, TaskState::Running, 1);
        AgentTask {
            key,
            executor: ExecutorId::built_in(),
            role: role.clone(),
            info: Some(info),
            latest,
            unacknowledged: Vec::new(),
        }
    }

    pub(super) fn update(&mut self, agent: usize, key: &TaskKey, state: TaskState, sequence: u64) {
        self.say(agent, FromAgent::Updates(vec![(key.framework.clone(), status(key, state, sequence))]));
    }

    /// Each agent reports in one message that its new tasks have run and finished. Returns the acknowledgements.
    pub(super) fn finish_launched(&mut self) -> Vec<(TaskId, u64)> {
        let mut acknowledgements = Vec::new();
        for (agent, launched) in std::mem::take(&mut self.launches) {
            let mut updates = Vec::new();
            for task in &launched.launch.tasks {
                let key = TaskKey { framework: launched.framework.clone(), task: task.id.clone() };
                updates.push((key.framework.clone(), status(&key, TaskState::Running, 1)));
                updates.push((key.framework.clone(), status(&key, TaskState::Finished, 2)));
                acknowledgements.push((key.task, 2));
            }
            self.say(agent, FromAgent::Updates(updates));
        }
        acknowledgements
    }

    fn say(&mut self, agent: usize, message: FromAgent) {
        self.give(Input::Agent { link: LinkId(agent as u64), principal: self.principal.clone(), message });
    }

    pub(super) fn call(&mut self, scheduler: usize, body: Call) {
        let session = self.schedulers[scheduler].1.clone();
        self.give(Input::Call { call: CallId(0), principal: self.principal.clone(), may_view: true, session, body });
    }

    pub(super) fn operate(&mut self, body: OperatorCall) {
        self.give(Input::Operate { call: CallId(0), principal: self.principal.clone(), body });
    }

    pub(super) fn update_role(&mut self, role: Role, change: RoleChange) {
        self.operate(OperatorCall::UpdateRole { role, change: Box::new(change) });
    }

    /// Declines all outstanding offers for as long as possible.
    pub(super) fn decline(&mut self) {
        for (scheduler, offers) in std::mem::take(&mut self.offers) {
            self.call(scheduler, Call::Decline { offers, filters: Filters { refuse: REFUSE_MAX } });
        }
    }

    /// Declines offers until no more come.
    pub(super) fn decline_everything(&mut self) {
        self.allocate();
        while !self.offers.is_empty() {
            self.decline();
            self.allocate();
        }
    }

    /// Measures `work`. Afterwards, [`Cluster::seen`] has only what the work caused.
    pub(super) fn time(&mut self, work: impl FnOnce(&mut Self)) -> Cost {
        self.seen = Seen::default();
        Cost::time(|| work(self))
    }
}

fn status(key: &TaskKey, state: TaskState, sequence: u64) -> TaskStatus {
    TaskStatus { sequence, ..TaskStatus::new(key.task.clone(), state, Source::Executor, NOW.wall) }
}

pub(super) fn task(number: usize, resources: &str) -> Result<Arc<TaskInfo>> {
    Ok(Arc::new(TaskInfo {
        id: format!("task{number}").parse()?,
        name: "task".to_owned(),
        resources: resources.parse()?,
        command: Command { value: "true".to_owned(), ..Command::default() },
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: Labels::new(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    }))
}
