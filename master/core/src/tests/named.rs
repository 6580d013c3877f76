//! Frameworks with a lasting name: their schedulers, their stored state and their hand-over.

use super::{
    harness::{Scheduler, World, framework, principal},
    problems::Monitored,
    reserving::why,
};
use crate::{Body, Config, ConnectionId, Input, OperatorCall};
use proto_types::{
    registry::Fact,
    scheduling::{Call, CloseReason, Event, Refusal, Reply, Subject, Subscribe},
    stored_state::{Changes, Entries, SILENCE_TIMEOUT, VALUE_BYTES_MAX},
};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

pub(super) fn request(name: &str, scheduler: &str) -> Subscribe {
    Subscribe {
        framework: proto_types::FrameworkInfo { hostname: scheduler.to_owned(), ..framework(name, &["a"]) },
        incarnation: 1,
        scheduler: scheduler.parse().ok(),
        cluster: None,
        wants: Default::default(),
        resume: None,
        drain_policy: Default::default(),
        small_offers: false,
        skips_reservations: false,
        by_name: true,
        state_version: None,
    }
}

/// Returns the scheduler on this stream, or `None` if the master has not made it the active scheduler.
fn active(world: &World, connection: ConnectionId) -> Option<Scheduler> {
    world.events.get(&connection)?.iter().find_map(|(_, event)| match event {
        Event::Subscribed { framework, session, .. } => {
            Some(Scheduler { id: framework.clone(), session: session.clone(), connection })
        }
        _ => None,
    })
}

pub(super) fn start(world: &mut World, name: &str, scheduler: &str) -> Scheduler {
    let connection = world.request(request(name, scheduler));
    active(world, connection).expect("the scheduler is active")
}

fn standby(world: &mut World, scheduler: &str) -> ConnectionId {
    let connection = world.request(request("db", scheduler));
    assert!(matches!(world.events[&connection][..], [(0, Event::Standby { .. })]));
    connection
}

/// Subscribes an earlier scheduler again, with the version of the stored state that it knows. Returns the new stream.
fn come_back(world: &mut World, earlier: &Scheduler, scheduler: &str, version: u64) -> ConnectionId {
    let mut again = Subscribe { state_version: Some(version), ..request("db", scheduler) };
    again.framework.id = Some(earlier.id.clone());
    world.request(again)
}

fn closed(world: &World, connection: ConnectionId) -> Option<CloseReason> {
    match world.events[&connection].last() {
        Some((_, Event::Closed { reason, .. })) => Some(*reason),
        _ => None,
    }
}

pub(super) fn close(world: &mut World, connection: ConnectionId) {
    world.give(Input::SchedulerClosed { connection, too_slow: false });
}

fn write(world: &mut World, by: &Scheduler, version: u64, sizes: &[(&str, Option<usize>)]) -> Result<Reply, Refusal> {
    let values = sizes.iter().map(|(key, size)| ((*key).to_owned(), size.map(|size| vec![1; size].into())));
    world.call(by, Call::WriteState { version, changes: Changes(values.collect()) })
}

/// Returns the version and the keys of the stored state that the master has sent on this stream.
fn received(world: &World, connection: ConnectionId) -> (u64, Vec<String>) {
    let mut latest = 0;
    let mut received = Entries::default();
    for (_, event) in &world.events[&connection] {
        if let Event::StoredState { version, entries } = event {
            latest = *version;
            received.apply(entries.clone());
        }
    }
    (latest, received.values().keys().cloned().collect())
}

#[test]
fn each_owner_finds_its_own_framework_of_a_name() {
    let mut world = World::new();
    world.subscriber = principal("user:ann");
    let first = start(&mut world, "db", "s1");
    close(&mut world, first.connection);
    assert_eq!(start(&mut world, "db", "s2").id, first.id);
    assert_ne!(start(&mut world, "cache", "s3").id, first.id);
    assert_ne!(world.scheduler("db", &["a"]).id, first.id);
    world.subscriber = principal("user:bob");
    assert_ne!(start(&mut world, "db", "s4").id, first.id);
}

#[test]
fn the_latest_standby_takes_over_with_the_state_when_the_stream_ends() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    let earlier = standby(&mut world, "s2");
    let later = standby(&mut world, "s3");
    write(&mut world, &first, 1, &[("a", Some(300_000)), ("b", Some(300_000)), ("c", Some(1))]).unwrap();
    write(&mut world, &first, 2, &[("c", None)]).unwrap();
    let Ok(Reply::Explanation(explained)) = world.call(&first, Call::Explain(Subject::Framework)) else { panic!() };
    let line = "its active scheduler runs on s1, and it has 2 standbys on s2";
    assert!(explained.reasons.iter().any(|reason| reason.message.starts_with(line)), "{explained:?}");
    close(&mut world, first.connection);
    assert!(active(&world, later).is_some() && active(&world, earlier).is_none());
    assert_eq!(received(&world, later), (2, vec!["a".to_owned(), "b".to_owned()]));
    assert!(write(&mut world, &first, 3, &[("a", None)]).is_err());
    let fenced = come_back(&mut world, &first, "s1", 2);
    assert_eq!(closed(&world, fenced), Some(CloseReason::Superseded));
}

#[test]
fn a_silent_scheduler_is_only_replaced_if_a_standby_waits() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    world.advance(SILENCE_TIMEOUT * 2);
    world.call(&first, Call::KeepAlive).unwrap();
    let second = standby(&mut world, "s2");
    world.advance(SILENCE_TIMEOUT - SECOND);
    assert!(active(&world, second).is_none());
    world.advance(SECOND);
    assert!(active(&world, second).is_some());
    assert_eq!(closed(&world, first.connection), Some(CloseReason::Superseded));
    assert!(matches!(world.call(&first, Call::KeepAlive), Err(Refusal::Superseded { .. })));
}

#[test]
fn a_new_leader_waits_for_the_active_scheduler_but_not_for_ever() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    world.fail_over();
    standby(&mut world, "s2");
    let back = come_back(&mut world, &first, "s1", 0);
    let first = active(&world, back).unwrap();
    // The scheduler repeats its write, because the answer was lost with the old leader. The version must stay 1.
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    world.registry = world.master.snapshot();
    world.fail_over();
    let second = standby(&mut world, "s2");
    world.advance(SILENCE_TIMEOUT);
    assert_eq!(received(&world, second), (1, vec!["a".to_owned()]));
    world.fail_over();
    let fenced = come_back(&mut world, &first, "s1", 1);
    assert_eq!(closed(&world, fenced), Some(CloseReason::Superseded));
}

#[test]
fn a_late_first_subscription_does_not_let_a_replaced_scheduler_return() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    close(&mut world, first.connection);
    let second = start(&mut world, "db", "s2");
    write(&mut world, &second, 1, &[("a", Some(1))]).unwrap();
    close(&mut world, second.connection);
    // An old subscription of s1 arrives late, and makes s1 active again. But s1 no longer reads that stream, so it
    // misses the write of s2. The master must refuse s1 when it returns with its outdated state.
    let late = start(&mut world, "db", "s1");
    close(&mut world, late.connection);
    let back = come_back(&mut world, &first, "s1", 0);
    assert_eq!(closed(&world, back), Some(CloseReason::Superseded));
    world.fail_over();
    let back = come_back(&mut world, &first, "s1", 0);
    assert_eq!(closed(&world, back), Some(CloseReason::Superseded));
}

#[test]
fn a_scheduler_that_lacks_two_writes_is_fenced_after_a_snapshot() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    write(&mut world, &first, 2, &[("b", Some(1))]).unwrap();
    world.registry = world.master.snapshot();
    world.fail_over();
    let back = come_back(&mut world, &first, "s1", 0);
    assert_eq!(closed(&world, back), Some(CloseReason::Superseded));
}

#[test]
fn a_scheduler_that_is_ahead_of_a_restored_state_has_to_start_again() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    let backup = world.master.snapshot();
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    world.registry = backup;
    world.fail_over();
    let back = come_back(&mut world, &first, "s1", 1);
    assert_eq!(closed(&world, back), Some(CloseReason::Superseded));
}

#[test]
fn a_write_is_answered_after_it_is_stored_and_versions_have_no_gaps() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    let last = |is_selected: fn(&Body) -> bool| world.effects.iter().rfind(|effect| is_selected(&effect.body)).unwrap();
    let Body::Append(index, _) = last(|body| matches!(body, Body::Append(..))).body else { panic!() };
    assert_eq!(last(|body| matches!(body, Body::Reply(..))).after, Some(index));
    assert_eq!(why(write(&mut world, &first, 3, &[])), "version: is 3, but the next version is 2");
    let plain = world.scheduler("plain", &["a"]);
    assert!(why(write(&mut world, &plain, 1, &[])).contains("only a framework with a lasting name"));
}

#[test]
fn state_beyond_a_limit_is_refused_and_other_owners_keep_their_room() {
    let mut world = World::with(Config { store_budget: 6 << 20, ..Config::default() });
    let full = ["a", "b", "c", "d", "e", "f"].map(|key| (key, Some(VALUE_BYTES_MAX)));
    world.subscriber = principal("user:ann");
    let db = start(&mut world, "db", "s1");
    let refusal = "the stored state would grow from 0 to 3145926 bytes, but a framework may have 3145728";
    assert_eq!(why(write(&mut world, &db, 1, &full)), refusal);
    write(&mut world, &db, 1, &full[..5]).unwrap();
    world.fail_over();
    let cache = start(&mut world, "cache", "s2");
    assert!(why(write(&mut world, &cache, 1, &full[..5])).contains("of them by ann"));
    world.subscriber = principal("user:bob");
    let bobs = start(&mut world, "db", "s3");
    write(&mut world, &bobs, 1, &full[..2]).unwrap();
    world.operate(OperatorCall::TeardownFramework(db.id)).unwrap();
    write(&mut world, &cache, 1, &full[..5]).unwrap();
}

#[test]
fn a_state_near_its_limit_is_a_problem() {
    let mut monitored = Monitored::new();
    let db = start(&mut monitored.world, "db", "s1");
    write(&mut monitored.world, &db, 1, &["a", "b", "c", "d", "e"].map(|key| (key, Some(VALUE_BYTES_MAX)))).unwrap();
    assert_eq!(monitored.only().title, "The stored state of db is 83 % full");
    write(&mut monitored.world, &db, 2, &[("a", None)]).unwrap();
    assert_eq!(monitored.problems(), []);
}

#[test]
fn a_removed_framework_leaves_no_name_state_or_standby() {
    let mut world = World::new();
    let first = start(&mut world, "db", "s1");
    let second = standby(&mut world, "s2");
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    let other = start(&mut world, "other", "s4");
    world.call(&other, Call::Teardown).unwrap();
    assert!(!world.master.take_snapshot_request());
    world.call(&first, Call::Teardown).unwrap();
    assert_eq!(closed(&world, second), Some(CloseReason::Removed));
    assert!(world.master.take_snapshot_request());
    let is_new_kind = |fact: &Fact| matches!(fact, Fact::FrameworkNamed { .. } | Fact::StateWritten { .. });
    assert!(!world.master.snapshot().iter().any(|change| is_new_kind(&change.fact)));
    let next = start(&mut world, "db", "s3");
    assert_eq!((next.id == first.id, received(&world, next.connection)), (false, (0, Vec::new())));
}

#[test]
fn an_existing_framework_gets_a_name_and_keeps_it() {
    let mut world = World::new();
    let old = world.scheduler("db", &["a"]);
    let mut naming = request("db", "s1");
    naming.framework.id = Some(old.id.clone());
    let connection = world.request(naming.clone());
    let named = active(&world, connection).unwrap();
    assert_eq!((&named.id, closed(&world, old.connection)), (&old.id, Some(CloseReason::Superseded)));
    let by_id = world.request(Subscribe { by_name: false, incarnation: 9, ..naming });
    assert!(world.refused[&by_id].to_string().contains("subscribe by that name"));
    let renamed = Call::UpdateFramework { framework: Box::new(framework("other", &["a"])), wants: Default::default() };
    assert_eq!(why(world.call(&named, renamed)), "framework.name: the lasting name db cannot change");
}

#[test]
fn a_hand_over_ends_the_old_schedulers_and_lasts() {
    let mut world = World::new();
    world.subscriber = principal("user:ann");
    let first = start(&mut world, "db", "s1");
    let second = standby(&mut world, "s2");
    write(&mut world, &first, 1, &[("a", Some(1))]).unwrap();
    world.subscriber = principal("user:eve");
    start(&mut world, "db", "s3");
    let to = |user: &str| OperatorCall::HandOverFramework(first.id.clone(), principal(user));
    assert!(why(world.operate(to("user:eve"))).starts_with("eve already has a framework with the lasting name db"));
    world.operate(to("user:bob")).unwrap();
    assert_eq!([closed(&world, first.connection), closed(&world, second)], [Some(CloseReason::Superseded); 2]);
    world.fail_over();
    assert_eq!(world.master.frameworks.get(&first.id).unwrap().first_owner, None);
    world.subscriber = principal("user:ann");
    assert_ne!(start(&mut world, "db", "s4").id, first.id);
    world.subscriber = principal("user:bob");
    let heir = start(&mut world, "db", "s5");
    assert_eq!((&heir.id, received(&world, heir.connection)), (&first.id, (1, vec!["a".to_owned()])));
}

#[test]
fn an_owner_only_hands_over_to_a_user_who_has_accepted() {
    let mut world = World::new();
    world.subscriber = principal("user:ann");
    let first = start(&mut world, "db", "s1");
    let to = |user: &str| OperatorCall::HandOverOwnFramework(first.id.clone(), principal(user));
    assert_eq!(why(world.operate(to("user:bob"))), "bob has to agree first, with `proffer framework accept F1-1`");
    world.master.accept_framework(&first.id, &principal("user:bob")).unwrap();
    world.master.accept_framework(&first.id, &principal("user:eve")).unwrap();
    world.operate(to("user:bob")).unwrap();
    assert_eq!(world.master.frameworks.get(&first.id).unwrap().principal, principal("user:bob"));
    assert!(why(world.operate(to("user:eve"))).starts_with("eve has to agree first"));
}

#[test]
fn a_hand_over_does_not_end_a_framework_without_a_failover_timeout() {
    let mut world = World::new();
    let mut brief = request("db", "s1");
    brief.framework.failover_timeout = Duration::ZERO;
    let connection = world.request(brief);
    let id = active(&world, connection).unwrap().id;
    let refused = world.operate(OperatorCall::HandOverFramework(id, principal("user:bob")));
    assert!(why(refused).contains("has no failover timeout"));
    assert_eq!(closed(&world, connection), None);
}

#[test]
fn a_name_from_before_the_cluster_was_secured_gets_no_second_framework() {
    let mut world = World::new();
    start(&mut world, "db", "s1");
    world.subscriber = principal("user:ann");
    let refused = world.request(request("db", "s2"));
    assert!(world.refused[&refused].to_string().ends_with("`proffer framework hand-over F1-1 ann`"));
}
