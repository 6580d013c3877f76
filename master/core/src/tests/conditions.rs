use super::harness::{AgentHandle, Scheduler, World, launch, task};
use proto_types::{
    AgentCondition, ConditionKind, RejectionKind, TaskState,
    link::{FromAgent, ToAgent},
    scheduling::Subject,
};
use std::{sync::Arc, time::Duration};

fn report(world: &mut World, agent: &AgentHandle, conditions: &[AgentCondition]) {
    world.say(agent, FromAgent::Pong { number: 0, conditions: conditions.to_vec(), generation: 0 });
    world.allocate();
}

fn unknown_user() -> AgentCondition {
    AgentCondition::new(ConditionKind::UnknownUser, "ann", "LDAP is down.")
}

/// Makes the agent report that a launch has failed because of `fault`. Returns the state that the scheduler receives.
fn fail_launch(
    world: &mut World,
    scheduler: &Scheduler,
    agent: &AgentHandle,
    id: &str,
    fault: &AgentCondition,
) -> TaskState {
    report(world, agent, std::slice::from_ref(fault));
    let mut status = world.status(id, TaskState::Failed, 1);
    status.set_machine_fault(Some(fault));
    world.say(agent, FromAgent::Updates(vec![(scheduler.id.clone(), status)]));
    world.updates(scheduler).last().unwrap().0
}

fn answer(world: &mut World, agent: &AgentHandle, is_known: bool) {
    assert!(world.to_agents[&agent.link].contains(&ToAgent::LookUpUser("ann".to_owned())));
    world.say(agent, FromAgent::UserLookedUp { name: "ann".to_owned(), is_known });
}

#[test]
fn a_broken_agent_is_not_offered_keeps_its_tasks_and_returns() {
    for kind in ConditionKind::ALL.iter().copied().filter(|kind| kind.stops_all_work()) {
        let mut world = World::new();
        let scheduler = world.scheduler("f", &["*"]);
        let agent = world.agent("cpus:4");
        world.run(&scheduler, "running", "cpus:1");
        world.run(&scheduler, "next", "cpus:1");
        let fault = AgentCondition::new(kind, "", "It is broken.");
        assert_eq!(fail_launch(&mut world, &scheduler, &agent, "next", &fault), TaskState::Dropped);
        world.allocate();
        assert_eq!((world.offered(&scheduler).len(), world.updates(&scheduler).len()), (0, 1));
        let why = world.explain(&scheduler, Subject::Framework);
        assert!(why.contains(&format!("host2 {}", kind.title())), "{why}");
        let why = world.explain(&scheduler, Subject::Shape { resources: "cpus:1".parse().unwrap(), role: None });
        assert!(why.contains(&format!("deactivated (host2 {})", kind.title())), "{why}");
        report(&mut world, &agent, &[]);
        assert_eq!(world.offered(&scheduler), ["cpus:3"]);
    }
}

#[test]
fn a_warning_changes_no_offer() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.allocate();
    let offers = world.offers(&scheduler);
    report(&mut world, &agent, &[AgentCondition::new(ConditionKind::DiskPressure, "", "")]);
    assert_eq!((offers.len(), &offers), (1, &world.offers(&scheduler)));
}

#[test]
fn an_unknown_user_is_the_machines_fault_only_if_another_agent_knows_it() {
    for (elsewhere, state) in
        [(Some(true), TaskState::Dropped), (Some(false), TaskState::Failed), (None, TaskState::Failed)]
    {
        let mut world = World::new();
        let scheduler = world.scheduler("f", &["*"]);
        let agent = world.agent("cpus:4");
        world.run(&scheduler, "t", "cpus:1");
        let other = elsewhere.map(|is_known| (world.agent("cpus:1"), is_known));
        report(&mut world, &agent, &[unknown_user()]);
        if let Some((other, is_known)) = other {
            answer(&mut world, &other, is_known);
        }
        assert_eq!(fail_launch(&mut world, &scheduler, &agent, "t", &unknown_user()), state);
        assert_eq!(
            world.master.agents.get(&agent.id).unwrap().conditions.present.is_empty(),
            state == TaskState::Failed
        );
    }
}

#[test]
fn a_wrong_user_name_fails_although_other_agents_do_not_answer() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    world.agent("cpus:1");
    report(&mut world, &agent, &[unknown_user()]);
    world.advance(Duration::from_secs(11));
    assert_eq!(fail_launch(&mut world, &scheduler, &agent, "t", &unknown_user()), TaskState::Failed);
}

#[test]
fn a_scheduler_that_ignores_a_condition_is_rejected_once_and_others_keep_the_agent() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let other = world.agent("cpus:1");
    report(&mut world, &agent, &[unknown_user()]);
    answer(&mut world, &other, true);
    let offers: Vec<_> = world.offers(&scheduler).into_iter().filter(|offer| offer.agent == agent.id).collect();
    let mut of_ann = task("of-ann", "cpus:1");
    Arc::make_mut(&mut of_ann).command.user = Some("ann".to_owned());
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&[of_ann, task("other", "cpus:1")])]);
    let rejection = verdicts[0].result.as_ref().unwrap_err();
    assert_eq!((rejection.kind, verdicts[1].result.is_ok()), (RejectionKind::AgentGone, true));
    assert!(rejection.message.contains("LDAP is down."), "{rejection:?}");
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:1"]);

    let second = world.scheduler("g", &["*"]);
    world.allocate();
    assert_eq!(world.offered(&second), ["cpus:3"]);
    world.call(&second, proto_types::scheduling::Call::Suppress(Vec::new())).unwrap();
    report(&mut world, &agent, &[]);
    assert!(world.offered(&scheduler).contains(&"cpus:3".to_owned()));
}

#[test]
fn an_image_that_is_too_large_for_the_only_agent_fails_its_task() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    let fault = AgentCondition::new(ConditionKind::ImageTooLarge, "huge", "");
    assert_eq!(fail_launch(&mut world, &scheduler, &agent, "t", &fault), TaskState::Failed);
}
