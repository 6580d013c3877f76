//! Agents that an operator, a prolog or an epilog takes out of service.

use crate::world::World;
use access::{Identity, Kind};
use batch_api::{JobId, NodeUpdate, WantedState};
use batch_core::{Answer, Caller, Command, Input, NodeChange, Refused, UnixUser};
use proto_types::{
    SchedulerEvent, TaskId, TaskState, TaskStatus,
    status::{Reason, Source},
};
use std::sync::Arc;

const SIZE: &str = "cpus:2;mem:4096";

fn command(world: &World, nodes: &str, state: Option<WantedState>, reason: &str) -> Command {
    let agents = world.agents().map(|(info, _)| (info.hostname.clone(), info.hostname.clone())).collect();
    let update = NodeUpdate { nodes: nodes.to_owned(), state, reason: Some(reason.to_owned()) };
    Command::UpdateNodes(Box::new(NodeChange { update, agents, user: "op".to_owned() }))
}

pub(crate) fn set(world: &mut World, nodes: &str, state: WantedState) {
    world.ask(command(world, nodes, Some(state), "bad fan")).unwrap();
}

fn submit(world: &mut World, fields: &str) -> JobId {
    world.submit("ann", &format!(r#"{{"command": ["x"], "cpus": 2{fields}}}"#))
}

fn hosts(world: &World) -> Vec<&str> {
    world.running().into_iter().map(|task| world.tasks[task].agent.as_str()).collect()
}

fn reasons(world: &World) -> Vec<String> {
    world.view().node_problems().into_iter().map(|problem| problem.reason).collect()
}

/// The first running task ends with this message, and with the executor's label if there is one.
fn end_with(world: &mut World, state: TaskState, message: &str, label: Option<&str>) {
    let id = TaskId::new(world.running()[0]).unwrap();
    let status = TaskStatus::new(id.clone(), state, Source::Executor, world.now.wall);
    let mut status = TaskStatus { sequence: 99, ..status.because(Reason::ContainerLaunchFailed, message) };
    status.labels.extend(label.map(|label| (label.to_owned(), message.to_owned())));
    world.input(Input::Scheduler(SchedulerEvent::Update(status)));
    world.end(id.as_str(), state, None);
    world.settle();
}

#[test]
fn a_drained_node_finishes_its_jobs_and_takes_no_more_until_it_is_resumed() {
    let mut world = World::new(&[("a", SIZE)]);
    let [first, second] = [(); 2].map(|()| submit(&mut world, ""));
    set(&mut world, "A", WantedState::Drain);
    world.pass(2);
    world.finish_all();
    world.crash();
    world.pass(2);
    assert_eq!((world.outcome(first), hosts(&world).len()), ("COMPLETED", 0));
    let agents: Vec<_> = world.agents().map(|(info, _)| &**info).collect();
    let why = world.view().why_out_of_service(&world.job(second), &agents);
    assert_eq!(why.as_deref(), Some("it needs nodes that are out of service: a (bad fan)"));
    assert!(world.view().why(second, world.now).unwrap().ends_with("; a is out of service"));
    let problem = world.view().node_problems().remove(0);
    assert_eq!(problem.title, "a is out of service for jobs");
    assert_eq!(problem.remedy, "scontrol update NodeName=a State=RESUME");

    set(&mut world, "a", WantedState::Resume);
    assert_eq!(hosts(&world), ["a"]);
    world.crash();
    assert!(reasons(&world).is_empty());
}

#[test]
fn a_job_that_needs_a_drained_node_does_not_hold_up_others() {
    let mut world = World::new(&[("a", SIZE), ("b", SIZE)]);
    submit(&mut world, "");
    let wide = submit(&mut world, r#", "tasks": 2"#);
    let small = submit(&mut world, "");
    assert_eq!(world.job(small).tally.active, 0, "b is kept for the wide job");
    set(&mut world, "a", WantedState::Drain);
    world.pass(2);
    assert_eq!([wide, small].map(|job| world.job(job).tally.active), [0, 1]);
}

#[test]
fn the_jobs_of_a_node_that_is_down_run_elsewhere_if_they_may() {
    for crash_after in [None, Some(0), Some(1), Some(2), Some(3)] {
        let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
        let again = submit(&mut world, "");
        let once = submit(&mut world, r#", "requeue": false"#);
        world.join("b", SIZE);
        world.crash_after = crash_after;
        set(&mut world, "a", WantedState::Down);
        world.pass(2);
        assert_eq!((hosts(&world), world.job(again).tally.active), (vec!["b"], 1), "{crash_after:?}");
        assert_eq!(world.outcome(once), "NODE_FAIL");
        if crash_after.is_none() {
            assert_eq!(world.job(once).elements[&0].end.as_ref().unwrap().message, "agent a was set down: bad fan");
        }
    }
}

#[test]
fn a_failed_prolog_drains_the_node_and_costs_the_job_nothing() {
    let mut world = World::new(&[("a", SIZE)]);
    let job = submit(&mut world, r#", "requeue": false"#);
    end_with(&mut world, TaskState::Dropped, "Prolog error: no\ndisk", Some("node_failure"));
    assert_eq!(reasons(&world), ["The user root set a to drain: Prolog error: no disk."]);
    assert!(hosts(&world).is_empty());
    world.join("b", SIZE);
    assert_eq!((hosts(&world), world.job(job).elements[&0].failures), (vec!["b"], 0));

    end_with(&mut world, TaskState::Finished, "Epilog error: busy", Some("node_failure"));
    assert_eq!((world.outcome(job), reasons(&world).len()), ("COMPLETED", 2));
}

#[test]
fn a_failed_job_drains_nothing_whatever_it_says() {
    let mut world = World::new(&[("a", SIZE)]);
    let job = submit(&mut world, r#", "name": "node_failure", "environment": {"node_failure": "x"}"#);
    end_with(&mut world, TaskState::Failed, "Prolog error: node_failure", None);
    assert_eq!((world.outcome(job), reasons(&world).len()), ("FAILED", 0));
}

#[test]
fn wrong_updates_change_nothing() {
    let mut world = World::new(&[("n1.x", SIZE), ("n2.x", SIZE), ("n2.y", SIZE)]);
    let drain = Some(WantedState::Drain);
    let long = "x".repeat(501);
    for (nodes, state, reason, said) in [
        ("n1,n3", drain, "r", "there is no node n3"),
        ("n[1-2]", drain, "r", "n2 could mean n2.x or n2.y"),
        ("n[", drain, "r", "nodes: "),
        ("n1", drain, " \n", "needs a reason"),
        ("n1", drain, &*long, "at most 500"),
        ("n1", None, "r", "n1.x is in service"),
    ] {
        let refusal = world.ask(command(&world, nodes, state, reason)).unwrap_err().to_string();
        assert!(refusal.contains(said), "{refusal}");
    }
    assert!(reasons(&world).is_empty());
    set(&mut world, "all", WantedState::Down);
    world.ask(command(&world, "n1", None, "new")).unwrap();
    assert_eq!(reasons(&world), ["The user op set n2.x down: bad fan.", "The user op set n1.x down: new."]);
}

#[test]
fn only_operators_change_nodes() {
    let mut world = World::new(&[("a", SIZE)]);
    let user = |permissions: &str| {
        let permissions = permissions.parse().unwrap();
        Caller::Checked(Arc::new(Identity { permissions, ..Identity::new(Kind::User, "ann") }))
    };
    let mut ask = |caller| {
        let command = Box::new(command(&world, "a", Some(WantedState::Drain), "r"));
        world.ask(Command::As { caller, command })
    };
    let local = Caller::Local(UnixUser { name: "bob".to_owned(), uid: 1000, is_operator: false });
    assert!(matches!(ask(local), Err(Refused::Forbidden(_))));
    assert!(matches!(ask(user("jobs")), Err(Refused::Forbidden(_))));
    assert_eq!(ask(user("operate")), Ok(Answer::Done(1)));
    assert_eq!(reasons(&world), ["The user ann set a to drain: r."]);
}
