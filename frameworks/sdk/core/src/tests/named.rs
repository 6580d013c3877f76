//! Tests standbys, stored state and the end of a reconciliation.

use super::*;
use proto_types::stored_state::{Changes, KEEP_ALIVE_INTERVAL};

fn changes(keys: &[&str]) -> Changes {
    Changes(keys.iter().map(|key| ((*key).to_owned(), Some(Arc::from(*b"1")))).collect())
}

fn named() -> World {
    World::with(|config| {
        config.by_name = true;
        config.reports_reconciled = true;
        config.connect_timeout = Some(Duration::from_secs(5));
    })
}

/// The scheduler has version 4 of the state, and its query for all tasks has no answer yet.
fn reconciling() -> (World, CallId) {
    let mut world = named();
    world.raw_event(0, Event::StoredState { version: 4, entries: changes(&["a"]) });
    world.accept_subscription();
    let (call, _) = world.call();
    (world, call)
}

fn active() -> World {
    let (mut world, call) = reconciling();
    world.reply(call, answers(&[]));
    world.handle(Input::Handled);
    world.delivered.clear();
    world
}

fn is_reconciled(world: &mut World) -> bool {
    world.handle(Input::Handled);
    std::mem::take(&mut world.delivered).contains(&SchedulerEvent::Reconciled)
}

#[test]
fn a_standby_waits_without_a_limit_and_then_gets_the_whole_state_first() {
    let mut world = named();
    for _ in 0..10 {
        world.raw_event(0, Event::Standby { framework: "F".parse().unwrap(), heartbeat_interval: HEARTBEAT });
        world.advance(HEARTBEAT);
    }
    assert_eq!(Vec::from(std::mem::take(&mut world.delivered)), [SchedulerEvent::Standby("F".parse().unwrap())]);
    world.raw_event(0, Event::StoredState { version: 1, entries: changes(&["of a broken stream"]) });
    world.break_stream();
    world.reconnect();
    assert_eq!(world.subscribe.as_ref().unwrap().state_version, None);
    world.delivered.clear();
    for key in ["a", "b"] {
        world.raw_event(0, Event::StoredState { version: 2, entries: changes(&[key]) });
    }
    world.accept_subscription();
    assert!(
        matches!(&world.delivered[0], SchedulerEvent::StoredState(entries) if entries.to_changes() == changes(&["a", "b"]))
    );
    assert!(matches!(world.delivered[1], SchedulerEvent::Subscribed { .. }));
}

#[test]
fn launches_and_acknowledgements_wait_for_their_write_and_later_writes_gather() {
    let mut world = active();
    world.offer("o");
    world.event(Event::Updates(vec![status("old", TaskState::Finished, 3)]));
    world.handle(Input::User(UserCall::WriteState(changes(&["t"]))));
    world.user(accept("o", &["t"]));
    let (first, write) = world.call();
    assert_eq!(write, Call::WriteState { version: 5, changes: changes(&["t"]) });
    for key in ["u", "v"] {
        world.user(UserCall::WriteState(changes(&[key])));
        world.handle(Input::Handled);
    }
    world.no_call();
    world.reply(first, Reply::Done);
    assert_eq!(world.call().1, Call::WriteState { version: 6, changes: changes(&["u", "v"]) });
    assert!(matches!(world.call().1, Call::Accept(_)));
    assert_eq!(world.call().1, Call::Acknowledge(vec![(id("old"), 3)]));
}

#[test]
fn an_unanswered_write_is_repeated_unchanged_at_the_next_leader() {
    let mut world = active();
    world.user(UserCall::WriteState(changes(&["t"])));
    world.handle(Input::Handled);
    let (_, write) = world.call();
    world.user(UserCall::WriteState(changes(&["u"])));
    world.break_stream();
    world.reconnect();
    assert_eq!(world.subscribe.as_ref().unwrap().state_version, Some(4));
    world.epoch += 1;
    world.accept_subscription();
    assert_eq!(world.call().1, write);
}

#[test]
fn a_refused_write_ends_the_scheduler_before_its_launch_leaves() {
    let mut world = active();
    world.offer("o");
    world.user(UserCall::WriteState(changes(&["t"])));
    world.user(accept("o", &["t"]));
    world.handle(Input::Handled);
    let (call, _) = world.call();
    let refusal = Refusal::Conflict("too large".to_owned());
    world.handle(Input::CallEnded { call, end: CallEnd::Refused(refusal.clone()) });
    world.no_call();
    assert_eq!(world.end, Some(Outcome::Refused(refusal)));
}

#[test]
fn a_scheduler_that_stops_learns_if_its_last_write_is_unconfirmed() {
    let mut world = active();
    world.user(UserCall::WriteState(changes(&["t"])));
    world.user(UserCall::Stop);
    world.handle(Input::Handled);
    world.break_stream();
    assert_eq!(world.end, None);
    world.advance(crate::STOP_TIMEOUT);
    assert_eq!(world.end, Some(Outcome::StateUnconfirmed));
}

#[test]
fn only_keep_alives_are_sent_during_a_long_batch() {
    let mut world = active();
    world.offer("o");
    world.user(accept("o", &["t"]));
    assert!(world.session.keep_alive(Monotonic(world.now)).is_empty());
    let effects = world.session.keep_alive(Monotonic(world.now + KEEP_ALIVE_INTERVAL));
    assert!(matches!(effects[..], [Effect::Call { body: Call::KeepAlive, .. }]), "{effects:?}");
}

#[test]
fn an_idle_scheduler_shows_that_it_is_alive() {
    let mut world = active();
    for _ in 0..2 {
        assert_eq!(world.session.next_deadline(), Some(Monotonic(world.now + KEEP_ALIVE_INTERVAL)));
        world.advance(KEEP_ALIVE_INTERVAL);
        assert_eq!(world.call().1, Call::KeepAlive);
    }
}

#[test]
fn reconciliation_ends_when_the_agents_are_back_and_every_question_has_an_answer() {
    let (mut world, all_tasks) = reconciling();
    world.user(UserCall::Reconcile(vec![Query { task: id("stored"), agent: Some(agent()) }]));
    assert!(!is_reconciled(&mut world));
    let (stored, _) = world.call();
    let Reply::Answers { answers: known, .. } = answers(&[("m", TaskState::Running)]) else { panic!() };
    world.reply(all_tasks, Reply::Answers { answers: known, more: false, incomplete: true });
    world.advance(Duration::from_secs(1));
    let (poll, call) = world.call();
    assert_eq!(call, Call::Reconcile { queries: Vec::new(), after: Some(id("m")) });
    world.reply(poll, answers(&[]));
    let (again, call) = world.call();
    assert_eq!(call, Call::Reconcile { queries: Vec::new(), after: None });
    assert!(!is_reconciled(&mut world));
    world.reply(again, answers(&[("early", TaskState::Running), ("m", TaskState::Running)]));
    assert!(!is_reconciled(&mut world));
    world.reply(stored, answers(&[("stored", TaskState::Gone)]));
    assert!(is_reconciled(&mut world));
    assert!(!is_reconciled(&mut world));
}
