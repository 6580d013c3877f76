//! Freed room goes to the work that waits for it.

use super::*;
use proto_types::{KillPolicy, agent::Unavailability, control::TaskControl, time::Wall};

at_three_scales![
    a_large_task_and_a_gang_start_among_short_tasks,
    an_uneven_gang_collects_its_own_size_on_each_agent,
    a_whole_agent_is_collected_without_the_gpus_of_another_role,
    without_a_demand_the_large_task_starves,
    two_gangs_that_each_need_most_of_the_cluster_both_run,
    an_old_scheduler_keeps_its_fair_share,
    schedulers_that_fill_whole_offers_reach_the_shares_of_drfs_example,
    a_replacement_gets_its_place_at_once,
    a_place_waits_for_a_frozen_scheduler_and_for_a_delayed_demand,
    a_place_that_nobody_wants_is_freed,
    a_place_survives_a_failover_that_the_jobs_notice_first,
    the_room_of_victims_reaches_the_demand_that_replaces_them,
    only_tasks_that_end_in_time_use_kept_room,
    a_task_without_a_time_limit_is_refused_in_lent_room,
    a_larger_replacement_joins_the_places_that_it_names,
    a_wide_task_gets_room_although_its_framework_fills_its_share_with_small_ones,
    a_framework_that_raises_a_limit_in_lent_room_gets_no_more_of_it,
];

fn busy_with_short_tasks() -> Cluster {
    let mut cluster = Cluster::new(4);
    cluster.add("small", 100_000, "cpus:1", 4);
    cluster.run_scaled(10);
    cluster
}

fn a_large_task_and_a_gang_start_among_short_tasks() {
    for (tasks, size) in [(1, "cpus:4"), (4, "cpus:2"), (4, "cpus:4")] {
        let mut cluster = busy_with_short_tasks();
        cluster.add("large", tasks, size, FOREVER).demand.all_at_once = tasks > 1;
        assert!(cluster.until_running("large", tasks) <= scaled(5), "{tasks} of {size}");
        cluster.run_scaled(1);
        assert_eq!(cluster.kept(), "");
    }
}

fn an_uneven_gang_collects_its_own_size_on_each_agent() {
    let mut cluster = Cluster::of(&[AGENT, "cpus:1;mem:8192"]);
    cluster.add("small", 100_000, "cpus:1", 4);
    cluster.run_scaled(2);
    let sizes = ["cpus:3", "cpus:1"].map(|size| size.parse::<Resources>().unwrap().quantities());
    let sizes = cluster.agents.iter().map(|agent| agent.id.clone()).zip(sizes).collect();
    let gang = cluster.add("gang", 2, "cpus:2", FOREVER);
    gang.demand.all_at_once = true;
    gang.demand.per_agent = Some(1);
    gang.demand.resources_by_agent = sizes;
    gang.declines_all = true;
    assert!((0..12).any(|_| {
        cluster.scaled_tick();
        cluster.kept() == "cpus:4"
    }));
}

fn a_whole_agent_is_collected_without_the_gpus_of_another_role() {
    let mut cluster = Cluster::of(&["cpus:4;mem:8192;gpus(ml):2"]);
    cluster.add("small", 1, "cpus:1", 10);
    cluster.run_scaled(1);
    cluster.add("whole", 1, "cpus:4", FOREVER).demand.whole_agents = true;
    cluster.run_scaled(3);
    assert_eq!(cluster.kept(), "cpus:3;mem:8192");
}

fn without_a_demand_the_large_task_starves() {
    let mut cluster = busy_with_short_tasks();
    cluster.add("large", 1, "cpus:4", FOREVER).is_old = true;
    cluster.run_scaled(15);
    assert_eq!(cluster.running("large"), 0);
}

fn two_gangs_that_each_need_most_of_the_cluster_both_run() {
    let mut cluster = busy_with_short_tasks();
    cluster.add("one", 3, "cpus:4", 4).demand.all_at_once = true;
    cluster.add("two", 3, "cpus:4", 4).demand.all_at_once = true;
    cluster.run_scaled(12);
    assert_eq!((cluster.get("one").started, cluster.get("two").started), (3, 3));
}

fn an_old_scheduler_keeps_its_fair_share() {
    let mut cluster = busy_with_short_tasks();
    cluster.add("wide", 100_000, "cpus:2", 4);
    cluster.add("old", 100_000, "cpus:1", 4).is_old = true;
    cluster.run_scaled(10);
    let samples = (0..30).map(|_| {
        cluster.run_scaled(1);
        cluster.running("old")
    });
    let mean = samples.sum::<usize>() as f64 / 30.0;
    assert!(mean > 16.0 / 3.0 - 1.0, "{mean}");
}

fn schedulers_that_fill_whole_offers_reach_the_shares_of_drfs_example() {
    let mut cluster = Cluster::of(&["cpus:9;mem:18432"]);
    cluster.add("a", 1000, "cpus:1;mem:4096", 4);
    cluster.add("b", 1000, "cpus:3;mem:1024", 4);
    cluster.run_scaled(10);
    let fair = (0..30).filter(|_| {
        cluster.run_scaled(1);
        (cluster.running("a"), cluster.running("b")) == (3, 2)
    });
    assert!(fair.count() >= 24);
}

/// A service with three of four cpus, so that the ranking prefers the waiting jobs.
fn service_beside_jobs() -> Cluster {
    let mut cluster = Cluster::new(1);
    cluster.add("web", 3, "cpus:1", FOREVER).is_service = true;
    cluster.run_scaled(1);
    cluster.add("jobs", 100, "cpus:1", FOREVER);
    cluster.run(2);
    cluster
}

fn a_replacement_gets_its_place_at_once() {
    let mut cluster = service_beside_jobs();
    cluster.end(0);
    cluster.get("web").demand.count = 1;
    assert_eq!(cluster.until_running("web", 3), TICK);
}

fn a_place_waits_for_a_frozen_scheduler_and_for_a_delayed_demand() {
    let mut cluster = service_beside_jobs();
    cluster.get("web").is_frozen = true;
    cluster.end(0);
    cluster.run(20);
    let web = cluster.get("web");
    web.is_frozen = false;
    web.demand.count = 1;
    web.demand.delayed = true;
    cluster.world.acknowledge(&cluster.workloads["web"].scheduler, "t1", 1);
    cluster.run(20);
    assert_eq!((cluster.running("jobs"), cluster.kept().as_str()), (1, "cpus:1"));
    assert!(cluster.until_running("jobs", 2) <= secs(21), "the task asked for a minute");
}

fn a_place_that_nobody_wants_is_freed() {
    let mut cluster = service_beside_jobs();
    cluster.end(0);
    assert!(cluster.until_running("jobs", 2) <= secs(2));
}

fn a_place_survives_a_failover_that_the_jobs_notice_first() {
    let mut cluster = service_beside_jobs();
    let key = cluster.tasks[0].key.clone();
    cluster.fail_over(vec![KeptPlace {
        key,
        role: role("web"),
        resources: "cpus:1".parse().unwrap(),
        remaining: secs(60),
    }]);
    cluster.resubscribe("jobs");
    cluster.run(20);
    cluster.resubscribe("web");
    // Its Accept was lost with the old leader, so it demands nothing until it has reconciled the task.
    cluster.run(6);
    cluster.get("web").demand.count = 1;
    assert!(cluster.until_running("web", 1) <= secs(5));
}

fn the_room_of_victims_reaches_the_demand_that_replaces_them() {
    preempt_beside_guarantee("");
    preempt_beside_guarantee("cpus:2");
}

fn preempt_beside_guarantee(unmet: &str) {
    let mut cluster = Cluster::new(1);
    cluster.add("jobs", 4, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    cluster.guarantee("other", unmet);
    cluster.add("other", 100, "cpus:1", FOREVER);
    cluster.run(2);
    let victims: Vec<_> = cluster.tasks[..2].iter().map(|task| task.key.task.clone()).collect();
    cluster.get("jobs").demand = Demand::new("urgent", &"cpus:2".parse().unwrap(), 1);
    cluster.get("jobs").demand.replaces = victims.clone();
    cluster.declare("jobs");
    for victim in victims {
        let kill = Call::Kill { tasks: vec![victim], policy: KillPolicy::default() };
        cluster.world.call(&cluster.workloads["jobs"].scheduler, kill).unwrap();
        cluster.run(9);
    }
    assert_eq!((cluster.get("jobs").started, cluster.running("other")), (5, 0));
}

fn waiting_for_a_time_limit() -> Cluster {
    let mut cluster = Cluster::new(1);
    cluster.add("long", 1, "cpus:1", 12).demand.time_limit = Some(scaled(12));
    cluster.run_scaled(1);
    cluster.add("large", 1, "cpus:4", FOREVER);
    cluster.run_scaled(1);
    cluster
}

fn only_tasks_that_end_in_time_use_kept_room() {
    let mut cluster = waiting_for_a_time_limit();
    let why = cluster.why("large");
    let kept = "cpus:3 are kept for it on host1; tasks of long (role long) hold the room; enough is free within ";
    assert!(why.contains(kept), "{why}");
    cluster.add("short", 100, "cpus:1", 3).demand.time_limit = Some(scaled(3));
    cluster.add("too-long", 100, "cpus:1", 3).demand.time_limit = Some(scaled(30));
    assert!(cluster.until_running("large", 1) <= scaled(11));
    assert!(cluster.get("short").started >= 6);
    assert_eq!(cluster.get("too-long").started, 0);
}

fn a_task_without_a_time_limit_is_refused_in_lent_room() {
    let mut cluster = waiting_for_a_time_limit();
    let short = cluster.add("short", 1, "cpus:1", 3);
    short.demand.time_limit = Some(scaled(3));
    short.is_frozen = true;
    cluster.declare("short");
    cluster.run(1);
    let scheduler = &cluster.workloads["short"].scheduler;
    let verdicts =
        cluster.world.accept(scheduler, &cluster.world.offers(scheduler), vec![launch(&[task("t", "cpus:1")])]);
    assert!(verdicts[0].result.as_ref().unwrap_err().field.ends_with("max_completion_time_ms"));
    assert_eq!(cluster.kept(), "cpus:3");
}

#[test]
fn an_unused_guarantee_stays_in_one_piece() {
    let mut cluster = Cluster::new(4);
    cluster.guarantee("web", "cpus:4;mem:4096");
    cluster.add("jobs", 8, "cpus:3;mem:64", FOREVER);
    // The jobs get their offers before the next tick.
    for _ in 0..4 {
        cluster.world.allocate();
        cluster.answer("jobs");
    }
    cluster.run(70);
    assert_eq!(cluster.running("jobs"), 3);
    let shape = Subject::Shape { resources: "cpus:3".parse().unwrap(), role: None };
    let why = cluster.world.explain(&cluster.workloads["jobs"].scheduler, shape);
    assert!(why.starts_with("guaranteed: "), "{why}");
    cluster.add("web", 2, "cpus:2", FOREVER);
    assert_eq!(cluster.until_running("web", 2), TICK);
}

#[test]
fn a_guarantee_makes_way_for_a_task_that_needs_its_agent() {
    let mut cluster = Cluster::of(&["cpus:8", "cpus:4", "cpus:4"]);
    cluster.guarantee("web", "cpus:6");
    cluster.add("jobs", 1, "cpus:8", FOREVER);
    assert!(cluster.until_running("jobs", 1) <= secs(2));
}

#[test]
fn a_period_keeps_others_off_its_agents_also_after_a_failover() {
    let mut cluster = Cluster::new(2);
    let agent = cluster.agents[0].id.clone();
    let end = Wall(cluster.world.now.wall.0 + 30_000);
    let course = cluster.add("course", 1, "cpus:1", FOREVER);
    course.demand.period = Some(Unavailability { start: Wall(0), end: Some(end) });
    course.demand.agents = [agent].into();
    course.declines_all = true;
    cluster.run(1);
    cluster.add("other", 100, "cpus:1", FOREVER);
    cluster.fail_over(Vec::new());
    cluster.resubscribe("other");
    cluster.run(20);
    assert_eq!(cluster.running("other"), 4);
    assert!(cluster.why("other").contains("1 agent reserved by course (work)"));
    assert!(cluster.until_running("other", 8) <= secs(10));
}

#[test]
fn a_machine_with_gpus_is_offered_last() {
    let mut cluster = Cluster::of(&["cpus:4;gpus:1", "cpus:4"]);
    let connection = cluster.add("jobs", 1, "cpus:1", FOREVER).scheduler.connection;
    cluster.world.allocate();
    let Some((_, Event::Offers(offers, _))) = cluster.world.events[&connection].last() else { panic!("no offers") };
    assert_eq!(offers[1].agent, cluster.agents[0].id);
}

fn a_larger_replacement_joins_the_places_that_it_names() {
    let mut cluster = service_beside_jobs();
    cluster.get("web").demand = Demand::new("pod", &"cpus:2".parse().unwrap(), 1);
    cluster.get("web").demand.replaces = cluster.tasks[..2].iter().map(|task| task.key.task.clone()).collect();
    cluster.end(0);
    cluster.declare("web");
    cluster.run(5);
    cluster.end(0);
    assert_eq!(cluster.until_running("web", 2), TICK);
    assert_eq!(cluster.kept(), "");
}

fn a_wide_task_gets_room_although_its_framework_fills_its_share_with_small_ones() {
    let mut cluster = busy_with_short_tasks();
    cluster.add("jobs", 100_000, "cpus:1", 4).is_old = true;
    cluster.run_scaled(10);
    let jobs = &cluster.workloads["jobs"];
    let demands = vec![Demand::new("wide", &"cpus:4".parse().unwrap(), 1), jobs.demand.clone()];
    cluster.world.call(&jobs.scheduler, Call::SetDemands(SetDemands { demands, ..SetDemands::default() })).unwrap();
    let connection = jobs.scheduler.connection;
    cluster.run_scaled(12);
    let is_for_wide = |(_, event): &(u64, Event)| {
        let Event::Offers(_, details) = event else { return false };
        details.iter().flat_map(|offer| &offer.kept).any(|kept| kept.purpose.demand() == Some("wide"))
    };
    assert!(cluster.world.events[&connection].iter().any(is_for_wide));
}

#[test]
fn two_guarantees_on_one_agent_are_offered_in_the_same_round() {
    let mut cluster = Cluster::new(2);
    for name in ["a", "b", "c", "d"] {
        cluster.guarantee(name, "cpus:2;mem:4096");
        cluster.add(name, 1, "cpus:2", FOREVER);
    }
    cluster.world.allocate();
    assert!(cluster.workloads.values().all(|workload| cluster.world.offers(&workload.scheduler).len() == 1));
}

#[test]
fn only_tasks_that_end_in_time_run_shortly_before_a_period() {
    let mut cluster = Cluster::new(1);
    let period = Unavailability { start: Wall(cluster.world.now.wall.0 + 30_000), end: None };
    let course = cluster.add("course", 1, "cpus:1", FOREVER);
    course.demand.period = Some(period);
    course.declines_all = true;
    cluster.run(1);
    cluster.add("short", 100, "cpus:1", 5).demand.time_limit = Some(secs(5));
    cluster.add("long", 100, "cpus:1", 40).demand.time_limit = Some(secs(40));
    cluster.run(29);
    assert!(cluster.get("short").started >= 16);
    assert!(cluster.tasks.is_empty());
}

fn a_framework_that_raises_a_limit_in_lent_room_gets_no_more_of_it() {
    let mut cluster = waiting_for_a_time_limit();
    cluster.add("short", 100, "cpus:1", 3).demand.time_limit = Some(scaled(3));
    cluster.until_running("short", 3);
    raise_time_limit(&mut cluster);
    cluster.until_running("large", 1);
    assert_eq!(cluster.get("short").started, 3);
}

#[test]
fn a_framework_that_raises_a_limit_before_a_period_gets_no_more_room_there() {
    let mut cluster = Cluster::new(1);
    let period = Unavailability { start: Wall(cluster.world.now.wall.0 + 30_000), end: None };
    let course = cluster.add("course", 1, "cpus:1", FOREVER);
    course.demand.period = Some(period);
    course.declines_all = true;
    cluster.run(1);
    cluster.add("short", 100, "cpus:1", 5).demand.time_limit = Some(secs(5));
    cluster.until_running("short", 4);
    raise_time_limit(&mut cluster);
    cluster.run(20);
    assert_eq!(cluster.get("short").started, 4);
}

fn raise_time_limit(cluster: &mut Cluster) {
    let TaskKey { framework, task } = cluster.tasks[1].key.clone();
    let control = TaskControl {
        task,
        number: 1,
        time_limit_seconds: Some(scaled(3600).as_secs()),
        is_suspended: false,
        preemption: None,
        drops_successors: false,
    };
    cluster.world.master.on_control_task(&framework, &cluster.agents[0].id, control);
}

#[test]
fn a_paused_framework_gets_the_room_of_its_victims_beside_the_place_of_a_service() {
    let mut cluster = Cluster::new(1);
    cluster.add("web", 2, "cpus:1", FOREVER).is_service = true;
    cluster.run(1);
    let jobs = cluster.add("jobs", 2, "cpus:1", FOREVER).scheduler.id.clone();
    cluster.run(1);
    cluster.add("other", 100, "cpus:1", FOREVER);
    cluster.get("web").demand.count = 1;
    cluster.get("web").demand.delayed = true;
    cluster.end(0);
    cluster.run(2);
    cluster.world.master.planner.pause_framework(&jobs, cluster.world.now.monotonic + secs(10));
    cluster.get("jobs").demand = Demand::new("urgent", &"cpus:2".parse().unwrap(), 1);
    cluster.get("jobs").demand.replaces = cluster.tasks[1..].iter().map(|task| task.key.task.clone()).collect();
    cluster.declare("jobs");
    for _ in 0..2 {
        cluster.end(1);
        cluster.run(1);
    }
    assert_eq!((cluster.get("jobs").started, cluster.running("other")), (3, 0));
}
