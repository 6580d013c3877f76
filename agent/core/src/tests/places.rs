use super::world::{World, framework, key, status, task};
use crate::tasks::places::Places;
use proto_types::{
    FrameworkId, KillPolicy, Role, TaskInfo, TaskState,
    link::{KillCause, ToAgent},
    time::Monotonic,
};
use std::{sync::Arc, time::Duration};

fn keeping(name: &str, needs: &str, seconds: u64) -> Arc<TaskInfo> {
    let mut task = task(name, needs);
    Arc::make_mut(&mut task).options.keep_place = Some(Duration::from_secs(seconds));
    task
}

/// Runs three tasks to their end. Two of them set `keep_place`, so their resources are saved for replacements.
fn with_places() -> World {
    let mut world = World::new();
    world.launch(&[keeping("a", "cpus:1", 5), keeping("b", "cpus:2", 20), task("c", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    for name in ["a", "b", "c"] {
        world.report(connection, 1, status(name, TaskState::Failed));
        world.acknowledge(name, 1);
    }
    world
}

/// The places in the agent's next registration.
fn reported(world: &mut World) -> Vec<String> {
    world.done();
    world.open_link();
    world.register();
    let line = world.done().into_iter().find(|line| line.starts_with("master: register")).unwrap();
    line.split(" keeps ").skip(1).map(str::to_owned).collect()
}

#[test]
fn a_place_is_reported_until_its_time_is_over() {
    let mut world = with_places();
    assert_eq!(reported(&mut world), ["a 5s", "b 20s"]);
    world.wait(5);
    assert_eq!(reported(&mut world), ["b 15s"]);
}

#[test]
fn a_launch_takes_one_place_of_equal_amounts() {
    for (needs, left) in [("cpus:2", "a 5s"), ("cpus:3", "a 5s, b 20s")] {
        let mut world = with_places();
        for _repeated in 0..2 {
            world.launch(&[task("next", needs)]);
        }
        assert_eq!(reported(&mut world).join(", "), left);
    }
}

#[test]
fn places_are_bounded_and_launches_of_others_take_none() {
    let mut places = Places::default();
    let now = Monotonic::default();
    let task = keeping("t", "cpus:1", 5);
    for number in 0..=1024 {
        places.on_ended(&key(&format!("t{number}")), &Role::any(), &task, now);
    }
    places.on_launched(&FrameworkId::new("other").unwrap(), &Role::any(), &task, now);
    places.on_launched(&framework(), &Role::new("other").unwrap(), &task, now);
    let left = places.report(now);
    assert_eq!((left.len(), &left[0].key), (1024, &key("t1")));
}

#[test]
fn a_reclaimed_task_says_so_and_keeps_no_place() {
    let mut world = World::new();
    world.launch(&[keeping("a", "cpus:1", 5)]);
    let connection = world.attach("built-in", &[], vec![]);
    let tasks = vec![key("a").task];
    let policy = KillPolicy::default();
    world.master(ToAgent::Kill {
        framework: framework(),
        tasks,
        policy,
        max_grace: None,
        cause: Some(KillCause::Reclaim),
    });
    world.report(connection, 1, status("a", TaskState::Killed));
    assert!(world.done().iter().any(|line| line.ends_with("ContainerPreempted")));
    assert!(reported(&mut world).is_empty());
}

#[test]
fn a_task_that_a_drain_kills_says_so() {
    let mut world = World::new();
    world.launch(&[keeping("a", "cpus:1", 5)]);
    let connection = world.attach("built-in", &[], vec![]);
    let tasks = vec![key("a").task];
    let policy = KillPolicy::default();
    world.master(ToAgent::Kill {
        framework: framework(),
        tasks,
        policy,
        max_grace: None,
        cause: Some(KillCause::Drain),
    });
    world.report(connection, 1, status("a", TaskState::Killed));
    assert!(world.done().iter().any(|line| line.ends_with("AgentDraining")));
}
