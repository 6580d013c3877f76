//! Operations of the cores of the agent, the built-in executor and the SDK.

mod executor;
mod sdk;

use crate::{Cost, Operation};
use agent_core::{Agent, Body, Config, ConnectionId, Effect, Input, LinkId, Recovered};
use anyhow::{Context, Result, ensure};
use proto_types::{
    AgentInfo, Epoch, ExecutorId, FrameworkId, KillPolicy, Labels, Now, Role, TaskInfo, TaskKey, TaskState, TaskStatus,
    capabilities::Capabilities,
    executor_messages::{FromExecutor, NumberedStatus, Subscription},
    link::{AgentLaunch, FromAgent, ToAgent},
    status::Source,
    task::{Command, Launch},
    time::{Monotonic, Wall},
};
use std::{sync::Arc, time::Duration};

const NOW: Now = Now { monotonic: Monotonic(Duration::ZERO), wall: Wall(1) };
const LINK: LinkId = LinkId(1);
const CONNECTION: ConnectionId = ConnectionId(1);

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        Operation { name: "agent-update-backlog", size_of: "updates", usual: 1000, run: backlog },
        Operation { name: "agent-tasks-end", size_of: "tasks", usual: 500, run: tasks_end },
        Operation { name: "agent-kill-waiting-groups", size_of: "groups", usual: 500, run: kill_groups },
        Operation { name: "agent-restart-and-register", size_of: "tasks", usual: 500, run: restart },
        Operation { name: "executor-time-limits", size_of: "tasks", usual: 500, run: executor::time_limits },
        Operation { name: "executor-group-fails", size_of: "tasks", usual: 500, run: executor::group_fails },
        Operation { name: "sdk-queue-kills", size_of: "kills", usual: 1000, run: sdk::queue_kills },
    ]
}

/// One task reports results, which are acknowledged one by one afterwards.
fn backlog(updates: usize) -> Result<Cost> {
    let mut world = World::new()?;
    let tasks = tasks(1)?;
    world.hand_over(&tasks)?;
    let key = TaskKey { framework: world.framework.clone(), task: tasks[0].id.clone() };
    let cost = Cost::time(|| {
        for number in 1..=updates as u64 {
            world.report(&tasks[0], number, TaskState::Running);
        }
        for number in 1..=updates as u64 {
            world.order(ToAgent::Acknowledge(vec![(key.clone(), number)]));
        }
    });
    ensure!(world.effects.iter().any(|effect| matches!(effect.body, Body::Append(..))), "nothing was acknowledged");
    Ok(cost)
}

/// The tasks of one executor end one by one.
fn tasks_end(count: usize) -> Result<Cost> {
    let mut world = World::new()?;
    let tasks = tasks(count)?;
    world.hand_over(&tasks)?;
    let cost = Cost::time(|| tasks.iter().for_each(|task| world.report(task, 1, TaskState::Finished)));
    ensure!(world.agent.view().used.is_empty(), "tasks are left");
    Ok(cost)
}

/// Groups of two tasks are killed while they wait for their executor.
fn kill_groups(groups: usize) -> Result<Cost> {
    let mut world = World::new()?;
    let tasks = tasks(2 * groups)?;
    tasks.chunks(2).for_each(|group| world.launch(group, true));
    ensure!(!world.agent.view().used.is_empty(), "nothing was launched");
    let cost = Cost::time(|| {
        for task in tasks.iter().step_by(2) {
            let framework = world.framework.clone();
            let tasks = vec![task.id.clone()];
            world.order(ToAgent::Kill {
                framework,
                tasks,
                policy: KillPolicy::default(),
                max_grace: None,
                cause: None,
            });
        }
    });
    ensure!(world.agent.view().used.is_empty(), "tasks are left");
    Ok(cost)
}

/// The agent recovers its running tasks from a snapshot and registers with them.
fn restart(count: usize) -> Result<Cost> {
    let mut world = World::new()?;
    let tasks = tasks(count)?;
    let config = config()?;
    world.hand_over(&tasks)?;
    tasks.iter().for_each(|task| world.report(task, 1, TaskState::Running));
    let recovered = Recovered { facts: world.agent.snapshot(), ..Recovered::default() };
    let mut effects = Vec::new();
    let cost = Cost::time(|| {
        let (mut agent, first) = Agent::recover(config, recovered, NOW);
        agent.handle(NOW, Input::LinkOpened { link: LINK }, &mut effects);
        (agent, first)
    });
    let registered = effects.iter().find_map(|effect| match &effect.body {
        Body::ToMaster(_, FromAgent::Register(registration)) => Some(registration.tasks.len()),
        _ => None,
    });
    ensure!(registered == Some(count), "tasks are missing");
    Ok(cost)
}

/// Small tasks, each with a different time limit.
fn tasks(count: usize) -> Result<Vec<Arc<TaskInfo>>> {
    let task = |number| {
        Ok(Arc::new(TaskInfo {
            id: format!("t{number}").parse()?,
            name: String::new(),
            resources: "cpus:0.1;mem:1".parse()?,
            command: Command::default(),
            container: None,
            health_check: None,
            kill_policy: KillPolicy::default(),
            max_completion_time: Some(Duration::from_secs(number)),
            labels: Labels::new(),
            data: Vec::new(),
            discovery: None,
            options: Default::default(),
        }))
    };
    (1..=count as u64).map(task).collect()
}

fn config() -> Result<Config> {
    let info = AgentInfo { resources: "cpus:10000;mem:100000".parse()?, ..AgentInfo::default() };
    Ok(Config { info, ..Config::default() })
}

/// A registered agent and the effects of its last input.
struct World {
    agent: Agent,
    framework: FrameworkId,
    effects: Vec<Effect>,
}

impl World {
    fn new() -> Result<Self> {
        let (agent, effects) = Agent::recover(config()?, Recovered::default(), NOW);
        let mut world = Self { agent, framework: "f".parse()?, effects };
        world.give(Input::LinkOpened { link: LINK });
        world.order(ToAgent::Registered {
            id: "a".parse()?,
            cluster: "c".parse()?,
            ping_interval: Duration::from_secs(5),
            ping_misses: 6,
            reconnect_within: Duration::ZERO,
            past_tasks_max: 0,
        });
        Ok(world)
    }

    fn give(&mut self, input: Input) {
        self.effects.clear();
        self.agent.handle(NOW, input, &mut self.effects);
    }

    fn order(&mut self, message: ToAgent) {
        self.give(Input::FromMaster { link: LINK, epoch: Epoch(1), message });
    }

    fn launch(&mut self, tasks: &[Arc<TaskInfo>], group: bool) {
        let launch = Launch { executor: None, tasks: tasks.to_vec(), group };
        let launch = AgentLaunch { framework: self.framework.clone(), user: None, role: Role::any(), launch };
        self.order(ToAgent::Launch(Box::new(launch)));
    }

    /// Launches the first tasks, and connects their executor.
    fn hand_over(&mut self, tasks: &[Arc<TaskInfo>]) -> Result<()> {
        self.launch(tasks, false);
        let token = self.effects.iter().find_map(|effect| match &effect.body {
            Body::StartExecutor(start) => Some(start.token.clone()),
            _ => None,
        });
        let message = FromExecutor::Subscribe(Subscription {
            framework: self.framework.clone(),
            executor: ExecutorId::built_in(),
            token: token.context("no executor was started")?,
            tasks: Vec::new(),
            unacknowledged: Vec::new(),
            pid: 1,
            capabilities: Capabilities::EXECUTOR,
        });
        self.give(Input::FromExecutor { connection: CONNECTION, message });
        Ok(())
    }

    fn report(&mut self, task: &TaskInfo, number: u64, state: TaskState) {
        let status =
            TaskStatus { data: vec![0; 8], ..TaskStatus::new(task.id.clone(), state, Source::Executor, NOW.wall) };
        let message = FromExecutor::Updates(vec![NumberedStatus { number, status }]);
        self.give(Input::FromExecutor { connection: CONNECTION, message });
    }
}
