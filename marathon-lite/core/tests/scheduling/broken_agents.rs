//! The fault of a machine says nothing about an app.

use crate::{
    cluster::MasterEvent,
    reservations,
    world::{World, path},
};
use durable_core::dry_run::UnfitAgent;
use marathon_lite_core::scheduler::{Edit, Input};
use proto_types::{AgentCondition, ConditionKind, SchedulerEvent, TaskState, demand::OfferDetails, status::Reason};
use serde_json::{Value, json};

fn app(id: &str, image: Option<&str>) -> Value {
    let mut app = json!({"id": id, "cmd": "run", "cpus": 1, "mem": 32, "portDefinitions": [], "backoffSeconds": 100});
    if let Some(image) = image {
        app["container"] = json!({"type": "DOCKER", "docker": {"image": image}});
    }
    app
}

#[test]
fn only_the_apps_own_failure_delays_its_next_launch() {
    let rows = [
        (TaskState::Dropped, None, 1),
        (TaskState::Failed, Some(Reason::AgentRestarted), 1),
        (TaskState::Failed, None, 0),
    ];
    for (state, reason, replacements) in rows {
        let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
        world.cluster.machine_fault = Some(AgentCondition::new(ConditionKind::CannotLaunch, "", ""));
        let mut staging = app("/web", None);
        staging["cmd"] = json!("unstartable");
        world.create(staging);
        world.pass(1);
        let task = world.cluster.alive().next().unwrap().0.clone();
        world.cluster.update_because(&task, state, reason, world.now.wall);
        world.pass(10);
        assert_eq!(world.cluster.alive().count(), replacements, "{state} {reason:?}");
    }
}

#[test]
fn an_agent_without_its_engine_still_gets_processes() {
    let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
    world.cluster.takes_what_is_free = true;
    world.create(app("/container", Some("web")));
    world.create(app("/process", None));
    world.cluster.takes_what_is_free = false;
    world.cluster.revive();
    world.cluster.offer(world.now.monotonic);
    let Some(MasterEvent::Offers(offers)) = world.cluster.reported().pop() else { panic!("nothing is free") };
    let mut details = OfferDetails::new(offers[0].id.clone());
    details.conditions.push(AgentCondition::new(ConditionKind::NoEngine, "", ""));
    world.cluster.takes_what_is_free = true;
    world.input(Input::Scheduler(SchedulerEvent::OfferDetails(vec![details])));
    world.input(Input::Scheduler(SchedulerEvent::Offers(offers)));
    world.settle();
    let launched: Vec<_> = world.cluster.alive().map(|(id, _)| id.as_str().starts_with("process")).collect();
    assert_eq!(launched, [true]);
}

#[test]
fn a_new_release_names_the_images_of_the_last_good_version() {
    let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
    world.cluster.builds = [("a".to_owned(), 1)].into();
    world.cluster.image.digest = Some("sha256:good".to_owned());
    world.create(app("/web", Some("web:1")));
    world.pass(30);
    world.cluster.image.digest = Some("sha256:new".to_owned());
    world.update("/web", app("/web", Some("web:2")));
    world.pass(30);
    assert_eq!(world.cluster.alive().next().unwrap().1.kept_image_digests, ["sha256:good"]);
}

#[test]
fn a_database_is_not_stopped_for_a_change_while_its_agent_could_not_start_it() {
    let mut world = reservations::world(&reservations::AGENTS[..1]);
    world.create(reservations::database(1));
    world.pass(5);
    let before = world.running();
    let mut scenario = world.cluster.scenario(&["a1"]);
    let conditions = vec![AgentCondition::new(ConditionKind::DiskFull, "", "")];
    scenario.unfit.insert("a1".parse().unwrap(), UnfitAgent { hostname: "a1".to_owned(), conditions });
    world.input(Input::VolumeAgents(Box::new(scenario)));
    let refusal = format!("{:?}", world.edit(Edit::RestartApp(path("/db"))).unwrap_err());
    world.pass(5);
    assert!(refusal.contains("the agent has a full disk") && world.running() == before, "{refusal}");
}
