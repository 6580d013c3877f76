//! Canaries that wait for a person.

use crate::world::{World, path};
use marathon_lite_core::{
    app::Timestamp,
    deployment::DeploymentId,
    health::ProbeResult,
    scheduler::{Answer, Command, Refused},
};
use serde_json::{Value, json};

/// An app with four instances that run `one`.
fn world(steps: &Value, checks: &Value) -> World {
    let mut world = World::new(&[("a1", "cpus:16;mem:800;ports:[31000-31100]")]);
    let strategy = json!({"canarySteps": steps, "progressDeadlineSeconds": 30, "rollbackOnFailure": true});
    world.create(json!({"id": "/web", "cmd": "one", "cpus": 1, "mem": 10, "instances": 4,
                        "upgradeStrategy": strategy, "healthChecks": checks}));
    world.pass(5);
    world
}

fn new_instances(world: &World) -> usize {
    world.running().iter().filter(|command| *command == "two").count()
}

fn promote(world: &mut World, id: &DeploymentId) -> Result<Answer, Refused> {
    world.command(Command::Promote(id.clone()))
}

#[test]
fn each_step_waits_beyond_deadlines_and_leaders() {
    let steps = json!([{"instances": 1, "waitForPromotion": true}, {"share": 0.5, "waitForPromotion": true}]);
    let mut world = world(&steps, &json!([]));
    let id = world.update("/web", json!({"cmd": "two"}));
    for expected in [1, 2] {
        world.pass(150);
        world.crash();
        world.pass(40);
        assert_eq!(new_instances(&world), expected);
        let view = world.view();
        let now = Timestamp::from_millis(world.now.wall.0 + 1_000_000);
        let summary = view.explain(&path("/web"), now).unwrap().summary;
        assert!(summary.contains(&format!("`proffer deployment promote {id}`")), "{summary}");
        assert!(view.stuck(&view.deployments[&id], now).is_none());
        assert_eq!(promote(&mut world, &id), Ok(Answer::Done));
        world.crash();
    }
    world.pass(40);
    assert_eq!((world.running(), world.deployments()), (vec!["two".to_owned(); 4], 0));
    assert!(matches!(promote(&mut world, &id), Err(Refused::NotFound(_))));
}

#[test]
fn a_canary_that_is_not_healthy_is_not_promoted() {
    let mut world = world(&json!([{"instances": 1, "waitForPromotion": true}]), &json!([{"protocol": "TCP"}]));
    world.answer_health(|_| ProbeResult::Passed);
    let id = world.update("/web", json!({"cmd": "two"}));
    world.pass(5);
    assert!(matches!(promote(&mut world, &id), Err(Refused::Conflict(_))));
}

#[test]
fn a_rollback_waits_for_nobody() {
    let mut world = world(&json!([{"instances": 1, "waitForPromotion": true}]), &json!([]));
    let id = world.update("/web", json!({"cmd": "two"}));
    world.pass(10);
    assert_eq!(new_instances(&world), 1);
    world.command(Command::EndDeployment { id, revert: true }).unwrap();
    world.pass(10);
    assert_eq!((world.running(), world.deployments()), (vec!["one".to_owned(); 4], 0));
}

#[test]
fn the_only_instance_serves_beside_its_canary() {
    let mut world = world(&json!([{"instances": 1, "waitForPromotion": true}]), &json!([]));
    world.update("/web", json!({"instances": 1}));
    world.pass(5);
    let id = world.update("/web", json!({"cmd": "two"}));
    world.pass(60);
    assert_eq!(world.running(), ["one", "two"]);
    assert_eq!(promote(&mut world, &id), Ok(Answer::Done));
    world.pass(5);
    assert_eq!((world.running(), world.deployments()), (vec!["two".to_owned()], 0));
}
