//! Tests that the scheduler's calls reach the master in order, for every short sequence of calls.
//!
//! Each call contains its position in the sequence as a name, such as `call-2`. So the test also recognises the calls
//! that the session has merged.

use super::*;
use crate::{Question, Ticket};
use proto_types::{ReservationInfo, control::TaskControl, demand::Demand, scheduling::Subject};

/// Three calls are enough to find a wrong merge: the third call joins the first, and so overtakes the second.
const LENGTH: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Method {
    Accept,
    Decline,
    SetDemands,
    Kill,
    ControlTask,
    Message,
    Explain,
    Revive,
    Suppress,
    SetRoles,
    ShutdownExecutor,
    Reserve,
    Unreserve,
    DestroyVolume,
}

/// The calls within each list may overtake each other, as `docs/reference/frameworks/protocol.md` says.
const UNORDERED: [&[Method]; 5] = [
    &[Method::Accept, Method::Decline, Method::SetDemands],
    &[Method::Kill],
    &[Method::ControlTask],
    &[Method::Message],
    &[Method::Explain],
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scenario {
    /// One handler makes all calls, so the session can merge them.
    OneHandler,
    /// Each call has its own handler, so earlier calls are already in flight.
    SeparateHandlers,
    /// The network also loses the first attempt of each call.
    LostCalls,
}

impl Method {
    const ALL: [Self; 14] = [
        Self::Accept,
        Self::Decline,
        Self::SetDemands,
        Self::Kill,
        Self::ControlTask,
        Self::Message,
        Self::Explain,
        Self::Revive,
        Self::Suppress,
        Self::SetRoles,
        Self::ShutdownExecutor,
        Self::Reserve,
        Self::Unreserve,
        Self::DestroyVolume,
    ];

    fn may_overtake(self, other: Self) -> bool {
        UNORDERED.iter().any(|methods| methods.contains(&self) && methods.contains(&other))
    }

    fn is_retried(self) -> bool {
        !matches!(self, Self::ControlTask | Self::Message | Self::Explain | Self::ShutdownExecutor)
    }

    fn user_call(self, name: &str) -> UserCall {
        let ask = |question| UserCall::Ask { ticket: Ticket(0), question };
        let role = Role::new(name).unwrap();
        match self {
            Self::Accept => accept(name, &[name]),
            Self::Decline => UserCall::Decline { offers: vec![name.parse().unwrap()], filters: Filters::default() },
            Self::SetDemands => {
                // Let the demand replace a task. The session delays other changes of demands, so they have no fixed
                // order.
                let mut demand = Demand::new("work", &"cpus:1".parse().unwrap(), 1);
                demand.replaces = [id(name)].into();
                UserCall::SetDemands(vec![demand])
            }
            Self::Kill => UserCall::Kill { tasks: vec![id(name)], policy: KillPolicy::default() },
            Self::ControlTask => {
                let control = TaskControl {
                    task: id(name),
                    number: 1,
                    time_limit_seconds: None,
                    is_suspended: true,
                    preemption: None,
                    drops_successors: false,
                };
                ask(Question::ControlTask { agent: agent(), control })
            }
            Self::Message => {
                ask(Question::Message { agent: agent(), executor: name.parse().unwrap(), data: Vec::new() })
            }
            Self::Explain => ask(Question::Explain(Subject::Task(id(name)))),
            Self::Revive => UserCall::Revive(vec![role]),
            Self::Suppress => UserCall::Suppress(vec![role]),
            Self::SetRoles => UserCall::SetRoles(vec![role]),
            Self::ShutdownExecutor => {
                ask(Question::ShutdownExecutor { agent: agent(), executor: name.parse().unwrap() })
            }
            Self::Reserve => {
                let reservation = ReservationInfo {
                    id: name.parse().unwrap(),
                    role,
                    resources: Resources::default(),
                    volumes: Default::default(),
                };
                ask(Question::Reserve { agent: agent(), reservation: Box::new(reservation) })
            }
            Self::Unreserve => ask(Question::Unreserve { agent: agent(), reservation: name.parse().unwrap() }),
            Self::DestroyVolume => ask(Question::DestroyVolume { agent: agent(), volume: name.parse().unwrap() }),
        }
    }
}

fn name(position: usize) -> String {
    format!("call-{position}")
}

/// Returns the positions of the scheduler's calls that the session has merged into this call.
fn positions(call: &Call) -> Vec<usize> {
    let text = format!("{call:?}");
    (0..LENGTH).filter(|position| text.contains(&name(*position))).collect()
}

fn sequences() -> Vec<[Method; LENGTH]> {
    let mut sequences = Vec::new();
    for first in Method::ALL {
        for second in Method::ALL {
            for third in Method::ALL {
                sequences.push([first, second, third]);
            }
        }
    }
    sequences
}

/// Makes the calls. The master has not answered any of them yet.
fn make_calls(sequence: [Method; LENGTH], scenario: Scenario) -> World {
    let mut world = World::subscribed();
    for position in 0..LENGTH {
        world.offer(&name(position));
    }
    for (position, method) in sequence.into_iter().enumerate() {
        world.handle(Input::User(method.user_call(&name(position))));
        if scenario != Scenario::OneHandler {
            world.handle(Input::Handled);
        }
    }
    world.handle(Input::Handled);
    world
}

fn successful_reply(call: &Call) -> Reply {
    if !matches!(call, Call::Accept(_)) {
        return Reply::Done;
    }
    let verdict = |position| TaskVerdict { task: id(&name(position)), result: Ok(()) };
    Reply::Verdicts(positions(call).into_iter().map(verdict).collect())
}

/// Returns the positions of the calls in the order of their arrival. The newest call in flight always arrives first.
fn arrivals(mut world: World, scenario: Scenario) -> Vec<usize> {
    let mut arrived = Vec::new();
    let mut lost = Vec::new();
    while let Some((call, _, body)) = world.calls.pop_back() {
        let contained = positions(&body);
        if scenario == Scenario::LostCalls && contained.iter().any(|position| !lost.contains(position)) {
            lost.extend(contained);
            world.handle(Input::CallEnded { call, end: CallEnd::Lost(String::new()) });
            world.advance(Duration::from_secs(1));
        } else {
            arrived.extend(contained);
            world.reply(call, successful_reply(&body));
        }
    }
    arrived
}

#[test]
fn calls_arrive_once_and_in_order() {
    for sequence in sequences() {
        for scenario in [Scenario::OneHandler, Scenario::SeparateHandlers, Scenario::LostCalls] {
            let arrived = arrivals(make_calls(sequence, scenario), scenario);
            for (position, method) in sequence.into_iter().enumerate() {
                let expected = usize::from(scenario != Scenario::LostCalls || method.is_retried());
                let count = arrived.iter().filter(|arrival| **arrival == position).count();
                assert_eq!(count, expected, "{sequence:?} with {scenario:?} arrived as {arrived:?}");
            }
            for (index, &earlier) in arrived.iter().enumerate() {
                for &later in &arrived[index + 1..] {
                    let is_allowed = earlier < later || sequence[earlier].may_overtake(sequence[later]);
                    assert!(is_allowed, "{sequence:?} with {scenario:?} arrived as {arrived:?}");
                }
            }
        }
    }
}

#[test]
fn calls_that_need_no_order_wait_for_no_answer() {
    for sequence in sequences() {
        let unordered = sequence[1..].iter().take_while(|method| method.may_overtake(sequence[0])).count();
        for scenario in [Scenario::OneHandler, Scenario::SeparateHandlers] {
            let world = make_calls(sequence, scenario);
            let mut sent: Vec<usize> = world.calls.iter().flat_map(|(_, _, call)| positions(call)).collect();
            sent.sort_unstable();
            assert_eq!(sent, Vec::from_iter(0..=unordered), "{sequence:?} with {scenario:?}");
        }
    }
}
