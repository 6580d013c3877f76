//! Operations of marathon-lite's core.

mod world;

use crate::{Cost, Operation};
use anyhow::{Result, ensure};
use marathon_lite_core::scheduler::Input;
use proto_types::{SchedulerEvent, TaskState};
use serde_json::{Value, json};
use world::{World, app, offers, request};

pub(crate) fn operations() -> Vec<Operation> {
    let operation = |name, size_of, usual, run| Operation { name, size_of, usual, run };
    vec![
        operation("marathon-chain-of-apps", "apps", 100, |apps| Ok(chain(apps, &[])?.0)),
        operation("marathon-chain-beside-a-run-once-app", "apps", 100, |apps| {
            Ok(chain(apps, &[json!({"id": "/once", "cmd": "true", "runOnce": true, "instances": 0})])?.0)
        }),
        operation("marathon-chain-of-apps-events", "apps", 100, |apps| Ok(chain(apps, &[])?.1)),
        operation("marathon-match-apps-that-fit", "apps and offers", 100, |size| launch((0..size).map(app), size)),
        operation("marathon-match-apps-that-do-not-fit", "apps and offers", 100, decline),
        operation("marathon-match-apps-with-fixed-ports", "apps and offers", 100, fixed_ports),
        operation("marathon-spread-over-racks", "instances and offers", 100, spread),
        operation("marathon-run-once-stored", "tasks", 300, run_once),
        operation("marathon-check-reservations", "instances", 300, check_reservations),
    ]
}

fn with(mut app: Value, field: &str, value: Value) -> Value {
    app[field] = value;
    app
}

/// Deploys apps that each depend on the one before, from the request to the last task. Returns the time and the events' size.
fn chain(apps: usize, others: &[Value]) -> Result<(Cost, Cost)> {
    let link = |number| with(app(number), "dependencies", json!([format!("/app{}", number - 1)]));
    let mut world = World::new()?;
    let request = request((1..=apps).map(link).chain(others.iter().cloned()));
    let offers = offers(apps)?;
    let mut waiting = 0;
    let time = Cost::time(|| {
        world.handle(request);
        waiting = world.view().queue.len();
        for offer in offers {
            world.handle(Input::Scheduler(SchedulerEvent::Offers(vec![offer])));
            world.report(TaskState::Running);
        }
    });
    let view = world.view();
    ensure!(waiting == 1, "the apps did not wait for each other");
    ensure!(view.instances.len() == apps && view.deployments.is_empty(), "the deployment did not finish");
    Ok((time, Cost::Bytes(world.event_bytes as f64)))
}

/// Launches all instances of waiting apps on as many offers, which arrive together.
fn launch(apps: impl IntoIterator<Item = Value>, instances: usize) -> Result<Cost> {
    let mut world = World::with(apps)?;
    let offers = offers(instances)?;
    let cost = Cost::time(|| world.handle(Input::Scheduler(SchedulerEvent::Offers(offers))));
    ensure!(world.launched.len() == instances, "only {} instances were launched", world.launched.len());
    Ok(cost)
}

/// Each app needs one of the hundred ports that every agent has.
fn fixed_ports(size: usize) -> Result<Cost> {
    let ports = |number: usize| json!([{"containerPort": 80, "hostPort": 31_000 + number % 100}]);
    let container = |number| json!({"docker": {"image": "web", "network": "BRIDGE", "portMappings": ports(number)}});
    launch((0..size).map(|number| with(app(number), "container", container(number))), size)
}

fn spread(instances: usize) -> Result<Cost> {
    let app = with(app(0), "constraints", json!([["rack", "GROUP_BY"]]));
    launch([with(app, "instances", json!(instances))], instances)
}

/// No offer suits any app: half of the apps need more cpus, and the others another host each.
fn decline(size: usize) -> Result<Cost> {
    let unfit = |number: usize| match number % 2 {
        0 => with(app(number), "cpus", json!(2)),
        _ => with(app(number), "constraints", json!([["hostname", "IS", format!("other{number}")]])),
    };
    let mut world = World::with((0..size).map(unfit))?;
    let offers = offers(size)?;
    let cost = Cost::time(|| world.handle(Input::Scheduler(SchedulerEvent::Offers(offers))));
    let unused: u64 = world.view().queue.values().map(|item| item.unused).sum();
    ensure!(unused == (size * size) as u64, "not every app counted every offer");
    Ok(cost)
}

/// All bytes that are stored while the tasks of a run-once app start and finish one by one.
fn run_once(tasks: usize) -> Result<Cost> {
    let mut world = World::with([with(with(app(0), "runOnce", json!(true)), "instances", json!(tasks))])?;
    offers(tasks)?.into_iter().for_each(|offer| world.handle(Input::Scheduler(SchedulerEvent::Offers(vec![offer]))));
    world.report(TaskState::Finished);
    ensure!(world.view().runs.values().any(|runs| runs.succeeded as usize == tasks), "not all runs succeeded");
    Ok(Cost::Bytes(world.stored_bytes as f64))
}

/// The check each minute of the reservations of an app with persistent volumes. One of them is vacant.
fn check_reservations(instances: usize) -> Result<Cost> {
    let container =
        json!({"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]});
    let mut world = World::with([with(with(app(0), "container", container), "instances", json!(instances))])?;
    let mut offers = offers(instances)?;
    world.handle(Input::Scheduler(SchedulerEvent::Offers(offers.clone())));
    for offer in &mut offers {
        offer.resources = world.reserved.remove(&offer.agent).unwrap_or_default();
    }
    world.handle(Input::Scheduler(SchedulerEvent::Offers(offers.split_off(1))));
    ensure!(world.launched.len() == instances - 1, "only {} instances were launched", world.launched.len());
    world.report(TaskState::Running);
    world.lists = 0;
    let cost = Cost::time(|| world.pass_a_minute());
    ensure!(world.lists == 1, "the volumes were listed {} times", world.lists);
    Ok(cost)
}
