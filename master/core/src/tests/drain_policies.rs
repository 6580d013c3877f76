//! Tests how a framework's drain policy affects its tasks and notices when an agent drains.

use super::{
    harness::{AgentHandle, Scheduler, World, framework, task_id},
    operating::kills,
};
use crate::OperatorCall;
use proto_types::{
    FrameworkInfo, KillPolicy, TaskKey, TaskState,
    agent::Unavailability,
    drain::DrainPolicy,
    scheduling::{Call, Event, Subscribe, Wants},
    time::Wall,
};
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);

fn subscribe(world: &mut World, before: Option<&Scheduler>, drain_policy: DrainPolicy) -> Scheduler {
    let framework = FrameworkInfo { id: before.map(|before| before.id.clone()), ..framework("f", &["*"]) };
    let incarnation = world.number();
    let wants = Wants::default();
    let connection = world.request(Subscribe {
        framework,
        incarnation,
        scheduler: None,
        cluster: None,
        wants,
        resume: None,
        drain_policy,
        small_offers: false,
        skips_reservations: false,
        by_name: false,
        state_version: None,
    });
    world.subscribed(connection)
}

fn running(policy: DrainPolicy) -> (World, Scheduler, AgentHandle, TaskKey) {
    let mut world = World::new();
    let scheduler = subscribe(&mut world, None, policy);
    let agent = world.agent("cpus:2");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    (world, scheduler, agent, key)
}

fn drain(world: &mut World, agent: &AgentHandle, deadline: Option<Duration>, let_jobs_finish: bool) {
    let agent = agent.id.clone();
    let max_grace = Some(MINUTE);
    world.operate(OperatorCall::DrainAgent { agent, max_grace, deadline, mark_gone: false, let_jobs_finish }).unwrap();
}

/// Returns a pair for each `AgentNotices` event: whether the event is a snapshot, and which of its agents drain.
fn notices(world: &World, scheduler: &Scheduler) -> Vec<(bool, Vec<bool>)> {
    let notices = world.events[&scheduler.connection].iter().filter_map(|(_, event)| match event {
        Event::AgentNotices(event) => {
            Some((event.snapshot, event.notices.iter().map(|notice| notice.drain.is_some()).collect()))
        }
        _ => None,
    });
    notices.collect()
}

#[test]
fn the_policy_decides_who_is_notified_and_which_tasks_stay() {
    use DrainPolicy::{FinishJobs, MoveTasks, StopTasks};
    for (policy, lets_finish, stays) in
        [(StopTasks, true, false), (MoveTasks, false, true), (FinishJobs, false, false), (FinishJobs, true, true)]
    {
        let (mut world, scheduler, agent, _) = running(policy);
        drain(&mut world, &agent, None, lets_finish);
        assert_eq!(kills(&world, &agent, "t").is_empty(), stays, "{policy:?}");
        world.operate(OperatorCall::ReactivateAgent(agent.id.clone())).unwrap();
        let all_notices = [(true, vec![]), (false, vec![true]), (false, vec![false])];
        assert_eq!(notices(&world, &scheduler), if policy == StopTasks { &[][..] } else { &all_notices[..] });
    }
}

#[test]
fn a_new_leader_keeps_the_tasks_before_the_scheduler_returns_and_until_the_deadline() {
    let (mut world, scheduler, agent, key) = running(DrainPolicy::MoveTasks);
    drain(&mut world, &agent, Some(MINUTE), false);
    world.fail_over();
    let held = world.held(&key, "cpus:1", TaskState::Running, &[]);
    let agent = world.register(Some(&agent.id), "cpus:2", vec![held]);
    world.advance_alive(MINUTE / 2, &[&agent]);
    let scheduler = subscribe(&mut world, Some(&scheduler), DrainPolicy::MoveTasks);
    assert_eq!((kills(&world, &agent, "t"), notices(&world, &scheduler)), (vec![], vec![(true, vec![true])]));
    world.advance_alive(MINUTE, &[&agent]);
    assert_eq!(kills(&world, &agent, "t"), [Some(Duration::ZERO)]);
}

#[test]
fn a_scheduler_without_a_policy_that_takes_over_has_its_tasks_stopped() {
    let (mut world, scheduler, agent, _) = running(DrainPolicy::MoveTasks);
    drain(&mut world, &agent, None, false);
    subscribe(&mut world, Some(&scheduler), DrainPolicy::StopTasks);
    assert_eq!(kills(&world, &agent, "t"), [Some(MINUTE)]);
}

#[test]
fn the_longest_grace_holds_for_the_kills_of_the_scheduler() {
    let (mut world, scheduler, agent, _) = running(DrainPolicy::MoveTasks);
    drain(&mut world, &agent, None, false);
    world.call(&scheduler, Call::Kill { tasks: vec![task_id("t")], policy: KillPolicy::default() }).unwrap();
    assert_eq!(kills(&world, &agent, "t"), [Some(MINUTE)]);
}

#[test]
fn jobs_may_finish_until_maintenance_starts() {
    let (mut world, _, agent, _) = running(DrainPolicy::FinishJobs);
    drain(&mut world, &agent, None, true);
    let unavailability = Unavailability { start: Wall(world.now.wall.0 + 30_000), end: None };
    world.operate(OperatorCall::ScheduleMaintenance { agents: vec![agent.id.clone()], unavailability }).unwrap();
    assert_eq!(kills(&world, &agent, "t"), []);
    world.advance_alive(MINUTE, &[&agent]);
    assert_eq!(kills(&world, &agent, "t"), [Some(MINUTE)]);
}
