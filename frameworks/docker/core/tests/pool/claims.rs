//! How claims follow their containers.

use crate::world::{World, container, refusal};
use docker_front_core::{Command, ContainerState, Input, Placement};
use proto_types::{SchedulerEvent, TaskState};
use std::time::Duration;

#[test]
fn a_run_waits_for_one_write_and_for_no_time() {
    let mut world = World::new();
    let begun = world.now;
    let commits = world.commits;
    let once = world.run(container("once", 500));
    let task = &world.agents[0].tasks[&once.key.0].info;
    assert_eq!((task.name.as_str(), task.owner()), ("once", Some("ann")));
    assert_eq!(task.resources.to_string(), "cpus:0.5;mem:64");
    world.set_state(&once, ContainerState::Exited);
    world.agent_of(&once).remove(&once.key.0);
    world.settle();
    assert_eq!((world.now, world.commits), (begun, commits + 1));
    world.pass(1);
    assert!(world.store.keys().all(|key| !key.starts_with("containers/")));
    let actions = world.actions;
    world.pass(100);
    assert_eq!(world.actions, actions, "an idle pool does nothing");
}

#[test]
fn a_container_that_is_never_started_gives_its_claim_back() {
    let mut world = World::new();
    let idle = world.create(container("idle", 100)).unwrap();
    world.pass(300);
    world.restart_front();
    world.pass(299);
    assert_eq!(world.claim(&idle), Some(TaskState::Starting));
    world.pass(2);
    assert_eq!(world.claim(&idle), None);
    world.start(&idle).unwrap();
    assert_eq!(world.claim(&idle), Some(TaskState::Running));
}

#[test]
fn a_failed_creation_leaves_nothing() {
    let mut world = World::new();
    let abandoned = world.place(container("web", 100)).unwrap();
    world.ask(Command::Abandon(abandoned.container.key.clone())).unwrap();
    assert_eq!(world.claim(&abandoned.container), None);
    // The engine finishes the request although nobody waits for it.
    world.agents[0].create(&abandoned);
    let forgotten = world.place(container("web", 100)).unwrap();
    assert!(world.agents[0].containers.is_empty());
    world.pass(121);
    assert_eq!(world.claim(&forgotten.container), None);
    assert!(world.view().containers.is_empty());
}

#[test]
fn a_rejected_claim_is_launched_again_at_the_start() {
    let mut world = World::new();
    let request = world.send(Command::Place(Box::new(container("web", 100))));
    while !world.answers.contains_key(&request) {
        assert!(world.deliver_call() || world.deliver_event() || world.offer(0));
    }
    world.rescind(0);
    let Ok(docker_front_core::Answer::Placed(placed)) = world.answer(request) else { panic!("not placed") };
    assert_eq!(world.claim(&placed.container), None);
    world.agents[0].create(&placed);
    world.start(&placed.container).unwrap();
}

#[test]
fn containers_get_new_claims_after_their_executor_has_died() {
    let mut world = World::new();
    let web = world.run(container("web", 100));
    world.agents[0].kill_executor();
    world.settle();
    assert_eq!(refusal(world.start(&web)), "503 agent node1 is away");
    world.pass(8);
    assert_eq!(world.claim(&web), Some(TaskState::Running));
    assert!(world.agents[0].stopped.is_empty());
}

#[test]
fn a_container_that_finds_no_room_is_stopped_but_not_without_a_master() {
    let mut world = World::new();
    let web = world.run(container("web", 2000));
    world.set_state(&web, ContainerState::Exited);
    world.occupy(0, "cpus:3");
    world.set_state(&web, ContainerState::Running);
    world.pass(20);
    assert_eq!(world.problems(), ["a container on node1 runs without a claim"]);
    world.input(Input::Scheduler(SchedulerEvent::Disconnected { message: String::new() }));
    world.pass(400);
    world.subscribe();
    world.pass(299);
    assert!(world.agents[0].stopped.is_empty());
    world.pass(2);
    assert_eq!(world.agents[0].stopped, ["web"]);
    let wanted = "it needs 2 cpus, and node1 has 1 free";
    assert!(matches!(&world.history[..], [event] if event.summary.contains(wanted)), "{:?}", world.history);
    assert!(world.problems().is_empty());
}

#[test]
fn a_container_with_a_restart_policy_starts_again_when_it_finds_room() {
    let mut world = World::new();
    let web = world.run(docker_front_core::Placement { has_restart_policy: true, ..container("web", 2000) });
    world.set_state(&web, ContainerState::Exited);
    world.pass(60);
    world.occupy(0, "cpus:3");
    world.set_state(&web, ContainerState::Running);
    world.pass(400);
    assert_eq!(world.agents[0].stopped, ["web"]);
    world.agents[0].free.add(&"cpus:3".parse().unwrap());
    world.pass(60);
    assert_eq!(world.claim(&web), Some(TaskState::Running));
}

#[test]
fn a_late_report_of_the_last_exit_does_not_end_the_next_claim() {
    let mut world = World::new();
    let web = world.run(container("web", 100));
    world.agents[0].set_state(&web.key.0, ContainerState::Exited);
    let late = std::mem::take(&mut world.agents[0].reports);
    world.settle();
    world.ask(Command::Start(web.key.clone())).unwrap();
    world.agents[0].reports = late;
    world.pass(60);
    assert_eq!(world.claim(&web), Some(TaskState::Starting));
}

#[test]
fn old_containers_without_a_restart_policy_are_removed() {
    let mut world = World::with(|config| config.max_age = Some(Duration::from_secs(60)));
    world.run(container("left", 100));
    world.run(Placement { has_restart_policy: true, ..container("service", 100) });
    let key = world.run(container("updated", 100)).key.clone();
    world.ask(Command::SetRestartPolicy { key, has_restart_policy: true }).unwrap();
    world.pass(59);
    assert_eq!(world.view().containers.len(), 3);
    world.pass(2);
    assert!(world.view().container("ann", "left").is_err());
    assert_eq!((world.view().containers.len(), world.recorded()), (2, vec!["container_removed"]));
}
