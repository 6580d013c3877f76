//! Explanations of waiting and planned tasks, and the shares of roles.

use super::*;
use crate::{Audience, DemandExplanation, DemandQuery, OperatorReply};
use proto_types::{Principal, agent::Unavailability, time::Wall};

fn explain(cluster: &mut Cluster, query: DemandQuery, may_view: bool) -> DemandExplanation {
    let id = cluster.workloads["own"].scheduler.id.clone();
    let audience = if may_view { Audience::Viewer } else { Audience::UserOf(id.clone()) };
    match cluster.world.operate(OperatorCall::ExplainDemand(id, query, audience)) {
        Ok(OperatorReply::Demand(explanation)) => explanation,
        other => panic!("no explanation: {other:?}"),
    }
}

fn planned(tasks: usize, size: &str) -> DemandQuery {
    DemandQuery::Planned(Box::new(Demand::new("work", &size.parse().unwrap(), tasks)))
}

#[test]
fn a_dry_run_names_the_holder_and_the_time_that_the_real_demand_gets() {
    let mut cluster = Cluster::new(1);
    cluster.add("long", 1, "cpus:3", 40).demand.time_limit = Some(secs(40));
    cluster.add("own", 0, "cpus:2", FOREVER);
    cluster.run(1);
    assert_eq!(explain(&mut cluster, planned(1, "cpus:1"), true).room, "");
    cluster.get("own").demand.count = 1;
    cluster.run(2);
    let room = explain(&mut cluster, planned(1, "cpus:2"), true).room;
    assert!(room.starts_with("tasks of long (role long) hold the room; enough is free within 3"), "{room}");
    let real = explain(&mut cluster, DemandQuery::Waiting("work".to_owned()), true);
    assert_eq!(real.room, format!("cpus:1 are kept for it on host1; {room}"));
    assert!(real.is_held_by_others && !real.is_withheld);
    assert_eq!(explain(&mut cluster, planned(3, "cpus:2"), false).room, "tasks of 1 other framework hold the room");
}

#[test]
fn a_dry_run_within_a_guarantee_mentions_reclaimable_tasks() {
    let mut cluster = Cluster::new(1);
    cluster.guarantee("own", "cpus:2");
    cluster.reclaimable("jobs", 30);
    cluster.add("jobs", 4, "cpus:1", 300).demand.time_limit = Some(secs(300));
    cluster.add("own", 0, "cpus:2", FOREVER);
    cluster.run(3);
    let held = "tasks of jobs (role jobs) hold the room; enough is free within 5 minutes";
    assert_eq!(explain(&mut cluster, planned(1, "cpus:3"), true).room, held);
    let within = explain(&mut cluster, planned(1, "cpus:2"), true).room;
    assert_eq!(within, format!("its guarantee may stop reclaimable tasks, which get 30 s to end; {held}"));
}

#[test]
fn a_guarantee_that_blocks_free_room_is_named() {
    for (agents, guarantee) in [(1, "cpus:3"), (2, "cpus:7")] {
        let mut cluster = Cluster::new(agents);
        cluster.guarantee("web", guarantee);
        cluster.add("own", 1, "cpus:2", FOREVER);
        cluster.run(2);
        for query in [planned(1, "cpus:2"), DemandQuery::Waiting("work".to_owned())] {
            let why = explain(&mut cluster, query, false);
            assert!(why.is_withheld && why.room.contains("is guaranteed to other roles"), "{why:?}");
        }
    }
}

#[test]
fn only_viewers_learn_who_holds_keeps_or_reserves_room() {
    let mut cluster = Cluster::new(2);
    let agent = cluster.agents[0].id.clone();
    let course = cluster.add("secret-course", 1, "cpus:1", FOREVER);
    course.demand.period = Some(Unavailability { start: Wall(0), end: None });
    course.demand.agents = [agent].into();
    course.declines_all = true;
    for (name, size) in [("secret-long", "cpus:1"), ("secret-large", "cpus:4"), ("own", "cpus:2")] {
        cluster.run(2);
        cluster.add(name, 1, size, FOREVER);
    }
    cluster.run(1);
    assert_eq!(
        explain(&mut cluster, planned(1, "cpus:2"), false).room,
        "cpus:3 are kept for waiting tasks of 1 other framework; 1 agent reserved by another framework; \
         tasks of 1 other framework hold the room"
    );
    let own = cluster.workloads["own"].scheduler.id.clone();
    for may_view in [true, false] {
        let audience = Audience::of(&Principal::new("user:ann").unwrap(), may_view);
        let framework = cluster.world.operate(OperatorCall::ExplainFramework(own.clone(), audience.clone())).unwrap();
        let named =
            ["secret-course", "secret-long", "secret-large"].map(|name| format!("{framework:?}").contains(name));
        assert_eq!(named, [may_view; 3], "{framework:?}");
        let role = cluster.world.operate(OperatorCall::ExplainRole(role("secret-long"), audience)).unwrap();
        assert_eq!(format!("{role:?}").contains("secret"), may_view, "{role:?}");
    }
}

#[test]
fn a_role_has_the_shares_of_the_roles_below_it() {
    let mut cluster = Cluster::new(2);
    cluster.add("team/a", 100, "cpus:1", FOREVER);
    cluster.run(2);
    cluster.guarantee("web", "cpus:1");
    cluster.add("team/b", 100, "cpus:1", FOREVER);
    cluster.add("web", 2, "cpus:1", FOREVER);
    cluster.run(2);
    let Ok(OperatorReply::Shares(shares)) = cluster.world.operate(OperatorCall::ListShares) else {
        panic!("no shares")
    };
    let of = |name| {
        shares.iter().find(|share| share.role == role(name)).map(|share| [share.held, share.fair, share.guaranteed])
    };
    assert_eq!(["team", "team/b", "web"].map(of), [[1000, 750, 0], [0, 375, 0], [0, 250, 125]].map(Some));
}

#[test]
fn a_task_size_without_kept_room_names_the_holder_too() {
    let mut cluster = Cluster::new(1);
    cluster.add("web", 4, "cpus:1", FOREVER).is_service = true;
    cluster.run(1);
    cluster.add("own", 1, "cpus:1", FOREVER);
    cluster.run(2);
    let shape = Subject::Shape { resources: "cpus:1".parse().unwrap(), role: None };
    let why = cluster.world.explain(&cluster.workloads["own"].scheduler, shape);
    assert!(why.contains("tasks of web (role web) hold the room"), "{why}");
}

#[test]
fn a_demand_is_told_the_condition_of_the_agent_that_it_needs() {
    use proto_types::{AgentCondition, ConditionKind, link::FromAgent};
    let mut cluster = Cluster::new(1);
    let conditions = vec![AgentCondition::new(ConditionKind::DiskFull, "", "")];
    cluster.world.say(&cluster.agents[0], FromAgent::Pong { number: 0, conditions, generation: 0 });
    cluster.add("own", 1, "cpus:2", FOREVER);
    cluster.run(2);
    let room = explain(&mut cluster, DemandQuery::Waiting("work".to_owned()), true).room;
    assert!(room.starts_with("host1 has a full disk"), "{room}");
}

#[test]
fn a_task_size_that_never_fits_beside_an_app_on_every_agent_is_told_so() {
    let mut cluster = Cluster::new(1);
    let collector = cluster.add("collector", 1, "cpus:0.5", FOREVER);
    collector.is_service = true;
    collector.on_every_agent = true;
    cluster.add("own", 0, "cpus:4", FOREVER);
    cluster.run(2);
    let shape = Subject::Shape { resources: "cpus:4".parse().unwrap(), role: None };
    let why = cluster.world.explain(&cluster.workloads["own"].scheduler, shape);
    assert!(why.contains("the apps that run on every agent leave too little for it"), "{why}");
}
