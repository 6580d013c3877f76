use super::world::{World, custom, framework, status, task};
use crate::{ConnectionId, Input};
use proto_types::{
    AgentCondition,
    ConditionKind::{self, CannotLaunch, DiskFull, NoRoomForImage, UnknownUser},
    TaskState::{Failed, Running},
    link::ToAgent,
};

/// An agent whose built-in executor has the tasks `a` and `b`.
fn with_tasks() -> (World, ConnectionId) {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1"), task("b", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.done();
    (world, connection)
}

/// Reports a failed launch, and returns the messages to the master.
fn fail(world: &mut World, connection: ConnectionId, task: &str, kind: ConditionKind, subject: &str) -> Vec<String> {
    let mut failed = status(task, Failed);
    failed.set_machine_fault(Some(&AgentCondition::new(kind, subject, "")));
    world.report(connection, 1, failed);
    world.done().into_iter().filter(|line| line.starts_with("master")).collect()
}

fn kinds(world: &World) -> Vec<ConditionKind> {
    world.agent.view().conditions.iter().map(|condition| condition.kind).collect()
}

#[test]
fn a_launch_fault_is_reported_before_the_update_and_expires() {
    let (mut world, connection) = with_tasks();
    let heard = fail(&mut world, connection, "a", CannotLaunch, "");
    assert_eq!(heard, ["master: pong 0 cannot_launch", "master: a#1 FAILED cannot_launch"]);
    world.wait(14);
    assert_eq!(kinds(&world), [CannotLaunch]);
    world.done();
    world.wait(1);
    assert_eq!(world.done(), ["master: pong 0"]);
}

#[test]
fn an_unknown_user_is_looked_up_until_the_machine_knows_it_or_ten_minutes_have_passed() {
    let (mut world, connection) = with_tasks();
    fail(&mut world, connection, "a", UnknownUser, "ann");
    fail(&mut world, connection, "b", UnknownUser, "bob");
    world.wait(5);
    assert_eq!(world.done(), ["machine: look up ann", "machine: look up bob"]);
    for (name, is_known) in [("ann", true), ("bob", false)] {
        world.give(Input::UserLookedUp { name: name.to_owned(), is_known, for_master: false });
    }
    assert_eq!(world.done(), ["master: pong 0 unknown_user"]);
    world.wait(595);
    assert_eq!(kinds(&world), []);
}

#[test]
fn an_image_that_does_not_fit_after_a_collection_is_too_large() {
    let (mut world, connection) = with_tasks();
    assert_eq!(fail(&mut world, connection, "a", NoRoomForImage, "huge")[1], "master: a#1 FAILED no_room_for_image");
    world.wait(15);
    world.done();
    assert_eq!(fail(&mut world, connection, "b", NoRoomForImage, "huge")[1], "master: b#1 FAILED image_too_large");
}

#[test]
fn a_custom_executor_cannot_take_its_agent_out_of_service() {
    let mut world = World::new();
    world.launch_on(Some(custom("mine", "cpus:1")), &[task("a", "cpus:1")], false);
    let connection = world.attach("mine", &[], vec![]);
    world.done();
    assert_eq!(fail(&mut world, connection, "a", CannotLaunch, ""), ["master: a#1 FAILED"]);
    assert_eq!(kinds(&world), []);
}

#[test]
fn the_unknown_user_of_a_custom_executor_is_a_condition() {
    let mut world = World::new();
    world.launch_on(Some(custom("mine", "cpus:1")), &[task("a", "cpus:1")], false);
    world.done();
    let executor = "mine".parse().unwrap();
    let token = world.token("mine");
    let unknown_user = Some("ann".to_owned());
    world.give(Input::ExecutorCannotStart {
        framework: framework(),
        executor,
        token,
        message: String::new(),
        unknown_user,
    });
    assert_eq!(
        world.done()[..2],
        ["master: pong 0 unknown_user", "master: a#1 FAILED ContainerLaunchFailed unknown_user"]
    );
}

#[test]
fn an_agent_without_a_journal_drops_launches_and_obeys_kills() {
    let (mut world, connection) = with_tasks();
    world.report(connection, 1, status("a", Running));
    world.done();
    world.give(Input::Journal { error: Some("read-only".to_owned()) });
    world.launch(&[task("c", "cpus:1")]);
    world.kill("a");
    let done = ["master: pong 0 unwritable", "master: c#1 DROPPED AgentDisconnected unwritable", "executor: kill a"];
    assert_eq!(world.done(), done);
    world.give(Input::Checked(vec![AgentCondition::new(DiskFull, "", "")]));
    assert_eq!(kinds(&world), [DiskFull], "one cause is one condition");
}

#[test]
fn only_the_master_that_has_asked_about_a_user_gets_the_answer() {
    let mut world = World::new();
    let answer = || Input::UserLookedUp { name: "ann".to_owned(), is_known: true, for_master: true };
    world.master(ToAgent::LookUpUser("ann".to_owned()));
    world.give(answer());
    assert_eq!(world.done(), ["machine: look up ann", "master: ann is known: true"]);
    world.close_link();
    world.open_link();
    world.register();
    world.done();
    world.give(answer());
    assert_eq!(world.done(), [""; 0]);
}

#[test]
fn a_further_unknown_user_replaces_the_oldest() {
    let mut world = World::new();
    let users: Vec<String> = (0..17).map(|number| format!("user{number}")).collect();
    world.launch(&users.iter().map(|user| task(user, "cpus:0.1")).collect::<Vec<_>>());
    let connection = world.attach("built-in", &[], vec![]);
    for user in &users {
        fail(&mut world, connection, user, UnknownUser, user);
    }
    assert!(world.agent.view().conditions.iter().map(|condition| &condition.subject).eq(&users[1..]));
}
