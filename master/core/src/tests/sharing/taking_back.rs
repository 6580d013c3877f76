//! Pools release tasks, and reclaimable roles give back what they have borrowed.

use super::*;
use proto_types::status::Reason;

at_three_scales![
    a_pool_gives_a_newcomer_its_fair_share_and_no_more,
    pools_share_what_services_leave,
    pools_share_what_a_guarantee_leaves,
    a_guarantee_stops_the_fewest_tasks_and_only_for_itself,
    several_instances_share_the_room_of_one_large_victim,
    a_warned_task_is_killed_at_its_deadline_unless_the_demand_is_gone,
    nobody_is_stopped_in_vain_or_below_their_own_guarantee,
    by_default_nothing_is_killed_and_the_problem_has_the_commands,
    waiting_instances_beyond_the_guarantee_do_not_use_it_up,
    a_scheduler_that_leaves_the_room_unused_gets_no_victims_for_ten_minutes,
    gpus_are_only_taken_back_for_a_guarantee_of_gpus,
    a_gang_does_not_wait_for_the_workers_of_a_pool_within_its_share,
    a_borrowed_guarantee_does_not_starve_a_third_role,
    the_room_of_a_victim_outlasts_a_short_launch_delay,
];

fn a_pool_gives_a_newcomer_its_fair_share_and_no_more() {
    let mut cluster = Cluster::of(&["cpus:4", "cpus:3"]);
    cluster.add("first", 1000, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(2);
    cluster.add("second", 1000, "cpus:1", FOREVER).releases = true;
    assert!(cluster.until_running("second", 3) <= secs(1));
    cluster.run(40);
    assert_eq!((cluster.running("first").abs_diff(cluster.running("second")), cluster.get("first").started), (1, 7));
}

fn assert_two_pools_share_four_cpus(mut cluster: Cluster) {
    cluster.run_scaled(1);
    cluster.add("first", 1000, "cpus:1", FOREVER).releases = true;
    cluster.until_running("first", 4);
    cluster.add("second", 1000, "cpus:1", FOREVER).releases = true;
    assert!(cluster.until_running("second", 2) <= secs(1));
    cluster.run(40);
    assert_eq!((cluster.running("first"), cluster.get("first").started), (2, 4));
}

fn pools_share_what_services_leave() {
    let mut cluster = Cluster::new(4);
    cluster.add("web", 12, "cpus:1", FOREVER).is_service = true;
    assert_two_pools_share_four_cpus(cluster);
}

fn pools_share_what_a_guarantee_leaves() {
    let mut cluster = Cluster::new(4);
    cluster.guarantee("jobs", "cpus:12");
    cluster.add("jobs", 12, "cpus:1", FOREVER);
    assert_two_pools_share_four_cpus(cluster);
}

fn jobs_hold_the_guarantee(size: &str) -> Cluster {
    let mut cluster = Cluster::new(4);
    cluster.guarantee("web", "cpus:4");
    cluster.reclaimable("jobs", 10);
    cluster.add("jobs", 1000, size, FOREVER);
    cluster.run_scaled(2);
    cluster
}

fn a_guarantee_stops_the_fewest_tasks_and_only_for_itself() {
    let mut cluster = jobs_hold_the_guarantee("cpus:1");
    assert_eq!(cluster.running("jobs"), 16);
    cluster.add("web", 1, "cpus:1", FOREVER);
    assert!(cluster.until_running("web", 1) <= secs(2));
    cluster.run(5);
    assert_eq!(cluster.get("jobs").killed, 1);
    let events = &cluster.world.events[&cluster.workloads["jobs"].scheduler.connection];
    assert!(
        events.iter().any(
            |(_, event)| matches!(event, Event::Updates(all) if all[0].reason == Some(Reason::ContainerPreempted))
        )
    );
    assert!(!events.iter().any(|(_, event)| matches!(event, Event::Release(_))));
    cluster.get("web").demand.count = 100;
    cluster.run(40);
    assert_eq!((cluster.running("web"), cluster.get("jobs").killed), (4, 4));
}

fn several_instances_share_the_room_of_one_large_victim() {
    let mut cluster = jobs_hold_the_guarantee("cpus:4");
    cluster.add("web", 4, "cpus:1", FOREVER);
    cluster.until_running("web", 4);
    assert_eq!(cluster.get("jobs").killed, 1);
}

fn a_warned_task_is_killed_at_its_deadline_unless_the_demand_is_gone() {
    let mut cluster = jobs_hold_the_guarantee("cpus:1");
    cluster.get("jobs").releases = true;
    cluster.get("jobs").ignores_requests = true;
    cluster.add("web", 2, "cpus:1", FOREVER);
    cluster.run(10);
    cluster.get("web").demand.count = 1;
    assert_eq!(cluster.get("jobs").killed, 0);
    cluster.run(2);
    assert_eq!((cluster.running("web"), cluster.get("jobs").killed), (1, 1));
}

fn nobody_is_stopped_in_vain_or_below_their_own_guarantee() {
    for (size, own) in [("cpus:4", ""), ("cpus:2", "cpus:2")] {
        let mut cluster = Cluster::of(&["cpus:4", "cpus:1", "cpus:1"]);
        cluster.add("safe", 3, "cpus:1", FOREVER).demand.agents =
            [1, 2].map(|index| cluster.agents[index].id.clone()).into();
        cluster.add("jobs", 3, "cpus:1", FOREVER).demand.agents = [cluster.agents[0].id.clone()].into();
        cluster.run_scaled(1);
        cluster.get("safe").demand.agents.clear();
        cluster.until_running("safe", 3);
        cluster.guarantee("web", "cpus:4");
        cluster.guarantee("jobs", own);
        cluster.reclaimable("jobs", 1);
        cluster.add("web", 1, size, FOREVER);
        cluster.run(20);
        assert_eq!(cluster.get("jobs").killed, 0, "{size}");
    }
}

fn by_default_nothing_is_killed_and_the_problem_has_the_commands() {
    let mut cluster = Cluster::new(1);
    cluster.add("jobs", 1000, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    cluster.add("web", 2, "cpus:1;mem:64", FOREVER).demand.service = true;
    let remedy = |cluster: &mut Cluster| {
        cluster.run(20);
        cluster.room_held().map(|problem| problem.remedy).unwrap_or_default()
    };
    assert_eq!(
        remedy(&mut cluster),
        "proffer role set web --guarantee 'cpus:2;mem:128' && proffer role set jobs --reclaimable 2m"
    );
    cluster.guarantee("web", "cpus:2;mem:128");
    assert_eq!(remedy(&mut cluster), "proffer role set jobs --reclaimable 2m");
    assert_eq!(cluster.get("jobs").killed, 0);
    cluster.reclaimable("jobs", 120);
    assert_eq!((remedy(&mut cluster).as_str(), cluster.running("web")), ("", 2));
}

fn waiting_instances_beyond_the_guarantee_do_not_use_it_up() {
    let mut cluster = jobs_hold_the_guarantee("cpus:1");
    cluster.add("web", 6, "cpus:1", FOREVER);
    cluster.run(5);
    let agent = cluster.agents[cluster.tasks.last().unwrap().agent].id.clone();
    cluster.world.operate(OperatorCall::DeactivateAgent(agent)).unwrap();
    cluster.end(cluster.tasks.len() - 1);
    assert!(cluster.until_running("web", 4) <= secs(2));
}

fn a_scheduler_that_leaves_the_room_unused_gets_no_victims_for_ten_minutes() {
    let mut cluster = jobs_hold_the_guarantee("cpus:1");
    cluster.add("web", 1, "cpus:1", FOREVER).declines_all = true;
    cluster.run(200);
    assert_eq!(cluster.get("jobs").killed, 2);
    cluster.get("web").declines_all = false;
    assert!(cluster.until_running("web", 1) >= secs(400));
    assert_eq!(cluster.get("jobs").killed, 3);
}

#[test]
fn more_pools_than_cpus_take_turns_of_ten_seconds() {
    let mut cluster = Cluster::of(&["cpus:2"]);
    let names = ["a", "b", "c"];
    for name in names {
        cluster.add(name, 1000, "cpus:1", FOREVER).releases = true;
    }
    cluster.run(60);
    let started = names.map(|name| cluster.get(name).started);
    assert!(started.iter().all(|workers| (1..=7).contains(workers)), "{started:?}");
}

fn gpus_are_only_taken_back_for_a_guarantee_of_gpus() {
    for (guarantee, killed) in [("cpus:1", 0), ("cpus:1;gpus:1", 1)] {
        let mut cluster = Cluster::of(&["cpus:4;gpus:1"]);
        cluster.guarantee("web", guarantee);
        cluster.reclaimable("jobs", 1);
        cluster.add("jobs", 1, "cpus:1;gpus:1", FOREVER);
        cluster.run_scaled(1);
        cluster.add("web", 1, "cpus:1;gpus:1", FOREVER);
        cluster.run(5);
        assert_eq!(cluster.get("jobs").killed, killed, "{guarantee}");
    }
}

fn a_gang_does_not_wait_for_the_workers_of_a_pool_within_its_share() {
    let mut cluster = Cluster::new(4);
    cluster.add("pool", 4, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(1);
    cluster.add("small", 100_000, "cpus:1", 4);
    cluster.run_scaled(6);
    cluster.add("gang", 4, "cpus:1", FOREVER).demand.all_at_once = true;
    assert!(cluster.until_running("gang", 4) <= scaled(5));
}

#[test]
fn pools_with_large_and_small_workers_take_turns_too() {
    let mut cluster = Cluster::of(&["cpus:4"]);
    cluster.add("large", 1000, "cpus:4", FOREVER).releases = true;
    cluster.add("small", 1000, "cpus:1", FOREVER).releases = true;
    cluster.run(60);
    assert!((2..=4).contains(&cluster.get("large").started), "{}", cluster.get("large").started);
}

fn a_borrowed_guarantee_does_not_starve_a_third_role() {
    for is_old in [true, false] {
        let mut cluster = Cluster::new(4);
        cluster.guarantee("web", "cpus:6");
        cluster.reclaimable("jobs", 10);
        cluster.add("jobs", 100_000, "cpus:1", 4);
        cluster.run_scaled(6);
        cluster.add("other", 100, "cpus:1", FOREVER).is_old = is_old;
        assert!(cluster.until_running("other", 7) <= scaled(9));
        cluster.get("jobs").demand.count = 0;
        cluster.run_scaled(20);
        assert_eq!(cluster.running("other"), 10);
    }
}

fn the_room_of_a_victim_outlasts_a_short_launch_delay() {
    let mut cluster = jobs_hold_the_guarantee("cpus:1");
    cluster.add("web", 1, "cpus:1", FOREVER).declines_all = true;
    cluster.run(2);
    cluster.get("web").demand.delayed = true;
    cluster.run(2);
    cluster.get("web").demand.delayed = false;
    cluster.get("web").declines_all = false;
    cluster.until_running("web", 1);
    assert_eq!(cluster.get("jobs").killed, 1);
}

#[test]
fn a_guarantee_finds_its_victims_on_the_last_of_many_listed_agents() {
    let mut cluster = Cluster::of(&["cpus:1"; 60]);
    let agents: std::collections::BTreeSet<_> = cluster.agents.iter().map(|agent| agent.id.clone()).collect();
    cluster.add("jobs", 1, "cpus:1", FOREVER).demand.agents = agents.last().cloned().into_iter().collect();
    cluster.until_running("jobs", 1);
    cluster.add("safe", 59, "cpus:1", FOREVER);
    cluster.until_running("safe", 59);
    cluster.guarantee("web", "cpus:1");
    cluster.reclaimable("jobs", 1);
    cluster.add("web", 1, "cpus:1", FOREVER).demand.agents = agents;
    assert!(cluster.until_running("web", 1) <= secs(20));
}

#[test]
fn a_replacement_leaves_the_room_of_a_guarantees_victims_alone() {
    let mut cluster = Cluster::new(1);
    cluster.guarantee("web", "cpus:2");
    cluster.reclaimable("jobs", 1);
    cluster.add("jobs", 4, "cpus:1", FOREVER);
    cluster.run(1);
    cluster.add("web", 1, "cpus:2", FOREVER).declines_all = true;
    cluster.run(4);
    assert_eq!(cluster.get("jobs").killed, 2);
    cluster.get("jobs").demand = Demand::new("urgent", &"cpus:2".parse().unwrap(), 1);
    cluster.get("jobs").demand.replaces = cluster.tasks.iter().map(|task| task.key.task.clone()).collect();
    cluster.run(3);
    assert_eq!(cluster.get("jobs").started, 4);
}

#[test]
fn the_room_for_a_pools_next_worker_goes_to_somebody_who_has_less() {
    let mut cluster = Cluster::of(&["cpus:2;mem:8192"; 2]);
    let containers = cluster.add("containers", 2, "cpus:0.2", FOREVER);
    containers.demand.per_agent = Some(1);
    cluster.run(1);
    cluster.add("pool", 50, "cpus:1", FOREVER).releases = true;
    cluster.run(30);
    let workers = cluster.running("pool");
    cluster.add("small", 1, "cpus:0.2", FOREVER);
    assert!(cluster.until_running("small", 1) <= secs(5));
    assert_eq!(cluster.running("pool"), workers);
}

#[test]
fn a_guarantee_takes_the_resources_of_an_executor_after_its_tasks() {
    use proto_types::{
        ExecutorId,
        link::{FromAgent, ToAgent},
        task::{Command, ExecutorInfo, Launch},
    };
    let mut cluster = Cluster::new(1);
    cluster.guarantee("web", "cpus:1");
    cluster.reclaimable("model", 5);
    let scheduler = cluster.add("model", 0, "cpus:0.1", FOREVER).scheduler.clone();
    let id = ExecutorId::new("e").unwrap();
    let command = Command { value: "serve".to_owned(), ..Command::default() };
    let resources = "cpus:3.5".parse().unwrap();
    let executor = Some(ExecutorInfo { id: id.clone(), name: "e".to_owned(), command, resources, data: Vec::new() });
    cluster.world.allocate();
    let offers = cluster.world.offers(&scheduler);
    let launch = Launch { executor, ..launch(&[task("t", "cpus:0.1")]) };
    assert_eq!(cluster.world.accept(&scheduler, &offers, vec![launch])[0].result, Ok(()));
    let key = TaskKey { framework: scheduler.id.clone(), task: proto_types::TaskId::new("t").unwrap() };
    cluster.tasks.push(Running { name: "model", key, agent: 0, end: cluster.world.now.monotonic + secs(FOREVER) });

    cluster.add("web", 1, "cpus:1", FOREVER);
    cluster.run(5);
    let shutdown = ToAgent::ShutdownExecutor(scheduler.id.clone(), id.clone());
    let sent = cluster.world.to_agents[&cluster.agents[0].link].iter().filter(|message| **message == shutdown).count();
    assert_eq!((cluster.get("model").killed, sent), (1, 1));
    let exited = FromAgent::ExecutorExited { framework: scheduler.id, executor: id, message: String::new() };
    cluster.world.say(&cluster.agents[0], exited);
    assert!(cluster.until_running("web", 1) <= secs(2));
}
