//! Instances follow the hostname and attributes of their agent.

use crate::world::World;
use durable_core::{Effect, Machine};
use marathon_lite_core::scheduler::{Body, Edit, Input};
use proto_types::{
    AgentInfo, SchedulerEvent,
    drain::{AgentNotice, AgentNotices},
    resources::parse_attributes,
};
use serde_json::json;
use std::sync::Arc;

fn world() -> World {
    World::new(&[("a1", "cpus:4;mem:800;ports:[31000-31100]")])
}

fn described(hostname: &str, attributes: &str) -> Input {
    let info = AgentInfo {
        hostname: hostname.to_owned(),
        attributes: parse_attributes(attributes).unwrap(),
        ..AgentInfo::default()
    };
    Input::Scheduler(SchedulerEvent::AgentNotices(AgentNotices::new(
        vec![AgentNotice::new("a1".parse().unwrap(), Arc::new(info), None, None)],
        false,
    )))
}

#[test]
fn apps_and_pods_get_the_new_address_and_keep_it_under_the_next_leader() {
    let mut world = world();
    world.create(json!({"id": "/web", "cmd": "x", "cpus": 1, "mem": 10}));
    let container = json!({"name": "c", "resources": {"cpus": 1, "mem": 10}, "exec": {"command": {"shell": "y"}}});
    world.deploy(Edit::CreatePod(json!({"id": "/pod", "containers": [container]})));
    world.pass(2);
    let launched = world.cluster.ever_launched.len();
    let updates = world.count("status_update_event");
    for attributes in ["rack:r1", "rack:r2"] {
        world.input(described("10.0.0.6", attributes));
        world.settle();
    }
    assert_eq!(world.count("status_update_event"), updates + 2, "one per task, and only for the new address");
    world.crash();
    world.pass(2);
    let places: Vec<_> = world.instances().iter().map(|one| format!("{} {}", one.host, one.attributes)).collect();
    assert_eq!(places, ["10.0.0.6 rack:r2"; 2]);
    assert_eq!(world.cluster.ever_launched.len(), launched);
}

#[test]
fn health_checks_go_to_the_new_address() {
    let mut world = world();
    world.create(json!({"id": "/web", "cmd": "x", "cpus": 1, "mem": 10, "healthChecks": [{"protocol": "HTTP"}]}));
    world.pass(2);
    let mut effects = Vec::new();
    world.marathon.handle(world.now, described("10.0.0.6", ""), &mut effects);
    let target = effects.iter().find_map(|effect| match effect {
        Effect::Do { action: Body::StartHealthProbe(_, 0, probe), .. } => Some(format!("{:?}", probe.target)),
        _ => None,
    });
    assert!(target.as_ref().is_some_and(|target| target.contains("10.0.0.6")), "{target:?}");
}
