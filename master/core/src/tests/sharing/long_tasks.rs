//! Large work starts within three task lengths, and tasks that never end keep room idle only up to a limit.

use super::*;
use crate::{Audience, DemandQuery, OperatorReply};
use proto_types::time::Wall;

at_three_scales![
    large_work_beyond_its_share_starts_within_three_task_lengths,
    a_job_starts_while_other_tasks_of_its_framework_use_most_of_its_share,
    a_gang_starts_within_four_task_lengths_despite_a_failover_or_a_drain,
    agents_with_new_tasks_do_not_attract_a_demand_for_ever,
    a_promised_start_is_kept_although_later_work_waits,
    a_gang_only_moves_its_part_behind_an_old_task,
    roles_with_different_resources_reach_half_each,
    room_behind_a_task_that_never_ends_is_idle_up_to_the_limit,
    a_scheduler_that_is_away_loses_its_room_after_a_minute,
    a_named_demand_loses_only_its_own_earmark,
    a_whole_agent_is_what_apps_on_every_agent_leave,
    a_wrong_name_does_not_keep_an_earmark,
    room_does_not_move_back_to_an_agent_that_was_declined,
    gangs_that_wait_for_each_other_do_not_reach_the_limit,
];

fn promised_start(cluster: &mut Cluster, name: &str) -> Option<Wall> {
    let id = cluster.workloads[name].scheduler.id.clone();
    let query = DemandQuery::Waiting("work".to_owned());
    match cluster.world.operate(OperatorCall::ExplainDemand(id, query, Audience::Viewer)) {
        Ok(OperatorReply::Demand(explanation)) => explanation.latest_start,
        other => panic!("no explanation: {other:?}"),
    }
}

fn busy(agents: &[&str]) -> Cluster {
    let mut cluster = Cluster::of(agents);
    cluster.add("small", 100_000, "cpus:1", 4);
    cluster.run_scaled(9);
    cluster
}

fn large_work_beyond_its_share_starts_within_three_task_lengths() {
    for (agents, tasks, size) in
        [(&["cpus:1"; 3][..], 2, "cpus:1"), (&[AGENT], 1, "cpus:4"), (&[AGENT; 4], 7, "cpus:2")]
    {
        let mut cluster = busy(agents);
        cluster.add("large", tasks, size, FOREVER).demand.all_at_once = tasks > 1;
        assert!(cluster.until_running("large", tasks) <= scaled(12), "{tasks} of {size}");
    }
}

fn a_job_starts_while_other_tasks_of_its_framework_use_most_of_its_share() {
    let mut cluster = Cluster::of(&["cpus:2"; 4]);
    let ids: Vec<_> = cluster.agents.iter().map(|agent| agent.id.clone()).collect();
    cluster.add("jobs", 3, "cpus:1", FOREVER).demand.agents = ids[..3].iter().cloned().collect();
    cluster.run(1);
    cluster.add("small", 100_000, "cpus:1", 4);
    cluster.run_scaled(9);
    cluster.get("jobs").demand = Demand::new("wide", &"cpus:2".parse().unwrap(), 1);
    cluster.get("jobs").demand.agents = [ids[3].clone()].into();
    assert!(cluster.until_running("jobs", 4) <= scaled(12));
}

fn a_gang_starts_within_four_task_lengths_despite_a_failover_or_a_drain() {
    for is_failover in [true, false] {
        let mut cluster = busy(&[AGENT; 4]);
        cluster.add("gang", 3, "cpus:4", FOREVER).demand.all_at_once = true;
        cluster.run_scaled(1);
        if is_failover {
            cluster.fail_over_with_tasks();
            // The other framework is back first, and takes the collected room.
            cluster.resubscribe("small");
            cluster.run(1);
            cluster.resubscribe("gang");
        } else {
            let agent = cluster.world.master.planner.earmarks().values().next().unwrap().agent.clone();
            cluster.world.operate(OperatorCall::DeactivateAgent(agent)).unwrap();
        }
        assert_eq!(cluster.running("gang"), 0);
        assert!(cluster.until_running("gang", 3) <= scaled(15));
    }
}

/// Some agent has always just begun its task, and a stream of very short tasks keeps the mean low.
fn agents_with_new_tasks_do_not_attract_a_demand_for_ever() {
    let mut cluster = Cluster::of(&[&["cpus:4"; 8][..], &["cpus:1"]].concat());
    let short = cluster.agents[8].id.clone();
    cluster.add("short", 100_000, "cpus:1", 2).demand.agents = [short].into();
    cluster.add("waves", 0, "cpus:4", 32);
    cluster.world.master.config.keep_room_for = scaled(1000);
    for _ in 0..8 {
        cluster.get("waves").demand.count = 1;
        cluster.run_scaled(4);
    }
    cluster.get("waves").demand.count = 100_000;
    cluster.get("waves").is_old = true;
    cluster.add("gang", 3, "cpus:4", FOREVER).demand.all_at_once = true;
    assert!(cluster.until_running("gang", 3) <= scaled(96));
}

fn a_promised_start_is_kept_although_later_work_waits() {
    let mut cluster = Cluster::new(2);
    cluster.add("first", 1, "cpus:4", 55).demand.time_limit = Some(scaled(70));
    cluster.run(1);
    cluster.add("gang", 6, "cpus:1", FOREVER).demand.all_at_once = true;
    cluster.run(2);
    let start = promised_start(&mut cluster, "gang").expect("a start");
    cluster.add("map", 100_000, "cpus:1", 4);
    cluster.run_scaled(20);
    assert_eq!(promised_start(&mut cluster, "gang"), Some(start));
    assert!(cluster.why("gang").contains("there is room for 4 of its 6 tasks"), "{}", cluster.why("gang"));
    cluster.until_running("gang", 6);
    assert!(cluster.world.now.wall <= start);
}

fn a_gang_only_moves_its_part_behind_an_old_task() {
    let mut cluster = Cluster::new(3);
    let ids: Vec<_> = cluster.agents.iter().map(|agent| agent.id.clone()).collect();
    cluster.world.master.config.keep_room_for = scaled(1000);
    cluster.add("endless", 1, "cpus:1", FOREVER).demand.agents = [ids[0].clone()].into();
    cluster.add("small", 100_000, "cpus:1", 4).demand.agents = [ids[1].clone()].into();
    cluster.run_scaled(20);
    cluster.add("gang", 2, "cpus:4", FOREVER).demand.all_at_once = true;
    cluster.run(1);
    cluster.get("small").demand.agents.clear();
    assert!(cluster.until_running("gang", 2) <= scaled(12));
}

fn roles_with_different_resources_reach_half_each() {
    let mut cluster = busy(&[AGENT; 4]);
    cluster.get("small").demand = Demand::new("work", &"cpus:1;mem:2048".parse().unwrap(), 100_000);
    cluster.run_scaled(5);
    cluster.add("heavy", 100_000, "cpus:1;mem:8192", 4);
    cluster.run_scaled(8);
    let samples = (0..160).map(|_| {
        cluster.scaled_tick();
        cluster.running("heavy")
    });
    let share = samples.sum::<usize>() as f64 / 160.0 / 4.0;
    assert!((0.42..=0.58).contains(&share), "{share}");
}

fn room_behind_a_task_that_never_ends_is_idle_up_to_the_limit() {
    let mut cluster = Cluster::new(2);
    cluster.world.master.config.keep_room_for = scaled(120);
    cluster.add("endless", 1, "cpus:1", FOREVER);
    cluster.run(1);
    cluster.add("gang", 2, "cpus:4", 4).demand.all_at_once = true;
    cluster.run(1);
    cluster.add("small", 100_000, "cpus:1", 4);
    assert_eq!(cluster.problem(ProblemKind::LongWait), None);
    cluster.run_scaled(100);
    let reason = cluster.problem(ProblemKind::LongWait).expect("a problem").reason;
    assert!(reason.ends_with("belongs to endless. Meanwhile, cpus:7 are idle for it."), "{reason}");
    assert!(cluster.until_running("small", 7) <= scaled(30));
    cluster.run_scaled(20);
    let reason = cluster.problem(ProblemKind::LongWait).expect("a problem").reason;
    assert!(
        reason.ends_with("End them, or raise the masters' --keep-room-for.") && cluster.kept().is_empty(),
        "{reason}"
    );
    assert!(reason.contains("The oldest task in its way belongs to endless."), "{reason}");
    let old = |cluster: &Cluster| {
        cluster.world.master.agents.iter().filter(|(_, agent)| !agent.services.old.is_empty()).count()
    };
    assert_eq!(old(&cluster), 1);
    cluster.end(0);
    assert_eq!(old(&cluster), 0);
    assert!(cluster.until_running("gang", 2) <= scaled(12));
}

#[test]
fn work_that_later_work_keeps_passing_is_a_problem() {
    let mut cluster = Cluster::of(&[AGENT, "cpus:2"]);
    cluster.add("long", 1, "cpus:4", FOREVER);
    cluster.add("small", 100_000, "cpus:1", 4).demand.agents = [cluster.agents[1].id.clone()].into();
    cluster.run(1);
    cluster.add("large", 1, "cpus:3", 4);
    cluster.run(290);
    assert_eq!(cluster.problem(ProblemKind::LongWait), None);
    cluster.run(15);
    let problem = cluster.problem(ProblemKind::LongWait).expect("a problem");
    assert_eq!(problem.title, "work of large waits long for room");
    assert!(problem.reason.starts_with("It has waited for 5 minutes, in which 1"), "{problem:?}");
}

fn a_scheduler_that_is_away_loses_its_room_after_a_minute() {
    let mut cluster = Cluster::new(1);
    cluster.add("long", 1, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    let connection = cluster.add("large", 1, "cpus:4", 4).scheduler.connection;
    cluster.run(1);
    cluster.get("large").is_frozen = true;
    cluster.world.give(crate::Input::SchedulerClosed { connection, too_slow: false });
    cluster.run(55);
    assert_eq!(cluster.kept(), "cpus:3");
    cluster.run(20);
    assert_eq!(cluster.kept(), "");
}

fn a_named_demand_loses_only_its_own_earmark() {
    for (names_demand, expected) in [(true, "work"), (false, "second")] {
        let mut cluster = Cluster::new(1);
        cluster.add("long", 1, "cpus:4", FOREVER);
        cluster.run_scaled(1);
        let own = cluster.add("own", 1, "cpus:1", FOREVER);
        own.further = vec![Demand::new("second", &"cpus:1".parse().unwrap(), 1)];
        cluster.run(1);
        cluster.end(0);
        cluster.world.allocate();
        let scheduler = cluster.get("own").scheduler.clone();
        let mut task = cluster.get("own").next_task();
        Arc::make_mut(&mut task).options.demand_id = names_demand.then(|| "second".to_owned());
        cluster.world.accept(&scheduler, &cluster.world.offers(&scheduler), vec![launch(&[task])]);
        let left: Vec<_> =
            cluster.world.master.planner.earmarks().values().map(|earmark| earmark.purpose.demand()).collect();
        assert_eq!(left, [Some(expected)]);
    }
}

fn a_whole_agent_is_what_apps_on_every_agent_leave() {
    let mut cluster = Cluster::new(1);
    let collector = cluster.add("collector", 1, "cpus:0.5;mem:192", FOREVER);
    collector.is_service = true;
    collector.on_every_agent = true;
    cluster.add("long", 1, "cpus:1", FOREVER);
    cluster.run_scaled(1);
    let whole = cluster.add("whole", 1, "cpus:1", FOREVER);
    whole.demand.whole_agents = true;
    whole.declines_all = true;
    cluster.run(2);
    assert_eq!(cluster.kept(), "cpus:2.5;mem:8000");
}

fn a_wrong_name_does_not_keep_an_earmark() {
    let mut cluster = Cluster::new(1);
    cluster.add("long", 1, "cpus:4", FOREVER);
    cluster.run_scaled(1);
    cluster.add("own", 1, "cpus:4", FOREVER);
    cluster.run(1);
    cluster.end(0);
    cluster.world.allocate();
    let scheduler = cluster.get("own").scheduler.clone();
    let mut task = cluster.get("own").next_task();
    Arc::make_mut(&mut task).options.demand_id = Some("unknown".to_owned());
    cluster.world.accept(&scheduler, &cluster.world.offers(&scheduler), vec![launch(&[task])]);
    assert!(cluster.world.master.planner.earmarks().is_empty());
}

fn room_does_not_move_back_to_an_agent_that_was_declined() {
    let mut cluster = Cluster::new(2);
    let busy = cluster.agents[1].id.clone();
    cluster.add("long", 1, "cpus:1", FOREVER).demand.agents = [busy.clone()].into();
    cluster.run_scaled(1);
    cluster.add("own", 1, "cpus:4", FOREVER).declines_all = true;
    cluster.run(60);
    assert_eq!(cluster.world.master.planner.earmarks().values().next().unwrap().agent, busy);
}

fn gangs_that_wait_for_each_other_do_not_reach_the_limit() {
    let mut cluster = busy(&[AGENT; 2]);
    let names = ["a", "b", "c", "d", "e"];
    cluster.world.master.config.keep_room_for = scaled(8);
    for name in names {
        let gang = cluster.add(name, 0, "cpus:1", 4);
        gang.demand = Demand::new("work", &"cpus:4;mem:64".parse().unwrap(), 2).all_at_once();
    }
    cluster.run_scaled(30);
    assert_eq!(names.map(|name| cluster.get(name).started), [2; 5]);
}
