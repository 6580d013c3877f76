//! Work outside of jobs counts for limits and fair shares.

use crate::{
    usage_limits::{apply, submit},
    world::World,
};
use access::budget::Budget;
use batch_core::{Input, OtherWork, UsagePeriod, accounting::Measurement};
use durable_core::RESTORED_KEY;
use serde_json::json;

fn hold(world: &mut World, cpus: u64, used_seconds: u64) {
    let current =
        UsagePeriod { end_ms: world.now.wall.0, used: [("ann".to_owned(), [used_seconds * 1000, 0, 0])].into() };
    let held = [("ann".to_owned(), [cpus * 1000, 0, 0])].into();
    world.input(Input::OtherWork(OtherWork { held, current, ..OtherWork::default() }));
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

const HOUR_MS: u64 = 3_600_000;

fn with_accounting() -> World {
    let mut world = World::new(&[("n1", "cpus:8;mem:4096")]);
    world.config.accounting = true;
    world.crash();
    world.settle();
    world
}

fn bill(world: &mut World, end_ms: u64) {
    world.input(Input::OtherUsage(vec![UsagePeriod { end_ms, used: [("ann".to_owned(), [1, 0, 0])].into() }]));
}

/// The framework gets a measurement, and then a new leader. Its times are in hours.
fn measure(world: &mut World, epoch: u64, [earlier_until, since]: [u64; 2], settled: Option<u64>) {
    let measurement = Measurement {
        epoch,
        earlier_until_ms: earlier_until * HOUR_MS,
        since_ms: since * HOUR_MS,
        settled_ms: settled.map(|hour| hour * HOUR_MS),
    };
    world.input(Input::OtherWork(OtherWork { measurement, ..OtherWork::default() }));
    world.settle();
    world.crash();
}

/// The gaps from this hour on, in hours.
fn gaps(world: &World, from: u64) -> Vec<(u64, u64)> {
    let gaps = world.view().usage_gaps(Measurement::default(), &(from * HOUR_MS..u64::MAX));
    gaps.iter().map(|gap| (gap.from_ms / HOUR_MS, gap.to_ms / HOUR_MS)).collect()
}

#[test]
fn reports_name_the_time_whose_other_work_was_lost_with_a_master() {
    let mut world = with_accounting();
    bill(&mut world, HOUR_MS);
    measure(&mut world, 1, [0, 1], None);
    measure(&mut world, 1, [2, 3], None);
    assert_eq!(gaps(&world, 0), [], "the master has kept the sums while the framework was down");
    measure(&mut world, 2, [4, 7], None);
    assert_eq!(gaps(&world, 0), [(4, 7)]);
    measure(&mut world, 2, [4, 20], Some(20));
    measure(&mut world, 3, [4, 22], None);
    assert_eq!(gaps(&world, 5), [(5, 7), (20, 22)], "a time without other work is no gap");
    assert_eq!(gaps(&world, 22), []);
}

#[test]
fn a_cluster_that_only_runs_jobs_has_no_gaps_after_a_failover() {
    let mut world = with_accounting();
    measure(&mut world, 1, [0, 1], Some(1));
    measure(&mut world, 2, [0, 5], Some(5));
    assert_eq!(gaps(&world, 0), []);
}

#[test]
fn reports_name_the_time_between_a_backup_and_its_restore() {
    let mut world = with_accounting();
    world.now.wall.0 = 2 * HOUR_MS;
    submit(&mut world, "ann", json!({}));
    world.pass(1);
    world.finish_all();
    world.now.wall.0 = 9 * HOUR_MS;
    world.store.insert(RESTORED_KEY.to_owned(), b"1".to_vec());
    for _leader in 0..2 {
        world.crash();
        world.settle();
        assert_eq!(gaps(&world, 0), [(2, 9)]);
    }
}

#[test]
fn the_gap_of_a_backup_without_usage_begins_at_its_last_recorded_time() {
    for (has_job, from) in [(false, 2), (true, 4)] {
        let mut world = with_accounting();
        world.now.wall.0 = 2 * HOUR_MS;
        measure(&mut world, 1, [0, 2], Some(2));
        world.now.wall.0 = 4 * HOUR_MS;
        measure(&mut world, 1, [0, 2], Some(4));
        if has_job {
            submit(&mut world, "ann", json!({"held": true}));
            world.settle();
        }
        world.now.wall.0 = 9 * HOUR_MS;
        world.store.insert(RESTORED_KEY.to_owned(), b"1".to_vec());
        world.crash();
        world.settle();
        assert_eq!(gaps(&world, 0), [(from, 9)]);
    }
}
