//! Two schedulers of one framework with the same incarnation: the later one wins, and the earlier one stops.

use super::{
    harness::{Scheduler, World, framework, launch, task},
    problems::Monitored,
};
use crate::{ConnectionId, Input};
use proto_types::{
    Filters, FrameworkInfo, RequestId, SchedulerId,
    scheduling::{Accept, Acceptance, Call, CloseReason, Event, Refusal, Resume, Subscribe, Wants},
};

/// Returns the reason with which the master closed the stream.
fn closed(world: &World, connection: ConnectionId) -> Option<CloseReason> {
    match world.events.get(&connection)?.last()? {
        (_, Event::Closed { reason, .. }) => Some(*reason),
        _ => None,
    }
}

/// Builds a subscription to this scheduler's framework. `resume` says whether it names the scheduler's session.
fn again(of: &Scheduler, resume: bool) -> Subscribe {
    Subscribe {
        drain_policy: Default::default(),
        small_offers: false,
        skips_reservations: false,
        by_name: false,
        state_version: None,
        framework: FrameworkInfo { id: Some(of.id.clone()), ..framework("f", &["*"]) },
        incarnation: 0,
        scheduler: None,
        cluster: None,
        wants: Wants::default(),
        resume: resume.then(|| Resume { session: of.session.clone(), after_event: 1 }),
    }
}

fn first(world: &mut World) -> Scheduler {
    world.subscribe(framework("f", &["*"]), 0, Wants::default(), None)
}

fn next(world: &mut World, request: Subscribe) -> Scheduler {
    let connection = world.request(request);
    world.subscribed(connection)
}

#[test]
fn the_later_scheduler_takes_over_and_the_earlier_one_is_notified() {
    let mut world = World::new();
    let earlier = first(&mut world);
    let later = next(&mut world, again(&earlier, false));
    assert_eq!(closed(&world, earlier.connection), Some(CloseReason::Superseded));
    let superseded = Refusal::Superseded { current: 0, given: 0 };
    assert_eq!(world.call(&earlier, Call::Revive(Vec::new())), Err(superseded.clone()), "a call may be heard first");
    let back = world.request(again(&earlier, true));
    assert_eq!(world.refused[&back], superseded);
    assert_eq!(closed(&world, later.connection), None);
    world.call(&later, Call::Revive(Vec::new())).unwrap();
}

#[test]
fn a_scheduler_that_was_cut_off_meanwhile_is_notified_when_it_comes_back() {
    let mut world = World::new();
    let earlier = first(&mut world);
    world.give(Input::SchedulerClosed { connection: earlier.connection, too_slow: false });
    next(&mut world, again(&earlier, false));
    let back = world.request(again(&earlier, true));
    assert!(matches!(world.refused[&back], Refusal::Superseded { .. }));
}

#[test]
fn a_returning_scheduler_does_not_supersede_itself() {
    let mut world = World::new();
    let mut scheduler = first(&mut world);
    for after_event in [1, 99] {
        let mut request = again(&scheduler, true);
        request.resume.as_mut().unwrap().after_event = after_event;
        let back = next(&mut world, request.clone());
        assert_eq!(closed(&world, scheduler.connection), Some(CloseReason::Reconnected));
        // The scheduler has missed the master's answer, so it repeats the subscription with its old session.
        let again = next(&mut world, request);
        assert_eq!(closed(&world, back.connection), Some(CloseReason::Reconnected));
        scheduler = again;
    }
}

#[test]
fn a_scheduler_that_names_itself_needs_no_session_to_come_back() {
    let mut world = World::new();
    let scheduler = first(&mut world);
    let named = |name: &str| Subscribe { scheduler: SchedulerId::new(name).ok(), ..again(&scheduler, false) };
    let one = next(&mut world, named("one"));
    let back = next(&mut world, named("one"));
    assert_eq!(closed(&world, one.connection), Some(CloseReason::Reconnected));
    next(&mut world, named("two"));
    assert_eq!(closed(&world, back.connection), Some(CloseReason::Superseded));
}

#[test]
fn the_later_scheduler_stays_active_after_a_failover() {
    for earlier_comes_first in [true, false] {
        let mut world = World::new();
        let earlier = first(&mut world);
        world.give(Input::SchedulerClosed { connection: earlier.connection, too_slow: false });
        let later = next(&mut world, again(&earlier, false));
        world.fail_over();
        if earlier_comes_first {
            let back = next(&mut world, again(&earlier, true));
            let present = next(&mut world, again(&later, true));
            assert_eq!(closed(&world, back.connection), Some(CloseReason::Superseded));
            let back = world.request(again(&back, true));
            assert!(matches!(world.refused[&back], Refusal::Superseded { .. }));
            assert_eq!(closed(&world, present.connection), None);
        } else {
            let present = next(&mut world, again(&later, true));
            let back = world.request(again(&earlier, true));
            assert!(matches!(world.refused[&back], Refusal::Superseded { .. }));
            assert_eq!(closed(&world, present.connection), None);
        }
    }
}

#[test]
fn the_later_scheduler_may_use_the_request_ids_of_the_earlier_one() {
    let mut world = World::new();
    let mut scheduler = first(&mut world);
    world.agent("cpus:4");
    for id in ["first", "second"] {
        world.allocate();
        let offers = world.offers(&scheduler).iter().map(|offer| offer.id.clone()).collect();
        let filters = Filters { refuse: std::time::Duration::ZERO };
        let acceptances = vec![Acceptance { offers, launches: vec![launch(&[task(id, "cpus:1")])], filters }];
        let request = RequestId::new("1").unwrap();
        let accept = Accept { request, acceptances, all_or_nothing: false, malformed: Default::default() };
        assert_eq!(world.accept_all(&scheduler, accept)[0].task.as_str(), id);
        scheduler = next(&mut world, again(&scheduler, false));
    }
}

#[test]
fn schedulers_that_keep_superseding_each_other_are_a_problem_until_they_stop() {
    let mut monitored = Monitored::new();
    let earlier = first(&mut monitored.world);
    for _ in 0..4 {
        assert_eq!(monitored.problems(), []);
        next(&mut monitored.world, again(&earlier, false));
    }
    let problem = monitored.only();
    assert_eq!(problem.title, "Two schedulers of f keep superseding each other");
    assert!(problem.reason.contains("Give the framework a lasting name"), "{problem:?}");
    monitored.skip(180);
    assert_eq!(monitored.problems(), []);
}
