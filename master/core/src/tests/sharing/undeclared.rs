//! Schedulers without demands keep their guarantees and their fair share.

use super::*;

at_three_scales![
    their_guarantee_is_not_lent,
    their_guarantee_is_lent_once_they_set_demands,
    a_pool_gives_them_their_fair_share_and_no_more,
    an_idle_one_costs_a_pool_few_workers,
    a_lent_guarantee_takes_its_room_from_the_borrowers_and_not_from_them,
    a_pool_keeps_its_workers_while_room_is_free,
    two_pools_together_stay_within_the_guarantee_of_their_role,
    they_get_turns_where_the_shares_of_others_cover_all_room,
    they_get_turns_where_only_one_task_fits,
    an_idle_one_does_not_starve_one_large_task_after_another,
    one_that_gets_no_offers_does_not_keep_a_pool_from_releasing,
];

fn their_guarantee_is_not_lent() {
    let mut cluster = Cluster::new(4);
    cluster.guarantee("old", "cpus:4");
    cluster.reclaimable("jobs", 10);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.run_scaled(1);
    cluster.add("jobs", 1000, "cpus:1", FOREVER);
    cluster.add("other", 1000, "cpus:1", FOREVER);
    cluster.run(30);
    assert_eq!((cluster.running("jobs") + cluster.running("other"), cluster.room_held()), (12, None));
    cluster.get("old").demand.count = 4;
    assert!(cluster.until_running("old", 4) <= secs(6));
    assert_eq!(cluster.get("jobs").killed, 0);
}

fn their_guarantee_is_lent_once_they_set_demands() {
    let mut cluster = Cluster::new(1);
    cluster.guarantee("old", "cpus:4");
    cluster.reclaimable("jobs", 10);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.run_scaled(1);
    cluster.add("jobs", 1000, "cpus:1", FOREVER);
    cluster.run(20);
    assert_eq!(cluster.running("jobs"), 0);
    assert!(cluster.why("jobs").contains("guarantee"), "{}", cluster.why("jobs"));
    cluster.get("old").is_old = false;
    assert!(cluster.until_running("jobs", 4) <= secs(6));
}

#[test]
fn a_guarantee_that_was_lent_before_they_came_is_a_problem_until_it_is_back() {
    let mut cluster = Cluster::new(1);
    cluster.guarantee("old", "cpus:2");
    cluster.reclaimable("jobs", 10);
    cluster.add("jobs", 1000, "cpus:1", 60);
    cluster.run(1);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.run(40);
    let problem = cluster.room_held().expect("a problem");
    assert!(problem.reason.starts_with("The guarantee of role old lacks cpus:2, and tasks of jobs"), "{problem:?}");
    cluster.run(30);
    assert_eq!((cluster.running("jobs"), cluster.get("jobs").killed, cluster.room_held()), (2, 0, None));
}

fn a_pool_gives_them_their_fair_share_and_no_more() {
    let mut cluster = Cluster::new(4);
    cluster.add("pool", 1000, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(2);
    cluster.add("old", 1000, "cpus:1", FOREVER).is_old = true;
    assert!(cluster.until_running("old", 8) <= secs(25));
    cluster.run(60);
    assert_eq!((cluster.running("old"), cluster.get("pool").started), (8, 16));
}

fn an_idle_one_costs_a_pool_few_workers() {
    let mut cluster = Cluster::new(4);
    cluster.add("pool", 1000, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(2);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.run(600);
    assert_eq!(cluster.running("pool"), 16);
    assert!(cluster.get("pool").started <= 16 + 6, "{}", cluster.get("pool").started);
}

fn a_lent_guarantee_takes_its_room_from_the_borrowers_and_not_from_them() {
    for agents in [&["cpus:8"][..], &["cpus:4"; 2]] {
        let mut cluster = Cluster::of(agents);
        cluster.guarantee("old", "cpus:4");
        cluster.guarantee("web", "cpus:4");
        cluster.reclaimable("jobs", 1);
        cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
        cluster.add("web", 0, "cpus:1", FOREVER);
        cluster.run_scaled(1);
        cluster.add("jobs", 1000, "cpus:1", FOREVER);
        cluster.until_running("jobs", 4);
        cluster.get("web").demand.count = 4;
        assert!(cluster.until_running("web", 4) <= secs(3), "{agents:?}");
        cluster.get("old").demand.count = 4;
        cluster.until_running("old", 4);
        assert_eq!(cluster.get("jobs").killed, 4);
    }
}

#[test]
fn a_guarantee_that_nobody_holds_is_no_held_room() {
    let mut cluster = Cluster::of(&["cpus:4", "cpus:1;gpus:1"]);
    cluster.guarantee("old", "gpus:1");
    cluster.world.operate(OperatorCall::DeactivateAgent(cluster.agents[1].id.clone())).unwrap();
    cluster.add("jobs", 1000, "cpus:1", FOREVER);
    cluster.add("old", 0, "gpus:1", FOREVER).is_old = true;
    cluster.run(60);
    assert_eq!(cluster.room_held(), None);
}

fn a_pool_keeps_its_workers_while_room_is_free() {
    let mut cluster = Cluster::new(4);
    cluster.add("pool", 10, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(2);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.run(60);
    assert_eq!(cluster.running("pool"), 10);
}

fn two_pools_together_stay_within_the_guarantee_of_their_role() {
    let mut cluster = Cluster::new(4);
    cluster.guarantee("team", "cpus:13");
    for name in ["team/a", "team/b"] {
        cluster.add(name, 8, "cpus:1", FOREVER).releases = true;
    }
    cluster.run_scaled(12);
    cluster.add("old", 1000, "cpus:1", FOREVER).is_old = true;
    cluster.run(60);
    assert_eq!((cluster.running("old"), cluster.running("team/a") + cluster.running("team/b")), (3, 13));
}

fn they_get_turns_where_the_shares_of_others_cover_all_room() {
    let mut cluster = Cluster::of(&["cpus:13", "cpus:3", "disk:2"]);
    cluster.add("notebook", 1, "cpus:13", FOREVER);
    cluster.add("elsewhere", 10_000, "disk:1", 2);
    cluster.run_scaled(1);
    cluster.add("a", 1000, "cpus:1", 4);
    cluster.add("b", 1000, "cpus:1", 4);
    cluster.run_scaled(2);
    cluster.add("old", 1000, "cpus:1", 4).is_old = true;
    cluster.run_scaled(100);
    let started = ["a", "b", "old"].map(|name| cluster.get(name).started);
    assert!(started.iter().all(|tasks| *tasks >= 5), "{started:?}");
}

fn they_get_turns_where_only_one_task_fits() {
    for others_are_old in [false, true] {
        let mut cluster = Cluster::of(&["cpus:1"]);
        cluster.add("a", 1000, "cpus:1", 4).is_old = others_are_old;
        cluster.add("b", 1000, "cpus:1", 4).is_old = others_are_old;
        cluster.run_scaled(2);
        cluster.add("old", 1000, "cpus:1", 4).is_old = true;
        cluster.run_scaled(100);
        let started = ["a", "b", "old"].map(|name| cluster.get(name).started);
        assert!(started.iter().all(|tasks| *tasks >= 5), "{others_are_old}: {started:?}");
    }
}

fn an_idle_one_does_not_starve_one_large_task_after_another() {
    let mut cluster = Cluster::new(2);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.add("map", 10_000, "cpus:1", 4);
    cluster.run_scaled(6);
    cluster.add("large", 0, "cpus:3", 4);
    for _ in 0..3 {
        cluster.get("large").demand.count = 1;
        assert!(cluster.until_running("large", 1) <= scaled(12));
        cluster.run_scaled(10);
    }
}

fn one_that_gets_no_offers_does_not_keep_a_pool_from_releasing() {
    let mut cluster = Cluster::new(2);
    cluster.add("pool", 1000, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(12);
    cluster.add("old", 0, "cpus:1", FOREVER).is_old = true;
    cluster.add("jobs", 0, "cpus:1", FOREVER);
    for running in 1..=2 {
        cluster.get("jobs").demand.count = 1;
        assert!(cluster.until_running("jobs", running) <= secs(2));
    }
}
