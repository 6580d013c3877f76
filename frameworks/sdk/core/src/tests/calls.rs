//! Tests launches, kills and other calls.

use super::*;
use crate::{Question, Ticket};
use proto_types::control::{PreemptionSignal, TaskControl};

fn rejected(world: &mut World) -> Vec<(String, RejectionKind)> {
    world
        .delivered
        .drain(..)
        .map(|event| match event {
            SchedulerEvent::Rejected { task, rejection } => (task.to_string(), rejection.kind),
            other => panic!("{other:?}"),
        })
        .collect()
}

fn request(call: &Call) -> String {
    let Call::Accept(accept) = call else { panic!("{call:?}") };
    accept.request.to_string()
}

#[test]
fn launches_of_one_handler_share_an_accept() {
    let mut world = World::subscribed();
    world.event(Event::Offers(vec![offer("o1"), offer("o2"), offer("o3")], Vec::new()));
    world.handle(Input::User(accept("o1", &["a"])));
    world.handle(Input::User(UserCall::Decline {
        offers: vec![OfferId::new("o3").unwrap()],
        filters: Filters::default(),
    }));
    world.handle(Input::User(accept("o2", &["b"])));
    world.no_call();
    world.handle(Input::Handled);
    let (_, call) = world.call();
    let Call::Accept(accept) = call else { panic!("{call:?}") };
    assert_eq!(accept.acceptances.len(), 2);
    assert!(matches!(world.call().1, Call::Decline { .. }));
    world.no_call();
}

#[test]
fn only_rejections_are_delivered() {
    let mut world = World::subscribed();
    world.event(Event::Offers(vec![offer("o")], Vec::new()));
    world.delivered.clear();
    world.user(accept("o", &["a", "b"]));
    let (call, _) = world.call();
    world.reply(call, verdicts(&[("a", None), ("b", Some(RejectionKind::Conflict))]));
    assert_eq!(rejected(&mut world), [("b".to_owned(), RejectionKind::Conflict)]);
}

#[test]
fn an_update_may_come_before_the_verdict() {
    let mut world = World::subscribed();
    let (call, _) = world.launch("t");
    world.update("t", TaskState::Running, 1);
    assert_eq!(world.states(), [("t".to_owned(), TaskState::Running)]);
    world.acknowledged();
    world.reply(call, verdicts(&[("t", None)]));
    assert!(world.delivered.is_empty());
}

#[test]
fn a_lost_accept_is_retried_with_the_same_request_id() {
    let mut world = World::subscribed();
    let (call, first) = world.launch("t");
    world.handle(Input::CallEnded { call, end: CallEnd::Lost(String::new()) });
    world.advance(Duration::from_secs(1));
    let (_, second) = world.call();
    assert_eq!(request(&first), request(&second));
}

#[test]
fn nothing_is_due_while_calls_wait_for_a_stream() {
    let mut world = World::subscribed();
    let (call, _) = world.launch("t");
    world.handle(Input::CallEnded { call, end: CallEnd::Lost(String::new()) });
    world.break_stream();
    world.reconnect();
    world.advance(Duration::from_secs(5));
}

#[test]
fn unanswered_launches_are_reconciled_after_a_failover() {
    let mut world = World::subscribed();
    world.launch("launched");
    world.launch("lost");
    world.break_stream();
    world.reconnect();
    world.epoch = 2;
    world.accept_subscription();
    world.delivered.clear();
    let (call, asked) = world.call();
    assert_eq!(queried(&asked), ["launched", "lost"]);
    assert!(world.delivered.is_empty());
    world.reply(call, answers(&[("launched", TaskState::Starting), ("lost", TaskState::Unknown)]));
    let delivered: Vec<_> = world.delivered.drain(..).collect();
    assert!(matches!(&delivered[0], SchedulerEvent::Update(status) if status.state == TaskState::Starting));
    assert!(matches!(&delivered[1], SchedulerEvent::Rejected { task, .. } if task.as_str() == "lost"));
}

#[test]
fn a_launch_with_an_unknown_outcome_is_reconciled() {
    let mut world = World::subscribed();
    let (call, _) = world.launch("t");
    world.reply(call, verdicts(&[("t", Some(RejectionKind::OutcomeUnknown))]));
    assert!(world.delivered.is_empty());
    let (call, asked) = world.call();
    assert_eq!(queried(&asked), ["t"]);
    let recovering = Answer::Recovering { task: id("t"), retry_after: Duration::from_secs(5) };
    world.reply(call, Reply::Answers { answers: vec![recovering], more: false, incomplete: false });
    world.advance(Duration::from_secs(5));
    let (call, _) = world.call();
    world.reply(call, answers(&[("t", TaskState::Gone)]));
    assert_eq!(rejected(&mut world), [("t".to_owned(), RejectionKind::OfferGone)]);
}

#[test]
fn a_launch_without_a_verdict_is_reconciled() {
    let mut world = World::subscribed();
    let (call, _) = world.launch("t");
    world.reply(call, Reply::Verdicts(Vec::new()));
    assert_eq!(queried(&world.call().1), ["t"]);
}

#[test]
fn unsent_launches_are_rejected_by_a_new_session() {
    let mut world = World::subscribed();
    world.offer("o");
    world.break_stream();
    world.user(accept("o", &["t"]));
    world.reconnect();
    world.delivered.clear();
    world.accept_subscription();
    world.delivered.pop_front();
    assert_eq!(rejected(&mut world), [("t".to_owned(), RejectionKind::OfferGone)]);
    world.no_call();
}

#[test]
fn an_offer_is_used_once() {
    let mut world = World::subscribed();
    world.launched("a");
    world.user(accept("offer-a", &["b"]));
    assert_eq!(rejected(&mut world), [("b".to_owned(), RejectionKind::OfferGone)]);
    world.event(Event::Offers(vec![offer("o")], Vec::new()));
    world.event(Event::Rescinded(vec![OfferId::new("o").unwrap()]));
    world.delivered.clear();
    world.user(accept("o", &["c"]));
    assert_eq!(rejected(&mut world), [("c".to_owned(), RejectionKind::OfferGone)]);
}

#[test]
fn a_task_id_is_used_once() {
    let mut world = World::subscribed();
    world.launched("a");
    world.event(Event::Offers(vec![offer("o")], Vec::new()));
    world.delivered.clear();
    world.user(accept("o", &["a", "b", "b"]));
    let invalid = RejectionKind::Invalid;
    assert_eq!(rejected(&mut world), [("a".to_owned(), invalid), ("b".to_owned(), invalid)]);
    let (_, call) = world.call();
    let Call::Accept(accept) = call else { panic!("{call:?}") };
    assert_eq!(accept.acceptances[0].launches[0].tasks.len(), 1, "the first b");
}

/// Rejects the tasks whose ids begin with `bad`.
fn finds_bad_tasks(launch: &Launch) -> Vec<(usize, Rejection)> {
    let rejection =
        || Rejection { kind: RejectionKind::Invalid, field: String::new(), message: String::new(), free: None };
    let tasks = launch.tasks.iter().enumerate();
    tasks.filter(|(_, task)| task.id.as_str().starts_with("bad")).map(|(index, _)| (index, rejection())).collect()
}

fn world_with_check() -> World {
    let mut world = World::with(|config| config.check = finds_bad_tasks);
    world.accept_subscription();
    world.event(Event::Offers(vec![offer("o1"), offer("o2")], Vec::new()));
    world.delivered.clear();
    world
}

#[test]
fn an_invalid_task_does_not_stop_the_others() {
    let mut world = world_with_check();
    world.handle(Input::User(accept("o1", &["a", "bad", "b"])));
    world.user(accept("o2", &["bad-too"]));
    let invalid = RejectionKind::Invalid;
    assert_eq!(rejected(&mut world), [("bad".to_owned(), invalid), ("bad-too".to_owned(), invalid)]);
    let (_, call) = world.call();
    let Call::Accept(accept) = call else { panic!("{call:?}") };
    let at_once = Filters { refuse: Duration::ZERO };
    assert!(accept.acceptances.iter().all(|acceptance| acceptance.filters == at_once), "what is left is wanted");
    assert_eq!(accept.acceptances[0].launches[0].tasks.len(), 2);
    assert!(accept.acceptances[1].launches.is_empty());
}

#[test]
fn repeated_invalid_launches_get_a_filter() {
    let mut world = world_with_check();
    let filters: Vec<_> = (0..20)
        .map(|number| {
            let id = format!("offer-{number}");
            world.offer(&id);
            world.user(accept(&id, &["bad"]));
            world.delivered.clear();
            let (call, body) = world.call();
            world.reply(call, Reply::Verdicts(Vec::new()));
            let Call::Accept(accept) = body else { panic!("{body:?}") };
            accept.acceptances[0].filters.refuse
        })
        .collect();
    assert_eq!((filters[0], filters[15]), (Duration::ZERO, Duration::ZERO));
    assert_eq!(filters[16], Filters::default().refuse);
}

#[test]
fn repeated_invalid_gangs_get_a_filter() {
    let mut world = world_with_check();
    let filters: Vec<_> = (0..17)
        .map(|number| {
            let id = format!("offer-{number}");
            world.offer(&id);
            world.user(UserCall::Accept { acceptances: vec![acceptance(&id, &["bad"])], all_or_nothing: true });
            world.delivered.clear();
            let (call, body) = world.call();
            world.reply(call, Reply::Declined(1));
            let Call::Decline { filters, .. } = body else { panic!("{body:?}") };
            filters.refuse
        })
        .collect();
    assert_eq!((filters[15], filters[16]), (Duration::ZERO, Filters::default().refuse));
}

/// Masters of earlier versions refuse a whole call because of one task that they do not understand.
#[test]
fn an_accept_is_sent_again_without_the_part_that_the_master_refused() {
    for (field, wrong, acceptances) in [
        ("accepts[0].operations[0].launch.tasks[1].command.directories[0].path", &["b"][..], 2),
        ("accepts[0].offer_ids[0]", &["a", "b"], 1),
    ] {
        let mut world = world_with_check();
        world.handle(Input::User(accept("o1", &["a", "b"])));
        world.user(accept("o2", &["c"]));
        let (call, first) = world.call();
        let refusal = Refusal::Invalid { field: field.to_owned(), message: "must be relative".to_owned() };
        world.handle(Input::CallEnded { call, end: CallEnd::Refused(refusal) });
        let rejected: Vec<_> = rejected(&mut world).into_iter().map(|(task, _)| task).collect();
        assert_eq!(rejected, wrong);
        let (_, second) = world.call();
        assert_ne!(request(&first), request(&second));
        let Call::Accept(accept) = second else { panic!("{second:?}") };
        assert_eq!(accept.acceptances.len(), acceptances);
        assert!(accept.acceptances.iter().all(|acceptance| acceptance.launches[0].tasks.len() == 1));
    }
}

#[test]
fn a_refused_accept_rejects_all_its_tasks() {
    let mut world = world_with_check();
    world.user(accept("o1", &["a", "b"]));
    let (call, _) = world.call();
    let refusal = Refusal::Invalid { field: "accepts".to_owned(), message: "too many".to_owned() };
    world.handle(Input::CallEnded { call, end: CallEnd::Refused(refusal) });
    assert_eq!(rejected(&mut world).len(), 2);
    assert!(matches!(world.call().1, Call::Decline { filters: Filters { refuse: Duration::ZERO }, .. }));
    world.no_call();
}

#[test]
fn the_session_rejects_tasks_above_its_limit() {
    let mut world = World::with(|config| config.tasks_max = 1);
    world.accept_subscription();
    world.delivered.clear();
    world.launched("a");
    world.event(Event::Offers(vec![offer("o")], Vec::new()));
    world.delivered.clear();
    world.user(accept("o", &["b"]));
    assert_eq!(rejected(&mut world), [("b".to_owned(), RejectionKind::Conflict)]);
}

#[test]
fn the_session_rejects_a_whole_gang_for_one_invalid_part() {
    for (offer, task) in [("gone", "b"), ("o2", "bad")] {
        let mut world = world_with_check();
        let acceptances = vec![acceptance("o1", &["a"]), acceptance(offer, &[task])];
        world.user(UserCall::Accept { acceptances, all_or_nothing: true });
        assert_eq!(rejected(&mut world).len(), 2);
        let Call::Decline { offers, .. } = world.call().1 else { panic!("the offers are given back") };
        assert_eq!(offers[0].as_str(), "o1");
        world.no_call();
    }
}

#[test]
fn a_kill_waits_for_the_launch() {
    let mut world = World::subscribed();
    let (call, _) = world.launch("t");
    world.user(UserCall::Kill { tasks: vec![id("t")], policy: KillPolicy::default() });
    world.no_call();
    world.reply(call, verdicts(&[("t", None)]));
    let (_, kill) = world.call();
    assert_eq!(kill, Call::Kill { tasks: vec![id("t")], policy: KillPolicy::default() });
}

/// Preempts these tasks from a single handler.
fn preempt(world: &mut World, tasks: &[&str]) {
    for task in tasks {
        let control = TaskControl {
            task: id(task),
            number: 1,
            time_limit_seconds: None,
            is_suspended: false,
            preemption: Some(PreemptionSignal { signal: PreemptionSignal::TERM, grace_seconds: 5 }),
            drops_successors: false,
        };
        let question = Question::ControlTask { agent: agent(), control };
        world.handle(Input::User(UserCall::Ask { ticket: Ticket(0), question }));
        world.handle(Input::User(UserCall::Kill { tasks: vec![id(task)], policy: KillPolicy::default() }));
    }
    world.handle(Input::Handled);
}

#[test]
fn each_kill_waits_for_the_control_before_it() {
    let mut world = World::subscribed();
    preempt(&mut world, &["a", "b"]);
    for task in ["a", "b"] {
        let (control, call) = world.call();
        assert!(matches!(call, Call::ControlTask { .. }), "{call:?}");
        world.no_call();
        world.reply(control, Reply::Sent(true));
        let (kill, call) = world.call();
        assert_eq!(call, Call::Kill { tasks: vec![id(task)], policy: KillPolicy::default() });
        world.no_call();
        world.reply(kill, Reply::Done);
    }
}

#[test]
fn a_kill_does_not_wait_for_a_control_of_an_earlier_session() {
    let mut world = World::subscribed();
    preempt(&mut world, &["t"]);
    world.break_stream();
    world.reconnect();
    world.accept_subscription();
    assert!(world.calls.iter().any(|(_, _, call)| matches!(call, Call::Kill { .. })), "{:?}", world.calls);
}

#[test]
fn the_offers_of_a_refused_gang_are_given_back() {
    let mut world = World::subscribed();
    world.offer("o1");
    world.offer("o2");
    let acceptances = vec![acceptance("o1", &["a"]), acceptance("o2", &["b"])];
    world.user(UserCall::Accept { acceptances, all_or_nothing: true });
    let (call, _) = world.call();
    let aborted = Some(RejectionKind::GangAborted);
    let conflict = Some(RejectionKind::Conflict);
    world.reply(call, verdicts(&[("a", aborted), ("b", conflict)]));
    let (_, decline) = world.call();
    let filters = Filters { refuse: Duration::ZERO };
    assert_eq!(
        decline,
        Call::Decline { offers: vec![OfferId::new("o1").unwrap(), OfferId::new("o2").unwrap()], filters }
    );
}

#[test]
fn a_kill_is_made_again_in_a_new_session() {
    let mut world = World::subscribed();
    world.launched("t");
    for policy in [KillPolicy::UNDRAINED, KillPolicy::default()] {
        world.user(UserCall::Kill { tasks: vec![id("t")], policy });
        let (call, _) = world.call();
        world.reply(call, Reply::Answers { answers: Vec::new(), more: false, incomplete: false });
    }
    world.break_stream();
    world.reconnect();
    world.epoch = 2;
    world.accept_subscription();
    let kill = Call::Kill { tasks: vec![id("t")], policy: KillPolicy::UNDRAINED };
    assert!(world.calls.iter().any(|(_, _, call)| *call == kill), "{:?}", world.calls);
}

#[test]
fn a_kill_of_an_earlier_schedulers_task_waits_for_its_agent() {
    let mut world = World::subscribed();
    world.user(UserCall::Kill { tasks: vec![id("old")], policy: KillPolicy::default() });
    let (call, _) = world.call();
    let retry_after = Duration::from_secs(5);
    world.reply(
        call,
        Reply::Answers {
            answers: vec![Answer::Recovering { task: id("old"), retry_after }],
            more: false,
            incomplete: false,
        },
    );
    world.advance(retry_after);
    let (call, asked) = world.call();
    assert!(matches!(asked, Call::Reconcile { .. }), "{asked:?}");
    world.reply(call, answers(&[("old", TaskState::Running)]));
    let (_, kill) = world.call();
    assert_eq!(kill, Call::Kill { tasks: vec![id("old")], policy: KillPolicy::default() });
}

#[test]
fn killing_an_unknown_task_delivers_an_update() {
    let mut world = World::subscribed();
    world.user(UserCall::Kill { tasks: vec![id("stranger")], policy: KillPolicy::default() });
    let (call, _) = world.call();
    world.reply(call, answers(&[("stranger", TaskState::Unknown)]));
    assert_eq!(world.states(), [("stranger".to_owned(), TaskState::Unknown)]);
}

#[test]
fn changing_roles_keeps_the_suppression_of_the_remaining_ones() {
    let mut world = World::subscribed();
    let dev = Role::new("dev").unwrap();
    world.user(UserCall::Suppress(Vec::new()));
    let (call, _) = world.call();
    world.reply(call, Reply::Done);
    world.user(UserCall::SetRoles(vec![Role::any(), dev.clone()]));
    let (call, body) = world.call();
    let Call::UpdateFramework { framework, wants } = body else { panic!("{body:?}") };
    assert_eq!((framework.roles, wants.suppressed), (vec![Role::any(), dev.clone()], vec![Role::any()]));
    world.reply(call, Reply::Done);
    world.user(UserCall::SetRoles(vec![dev.clone()]));
    let (call, _) = world.call();
    world.reply(call, Reply::Done);
    world.break_stream();
    world.reconnect();
    let subscribe = world.subscribe.as_ref().unwrap();
    assert_eq!((&subscribe.framework.roles, &subscribe.wants.suppressed), (&vec![dev], &Vec::new()));
}

#[test]
fn suppress_waits_for_earlier_launches_and_survives_a_reconnection() {
    let mut world = World::subscribed();
    world.offer("o");
    world.handle(Input::User(accept("o", &["t"])));
    world.user(UserCall::Suppress(Vec::new()));
    let (call, _) = world.call();
    world.no_call();
    world.reply(call, verdicts(&[("t", None)]));
    let (call, body) = world.call();
    assert_eq!(body, Call::Suppress(Vec::new()), "after the launch was answered");
    world.reply(call, Reply::Done);
    world.break_stream();
    world.reconnect();
    assert_eq!(world.subscribe.as_ref().unwrap().wants.suppressed, [Role::any()]);
}

#[test]
fn a_long_list_of_kills_is_split() {
    let mut world = World::subscribed();
    let tasks = (0..4001).map(|number| TaskId::new(format!("t{number}")).unwrap()).collect();
    world.user(UserCall::Kill { tasks, policy: KillPolicy::default() });
    let sizes =
        world.calls.iter().map(|(_, _, call)| if let Call::Kill { tasks, .. } = call { tasks.len() } else { 0 });
    assert_eq!(sizes.collect::<Vec<_>>(), [2000, 2000, 1]);
}
