//! Jobs beside other frameworks: offers, kept room and reclaimed tasks.

use crate::{
    usage_limits::{apply, finish, runs, submit},
    world::World,
};
use batch_core::Input;
use proto_types::{SchedulerEvent, TaskId, TaskState, status::Reason};
use serde_json::json;

const SIZE: &str = "cpus:4;mem:4000";

#[test]
fn a_waiting_gang_holds_offers_only_if_the_master_has_no_demands() {
    for is_old in [false, true] {
        let mut world = World::new(&[("a", SIZE), ("b", SIZE)]);
        if is_old {
            world.input(Input::Scheduler(SchedulerEvent::DemandsUnsupported));
        }
        let [first, gang, later] =
            [json!({"cpus": 4}), json!({"tasks": 8}), json!({})].map(|job| submit(&mut world, "ann", job));
        world.pass(5);
        assert_eq!(world.unanswered_offers() > 0, is_old);
        finish(&mut world, first);
        assert_eq!((runs(&world, gang), runs(&world, later)), (1, 0));
    }
}

#[test]
fn demands_name_the_owners_of_their_jobs() {
    let mut world = World::new(&[("a", SIZE)]);
    world.occupy("a", SIZE);
    for user in ["ann", "ben"] {
        submit(&mut world, user, json!({}));
    }
    world.pass(1);
    let owners: Vec<_> = world.demands.iter().map(|demand| demand.owner.as_deref()).collect();
    assert_eq!(owners, [Some("ann"), Some("ben")]);
}

#[test]
fn later_jobs_leave_the_room_that_is_collected_from_other_frameworks() {
    let mut world = World::new(&[("a", SIZE), ("b", SIZE)]);
    world.occupy("b", SIZE);
    let wide = json!({"cpus": 4, "array": "1-2"});
    let [wide, small] = [wide, json!({})].map(|job| submit(&mut world, "ann", job));
    world.pass(1);
    world.keep("b");
    world.vacate("b", "cpus:1;mem:4000");
    world.pass(2);
    let lighter = submit(&mut world, "ben", json!({}));
    assert!(!world.demands[0].offer_parts);
    world.vacate("b", "cpus:3");
    world.settle();
    assert_eq!([wide, small, lighter].map(|job| runs(&world, job)), [2, 0, 0]);
    let on_kept_room = world.tasks.values().find(|task| task.agent == "b").unwrap();
    assert_eq!(on_kept_room.info.options.demand_id.as_deref(), Some("a job like 1"));
}

#[test]
fn kept_room_does_not_hinder_backfill_among_jobs() {
    let mut world = World::new(&[("a", SIZE)]);
    submit(&mut world, "ann", json!({"time_limit_seconds": 100}));
    submit(&mut world, "ann", json!({"cpus": 4}));
    world.pass(1);
    world.keep("a");
    world.pass(10);
    let jobs = [500, 50].map(|time| submit(&mut world, "ann", json!({"time_limit_seconds": time})));
    assert_eq!((jobs.map(|job| runs(&world, job)), world.demands[0].offer_parts), ([0, 1], true));
}

#[test]
fn lent_room_only_takes_jobs_that_end_in_time() {
    let mut world = World::new(&[("a", SIZE)]);
    world.lend("a", 60);
    let jobs = [json!({}), json!({"time_limit_seconds": 61}), json!({"time_limit_seconds": 60, "array": "1-99"})];
    let jobs = jobs.map(|job| submit(&mut world, "ann", job));
    (0..4).for_each(|_| world.finish_all());
    assert_eq!((jobs.map(|job| runs(&world, job)), world.waiting().len()), ([0, 0, 4], 0));
}

#[test]
fn a_lighter_user_passes_a_wide_job_for_ten_minutes() {
    let mut world = World::new(&[("a", SIZE)]);
    submit(&mut world, "ann", json!({"cpus": 4}));
    world.now.wall.0 += 86_400_000;
    let small = submit(&mut world, "ben", json!({"array": "1-999%9"}));
    let wide = submit(&mut world, "ann", json!({"cpus": 4}));
    world.finish_all();
    let minutes = (1..30).find(|_| {
        world.pass(60);
        finish(&mut world, small);
        runs(&world, wide) == 1
    });
    assert!(matches!(minutes, Some(11..=16)), "{minutes:?}");
}

#[test]
fn agents_with_gpus_are_used_last() {
    let mut world = World::new(&[("a", "cpus:3;mem:4000;gpus:1"), ("b", SIZE), ("c", "cpus:2;mem:4000")]);
    for job in [json!({"cpus": 3}), json!({"tasks": 3})] {
        submit(&mut world, "ann", job);
    }
    assert_eq!(world.tasks.values().filter(|task| task.agent != "a").count(), 4);
    let last = submit(&mut world, "ann", json!({}));
    assert_eq!(runs(&world, last), 1);
}

#[test]
fn a_reclaimed_job_runs_again_whatever_its_exit_code_is() {
    let mut world = World::new(&[("a", SIZE)]);
    let [again, once] = [json!({}), json!({"requeue": false})].map(|job| submit(&mut world, "ann", job));
    world.update(&TaskId::new("1.1.0").unwrap(), TaskState::Killing, Some(Reason::ContainerPreempted));
    world.end("1.1.0", TaskState::Finished, None);
    world.end("2.1.0", TaskState::Killed, Some(Reason::ContainerPreempted));
    world.settle();
    assert_eq!((world.running(), world.job(again).elements[&0].failures), (vec!["1.2.0"], 0));
    assert_eq!(world.outcome(once), "PREEMPTED");
}

#[test]
fn a_gang_starts_although_its_offers_arrive_one_by_one() {
    let mut world = World::new(&[("a", SIZE), ("b", SIZE), ("c", SIZE)]);
    world.splits_offers = true;
    let [first, gang] =
        [json!({"tasks": 12}), json!({"nodes": 3, "cpus": 4})].map(|job| submit(&mut world, "ann", job));
    let later = submit(&mut world, "ann", json!({}));
    assert_eq!(runs(&world, first), 1);
    world.finish_all();
    assert_eq!((runs(&world, gang), runs(&world, later), world.unanswered_offers()), (1, 0, 0));
}

#[test]
fn a_job_that_arrives_during_a_failover_of_the_master_revives_offers() {
    let mut world = World::new(&[("a", SIZE)]);
    world.input(Input::Scheduler(SchedulerEvent::Disconnected { message: String::new() }));
    let job = submit(&mut world, "ann", json!({}));
    world.input(Input::Scheduler(SchedulerEvent::Subscribed { framework: "f".parse().unwrap(), resumed: false }));
    world.pass(1);
    assert_eq!(runs(&world, job), 1);
}

fn with_overlapping_partitions() -> World {
    let mut world = World::new(&[("a", SIZE)]);
    apply(&mut world, json!({"partitions": {"p": {"agents": "ALL", "default": true}, "q": {"agents": "ALL"}}}));
    world.list_agents();
    world
}

#[test]
fn a_job_of_an_overlapping_partition_does_not_count_as_another_framework() {
    let mut world = with_overlapping_partitions();
    let jobs = [json!({"time_limit_seconds": 100}), json!({"cpus": 4}), json!({"cpus": 4, "partition": "q"})];
    let [running, first, second] = jobs.map(|job| submit(&mut world, "ann", job));
    world.pass(1);
    world.keep_for("a", 1);
    world.pass(3);
    assert!(world.demands.iter().all(|demand| demand.offer_parts));
    let short = submit(&mut world, "ann", json!({"time_limit_seconds": 50}));
    finish(&mut world, short);
    finish(&mut world, running);
    assert_eq!((runs(&world, first), runs(&world, second)), (1, 0));
}

#[test]
fn an_urgent_job_sees_the_room_that_is_kept_for_another_partition() {
    let mut world = with_overlapping_partitions();
    world.occupy("a", SIZE);
    submit(&mut world, "ann", json!({"cpus": 4}));
    world.pass(1);
    world.keep("a");
    world.vacate("a", "cpus:1;mem:4000");
    world.pass(2);
    assert!(!world.demands[0].offer_parts);
    submit(&mut world, "ann", json!({"cpus": 2, "partition": "q", "priority": 1}));
    world.pass(1);
    assert!(world.demands[1].offer_parts);
}

#[test]
fn the_time_limit_of_a_lent_offer_does_not_bind_other_offers_of_its_agent() {
    let own = ("cpus:3;mem:1", None);
    let lent = ("cpus:1;mem:1", Some(60));
    for parts in [[own, lent], [lent, own]] {
        let mut world = World::new(&[("a", SIZE)]);
        world.occupy("a", SIZE);
        let jobs = [json!({"cpus": 3}), json!({}), json!({"time_limit_seconds": 60})];
        let jobs = jobs.map(|job| submit(&mut world, "ann", job));
        world.offer_together("a", parts);
        assert_eq!(jobs.map(|job| runs(&world, job)), [1, 0, 1]);
    }
}

#[test]
fn gpus_that_the_role_never_gets_do_not_keep_an_exclusive_job_waiting() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000;gpus(ml):2")]);
    let job = submit(&mut world, "ann", json!({"exclusive": true}));
    assert_eq!(runs(&world, job), 1);
}

#[test]
fn a_reclaimed_gang_runs_again_although_another_task_reports_its_end_first() {
    for state in [TaskState::Failed, TaskState::Finished] {
        let mut world = World::new(&["a", "b"].map(|name| (name, "cpus:1;mem:9;ports:[1-9]")));
        let job = submit(&mut world, "ann", json!({"nodes": 2, "starts": "first"}));
        world.end("1.1.0", state, None);
        world.end("1.1.1", TaskState::Killed, Some(Reason::ContainerPreempted));
        world.settle();
        assert_eq!((world.running(), world.job(job).elements[&0].failures), (vec!["1.2.0", "1.2.1"], 0), "{state}");
    }
}
