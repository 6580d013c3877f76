use super::harness::{World, framework, role, task_id};
use crate::{OperatorCall, RoleChange};
use proto_types::{
    ResourceName, Scalar,
    constraints::OfferConstraints,
    resources::{Limits, Quantities},
    scheduling::{Call, Subject, Wants},
};
use std::time::Duration;

#[test]
fn an_oversized_task_is_explained_with_numbers() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:12;mem:1024");
    world.agent("cpus:4;mem:4096");
    let shape = |text: &str| Subject::Shape { resources: text.parse().unwrap(), role: None };
    let answer = world.explain(&scheduler, shape("cpus:16"));
    assert!(
        answer.starts_with(
            "impossible: needs cpus:16 on one agent, but the largest of 2 agents has cpus:12 in total; it will never run here"
        ),
        "{answer}"
    );
    assert!(world.explain(&scheduler, shape("cpus:8")).starts_with("fits: cpus:8 fit on 1 agent now"));
}

#[test]
fn filters_limits_and_minimums_are_explained_with_numbers() {
    let mut world = World::new();
    let minimum = Quantities::from_iter([(ResourceName::Cpus, Scalar::from_units(16))]);
    let constraints = [(role("b"), OfferConstraints { groups: Vec::new(), minimum })].into();
    let wants = Wants { constraints, ..Wants::default() };
    let scheduler = world.subscribe(framework("f", &["a", "b", "c"]), 1, wants, None);
    world.call(&scheduler, Call::Suppress(vec![role("c")])).unwrap();
    let agent = world.agent("cpus:12");
    world.allocate();
    let offers = world.offers(&scheduler);
    world.decline(&scheduler, &offers, Duration::from_secs(5));
    world.advance_alive(Duration::from_millis(750), &[&agent]);
    let answer = world.explain(&scheduler, Subject::Framework);
    assert_eq!(
        answer,
        "filtered: role a: the framework declined the offers of 1 agent; new offers follow after 4 s\n\
         insufficient: role b: it wants at least cpus:16 on one agent, but the largest has cpus:12 free\n\
         suppressed: it suppressed offers for role c, and gets none until it revives them\n"
    );
    let limit = Some(Limits::from_iter([(ResourceName::Cpus, Scalar::ZERO)]));
    world
        .operate(OperatorCall::UpdateRole {
            role: role("a"),
            change: Box::new(RoleChange { limit, ..RoleChange::default() }),
        })
        .unwrap();
    let answer = world.explain(&scheduler, Subject::Framework);
    assert!(answer.starts_with("limit: role a is at its limit: it may have cpus:0 and has nothing"), "{answer}");
}

#[test]
fn a_tasks_state_is_explained() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    let answer = world.explain(&scheduler, Subject::Task(task_id("t")));
    assert_eq!(
        answer,
        "state: STAGING for 0 s on agent A1-1 (host2)\nstaging: the agent has not reported on the task yet\n"
    );
}

#[test]
fn explanations_consider_ports() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4;ports:[80-81]");
    let shape = |text: &str| Subject::Shape { resources: text.parse().unwrap(), role: None };
    let answer = world.explain(&scheduler, shape("ports:[80-81]"));
    assert!(answer.starts_with("fits: ports:[80-81] fit on 1 agent now"), "{answer}");
    let answer = world.explain(&scheduler, shape("ports:[80-82]"));
    let expected = "impossible: needs ports:[80-82] on one agent, but no agent has all of these ports";
    assert!(answer.starts_with(expected), "{answer}");
    world.run(&scheduler, "t", "cpus:1;ports:[80-80]");
    let answer = world.explain(&scheduler, shape("ports:[80-80]"));
    assert!(answer.starts_with(
        "insufficient: needs ports:[80-80] on one agent, but no agent has all of these ports free; 1 agent"
    ));
}

#[test]
fn nothing_is_called_impossible_while_agents_are_away() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let shape = || Subject::Shape { resources: "cpus:8".parse().unwrap(), role: None };
    let answer = world.explain(&scheduler, shape());
    assert!(answer.starts_with("no_agents: needs cpus:8 on one agent, and no agent is connected\n"), "{answer}");
    let small = world.agent("cpus:4");
    let large = world.agent("cpus:8");
    world.give(crate::Input::AgentLinkClosed { link: large.link });
    let answer = world.explain(&scheduler, shape());
    assert!(answer.starts_with("away: needs cpus:8 on one agent; 1 agent would have room if not"), "{answer}");
    world.fail_over();
    let info = proto_types::FrameworkInfo { id: Some(scheduler.id), ..framework("f", &["*"]) };
    let scheduler = world.subscribe(info, 1, Wants::default(), None);
    world.register(Some(&small.id), "cpus:4", Vec::new());
    assert!(world.explain(&scheduler, shape()).starts_with("away: "), "it has not come back yet");
}

#[test]
fn an_agents_state_and_shares_are_explained() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    world.allocate();
    let mut explain = |call| match world.operate(call) {
        Ok(crate::OperatorReply::Explanation(explanation)) => explanation
            .reasons
            .iter()
            .map(|reason| format!("{}: {}\n", reason.code, reason.message))
            .collect::<String>(),
        other => panic!("{other:?}"),
    };
    assert_eq!(
        explain(OperatorCall::ExplainAgent(agent.id)),
        "state: agent A1-1 (host2) has been connected for 0 s\n\
         resources: it has cpus:4, of which nothing is free\n\
         framework: framework f (F1-1) uses cpus:1 there for 1 task and is offered cpus:3\n"
    );
}
