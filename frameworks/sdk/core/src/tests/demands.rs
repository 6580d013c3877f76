use super::*;
use proto_types::{
    capabilities::Capabilities,
    demand::{Demand, ReleaseRequest},
};

const GATHER: Duration = Duration::from_millis(100);

fn waiting(count: usize, replaces: &[&str]) -> UserCall {
    let mut demand = Demand::new("work", &"cpus:1".parse().unwrap(), count);
    demand.replaces = replaces.iter().map(|task| id(task)).collect();
    UserCall::SetDemands(vec![demand])
}

fn counts(world: &mut World) -> (CallId, Vec<u32>) {
    let (call, Call::SetDemands(request)) = world.call() else { panic!("another call") };
    world.no_call();
    (call, request.demands.iter().map(|demand| demand.count).collect())
}

#[test]
fn only_the_latest_change_is_sent() {
    let mut world = World::subscribed();
    for count in 1..=50 {
        world.user(waiting(count, &[]));
    }
    world.no_call();
    world.advance(GATHER);
    let (call, sent) = counts(&mut world);
    assert_eq!(sent, [50]);
    world.reply(call, Reply::Done);
    world.user(waiting(0, &[]));
    world.user(waiting(50, &[]));
    world.advance(GATHER);
    world.no_call();
}

#[test]
fn a_lost_call_and_a_new_session_repeat_the_demands() {
    let mut world = World::subscribed();
    world.user(waiting(2, &[]));
    world.advance(GATHER);
    let (call, _) = counts(&mut world);
    world.handle(Input::CallEnded { call, end: CallEnd::Lost("lost".to_owned()) });
    world.advance(GATHER);
    let (call, _) = counts(&mut world);
    world.reply(call, Reply::Done);
    world.event(Event::Release(vec![ReleaseRequest::new(id("t"), None)]));
    world.break_stream();
    world.reconnect();
    world.accept_subscription();
    assert_eq!(counts(&mut world).1, [2]);
    assert_eq!(world.delivered.back(), Some(&SchedulerEvent::Release(Vec::new())));
}

#[test]
fn a_kill_waits_for_the_demand_that_replaces_its_task() {
    let mut world = World::subscribed();
    world.launched("victim");
    world.user(waiting(1, &["victim"]));
    world.user(UserCall::Kill { tasks: vec![id("victim")], policy: KillPolicy::default() });
    let (call, _) = counts(&mut world);
    world.reply(call, Reply::Done);
    assert!(matches!(world.call().1, Call::Kill { .. }));
}

#[test]
fn a_new_session_gets_the_demands_first_although_old_calls_are_unanswered() {
    let mut world = World::subscribed();
    world.launched("victim");
    world.user(waiting(1, &["victim"]));
    world.user(UserCall::Kill { tasks: vec![id("victim")], policy: KillPolicy::default() });
    counts(&mut world);
    world.break_stream();
    world.reconnect();
    world.accept_subscription();
    let (call, Call::SetDemands(_)) = world.call() else { panic!("another call") };
    assert!(matches!(world.call().1, Call::Reconcile { .. }));
    world.no_call();
    world.reply(call, Reply::Done);
    assert!(matches!(world.call().1, Call::Kill { .. }));
}

#[test]
fn an_old_master_gets_no_demands_and_the_scheduler_is_told() {
    let mut world = World::subscribed();
    world.session.master_capabilities = Capabilities::default();
    world.user(waiting(1, &["victim"]));
    world.user(waiting(2, &[]));
    world.advance(GATHER);
    world.no_call();
    assert_eq!(world.delivered, [SchedulerEvent::DemandsUnsupported]);
}

#[test]
fn a_change_of_periods_is_answered_before_a_later_question_leaves() {
    use proto_types::{agent::Unavailability, scheduling::Subject, time::Wall};
    let mut world = World::subscribed();
    let mut period = Demand::new("course", &"cpus:1".parse().unwrap(), 1);
    period.period = Some(Unavailability { start: Wall(0), end: None });
    for (number, demands) in [(1, vec![period]), (2, Vec::new())] {
        world.user(UserCall::SetDemands(demands));
        world.user(UserCall::Ask {
            ticket: crate::Ticket(number),
            question: crate::Question::Explain(Subject::Framework),
        });
        let (call, _) = counts(&mut world);
        world.reply(call, Reply::Done);
        let (question, Call::Explain(_)) = world.call() else { panic!("another call") };
        world.reply(question, Reply::Done);
    }
}
