use super::harness::{AgentHandle, Scheduler, World, framework, launch, principal, role, task, task_id};
use crate::{
    Body, Change, Config, ConnectionId, Effect, Input, OperatorCall, OperatorReply, RoleChange, effect::AgentState,
};
use proto_types::{
    ExecutorId, FrameworkId, FrameworkInfo, Principal, RejectionKind, ResourceName, Scalar, TaskKey, TaskState,
    TaskStatus,
    link::{AgentTask, FromAgent, PastTask, ToAgent},
    reconcile::Answer,
    resources::Limits,
    scheduling::{Call, CloseReason, Event, Refusal, Subject, Subscribe, Wants},
    status::MASTER_SEQUENCES,
    time::Wall,
};
use std::time::Duration;

#[test]
fn a_restarted_master_knows_its_agents_and_frameworks() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    world.fail_over();
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["*"]) };
    let again = world.subscribe(info, 1, Wants::default(), None);
    assert_eq!(again.id, scheduler.id);
    assert!(matches!(world.reconcile(&again, "t", Some(&agent.id)), Answer::Recovering { .. }));
    assert!(matches!(world.reconcile(&again, "other", None), Answer::Recovering { .. }));
    let held = world.held(&key, "cpus:1", TaskState::Running, &[1]);
    world.register(Some(&agent.id), "cpus:4", vec![held]);
    assert_eq!(world.updates(&again), [(TaskState::Running, 1)]);
    world.allocate();
    assert_eq!(world.offered(&again), ["cpus:3"]);
}

#[test]
fn no_task_is_called_unknown_until_the_agents_are_back() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.fail_over();
    let locate = |id: &str| OperatorCall::LocateTask { framework: None, task: task_id(id), agent: None };
    let kill = OperatorCall::KillTask { framework: None, task: task_id("t"), policy: Default::default() };
    assert_eq!([locate("t"), kill].map(|call| world.operate(call)), [const { Ok(OperatorReply::Recovering) }; 2]);
    let held = world.held(&key, "cpus:1", TaskState::Running, &[1]);
    world.register(Some(&agent.id), "cpus:4", vec![held]);
    assert!(matches!(world.operate(locate("t")), Ok(OperatorReply::Located { .. })));
    assert!(matches!(world.operate(locate("other")), Err(Refusal::NotFound(_))));
}

#[test]
fn tasks_that_ended_before_a_failover_can_still_be_found() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.fail_over();
    let agent = world.register(Some(&agent.id), "cpus:4", Vec::new());
    let past = |framework: &FrameworkId, id: &str, message: &str| {
        let latest = TaskStatus { message: message.to_owned(), ..world.status(id, TaskState::Failed, 3) };
        let key = TaskKey { framework: framework.clone(), task: latest.task.clone() };
        PastTask::new(key, ExecutorId::built_in(), role("*"), Some(&task(id, "cpus:1")), latest)
    };
    let removed: FrameworkId = "removed".parse().unwrap();
    let tasks = vec![past(&scheduler.id, "t", "exited with 7"), past(&removed, "u", "")];
    let told = FromAgent::Past(tasks);
    world.effects.clear();
    world.say(&agent, told.clone());
    let shown = |world: &World| {
        let changes = world.effects.iter().filter(|effect| matches!(effect.body, Body::Changed(Change::Task(..))));
        changes.count()
    };
    assert_eq!(shown(&world), 2);
    let explain = |world: &mut World, id: &str| {
        let asked = OperatorCall::ExplainTask { framework: None, task: task_id(id) };
        match world.operate(asked) {
            Ok(OperatorReply::Explanation(explanation)) => explanation.summary,
            other => panic!("{other:?}"),
        }
    };
    let ended = explain(&mut world, "t");
    assert!(ended.starts_with("FAILED 0 s ago on agent ") && ended.ends_with(": exited with 7"), "{ended}");
    assert!(explain(&mut world, "u").starts_with("FAILED 0 s ago on agent "));
    let located = world.operate(OperatorCall::LocateTask { framework: None, task: task_id("t"), agent: None });
    let link = Some(agent.link);
    let expected = OperatorReply::Located { framework: scheduler.id.clone(), agent: agent.id.clone(), link };
    assert_eq!(located, Ok(expected));
    // The agent reports the same ended tasks again, as it does at each registration. They must not appear twice.
    world.say(&agent, told);
    assert_eq!(shown(&world), 2);
    // A new task reuses the id of an ended task. The master must track it as a normal task.
    let info = FrameworkInfo { id: Some(scheduler.id), ..framework("f", &["*"]) };
    let again = world.subscribe(info, 1, Wants::default(), None);
    let key = world.run(&again, "t", "cpus:1");
    assert!(world.master.frameworks.task(&key).is_some());
    assert!(explain(&mut world, "t").starts_with("STAGING"));
}

#[test]
fn no_more_past_tasks_are_kept_than_the_configuration_says() {
    let mut world = World::with(Config { reported_tasks_max: 2, ..Config::default() });
    let agent = world.agent("cpus:4");
    let framework: FrameworkId = "removed".parse().unwrap();
    for id in ["a", "b", "c"] {
        let key = TaskKey { framework: framework.clone(), task: task_id(id) };
        let latest = world.status(id, TaskState::Finished, 1);
        let past = PastTask::new(key, ExecutorId::built_in(), role("*"), None, latest);
        world.say(&agent, FromAgent::Past(vec![past]));
    }
    let forgotten = Body::Changed(Change::TaskForgotten(TaskKey { framework, task: task_id("a") }));
    assert!(world.effects.iter().any(|effect| effect.body == forgotten));
    let found = |world: &mut World, id: &str| {
        world.operate(OperatorCall::LocateTask { framework: None, task: task_id(id), agent: None }).is_ok()
    };
    assert_eq!(["a", "b", "c"].map(|id| found(&mut world, id)), [false, true, true]);
}

fn limit_cpus(world: &mut World, cpus: u64) {
    let limit = Some(Limits::from_iter([(ResourceName::Cpus, Scalar::from_units(cpus))]));
    let change = RoleChange { limit, ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
}

/// Starts two agents with 4 cpus each, and a task that fills the first.
fn with_a_full_agent(world: &mut World, scheduler: &Scheduler) -> (TaskKey, AgentHandle, AgentHandle) {
    let one = world.agent("cpus:4");
    let two = world.agent("cpus:4");
    let key = world.run(scheduler, "t", "cpus:4");
    let on_one = world.master.frameworks.task(&key).unwrap().agent == one.id;
    let (first, second) = if on_one { (one, two) } else { (two, one) };
    (key, first, second)
}

fn held_for_a(world: &World, key: &TaskKey) -> AgentTask {
    AgentTask { role: role("a"), ..world.held(key, "cpus:4", TaskState::Running, &[]) }
}

#[test]
fn a_limit_counts_the_resources_of_agents_that_have_not_returned() {
    let mut world = World::new();
    limit_cpus(&mut world, 5);
    let scheduler = world.scheduler("f", &["a"]);
    let (key, first, second) = with_a_full_agent(&mut world, &scheduler);
    world.fail_over();
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["a"]) };
    let again = world.subscribe(info, 1, Wants::default(), None);
    world.register(Some(&second.id), "cpus:4", Vec::new());
    world.allocate();
    assert_eq!(world.offered(&again), ["cpus:1"], "the other four may be in use");
    let held = held_for_a(&world, &key);
    let first = world.register(Some(&first.id), "cpus:4", vec![held]);
    world.allocate();
    assert_eq!(world.offered(&again), ["cpus:1"]);
    world.update(&first, &key, TaskState::Finished, 2);
    world.allocate();
    assert_eq!(world.offered(&again), ["cpus:1", "cpus:4"]);
}

#[test]
fn a_limit_has_room_again_once_an_agent_returns_idle_or_is_unreachable() {
    for comes_back in [true, false] {
        let mut world = World::new();
        limit_cpus(&mut world, 3);
        let scheduler = world.scheduler("f", &["a"]);
        let first = world.agent("cpus:4");
        let second = world.agent("mem:64");
        world.fail_over();
        let info = FrameworkInfo { id: Some(scheduler.id), ..framework("f", &["a"]) };
        let again = world.subscribe(info, 1, Wants::default(), None);
        let second = world.register(Some(&second.id), "cpus:4", Vec::new());
        world.allocate();
        assert_eq!(world.offered(&again), [""; 0]);
        let answer = world.explain(&again, Subject::Framework);
        let expected =
            "role a is at its limit: it may have cpus:3 and has nothing; the role might also be using up to cpus:4";
        assert!(answer.contains(expected), "{answer}");
        if comes_back {
            world.register(Some(&first.id), "mem:64", Vec::new());
        } else {
            world.advance_alive(Duration::from_secs(601), &[&second]);
        }
        world.allocate();
        assert!(world.offered(&again).contains(&"cpus:3".to_owned()), "{:?}", world.offered(&again));
    }
}

#[test]
fn offers_beyond_a_limit_cannot_be_used() {
    let mut world = World::new();
    limit_cpus(&mut world, 5);
    let scheduler = world.scheduler("f", &["a"]);
    let (key, first, second) = with_a_full_agent(&mut world, &scheduler);
    world.advance_alive(Duration::from_secs(40), &[&second]);
    assert_eq!(world.master.agents.get(&first.id).unwrap().state, AgentState::Unreachable);
    // The agent with the task is unreachable, so the task no longer counts towards the role's limit.
    world.allocate();
    let offers = world.offers(&scheduler);
    assert_eq!(world.offered(&scheduler), ["cpus:4"]);
    let held = held_for_a(&world, &key);
    world.register(Some(&first.id), "cpus:4", vec![held]);
    let tasks = [task("big", "cpus:2"), task("small", "cpus:1")];
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&tasks)]);
    let rejection = verdicts[0].result.as_ref().unwrap_err();
    assert_eq!(rejection.kind, RejectionKind::Conflict);
    assert!(rejection.message.contains("over its limit by cpus:3"), "{}", rejection.message);
    assert!(verdicts[1].result.is_ok(), "{verdicts:?}");
}

#[test]
fn a_deposed_leader_reports_no_framework_as_removed() {
    let mut world = World::new();
    let id = FrameworkId::new("F2-1").unwrap();
    let info = FrameworkInfo { id: Some(id), ..framework("f", &["*"]) };
    let connection = ConnectionId(world.number());
    let request = Subscribe {
        drain_policy: Default::default(),
        small_offers: false,
        skips_reservations: false,
        by_name: false,
        state_version: None,
        framework: info,
        incarnation: 1,
        scheduler: None,
        cluster: None,
        wants: Wants::default(),
        resume: None,
    };
    world.give(Input::Subscribe { connection, principal: Principal::anonymous(), request: Box::new(request) });
    assert!(world.refused.is_empty());
    let told = &world.events[&connection];
    assert!(matches!(told[..], [(0, Event::Closed { reason: CloseReason::LeadershipLost, .. })]), "{told:?}");
}

#[test]
fn a_removal_is_only_reported_after_it_is_stored() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.call(&scheduler, Call::Teardown).unwrap();
    world.effects.clear();
    let held = world.held(&key, "cpus:1", TaskState::Running, &[1]);
    world.register(Some(&agent.id), "cpus:4", vec![held]);
    let told = |effect: &&Effect| {
        matches!(effect.body, Body::ToAgent(_, ToAgent::ShutdownFramework(_) | ToAgent::Acknowledge(_)))
    };
    let told: Vec<&Effect> = world.effects.iter().filter(told).collect();
    assert_eq!(told.len(), 2);
    assert!(told.iter().all(|effect| effect.after.is_some()), "{told:?}");
}

#[test]
fn an_accept_of_an_earlier_epoch_has_an_unknown_outcome() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.allocate();
    let offers = world.offers(&scheduler);
    world.fail_over();
    let task = super::harness::task("t", "cpus:1");
    let verdicts = world.accept(&scheduler, &offers, vec![super::harness::launch(&[task])]);
    assert_eq!(verdicts[0].result.as_ref().unwrap_err().kind, RejectionKind::OutcomeUnknown);
}

#[test]
fn agents_that_do_not_come_back_become_unreachable() {
    let mut world = World::new();
    let agent = world.agent("cpus:4");
    world.fail_over();
    world.advance(Duration::from_secs(599));
    assert_eq!(world.master.agents.get(&agent.id).unwrap().state, AgentState::Recovered);
    world.advance(Duration::from_secs(2));
    assert_eq!(world.master.agents.get(&agent.id).unwrap().state, AgentState::Unreachable);
}

#[test]
fn an_agent_that_died_with_the_leader_gets_no_more_time_than_any_other() {
    let mut world = World::new();
    let [first, second, dead] = [(); 3].map(|()| world.agent("cpus:4"));
    let state = |world: &World| world.master.agents.get(&dead.id).unwrap().state;
    world.fail_over();
    let first = world.register(Some(&first.id), "cpus:4", Vec::new());
    world.advance_alive(Duration::from_secs(100), &[&first]);
    assert_eq!(state(&world), AgentState::Recovered, "most agents cannot reach the leader yet");
    let second = world.register(Some(&second.id), "cpus:4", Vec::new());
    world.advance_alive(Duration::from_secs(29), &[&first, &second]);
    assert_eq!(state(&world), AgentState::Recovered);
    world.advance_alive(Duration::from_secs(2), &[&first, &second]);
    assert_eq!(state(&world), AgentState::Unreachable);
}

#[test]
fn a_framework_remembers_the_user_from_whom_it_was_taken_over() {
    let mut world = World::new();
    world.subscriber = principal("user:ann");
    let id = world.scheduler("f", &["*"]).id;
    let mut first_owner_after = |user: &str, incarnation| {
        world.subscriber = principal(user);
        let info = FrameworkInfo { id: Some(id.clone()), ..framework("f", &["*"]) };
        world.subscribe(info, incarnation, Wants::default(), None);
        world.registry = world.master.snapshot();
        world.fail_over();
        world.master.frameworks.get(&id).unwrap().view(crate::Config::default().store_budget).first_owner
    };
    assert_eq!(first_owner_after("user:olga", 2), Some(principal("user:ann")));
    assert_eq!(first_owner_after("user:otto", 3), Some(principal("user:ann")));
    assert_eq!(first_owner_after("user:ann", 4), None);
}

#[test]
fn a_framework_that_never_returns_is_removed_even_after_failovers() {
    let mut world = World::new();
    let info = FrameworkInfo { failover_timeout: Duration::from_secs(100), ..framework("f", &["*"]) };
    let scheduler = world.subscribe(info.clone(), 1, Wants::default(), None);
    world.give(Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
    world.advance(Duration::from_secs(61));
    world.fail_over();
    world.advance(Duration::from_secs(39));
    assert!(world.master.frameworks.get(&scheduler.id).is_some());
    world.advance(Duration::from_secs(2));
    assert!(world.master.frameworks.get(&scheduler.id).is_none());
    for _ in 0..2 {
        let connection = world.try_subscribe(
            FrameworkInfo { id: Some(scheduler.id.clone()), ..info.clone() },
            2,
            Wants::default(),
            None,
        );
        assert_eq!(world.refused[&connection], Refusal::FrameworkRemoved(scheduler.id.clone()));
        world.fail_over();
    }
}

/// A new leader gives the scheduler as long to return as the agents. With only its own timeout of zero, the framework
/// would be removed at the first tick.
#[test]
fn a_connected_framework_survives_a_failover_despite_a_short_timeout() {
    let mut world = World::new();
    let info = FrameworkInfo { failover_timeout: Duration::ZERO, ..framework("f", &["*"]) };
    let scheduler = world.subscribe(info.clone(), 1, Wants::default(), None);
    world.fail_over();
    world.advance(Duration::from_secs(599));
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..info };
    let again = world.subscribe(info, 1, Wants::default(), None);
    assert_eq!(again.id, scheduler.id);
    world.fail_over();
    world.advance(Duration::from_secs(599));
    assert!(world.master.frameworks.get(&scheduler.id).is_some(), "the time counts anew");
    world.advance(Duration::from_secs(2));
    assert!(world.master.frameworks.get(&scheduler.id).is_none());
}

#[test]
fn a_later_leaders_updates_have_higher_numbers_despite_its_clock() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    world.advance(Duration::from_secs(40));
    let (state, before) = *world.updates(&scheduler).last().unwrap();
    assert_eq!(state, TaskState::Unreachable);
    let in_2039 = 2_190_000_000_000;
    assert!(before > MASTER_SEQUENCES + in_2039, "earlier versions numbered by the clock");
    world.now.wall = Wall(1000);
    world.fail_over();
    let info = FrameworkInfo { id: Some(scheduler.id.clone()), ..framework("f", &["*"]) };
    let again = world.subscribe(info, 1, Wants::default(), None);
    let held = world.held(&key, "cpus:1", TaskState::Running, &[]);
    world.register(Some(&agent.id), "cpus:4", vec![held]);
    let (state, after) = *world.updates(&again).last().unwrap();
    assert_eq!(state, TaskState::Running);
    assert!(after > before, "{after} after {before}");
}

#[test]
fn the_lower_incarnation_is_refused_for_good() {
    let mut world = World::new();
    let scheduler = world.subscribe(framework("f", &["*"]), 5, Wants::default(), None);
    let info = FrameworkInfo { id: Some(scheduler.id), ..framework("f", &["*"]) };
    world.subscribe(info.clone(), 7, Wants::default(), None);
    world.fail_over();
    let connection = world.try_subscribe(info, 5, Wants::default(), None);
    assert_eq!(world.refused[&connection], Refusal::Superseded { current: 7, given: 5 });
}

#[test]
fn tasks_of_a_dead_framework_are_ended_when_their_agent_comes_back() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.call(&scheduler, proto_types::scheduling::Call::Teardown).unwrap();
    world.fail_over();
    let held = world.held(&key, "cpus:1", TaskState::Running, &[1]);
    let agent = world.register(Some(&agent.id), "cpus:4", vec![held]);
    let told = &world.to_agents[&agent.link];
    assert!(told.contains(&ToAgent::ShutdownFramework(scheduler.id.clone())));
    assert!(told.contains(&ToAgent::Acknowledge(vec![(key, 1)])));
}

#[test]
fn a_snapshot_rebuilds_the_registry() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    world.agent("cpus:4");
    let change = RoleChange { weight_milli: Some(2000), ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
    world.give(Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
    let snapshot = world.master.snapshot();
    let by: Vec<&str> = snapshot.iter().map(|change| change.principal.as_str()).collect();
    assert_eq!(by, ["operator", "agent", "scheduler", "scheduler"]);
    world.registry = snapshot.clone();
    world.fail_over();
    assert_eq!(world.master.snapshot(), snapshot);
}
