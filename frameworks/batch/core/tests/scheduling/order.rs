//! Partitions, QOS and the fair-share tree decide who goes first, and where.

use crate::{
    usage_limits::{apply, finish, reason, runs, submit},
    world::World,
};
use batch_api::JobId;
use batch_core::Caller;
use serde_json::json;

/// Two partitions with one agent each.
fn two_partitions() -> World {
    let mut world = World::new(&[("a", "cpus:2;mem:4000"), ("b", "cpus:2;mem:4000")]);
    apply(&mut world, json!({"partitions": {"p": {"agents": "a", "default": true}, "q": {"agents": "b"}}}));
    world
}

#[test]
fn the_partition_counts_before_the_qos_and_that_before_the_job() {
    let mut world = World::new(&[("a", "cpus:1;mem:4000")]);
    let partitions = json!({"low": {"agents": "ALL", "default": true}, "high": {"agents": "ALL", "priority": 1}});
    apply(&mut world, json!({"partitions": partitions, "qos": {"fast": {"priority": 5}}}));
    let jobs = [json!({}), json!({}), json!({"priority": 99}), json!({"qos": "fast"}), json!({"partition": "high"})];
    let jobs = jobs.map(|job| submit(&mut world, "ann", job));
    let listed: Vec<JobId> = world.view().priorities(&Caller::Unknown, world.now).iter().map(|row| row.job).collect();
    assert_eq!(listed, [4, 3, 2, 1].map(|at| jobs[at]));
    world.pass(1);
    assert_eq!([4, 3, 2].map(|at| reason(&world, jobs[at]).0), ["Resources", "Resources", "Priority"]);
    for job in listed {
        world.finish_all();
        assert_eq!(runs(&world, job), 1, "job {job}");
    }
}

#[test]
fn accounts_divide_the_cluster_by_their_shares_however_many_users_they_have() {
    let mut world = World::new(&[("a", "cpus:12;mem:4000")]);
    let accounts = json!({
        "big": {"shares": 3, "users": ["ann"]},
        "small": {},
        "team": {"parent": "small", "users": ["ben", "cat"]},
    });
    apply(&mut world, json!({"accounts": accounts, "users": {"cat": {"shares": 2}}}));
    world.occupy("a", "cpus:12");
    let jobs = ["ann", "ben", "cat"].map(|user| submit(&mut world, user, json!({"array": "1-50"})));
    world.vacate("a", "cpus:12");
    world.settle();
    assert_eq!(jobs.map(|job| runs(&world, job)), [9, 1, 2]);
    let rows = world.view().share_rows(&Caller::Unknown, world.now);
    let rows: Vec<String> = rows
        .iter()
        .map(|row| {
            format!("{} {}/{} {:.2} {}", row.depth, row.account, row.user, row.normalized_shares, row.running_cpus)
        })
        .collect();
    let expected = [
        "0 big/ 0.75 9",
        "1 big/ann 1.00 9",
        "0 small/ 0.25 3",
        "1 team/ 1.00 3",
        "2 team/ben 0.33 1",
        "2 team/cat 0.67 2",
    ];
    assert_eq!(rows, expected);
}

#[test]
fn the_past_usage_of_an_account_counts_for_all_its_users_after_a_failover() {
    let mut world = World::new(&[("a", "cpus:1;mem:4000")]);
    apply(&mut world, json!({"accounts": {"a": {"users": ["ann", "ben"]}, "b": {"users": ["cat"]}}}));
    submit(&mut world, "ann", json!({}));
    let [ben, cat] = ["ben", "cat"].map(|user| submit(&mut world, user, json!({"held": true})));
    world.pass(100);
    world.finish_all();
    world.occupy("a", "cpus:1");
    world.crash();
    for job in [ben, cat] {
        world.ask(batch_core::Command::Release(job)).unwrap();
    }
    world.vacate("a", "cpus:1");
    world.settle();
    assert_eq!((runs(&world, ben), runs(&world, cat)), (0, 1));
    let shares = world.view().shares(world.now);
    assert_eq!(shares.iter().find(|share| share.user == "ann").unwrap().used_cpu_seconds, 100.0);
}

#[test]
fn the_elapsed_time_of_a_job_counts_once_while_it_runs_and_after_a_failover() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    apply(&mut world, json!({"accounts": {"lab": {"users": ["ann", "ben"]}}}));
    let used = |world: &World| {
        let rows = world.view().share_rows(&Caller::Unknown, world.now);
        rows.iter().map(|row| row.used_cpu_seconds.round()).collect::<Vec<_>>()
    };
    let long = submit(&mut world, "ann", json!({"cpus": 2}));
    world.pass(100);
    submit(&mut world, "ben", json!({"cpus": 2}));
    let waiting = ["ann", "ben"].map(|user| submit(&mut world, user, json!({"cpus": 4})));
    world.pass(10);
    assert_eq!(world.view().priorities(&Caller::Unknown, world.now)[0].job, waiting[1]);
    assert_eq!(used(&world), [240.0, 220.0, 20.0]);
    world.crash();
    world.pass(5);
    assert_eq!(used(&world), [260.0, 230.0, 30.0]);
    finish(&mut world, long);
    world.pass(5);
    assert_eq!(used(&world), [270.0, 230.0, 40.0]);
}

#[test]
fn a_job_with_two_partitions_takes_the_one_that_has_room() {
    let mut world = two_partitions();
    let array = submit(&mut world, "ann", json!({"array": "1-4"}));
    let either = submit(&mut world, "ann", json!({"partition": "p,q"}));
    assert_eq!((runs(&world, array), world.job(either).spec.partition()), (2, Some("q")));
    assert_eq!(world.job(either).run(0).unwrap().tasks[0].host, "b");
    let gang = submit(&mut world, "ann", json!({"partition": "p,q", "nodes": 2}));
    assert_eq!(reason(&world, gang).0, "PartitionConfig");
}

#[test]
fn each_partition_keeps_room_for_its_first_job() {
    let mut world = two_partitions();
    let mut three_jobs = |partition| {
        let jobs = [(1, 100), (2, 100), (1, 500)];
        jobs.map(|(cpus, time)| {
            submit(&mut world, "ann", json!({"partition": partition, "cpus": cpus, "time_limit_seconds": time}))
        })
    };
    for [first, wide, long] in [three_jobs("p"), three_jobs("q")] {
        world.pass(2);
        assert_eq!([wide, long].map(|job| reason(&world, job).0), ["Resources", "Priority"]);
        assert!(world.view().expected(wide).is_some());
        finish(&mut world, first);
        assert_eq!((runs(&world, wide), runs(&world, long)), (1, 0));
    }
}

#[test]
fn a_partition_that_is_down_starts_nothing() {
    let mut world = two_partitions();
    let policy = |state| json!({"partitions": {"p": {"agents": "a", "default": true, "state": state}}});
    apply(&mut world, policy("down"));
    let job = submit(&mut world, "ann", json!({}));
    assert_eq!((reason(&world, job).0.as_str(), world.suppressed), ("PartitionDown", true));
    apply(&mut world, policy("drain"));
    assert_eq!(runs(&world, job), 1);
}
