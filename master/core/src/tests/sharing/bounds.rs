//! Demands that cannot be served, and schedulers that misbehave, delay others only for a bounded time.

use super::*;

at_three_scales![
    a_demand_that_fits_nowhere_or_exceeds_a_limit_keeps_nothing,
    a_scheduler_that_launches_nothing_leaves_others_their_share,
    an_earmark_moves_away_from_a_task_that_never_ends,
    a_waiting_gang_lets_a_service_in,
    naming_a_task_without_killing_it_keeps_no_room_for_long,
    new_ids_for_a_replacement_keep_no_room_for_long,
    parts_of_kept_room_take_nobody_far_beyond_their_share,
];

fn a_demand_that_fits_nowhere_or_exceeds_a_limit_keeps_nothing() {
    let mut cluster = Cluster::new(2);
    cluster.add("web", 2, "cpus:3", FOREVER).is_service = true;
    cluster.run_scaled(1);
    let limit = Some("cpus:0.5".parse::<Resources>().unwrap().quantities().iter().cloned().collect());
    cluster.set_role("limited", RoleChange { limit, ..RoleChange::default() });
    cluster.add("huge", 1, "cpus:5", 5);
    cluster.add("gang", 3, "cpus:4", 5).demand.all_at_once = true;
    cluster.add("whole", 1, "cpus:4", 5);
    cluster.add("limited", 1, "cpus:1", 5);
    cluster.run(3);
    assert_eq!(cluster.kept(), "");
    for (name, reason) in [
        ("huge", "is large enough"),
        ("gang", "only run 2 of"),
        ("whole", "services leave"),
        ("limited", "exceed the limits"),
    ] {
        assert!(cluster.why(name).contains(reason), "{}", cluster.why(name));
    }
}

/// The mean number of an old scheduler's tasks on 8 cpus, beside a gang for all of them that never launches.
fn beside_a_greedy_gang(mut misbehave: impl FnMut(&mut Workload, usize)) -> f64 {
    let mut cluster = Cluster::new(2);
    cluster.add("old", 100_000, "cpus:1", 4).is_old = true;
    let greedy = cluster.add("greedy", 2, "cpus:4", 4);
    greedy.demand.all_at_once = true;
    greedy.declines_all = true;
    // Short tasks need longer, to outlast the pauses.
    let seconds = if SCALE.get() == 1 { 120 } else { 32 };
    let samples = (0..seconds).map(|second| {
        cluster.run_scaled(1);
        misbehave(cluster.get("greedy"), second);
        cluster.running("old")
    });
    samples.sum::<usize>() as f64 / seconds as f64
}

fn a_scheduler_that_launches_nothing_leaves_others_their_share() {
    let means = [
        beside_a_greedy_gang(|_, _| {}),
        beside_a_greedy_gang(|greedy, _| greedy.is_frozen = true),
        beside_a_greedy_gang(|greedy, second| greedy.demand.id = (second / 3).to_string()),
        beside_a_greedy_gang(|greedy, second| greedy.demand.id = (second / 8).to_string()),
    ];
    assert!(means.iter().all(|mean| *mean >= 4.0), "{means:?}");
}

#[test]
fn unanswered_offers_delay_a_demand_by_two_seconds_at_most() {
    let mut cluster = Cluster::new(2);
    cluster.add("paused", 1, "cpus:5", 4).is_frozen = true;
    cluster.declare("paused");
    cluster.tick();
    cluster.add("web", 0, "cpus:1", FOREVER);
    for instances in 1..=8 {
        cluster.get("web").demand.count = 1;
        assert!(cluster.until_running("web", instances) <= secs(2), "instance {instances}");
        cluster.run(6);
    }
}

#[test]
fn a_slow_scheduler_still_launches() {
    let mut cluster = Cluster::new(2);
    cluster.add("fast", 100_000, "cpus:1", 4);
    let slow = cluster.add("slow", 1, "cpus:1", FOREVER);
    slow.is_old = true;
    slow.is_frozen = true;
    let scheduler = slow.scheduler.clone();
    let survives_five_seconds = |_: &u32| {
        let before = cluster.world.offers(&scheduler);
        cluster.run(5);
        cluster
            .world
            .offers(&scheduler)
            .iter()
            .any(|offer| before.contains(offer) && offer.resources.to_string().contains("cpus"))
    };
    assert!((0..8).find(survives_five_seconds).is_some());
}

fn an_earmark_moves_away_from_a_task_that_never_ends() {
    let mut cluster = Cluster::new(2);
    cluster.add("endless", 1, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    let second = cluster.agents[1].id.clone();
    cluster.add("small", 100_000, "cpus:1", 4).demand.agents = [second].into();
    cluster.run_scaled(6);
    cluster.add("large", 1, "cpus:4", FOREVER);
    assert!(cluster.until_running("large", 1) <= scaled(21));
}

fn a_waiting_gang_lets_a_service_in() {
    let mut cluster = Cluster::new(2);
    cluster.add("long", 1, "cpus:1", FOREVER).demand.time_limit = Some(scaled(FOREVER));
    cluster.run_scaled(1);
    cluster.add("gang", 2, "cpus:4", 4).demand.all_at_once = true;
    cluster.run_scaled(5);
    assert_eq!(cluster.kept(), "cpus:7");
    cluster.add("web", 1, "cpus:1", FOREVER).demand.service = true;
    assert!(cluster.until_running("web", 1) <= secs(2));
}

#[test]
fn an_overtaken_call_and_a_foreign_role_change_nothing() {
    let mut cluster = Cluster::new(1);
    let Workload { scheduler, demand, .. } = cluster.add("jobs", 1, "cpus:9", 4);
    let scheduler = scheduler.clone();
    let mut demand = demand.clone();
    let mut set = |version, demands| {
        cluster.world.call(&scheduler, Call::SetDemands(SetDemands { version, demands, releases_tasks: false }))
    };
    set(2, vec![demand.clone()]).unwrap();
    set(1, Vec::new()).unwrap();
    demand.role = Some(role("other"));
    assert!(set(3, vec![demand]).unwrap_err().to_string().starts_with("demands[0].role: "));
    assert!(cluster.why("jobs").contains("work needs cpus:9"));
}

fn naming_a_task_without_killing_it_keeps_no_room_for_long() {
    let mut cluster = Cluster::new(1);
    cluster.add("greedy", 1, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    cluster.get("greedy").demand = Demand::new("all", &"cpus:4".parse().unwrap(), 1);
    cluster.get("greedy").demand.replaces = vec![cluster.tasks[0].key.task.clone()];
    cluster.run(1);
    cluster.add("other", 3, "cpus:1", FOREVER);
    assert!(cluster.until_running("other", 3) <= secs(16));
}

fn new_ids_for_a_replacement_keep_no_room_for_long() {
    let mut cluster = Cluster::new(1);
    cluster.add("greedy", 1, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    cluster.get("greedy").demand = Demand::new("all", &"cpus:4".parse().unwrap(), 1);
    cluster.get("greedy").demand.replaces = vec![cluster.tasks[0].key.task.clone()];
    cluster.run(1);
    cluster.add("other", 3, "cpus:1", FOREVER);
    for id in 0..5 {
        cluster.get("greedy").demand.id = id.to_string();
        cluster.run(3);
    }
    assert_eq!(cluster.running("other"), 3);
}

fn parts_of_kept_room_take_nobody_far_beyond_their_share() {
    let mut cluster = Cluster::new(2);
    cluster.add("endless", 1, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    cluster.add("other", 100_000, "cpus:1", 4).is_old = true;
    let jobs = cluster.add("jobs", 100_000, "cpus:1", 4);
    let scheduler = jobs.scheduler.clone();
    let mut wide = Demand::new("wide", &"cpus:4".parse().unwrap(), 2);
    jobs.is_old = true;
    wide.all_at_once = true;
    wide.offer_parts = true;
    cluster
        .world
        .call(&scheduler, Call::SetDemands(SetDemands { demands: vec![wide], ..SetDemands::default() }))
        .unwrap();
    cluster.world.master.config.keep_room_for = scaled(16);
    cluster.run_scaled(14);
    assert!(cluster.running("jobs") <= 4, "{}", cluster.running("jobs"));
    assert!(cluster.until_running("other", 3) <= scaled(8));
}
