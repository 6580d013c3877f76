//! A test harness that plays the master, the executors and the journal for one agent. It records the agent's effects as
//! lines such as `master: a#1 RUNNING`.

use crate::{
    Agent, Body, Change, Config, ConnectionId, Effect, Fact, Input, LinkId, LogIndex, Recovered,
    journal::fact::{LaunchRecord, UpdateRecord},
};
use proto_types::{
    AgentId, AgentInfo, ClusterId, Epoch, ExecutorId, FrameworkId, KillPolicy, Labels, Now, Resources, Role, TaskId,
    TaskInfo, TaskKey, TaskState, TaskStatus,
    capabilities::Capabilities,
    executor_messages::{FromExecutor, NumberedStatus, Subscription, ToExecutor},
    link::{AgentLaunch, FromAgent, ToAgent},
    status::{Reason, Source},
    task::{Command, ExecutorInfo, Launch},
    time::{Monotonic, Wall},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub(crate) struct World {
    pub(crate) agent: Agent,
    pub(crate) config: Config,
    pub(crate) now: Now,
    pub(crate) epoch: u64,
    pub(crate) executor_capabilities: Capabilities,
    pub(crate) journal: Vec<Fact>,
    /// The effects since the last call of [`Self::done`], as lines.
    done: Vec<String>,
    /// The token of the newest start of each executor.
    pub(crate) tokens: Vec<(String, String)>,
    links: u64,
    connections: u64,
    /// The token of each connection.
    attached: BTreeMap<ConnectionId, String>,
    /// For each task, the token of the executor that was told to start it.
    given: BTreeMap<TaskId, String>,
    /// The newest update of each task that a master saw.
    seen: BTreeMap<TaskId, TaskStatus>,
}

pub(crate) fn framework() -> FrameworkId {
    FrameworkId::new("f").unwrap()
}

pub(crate) fn id(task: &str) -> TaskId {
    TaskId::new(task).unwrap()
}

pub(crate) fn key(task: &str) -> TaskKey {
    TaskKey { framework: framework(), task: id(task) }
}

pub(crate) fn resources(text: &str) -> Resources {
    text.parse().unwrap()
}

pub(crate) fn task(name: &str, needs: &str) -> Arc<TaskInfo> {
    Arc::new(TaskInfo {
        id: id(name),
        name: name.to_owned(),
        resources: resources(needs),
        command: Command { value: "true".to_owned(), shell: true, ..Command::default() },
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: Labels::new(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    })
}

pub(crate) fn custom(name: &str, needs: &str) -> ExecutorInfo {
    ExecutorInfo {
        id: ExecutorId::new(name).unwrap(),
        name: name.to_owned(),
        command: Command { value: "./mine".to_owned(), ..Command::default() },
        resources: resources(needs),
        data: Vec::new(),
    }
}

pub(crate) fn status(task: &str, state: TaskState) -> TaskStatus {
    TaskStatus::new(id(task), state, Source::Executor, Wall(7))
}

impl World {
    /// An agent with 4 cpus that a master of epoch 1 has admitted.
    pub(crate) fn new() -> Self {
        Self::sabotaged(crate::Sabotage::default())
    }

    /// Creates an admitted agent that breaks these rules on purpose.
    pub(crate) fn sabotaged(sabotage: crate::Sabotage) -> Self {
        let mut world = Self::with(sabotage);
        world.open_link();
        world.register();
        world.done.clear();
        world
    }

    pub(crate) fn unregistered() -> Self {
        Self::with(crate::Sabotage::default())
    }

    fn with(sabotage: crate::Sabotage) -> Self {
        let config = Config {
            sabotage,
            info: AgentInfo {
                hostname: "host".to_owned(),
                resources: resources("cpus:4;mem:4096;disk:100;ports:[31000-31009]"),
                ..AgentInfo::default()
            },
            nonce: "run1".to_owned(),
            ..Config::default()
        };
        let now = Now { monotonic: Monotonic(Duration::from_secs(100)), wall: Wall(1_000_000) };
        let (agent, effects) = Agent::recover(config.clone(), Recovered::default(), now);
        let mut world = Self {
            agent,
            config,
            now,
            epoch: 1,
            executor_capabilities: Capabilities::EXECUTOR,
            journal: Vec::new(),
            done: Vec::new(),
            tokens: Vec::new(),
            links: 0,
            connections: 0,
            attached: BTreeMap::new(),
            given: BTreeMap::new(),
            seen: BTreeMap::new(),
        };
        world.carry_out(effects);
        world
    }

    /// Restarts the agent's process from its journal.
    pub(crate) fn restart(&mut self, rebooted: bool) {
        self.restart_with(Recovered { facts: self.journal.clone(), rebooted, incomplete: false });
    }

    /// Restarts the agent, and tells it that the journal may have lost records.
    pub(crate) fn restart_incomplete(&mut self) {
        self.restart_with(Recovered { facts: self.journal.clone(), rebooted: false, incomplete: true });
    }

    fn restart_with(&mut self, recovered: Recovered) {
        self.done.clear();
        self.config.nonce = format!("{}+", self.config.nonce);
        let (agent, effects) = Agent::recover(self.config.clone(), recovered, self.now);
        self.agent = agent;
        self.carry_out(effects);
    }

    /// Replaces the journal by a snapshot, and restarts the agent.
    pub(crate) fn restart_rotated(&mut self, rebooted: bool) {
        self.journal = self.agent.snapshot();
        self.restart(rebooted);
    }

    pub(crate) fn give(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.agent.handle(self.now, input, &mut effects);
        self.carry_out(effects);
        assert_eq!(self.agent.check(), []);
        self.check_snapshot();
    }

    pub(crate) fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now.monotonic = self.now.monotonic + Duration::from_secs(1);
            self.now.wall = Wall(self.now.wall.0 + 1000);
            self.give(Input::Tick);
        }
    }

    pub(crate) fn open_link(&mut self) -> LinkId {
        self.links += 1;
        let link = LinkId(self.links);
        self.give(Input::LinkOpened { link });
        link
    }

    pub(crate) fn close_link(&mut self) {
        self.give(Input::LinkClosed { link: LinkId(self.links) });
    }

    pub(crate) fn master(&mut self, message: ToAgent) {
        let link = LinkId(self.links);
        let epoch = Epoch(self.epoch);
        self.give(Input::FromMaster { link, epoch, message });
    }

    pub(crate) fn register(&mut self) {
        self.master(ToAgent::Registered {
            id: AgentId::new("agent-1").unwrap(),
            cluster: ClusterId::new("cluster").unwrap(),
            ping_interval: Duration::from_secs(5),
            ping_misses: 6,
            reconnect_within: Duration::ZERO,
            past_tasks_max: 0,
        });
    }

    pub(crate) fn launch(&mut self, tasks: &[Arc<TaskInfo>]) {
        self.launch_on(None, tasks, false);
    }

    pub(crate) fn launch_on(&mut self, executor: Option<ExecutorInfo>, tasks: &[Arc<TaskInfo>], group: bool) {
        self.master(ToAgent::Launch(Box::new(AgentLaunch {
            framework: framework(),
            user: None,
            role: Role::any(),
            launch: Launch { executor, tasks: tasks.to_vec(), group },
        })));
    }

    pub(crate) fn kill(&mut self, task: &str) {
        self.kill_within(task, None);
    }

    /// Sends a kill from the master, with a limit on the total time that the task gets to stop.
    pub(crate) fn kill_within(&mut self, task: &str, max_grace: Option<Duration>) {
        let policy = KillPolicy::default();
        self.master(ToAgent::Kill { framework: framework(), tasks: vec![id(task)], policy, max_grace, cause: None });
    }

    pub(crate) fn acknowledge(&mut self, task: &str, sequence: u64) {
        self.master(ToAgent::Acknowledge(vec![(key(task), sequence)]));
    }

    /// Subscribes an executor with the token of its latest start. `has` lists the tasks that the executor reports.
    pub(crate) fn attach(&mut self, executor: &str, has: &[&str], unacknowledged: Vec<NumberedStatus>) -> ConnectionId {
        let token = self.token(executor);
        self.attach_as(executor, &token, has, unacknowledged)
    }

    pub(crate) fn attach_as(
        &mut self,
        executor: &str,
        token: &str,
        has: &[&str],
        unacknowledged: Vec<NumberedStatus>,
    ) -> ConnectionId {
        self.connections += 1;
        let connection = ConnectionId(self.connections);
        self.attached.insert(connection, token.to_owned());
        let subscription = Subscription {
            framework: framework(),
            executor: ExecutorId::new(executor).unwrap(),
            token: token.to_owned(),
            tasks: has.iter().map(|task| id(task)).collect(),
            unacknowledged,
            pid: 42,
            capabilities: self.executor_capabilities,
        };
        self.give(Input::FromExecutor { connection, message: FromExecutor::Subscribe(subscription) });
        connection
    }

    pub(crate) fn report(&mut self, connection: ConnectionId, number: u64, status: TaskStatus) {
        let message = FromExecutor::Updates(vec![NumberedStatus { number, status }]);
        self.give(Input::FromExecutor { connection, message });
    }

    pub(crate) fn exit(&mut self, executor: &str) {
        self.exit_with(executor, 1);
    }

    pub(crate) fn exit_with(&mut self, executor: &str, code: i32) {
        let token = self.token(executor);
        let executor = ExecutorId::new(executor).unwrap();
        let message = format!("exited with {code}");
        self.give(Input::ExecutorExited { framework: framework(), executor, token, message, is_success: code == 0 });
    }

    /// Reports that an earlier run of the agent never started the executor.
    pub(crate) fn never_ran(&mut self, executor: &str) {
        let token = self.token(executor);
        let executor = ExecutorId::new(executor).unwrap();
        self.give(Input::ExecutorNeverRan { framework: framework(), executor, token });
    }

    pub(crate) fn token(&self, executor: &str) -> String {
        let found = self.tokens.iter().rev().find(|(name, _)| name == executor);
        found.unwrap_or_else(|| panic!("executor {executor} was never started")).1.clone()
    }

    /// Returns the effects since the last call, without the journal's records.
    pub(crate) fn done(&mut self) -> Vec<String> {
        self.all_done().into_iter().filter(|line| !line.starts_with("journal")).collect()
    }

    /// Returns the effects since the last call, including the journal's records.
    pub(crate) fn all_done(&mut self) -> Vec<String> {
        std::mem::take(&mut self.done)
    }

    fn carry_out(&mut self, effects: Vec<Effect>) {
        let mut written = None;
        for effect in effects {
            assert!(effect.after <= written.max(Some(LogIndex(self.journal.len() as u64))), "{effect:?} is too early");
            match &effect.body {
                Body::Append(index, fact) => {
                    written = Some(*index);
                    self.done.push(format!("journal: {}", fact_line(fact)));
                    self.journal.push(fact.clone());
                }
                Body::StartExecutor(start) => {
                    self.tokens.push((start.info.id.to_string(), start.token.clone()));
                    self.done.push(format!("machine: start {}", start.info.id));
                }
                body => {
                    self.check_message(body);
                    self.done.extend(line(body));
                }
            }
        }
    }

    /// Checks the rules that hold for every message to an executor or a master.
    fn check_message(&mut self, body: &Body) {
        match body {
            Body::ToExecutor(connection, ToExecutor::Launch { tasks, .. }) => {
                let token = self.attached[connection].clone();
                for launch in tasks.iter().filter(|launch| !launch.adopt) {
                    let before = self.given.insert(launch.task.id.clone(), token.clone());
                    assert!(before.is_none_or(|before| before == token), "{} starts twice", launch.task.id);
                }
            }
            Body::ToMaster(_, FromAgent::Updates(updates)) => {
                for (_, status) in updates {
                    self.check_update(status);
                }
            }
            Body::ToMaster(_, FromAgent::Register(registration)) => {
                for status in registration.tasks.iter().flat_map(|task| &task.unacknowledged) {
                    self.check_update(status);
                }
            }
            _ => {}
        }
    }

    /// Checks that a task's updates come in order and without gaps, and that a repeated update is unchanged. No update
    /// may follow a terminal update.
    fn check_update(&mut self, status: &TaskStatus) {
        let Some(newest) = self.seen.get(&status.task) else {
            self.seen.insert(status.task.clone(), status.clone());
            return;
        };
        if status.sequence == newest.sequence {
            assert!(status == newest || status.reason == Some(Reason::TaskInvalid), "{status:?} was {newest:?}");
        }
        if status.sequence > newest.sequence {
            assert!(newest.state.may_become(status.state), "{status:?} after {newest:?}");
            let next = newest.sequence + 1;
            assert!(
                status.sequence == next || status.sequence > crate::journal::recover::UPDATES_LOST_MAX,
                "{status:?} after {newest:?}"
            );
            self.seen.insert(status.task.clone(), status.clone());
        }
    }

    /// Checks that a snapshot rebuilds the same state as the whole journal.
    fn check_snapshot(&self) {
        let recover = |facts: Vec<Fact>| {
            let (agent, _) =
                Agent::recover(self.config.clone(), Recovered { facts, rebooted: false, incomplete: false }, self.now);
            agent.snapshot()
        };
        assert_eq!(recover(self.agent.snapshot()), recover(self.journal.clone()));
    }
}

fn fact_line(fact: &Fact) -> String {
    match fact {
        Fact::Identified { agent, cluster } => format!("identified {agent} of {cluster}"),
        Fact::Abandoned => "abandoned".to_owned(),
        Fact::EpochSeen(epoch) => format!("epoch {epoch}"),
        Fact::ExecutorStarting(start) => format!("starting {}", start.info.id),
        Fact::ExecutorEnded { executor, .. } => format!("ended {executor}"),
        Fact::TaskLaunched(launch) => launched(launch),
        Fact::UpdateMade(update) => {
            let UpdateRecord { status, number, .. } = &**update;
            format!("update {}#{} {} ({number})", status.task, status.sequence, status.state)
        }
        Fact::UpdateAcknowledged { key, sequence } => format!("acknowledged {}#{sequence}", key.task),
        Fact::FrameworkShutDown(framework) => format!("shut down {framework}"),
        Fact::TasksForgotten { tasks, .. } => format!("forgotten {tasks:?}"),
    }
}

fn launched(launch: &LaunchRecord) -> String {
    let tasks: Vec<_> = launch.tasks.iter().map(|task| task.id.to_string()).collect();
    format!("launched {}{}", tasks.join(" "), if launch.group { " as a group" } else { "" })
}

fn line(body: &Body) -> Option<String> {
    Some(match body {
        Body::ToMaster(_, message) => format!("master: {}", master_line(message)),
        Body::CloseLink(_, why) => format!("master: closed, {}", format!("{why:?}").split([' ', '{']).next()?),
        Body::ToExecutor(_, message) => format!("executor: {}", executor_line(message)),
        Body::CloseExecutor(_, why) => format!("executor: closed, {why:?}"),
        Body::WatchExecutor { executor, .. } => format!("machine: watch {executor}"),
        Body::KillExecutor { executor, .. } => format!("machine: kill {executor}"),
        Body::WipeVolume(volume) => format!("machine: wipe {volume}"),
        Body::LookUpUser { name, .. } => format!("machine: look up {name}"),
        Body::RetireSandbox(_) | Body::Append(..) | Body::StartExecutor(_) => return None,
        Body::Changed(Change::TaskForgotten(key)) => format!("forgot {}", key.task),
        Body::Changed(_) => return None,
    })
}

fn master_line(message: &FromAgent) -> String {
    match message {
        FromAgent::Register(registration) => {
            let tasks = registration.tasks.iter().map(|task| {
                let tail: Vec<_> = task.unacknowledged.iter().map(|status| status.sequence.to_string()).collect();
                format!(" {}={} [{}]", task.key.task, task.latest.state, tail.join(" "))
            });
            let id = registration.id.as_ref().map_or("nobody", AgentId::as_str);
            let places =
                registration.places.iter().map(|place| format!(" keeps {} {:?}", place.key.task, place.remaining));
            format!("register {id} epoch {}{}", registration.epoch, tasks.chain(places).collect::<String>())
        }
        FromAgent::Updates(updates) => {
            let updates = updates.iter().map(|(_, status)| {
                let reason = status.reason.map(|reason| format!(" {reason:?}")).unwrap_or_default();
                let fault = status.machine_fault().map(|fault| format!(" {}", fault.kind.name())).unwrap_or_default();
                format!("{}#{} {}{reason}{fault}", status.task, status.sequence, status.state)
            });
            updates.collect::<Vec<_>>().join(", ")
        }
        FromAgent::Pong { number, conditions, .. } => {
            conditions.iter().fold(format!("pong {number}"), |line, condition| line + " " + condition.kind.name())
        }
        FromAgent::UserLookedUp { name, is_known } => format!("{name} is known: {is_known}"),
        FromAgent::Message(message) => format!("message from {}", message.executor),
        FromAgent::ExecutorExited { executor, .. } => format!("executor {executor} exited"),
        FromAgent::VolumesWiped(volumes) => format!("wiped {volumes:?}"),
        FromAgent::Past(tasks) => format!("{} past tasks", tasks.len()),
    }
}

fn executor_line(message: &ToExecutor) -> String {
    match message {
        ToExecutor::Subscribed { .. } => "subscribed".to_owned(),
        ToExecutor::Launch { tasks, group } => {
            let tasks: Vec<_> = tasks
                .iter()
                .map(|launch| format!("{}{}", launch.task.id, if launch.adopt { " (adopt)" } else { "" }))
                .collect();
            format!("launch {}{}", tasks.join(" "), if *group { " as a group" } else { "" })
        }
        ToExecutor::Kill { tasks, policy } => {
            let drain = policy.drain.map_or_else(String::new, |drain| match drain {
                Duration::ZERO => " at once".to_owned(),
                _ => format!(" after {drain:?}"),
            });
            let grace = policy.grace.map_or_else(String::new, |grace| format!(" within {grace:?}"));
            format!("kill {}{drain}{grace}", tasks.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
        }
        ToExecutor::Acknowledged(list) => {
            let list = list.iter().map(|(task, number)| format!("{task}:{number}"));
            format!("safe {}", list.collect::<Vec<_>>().join(" "))
        }
        ToExecutor::ControlTask(control) => format!("control {}", control.task),
        ToExecutor::Message(_) => "message".to_owned(),
        ToExecutor::Shutdown { .. } | ToExecutor::FrameworkRemoved => "shutdown".to_owned(),
    }
}
