//! Tests the calls that change a running task, such as its time limit.

use super::harness::{AgentHandle, World};
use proto_types::{ExecutorId, capabilities::Capabilities, link::ToAgent, old_forms::parse_control, scheduling::Call};
use std::time::Duration;

fn typed(agent: &AgentHandle, text: &str) -> Call {
    Call::ControlTask { agent: agent.id.clone(), control: parse_control(text.as_bytes()).unwrap() }
}

fn text(agent: &AgentHandle, text: &str) -> Call {
    Call::SendMessage { agent: agent.id.clone(), executor: ExecutorId::built_in(), data: text.into() }
}

#[test]
fn the_master_records_the_latest_time_limit_in_either_form() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:1");
    world.allocate();
    let key = world.run(&scheduler, "t", "cpus:1");
    let other = world.agent("cpus:1");
    let steps = [
        (typed(&agent, "control t 2 limit=60"), Some(60)),
        (typed(&agent, "control t 1 limit=5"), Some(60)),
        (typed(&other, "control t 9 limit=5"), Some(60)),
        (text(&agent, "control t 3 limit=90"), Some(90)),
        (text(&agent, "control t 4 limit=x"), Some(90)),
        (typed(&agent, "control t 4 suspended"), None),
    ];
    for (call, seconds) in steps {
        world.call(&scheduler, call).unwrap();
        let info = world.master.frameworks.task(&key).unwrap().info.as_ref().unwrap();
        assert_eq!(info.max_completion_time, seconds.map(Duration::from_secs));
    }
}

#[test]
fn an_agent_without_the_capability_gets_the_text() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:1");
    world.call(&scheduler, typed(&agent, "control t 1")).unwrap();
    assert!(matches!(world.to_agents[&agent.link].last(), Some(ToAgent::ControlTask(..))));
    world.master.agents.change(&agent.id).unwrap().capabilities = Capabilities::default();
    world.call(&scheduler, typed(&agent, "control t 2")).unwrap();
    let last = world.to_agents[&agent.link].last();
    assert!(matches!(last, Some(ToAgent::Message(message)) if message.data == b"control t 2"));
}
