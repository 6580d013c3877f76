//! Mail stays in the store until it is delivered or given up.

use crate::{
    mail::{restart, sent, world},
    world::World,
};
use batch_api::JobId;
use batch_core::{Command, MailLoss, MailResult};
use durable_core::RESTORED_KEY;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const JOB: &str = r#"{"command": ["x"], "mem": 1, "mail": {"types": ["BEGIN", "END"]}}"#;
const HELD: &str = r#"{"command": ["x"], "held": true, "mail": {"types": ["END"]}}"#;
const HOUR_MS: u64 = 3_600_000;

/// The longest pause between two attempts.
const PAUSE_SECONDS: u64 = 300;

fn world_with_server_down() -> World {
    let mut world = world();
    world.mail.failure = Some(MailResult::Deferred);
    world
}

/// Causes so many mails of this owner, each about a job of its own.
fn cause_mail(world: &mut World, owner: &str, count: usize) {
    for _ in 0..count {
        let job = world.submit(owner, HELD);
        world.ask(Command::Cancel { job, elements: None }).unwrap();
    }
}

/// The sizes of the stored mails.
fn stored(world: &World) -> Vec<usize> {
    world.store.iter().filter(|(key, _)| key.starts_with("mail/")).map(|(_, object)| object.len()).collect()
}

#[test]
fn the_next_leader_sends_what_is_left_and_nothing_else() {
    let mut world = world();
    world.submit("ann", JOB);
    world.mail.failure = Some(MailResult::Deferred);
    world.finish_all();
    restart(&mut world);
    assert_eq!(sent(&mut world), ["1 Began"]);
    world.mail.failure = None;
    restart(&mut world);
    assert_eq!(sent(&mut world), ["1 Ended"]);
    restart(&mut world);
    world.pass(PAUSE_SECONDS);
    assert!(sent(&mut world).is_empty() && stored(&world).is_empty());
}

#[test]
fn deferred_mail_waits_for_growing_pauses_and_lets_new_mail_pass() {
    let mut world = world_with_server_down();
    cause_mail(&mut world, "ann", 1);
    world.pass(5 + 10 + 19);
    assert_eq!(world.mail.attempts, 3);
    world.mail.failure = None;
    cause_mail(&mut world, "ann", 1);
    world.pass(1);
    assert_eq!(sent(&mut world), ["2 Ended", "1 Ended"]);
}

#[test]
fn mail_that_is_refused_for_good_leaves_the_store() {
    let mut world = world();
    world.mail.failure = Some(MailResult::Failed);
    cause_mail(&mut world, "ann", 1);
    world.pass(PAUSE_SECONDS);
    assert_eq!(world.mail.attempts, 1);
    assert!(stored(&world).is_empty());
}

#[test]
fn the_attempts_end_after_a_day_also_across_leaders() {
    let mut world = world_with_server_down();
    cause_mail(&mut world, "ann", 1);
    world.now.wall.0 += 23 * HOUR_MS;
    restart(&mut world);
    assert_eq!(stored(&world).len(), 1);
    world.now.wall.0 += 2 * HOUR_MS;
    world.pass(5);
    assert!(stored(&world).is_empty());
    assert_eq!(world.mail.losses, [MailLoss::TooOld]);
}

#[test]
fn the_mail_in_an_old_backup_is_not_sent() {
    let mut world = world_with_server_down();
    cause_mail(&mut world, "ann", 2);
    world.mail.failure = None;
    world.now.wall.0 += 25 * HOUR_MS;
    world.store.insert(RESTORED_KEY.to_owned(), b"1".to_vec());
    restart(&mut world);
    assert!(sent(&mut world).is_empty() && stored(&world).is_empty());
    assert_eq!(world.mail.losses, [MailLoss::TooOld; 2]);
}

#[test]
fn a_leader_that_cannot_send_mail_stores_none() {
    let mut world = world_with_server_down();
    cause_mail(&mut world, "ann", 1);
    world.config.sends_mail = false;
    restart(&mut world);
    let job = world.submit("ann", JOB);
    assert!(stored(&world).is_empty());
    assert_eq!(world.mail.losses, [MailLoss::NotConfigured; 2]);
    let note = world.view().unused_options(&world.job(job).spec);
    assert!(note.is_some_and(|note| note.ends_with("--mail-type")));
}

#[test]
fn owners_take_turns() {
    let mut world = world_with_server_down();
    cause_mail(&mut world, "ann", 4);
    cause_mail(&mut world, "ben", 2);
    world.mail.failure = None;
    world.pass(5);
    assert_eq!(sent(&mut world), ["1 Ended", "5 Ended", "2 Ended", "6 Ended", "3 Ended", "4 Ended"]);
}

#[test]
fn stored_mail_is_bounded_and_only_owners_with_much_mail_lose_some() {
    const ROOM: usize = 30_000;
    let mut world = world_with_server_down();
    world.config.store_bytes = 8 * ROOM as u64;
    restart(&mut world);
    cause_mail(&mut world, "ann", 25);
    let one_share = stored(&world).iter().sum::<usize>();
    assert!((ROOM / 3 - 1000..=ROOM / 3).contains(&one_share), "{one_share}");
    cause_mail(&mut world, "ben", 25);
    cause_mail(&mut world, "cat", 25);
    restart(&mut world);
    cause_mail(&mut world, "dan", 5);
    let total = stored(&world).iter().sum::<usize>();
    assert!((ROOM - 1000..=ROOM).contains(&total), "{total}");
    assert_eq!(world.view().store_usage.total(), 0, "mail takes no room from jobs");

    world.mail.failure = None;
    world.pass(5);
    assert_eq!(world.mail.delivered.iter().filter(|message| message.owner == "dan").count(), 5);
    assert_eq!(world.mail.losses, vec![MailLoss::NoRoom; 80 - world.mail.delivered.len()]);
    let sent = sent(&mut world);
    assert!(sent.contains(&"1 Ended".to_owned()) && !sent.contains(&"25 Ended".to_owned()), "{sent:?}");
}

#[derive(Debug, Clone, Copy)]
enum Operation {
    Submit(&'static str),
    FinishAll,
    SetServerDown(bool),
    Pass(u64),
    /// The leader dies after so many further effects.
    CrashAfter(u32),
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        prop::sample::select(vec!["ann", "ben"]).prop_map(Operation::Submit),
        Just(Operation::FinishAll),
        any::<bool>().prop_map(Operation::SetServerDown),
        (1..8_u64).prop_map(Operation::Pass),
        (0..12_u32).prop_map(Operation::CrashAfter),
    ]
}

fn apply(world: &mut World, operation: Operation) {
    match operation {
        Operation::Submit(owner) => {
            world.submit(owner, JOB);
        }
        Operation::FinishAll => world.finish_all(),
        Operation::SetServerDown(is_down) => world.mail.failure = is_down.then_some(MailResult::Deferred),
        Operation::Pass(seconds) => world.pass(seconds),
        Operation::CrashAfter(effects) => world.crash_after = Some(effects),
    }
}

/// Lets all jobs end and all mail arrive.
fn come_to_rest(world: &mut World) {
    world.crash_after = None;
    world.mail.failure = None;
    for _ in 0..PAUSE_SECONDS {
        world.finish_all();
        world.pass(1);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::with_cases(200) })]

    #[test]
    fn every_mail_arrives_and_a_crash_repeats_at_most_one_with_the_same_id(
        operations in prop::collection::vec(operation(), 1..30),
    ) {
        let mut world = world();
        for operation in &operations {
            apply(&mut world, *operation);
        }
        come_to_rest(&mut world);

        let ids: Vec<String> = world.mail.delivered.iter().map(|message| message.id()).collect();
        let arrived = sent(&mut world);
        let jobs: Vec<JobId> = world.view().jobs.keys().copied().collect();
        let wanted: BTreeSet<String> =
            jobs.iter().flat_map(|job| [format!("{job} Began"), format!("{job} Ended")]).collect();
        let by_id: BTreeMap<&String, &String> = ids.iter().zip(&arrived).collect();
        let mut distinct: Vec<&String> = by_id.into_values().collect();
        distinct.sort();
        prop_assert_eq!(distinct, Vec::from_iter(&wanted));
        let crashes = operations.iter().filter(|operation| matches!(operation, Operation::CrashAfter(_))).count();
        prop_assert!(arrived.len() <= wanted.len() + crashes);
        prop_assert!(stored(&world).is_empty());
    }
}
