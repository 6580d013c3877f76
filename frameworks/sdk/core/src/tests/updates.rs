//! Tests that each update is delivered once and in order, and is acknowledged after it was handled.

use super::*;
use proto_types::status::MASTER_SEQUENCES;

#[test]
fn updates_are_acknowledged_once_they_are_handled() {
    let mut world = World::subscribed();
    world.launched("t");
    world.event(Event::Updates(vec![status("t", TaskState::Starting, 1), status("t", TaskState::Running, 2)]));
    world.no_call();
    world.handle(Input::Handled);
    assert_eq!(world.acknowledged(), [("t".to_owned(), 2)], "one acknowledgement up to the last");
}

#[test]
fn a_repeated_update_is_acknowledged_but_not_delivered() {
    let mut world = World::subscribed();
    world.launched("t");
    world.update("t", TaskState::Running, 1);
    world.acknowledged();
    world.delivered.clear();
    world.update("t", TaskState::Running, 1);
    assert!(world.delivered.is_empty());
    assert_eq!(world.acknowledged(), [("t".to_owned(), 1)]);
}

#[test]
fn an_update_that_is_repeated_before_it_was_handled_is_dropped() {
    let mut world = World::subscribed();
    world.launched("t");
    world.event(Event::Updates(vec![status("t", TaskState::Running, 1)]));
    world.event(Event::Updates(vec![status("t", TaskState::Running, 1)]));
    assert_eq!(world.states().len(), 1);
    world.no_call();
}

#[test]
fn updates_of_the_master_have_their_own_sequence_numbers() {
    let mut world = World::subscribed();
    world.launched("t");
    world.update("t", TaskState::Running, 2);
    world.update("t", TaskState::Unreachable, MASTER_SEQUENCES + 5);
    world.update("t", TaskState::Running, 3);
    let states: Vec<_> = world.states().into_iter().map(|(_, state)| state).collect();
    assert_eq!(states, [TaskState::Running, TaskState::Unreachable, TaskState::Running]);
    world.calls.clear();
}

#[test]
fn terminal_states_are_final() {
    let mut world = World::subscribed();
    world.launched("t");
    world.update("t", TaskState::Finished, 2);
    world.acknowledged();
    world.delivered.clear();
    world.update("t", TaskState::Running, 3);
    assert!(world.delivered.is_empty());
    assert_eq!(world.acknowledged(), [("t".to_owned(), 3)]);
}

#[test]
fn explicit_acknowledgements_wait_for_the_scheduler() {
    let mut world = World::with(|config| config.explicit_acknowledgements = true);
    world.accept_subscription();
    world.delivered.clear();
    world.launched("t");
    world.update("t", TaskState::Running, 1);
    world.no_call();
    world.user(UserCall::Acknowledge { task: id("t"), sequence: 1 });
    assert_eq!(world.acknowledged(), [("t".to_owned(), 1)]);
}

#[test]
fn a_terminal_update_after_a_reconciliation_still_needs_an_explicit_acknowledgement() {
    let mut world = World::with(|config| config.explicit_acknowledgements = true);
    world.accept_subscription();
    world.delivered.clear();
    world.launched("t");
    world.user(UserCall::Reconcile(vec![Query { task: id("t"), agent: None }]));
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Finished)]));
    world.delivered.clear();
    world.update("t", TaskState::Finished, 3);
    world.no_call();
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Finished)]);
    world.user(UserCall::Acknowledge { task: id("t"), sequence: 3 });
    assert_eq!(world.acknowledged(), [("t".to_owned(), 3)]);
}

#[test]
fn acknowledgements_gather_after_the_first() {
    let mut world = World::subscribed();
    for task in ["a", "b", "c"] {
        world.launched(task);
    }
    world.update("a", TaskState::Running, 1);
    assert_eq!(world.acknowledged(), [("a".to_owned(), 1)]);
    world.update("b", TaskState::Running, 1);
    world.update("c", TaskState::Running, 1);
    world.no_call();
    world.advance(Duration::from_millis(10));
    assert_eq!(world.acknowledged(), [("b".to_owned(), 1), ("c".to_owned(), 1)]);
    world.advance(Duration::from_secs(1));
    world.no_call();
}

#[test]
fn lost_acknowledgements_are_made_again() {
    let mut world = World::subscribed();
    world.launched("t");
    world.update("t", TaskState::Running, 1);
    let (call, _) = world.call();
    world.handle(Input::CallEnded { call, end: CallEnd::Lost(String::new()) });
    world.no_call();
    world.advance(Duration::from_secs(1));
    assert_eq!(world.acknowledged(), [("t".to_owned(), 1)]);
}

#[test]
fn a_recovering_answer_is_retried_and_not_delivered() {
    let mut world = World::subscribed();
    world.launched("t");
    world.user(UserCall::Reconcile(vec![Query { task: id("t"), agent: None }]));
    let (call, _) = world.call();
    let recovering = Answer::Recovering { task: id("t"), retry_after: Duration::from_secs(5) };
    world.reply(call, Reply::Answers { answers: vec![recovering], more: false, incomplete: false });
    assert!(world.delivered.is_empty());
    world.advance(Duration::from_secs(4));
    world.no_call();
    world.advance(Duration::from_secs(1));
    let (call, asked) = world.call();
    assert_eq!(queried(&asked), ["t"]);
    world.reply(call, answers(&[("t", TaskState::Unknown)]));
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Unknown)]);
}

#[test]
fn a_repeated_question_still_names_the_agent() {
    let mut world = World::subscribed();
    world.user(UserCall::Reconcile(vec![Query { task: id("old"), agent: Some(agent()) }]));
    let (call, first) = world.call();
    let recovering = Answer::Recovering { task: id("old"), retry_after: Duration::from_secs(5) };
    world.reply(call, Reply::Answers { answers: vec![recovering], more: false, incomplete: false });
    world.advance(Duration::from_secs(5));
    assert_eq!(world.call().1, first);
}

#[test]
fn a_task_that_is_unreachable_is_asked_about_again() {
    let mut world = World::subscribed();
    world.launched("t");
    world.user(UserCall::Reconcile(vec![Query { task: id("t"), agent: None }]));
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Unreachable)]));
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Unreachable)]);
    world.delivered.clear();
    world.advance(Duration::from_secs(30));
    let (call, asked) = world.call();
    assert_eq!(queried(&asked), ["t"]);
    world.reply(call, answers(&[("t", TaskState::Unreachable)]));
    assert!(world.delivered.is_empty(), "it is no news");
    world.advance(Duration::from_secs(30));
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Gone)]));
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Gone)]);
}

#[test]
fn an_answer_older_than_an_update_is_not_delivered() {
    let mut world = World::subscribed();
    world.launched("t");
    world.update("t", TaskState::Starting, 1);
    world.acknowledged();
    world.user(UserCall::Reconcile(vec![Query { task: id("t"), agent: None }]));
    let (call, _) = world.call();
    world.update("t", TaskState::Running, 2);
    world.acknowledged();
    world.delivered.clear();
    world.reply(call, answers(&[("t", TaskState::Starting)]));
    assert!(world.delivered.is_empty());
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Running)]));
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Running)], "it was asked for, so it is told");
}

#[test]
fn an_unchanged_state_is_not_delivered_unless_requested() {
    let mut world = World::subscribed();
    world.launched("t");
    world.update("t", TaskState::Running, 1);
    world.acknowledged();
    world.break_stream();
    world.reconnect();
    world.accept_subscription();
    world.delivered.clear();
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Running)]));
    assert!(world.delivered.is_empty());
}

#[test]
fn an_unanswered_query_is_retried() {
    let mut world = World::subscribed();
    world.launched("t");
    world.user(UserCall::Reconcile(vec![Query { task: id("t"), agent: None }]));
    let (call, _) = world.call();
    world.reply(call, Reply::Answers { answers: Vec::new(), more: false, incomplete: false });
    world.advance(Duration::from_secs(1));
    assert_eq!(queried(&world.call().1), ["t"]);
}

#[test]
fn all_tasks_are_reconciled_page_by_page() {
    let mut world = World::subscribed();
    world.user(UserCall::Reconcile(Vec::new()));
    let page_after = |after| Call::Reconcile { queries: Vec::new(), after };
    let (call, asked) = world.call();
    assert_eq!(asked, page_after(None));
    let Reply::Answers { answers: first, .. } = answers(&[("a", TaskState::Running), ("b", TaskState::Running)]) else {
        unreachable!("answers are answers");
    };
    world.reply(call, Reply::Answers { answers: first, more: true, incomplete: false });
    let (call, asked) = world.call();
    assert_eq!(asked, page_after(Some(id("b"))));
    world.reply(call, answers(&[("c", TaskState::Running)]));
    world.no_call();
    assert_eq!(world.states().len(), 3);
}

#[test]
fn many_finished_tasks_are_forgotten() {
    let mut world = World::subscribed();
    for number in 0..25_000 {
        world.event(Event::Updates(vec![status(&format!("t{number}"), TaskState::Finished, 1)]));
        world.delivered.clear();
    }
    assert_eq!(world.session.task_counts(), (20_000, 0));
}

#[test]
fn a_last_update_is_not_acknowledged_while_the_answer_before_it_is_being_handled() {
    let mut world = World::subscribed();
    world.launched("t");
    world.user(UserCall::Reconcile(vec![Query { task: id("t"), agent: None }]));
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Finished)]));
    world.event(Event::Updates(vec![status("t", TaskState::Finished, 3); 2]));
    world.no_call();
    world.handle(Input::Handled);
    assert_eq!(world.acknowledged(), [("t".to_owned(), 3)]);
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Finished)]);
}

#[test]
fn a_long_wait_for_a_state_is_reported_every_ten_minutes() {
    for (agent, reason) in [(None, "name the task's agent"), (Some(agent()), "has not reached the leader")] {
        let mut world = World::subscribed();
        world.user(UserCall::Reconcile(vec![Query { task: id("old"), agent }]));
        let retry_after = Duration::from_secs(5);
        let mut times = Vec::new();
        for seconds in (0..700).step_by(5) {
            let (call, _) = world.call();
            let answers = vec![Answer::Recovering { task: id("old"), retry_after }];
            world.reply(call, Reply::Answers { answers, more: false, incomplete: false });
            times.extend(world.warnings.drain(..).filter(|warning| warning.contains(reason)).map(|_| seconds));
            world.event(Event::Updates(Vec::new()));
            world.advance(retry_after);
        }
        assert_eq!(times, [60, 660]);
    }
}
