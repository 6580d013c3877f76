//! Instances spread again on request.

use super::{SIZE, caller, hosts, serve, web, why};
use crate::world::{World, path};
use access::Kind;
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Answer, Command, DryRun, Moves, Refused},
};
use proto_types::TaskState;
use serde_json::{Value, json};
use std::num::NonZeroU32;

/// The apps run on agent a, and these agents have joined since.
fn world(apps: &[Value], others: &[(&str, &str)]) -> World {
    let mut world = World::new(&[]);
    world.cluster.add_agent_with("a", SIZE, "rack:r1");
    for app in apps {
        world.create(app.clone());
    }
    serve(&mut world, 15);
    assert_eq!(world.deployments(), 0);
    others.iter().for_each(|(name, attributes)| world.cluster.add_agent_with(name, SIZE, attributes));
    world
}

fn four() -> World {
    let mut world = world(&[web(json!({"instances": 4}))], &[("b", "")]);
    world.watch = Some(|world| match world.instances().iter().filter(|one| one.serves()).count() {
        4.. => Ok(()),
        serving => Err(format!("only {serving} instances serve")),
    });
    world
}

fn rebalance(world: &mut World, at: &str, max_per_hour: u32) -> Result<Answer, Refused> {
    world.command(Command::Rebalance { path: path(at), max_per_hour: NonZeroU32::new(max_per_hour) })
}

fn plan(world: &World) -> Moves {
    let dry_run = DryRun { view: &world.view(), config: &world.config, now: Timestamp::default() };
    dry_run.rebalance(&path("/"), world.cluster.vacancies(), 100)
}

fn destinations(world: &World) -> Vec<String> {
    plan(world).moves.into_iter().map(|one| one.to.1).collect()
}

#[test]
fn instances_move_on_request_without_a_gap_and_within_the_limit() {
    let mut world = four();
    assert_eq!(destinations(&world), ["b", "b"]);
    serve(&mut world, 30);
    assert_eq!(hosts(&world), "a a a a", "nobody has asked");
    rebalance(&mut world, "/", 6).unwrap();
    world.pass(30);
    assert_eq!(hosts(&world), "a a a a b", "the replacement is not healthy yet");
    serve(&mut world, 30);
    assert_eq!(hosts(&world), "a a a b");
    let progress = "/ is being rebalanced: 1 instance moved, at most 6 per hour; the next one moves in 9 minutes";
    assert!(why(&world)[0].starts_with(progress), "{:?}", why(&world));
    rebalance(&mut world, "/", 6).unwrap();
    world.crash();
    serve(&mut world, 535);
    assert_eq!(hosts(&world), "a a a b", "neither another request nor a new leader resets the limit");
    serve(&mut world, 20);
    assert_eq!((hosts(&world).as_str(), world.cluster.ever_launched.len()), ("a a b b", 6));
    assert!(world.view().rebalancing.is_empty() && destinations(&world).is_empty());
    assert!(!world.store.keys().any(|key| key.starts_with("rebalancing")));
}

#[test]
fn a_leader_may_die_at_any_point() {
    for effects in 0..60 {
        let mut world = four();
        rebalance(&mut world, "/web", 3600).unwrap();
        world.watch = None;
        world.left_by_kills = 4;
        world.crash_after = Some(effects);
        serve(&mut world, 40);
        assert_eq!(hosts(&world), "a a b b", "after {effects} effects");
        assert!(world.view().rebalancing.is_empty());
    }
}

#[test]
fn racks_come_before_agents_and_small_apps_move_too() {
    let by_rack = web(json!({"instances": 4, "constraints": [["rack", "GROUP_BY"]]}));
    let world_of_racks = world(&[by_rack], &[("b", "rack:r1"), ("c", "rack:r2"), ("d", "")]);
    assert_eq!(destinations(&world_of_racks), ["c", "c", "b"]);
    let apps: Vec<Value> = (0..5).map(|index| web(json!({"id": format!("/app{index}")}))).collect();
    let mut world = world(&apps, &[("b", "")]);
    rebalance(&mut world, "/", 3600).unwrap();
    serve(&mut world, 30);
    assert_eq!((hosts(&world).as_str(), world.cluster.ever_launched.len()), ("a a a b b", 7));
}

#[test]
fn what_cannot_move_without_a_gap_stays() {
    let strategy = json!({"minimumHealthCapacity": 0.5, "maximumOverCapacity": 0});
    let apps = [
        web(json!({"instances": 2, "upgradeStrategy": strategy})),
        web(json!({"id": "/packed", "instances": 2, "placementStrategy": "binpack"})),
        web(json!({"id": "/tied", "instances": 2, "constraints": [["rack", "IS", "r1"]]})),
        web(json!({"id": "/large", "instances": 2, "mem": 300})),
    ];
    let mut world = world(&apps, &[]);
    world.cluster.add_agent("b", "cpus:32;mem:200;ports:[31000-31100]");
    let Moves { moves, skipped } = plan(&world);
    assert_eq!(moves, []);
    assert_eq!(skipped.iter().map(|(id, _)| id.as_str()).collect::<Vec<_>>(), ["/packed", "/web"]);
}

#[test]
fn a_failed_replacement_leaves_the_old_instance_and_says_why() {
    let mut world = four();
    world.cluster.ends.push(("one".to_owned(), TaskState::Failed));
    rebalance(&mut world, "/", 3600).unwrap();
    serve(&mut world, 30);
    assert_eq!((hosts(&world).as_str(), world.cluster.ever_launched.len()), ("a a a a", 5));
    assert!(why(&world)[0].ends_with("to b: its replacement ended"), "{:?}", why(&world));
    assert!(world.view().rebalancing.is_empty());
}

#[test]
fn a_deployment_or_a_cancellation_ends_a_move() {
    let mut world = four();
    rebalance(&mut world, "/", 1).unwrap();
    world.pass(5);
    assert_eq!(hosts(&world), "a a a a b");
    assert_eq!(rebalance(&mut world, "/", 0), Ok(Answer::Done));
    world.pass(2);
    assert_eq!(hosts(&world), "a a a a");
    rebalance(&mut world, "/", 1).unwrap();
    world.pass(5);
    world.update("/web", json!({"cmd": "two"}));
    serve(&mut world, 20);
    assert_eq!((world.running(), world.deployments()), (vec!["two".to_owned(); 4], 0));
}

#[test]
fn the_path_has_to_exist_and_be_the_callers() {
    let mut world = four();
    assert!(matches!(rebalance(&mut world, "/other", 60), Err(Refused::NotFound(_))));
    assert!(matches!(rebalance(&mut world, "/web", 0), Err(Refused::Conflict(_))));
    world.caller = caller(Kind::User, "deploy:/web");
    assert!(matches!(rebalance(&mut world, "/", 60), Err(Refused::Forbidden(_))));
    assert_eq!(rebalance(&mut world, "/web", 60), Ok(Answer::Done));
}

#[test]
fn no_instance_moves_to_an_agent_whose_gpus_it_does_not_use() {
    let mut world = four();
    world.cluster.add_agent("gpu", &format!("{SIZE};gpus:1"));
    assert_eq!(destinations(&world), ["b", "b"]);
}
