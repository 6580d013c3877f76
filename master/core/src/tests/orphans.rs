//! Tasks of removed frameworks.

use super::harness::{AgentHandle, Scheduler, World, role};
use proto_types::{
    ExecutorId, FrameworkId, TaskKey, TaskState,
    link::{AgentExecutor, FromAgent, ToAgent},
    scheduling::Call,
    task::{Command, ExecutorInfo},
};

fn executor(framework: &FrameworkId, id: &str, resources: &str) -> AgentExecutor {
    let info = ExecutorInfo {
        id: ExecutorId::new(id).unwrap(),
        name: id.to_owned(),
        command: Command::default(),
        resources: resources.parse().unwrap(),
        data: Vec::new(),
    };
    AgentExecutor { framework: framework.clone(), info, role: role("*") }
}

/// Starts a task on an agent with 4 cpus, and removes the task's framework.
fn dead() -> (World, Scheduler, AgentHandle, TaskKey) {
    let mut world = World::new();
    let scheduler = world.scheduler("dead", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    world.call(&scheduler, Call::Teardown).unwrap();
    (world, scheduler, agent, key)
}

fn is_shut_down(world: &World, agent: &AgentHandle) -> bool {
    world.to_agents[&agent.link].iter().any(|message| matches!(message, ToAgent::ShutdownFramework(_)))
}

#[test]
fn an_orphans_resources_are_not_offered_until_it_ends() {
    for fails_over in [false, true] {
        let (mut world, _, agent, key) = dead();
        if fails_over {
            world.fail_over();
        }
        let other = world.scheduler("other", &["*"]);
        let held = world.held(&key, "cpus:1", TaskState::Running, &[1]);
        let agent = world.register(Some(&agent.id), "cpus:4", vec![held]);
        world.allocate();
        assert_eq!(world.offered(&other), ["cpus:3"]);
        world.update(&agent, &key, TaskState::Killed, 2);
        world.allocate();
        assert_eq!(world.offered(&other), ["cpus:3", "cpus:1"]);
    }
}

#[test]
fn an_agent_that_returns_without_its_orphan_is_free() {
    let (mut world, _, agent, key) = dead();
    world.fail_over();
    let held = world.held(&key, "cpus:1", TaskState::Running, &[]);
    world.register(Some(&agent.id), "cpus:4", vec![held]);
    world.register(Some(&agent.id), "cpus:4", Vec::new());
    let other = world.scheduler("other", &["*"]);
    world.allocate();
    assert_eq!(world.offered(&other), ["cpus:4"]);
}

#[test]
fn a_removed_frameworks_executor_holds_its_resources_until_it_ends() {
    let (mut world, scheduler, agent, _) = dead();
    world.fail_over();
    let own = executor(&scheduler.id, "own", "cpus:0.5");
    let agent = world.register_with(Some(&agent.id), "cpus:4", Vec::new(), vec![own]);
    assert!(is_shut_down(&world, &agent));
    let other = world.scheduler("other", &["*"]);
    world.allocate();
    assert_eq!(world.offered(&other), ["cpus:3.5"]);
    let framework = scheduler.id;
    let executor = ExecutorId::new("own").unwrap();
    world.say(&agent, FromAgent::ExecutorExited { framework, executor, message: String::new() });
    world.allocate();
    assert_eq!(world.offered(&other), ["cpus:3.5", "cpus:0.5"]);
}

#[test]
fn only_a_frameworks_own_agents_hear_of_its_removal() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let with_task = world.agent("cpus:4");
    let idle = world.agent("mem:64");
    let built_in = |id: &FrameworkId| vec![executor(id, "built-in", "")];
    let with_executor = world.register_with(None, "mem:64", Vec::new(), built_in(&scheduler.id));
    let away = world.register_with(None, "mem:64", Vec::new(), built_in(&scheduler.id));
    let key = world.run(&scheduler, "t", "cpus:1");
    assert_eq!(world.master.frameworks.task(&key).unwrap().agent, with_task.id);
    world.give(crate::Input::AgentLinkClosed { link: away.link });
    world.call(&scheduler, Call::Teardown).unwrap();
    let told = [&with_task, &with_executor, &idle, &away].map(|agent| is_shut_down(&world, agent));
    assert_eq!(told, [true, true, false, false]);
    let back = world.register_with(Some(&away.id), "mem:64", Vec::new(), built_in(&scheduler.id));
    assert!(is_shut_down(&world, &back));
}
