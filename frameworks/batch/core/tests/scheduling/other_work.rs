//! Work outside of jobs counts for limits and fair shares.

use crate::{
    usage_limits::{apply, submit},
    world::World,
};
use access::budget::Budget;
use batch_core::{Input, OtherWork, UsagePeriod};
use serde_json::json;

fn hold(world: &mut World, cpus: u64, used_seconds: u64) {
    let current =
        UsagePeriod { end_ms: world.now.wall.0, used: [("ann".to_owned(), [used_seconds * 1000, 0, 0])].into() };
    world.input(Input::OtherWork(OtherWork { held: [("ann".to_owned(), [cpus * 1000, 0, 0])].into(), current }));
}

fn used_by_ann(world: &World) -> f64 {
    world.view().shares(world.now).iter().find(|share| share.user == "ann").unwrap().used_cpu_seconds.round()
}

#[test]
fn a_job_waits_while_a_colleagues_pool_holds_the_limit_of_their_account() {
    let mut world = World::new(&[("n1", "cpus:8;mem:4096")]);
    hold(&mut world, 2, 0);
    let lab = json!({"limits": {"cpus": 2}, "users": ["bob"]});
    apply(&mut world, json!({"accounts": {"lab": lab, "optics": {"parent": "lab", "users": ["ann", "bob"]}}}));
    let budgets = world.view().policy.budgets();
    assert_eq!(["ann", "bob"].map(|user| budgets.default_account(user)), [Some("optics"), Some("lab")]);
    let job = submit(&mut world, "bob", json!({}));
    world.pass(2);
    let why = world.view().why(job, world.now).unwrap();
    assert!(world.running().is_empty() && why.contains("lab") && why.contains("pools"), "{why}");
    hold(&mut world, 1, 0);
    world.pass(2);
    assert_eq!(world.running(), ["1.1.0"]);
}

#[test]
fn a_job_waits_while_a_pool_holds_its_owners_budget() {
    let mut world = World::new(&[("n1", "cpus:8;mem:4096")]);
    hold(&mut world, 2, 0);
    apply(&mut world, json!({"per_user": {"cpus": 2}, "users": {"bob": {"limits": {"gpus": 1}}}}));
    let budgets = world.view().policy.budgets();
    assert_eq!(
        [budgets.others, budgets.users["bob"]],
        [Budget([Some(2000), None, None]), Budget([Some(2000), None, Some(1000)])]
    );
    let job = submit(&mut world, "ann", json!({}));
    submit(&mut world, "bob", json!({}));
    world.pass(2);
    assert_eq!(world.running(), ["2.1.0"]);
    let why = world.view().why(job, world.now).unwrap();
    assert!(why.contains("limited to 2 cpus: 2 in use") && why.contains("pools"), "{why}");
    hold(&mut world, 1, 0);
    world.pass(2);
    assert_eq!(world.running().len(), 2);
}

#[test]
fn other_work_counts_once_for_the_fair_share() {
    let mut world = World::new(&[]);
    hold(&mut world, 2, 100);
    world.pass(10);
    assert_eq!(used_by_ann(&world), 120.0);
    let ended = UsagePeriod { end_ms: world.now.wall.0, used: [("ann".to_owned(), [120_000, 0, 0])].into() };
    for _leader in 0..2 {
        world.input(Input::OtherUsage(vec![ended.clone()]));
        hold(&mut world, 0, 0);
        world.settle();
        assert_eq!(used_by_ann(&world), 120.0);
        world.crash();
    }
}
