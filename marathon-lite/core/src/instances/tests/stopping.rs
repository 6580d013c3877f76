//! Instances that are to go.

use super::*;

#[test]
fn a_kill_is_stored_and_repeated_until_the_end_is_told() {
    let kill_policy = KillPolicy { drain: None, grace: Some(Duration::from_secs(20)) };
    let rules = Rules { kill_policy, ..Rules::default() };
    let kill = || (id(1), kill_policy);
    let mut table = running(&rules);
    let stopped = table.stop(&id(1), &rules, at(10));
    assert_eq!((stopped.write, &stopped.kills[..]), (Write::Put, &[kill()][..]));
    assert_eq!(table.counts(&web()), Counts { total: 1, running: 1, active: 1, stopping: 1, ..Counts::default() });
    assert_eq!(table.stop(&id(1), &rules, at(11)).kind, TransitionKind::Unchanged);
    assert!(table.kills_due(at(39)).is_empty());
    assert_eq!(table.kills_due(at(40)), [kill()]);
    assert_eq!(table.update(&status(1, TaskState::Killing), &rules, at(41)).kills, []);
    assert_eq!(table.kills_due(at(80)), [kill()]);
    table.audit().unwrap();
    let _ = table.update(&status(1, TaskState::Killed), &rules, at(90));
    assert!(table.kills_due(at(100_000)).is_empty());
}

#[test]
fn whoever_cannot_be_killed_is_forgotten_and_killed_on_return() {
    let rules = unreachable_rules(600, 900);
    let mut table = running(&rules);
    let _ = table.update(&status(1, TaskState::Unreachable), &rules, at(10));
    let stopped = table.stop(&id(1), &rules, at(11));
    assert_eq!((stopped.kind, stopped.write), (TransitionKind::Expunged, Write::Remove));
    assert!(table.is_empty() && table.kills_due(at(10_000)).is_empty());

    let mut table = running(&rules);
    let _ = table.stop(&id(1), &rules, at(5));
    let lost = table.update(&status(1, TaskState::Unreachable), &rules, at(10));
    assert_eq!((lost.kind, lost.write, lost.failure), (TransitionKind::Expunged, Write::Remove, None));
    table.audit().unwrap();
    assert_eq!(table.update(&status(1, TaskState::Running), &rules, at(20)).kills, [(id(1), KillPolicy::UNDRAINED)]);
}

#[test]
fn a_stop_before_the_launch_is_answered_holds_when_it_is() {
    let mut table = Instances::default();
    let rules = Rules::default();
    let _ = table.launched(instance(1), &rules, at(1));
    assert_eq!(table.stop(&id(1), &rules, at(2)).kills.len(), 1);
    // The kill may have come before the task did: it goes out again as soon as the task shows.
    assert_eq!(table.update(&status(1, TaskState::Running), &rules, at(3)).kills, [(id(1), KillPolicy::UNDRAINED)]);
    table.audit().unwrap();
}

#[test]
fn what_is_in_use_is_drained_until_all_load_balancers_have_taken_it_out() {
    let policy = |drain| KillPolicy { drain: Some(Duration::from_secs(drain)), grace: None };
    let rules = Rules { kill_policy: policy(60), ..Rules::default() };
    let mut table = running(&rules);
    let _ = table.launched(instance(2), &rules, at(1));
    assert_eq!(table.stop(&id(2), &rules, at(2)).kills, [(id(2), policy(0))], "it does not run yet");
    assert_eq!(table.taken_out(&id(1), "one", 1, at(3)), [], "nobody kills it");
    assert_eq!(table.stop(&id(1), &rules, at(10)).kills, [(id(1), policy(60))]);
    let _ = table.update(&status(1, TaskState::Killing), &rules, at(11));
    assert_eq!(table.taken_out(&id(1), "one", 2, at(12)), []);
    assert_eq!(table.taken_out(&id(1), "one", 2, at(13)), []);
    assert_eq!(table.taken_out(&id(1), "two", 2, at(14)), [(id(1), policy(0))]);
    assert_eq!(table.taken_out(&id(1), "two", 2, at(15)), [], "it is said already");
    table.audit().unwrap();
}

#[test]
fn who_is_killed_by_others_counts_no_more_and_may_be_taken_out() {
    let rules = Rules::default();
    let mut table = running(&rules);
    let _ = table.update(&status(1, TaskState::Killing), &rules, at(5));
    let counts = table.counts(&web());
    assert_eq!((counts.active, counts.wanted(), counts.serving), (1, 0, 0));
    assert_eq!(table.taken_out(&id(1), "", 1, at(6)), [(id(1), KillPolicy::UNDRAINED)]);
    assert_eq!(table.kills_due(at(16)), [(id(1), KillPolicy::UNDRAINED)]);
    let _ = table.update(&status(1, TaskState::Killed), &rules, at(17));
    assert!(table.kills_due(at(10_000)).is_empty());
}
