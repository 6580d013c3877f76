//! Tests of time limits, suspension and preemption through a framework's control messages.

use super::{World, id, running_for, task};
use crate::{ControlAction, Effect, Exit, Input};
use proto_types::{
    TaskInfo, TaskState,
    control::{PreemptionSignal, TaskControl},
    executor_messages::ToExecutor,
    old_forms::{control_text, parse_control},
};
use std::time::Duration;

fn limited() -> TaskInfo {
    TaskInfo { max_completion_time: Some(Duration::from_secs(10)), ..task("a") }
}

impl World {
    /// Sends a message, and returns the resulting actions on the task's processes.
    fn tell(&mut self, text: &str) -> Vec<ControlAction> {
        self.give(Input::FromAgent(ToExecutor::Message(text.into())));
        self.actions()
    }

    fn actions(&self) -> Vec<ControlAction> {
        let action = |effect: &Effect| match effect {
            Effect::Control(_, action) if !matches!(action, ControlAction::Store(_)) => Some(action.clone()),
            _ => None,
        };
        self.effects.iter().filter_map(action).collect()
    }

    #[track_caller]
    fn assert_terminated_in(&mut self, seconds: u64) {
        self.advance(seconds - 1);
        assert_eq!(self.signals(), []);
        self.advance(1);
        assert_eq!(self.signals(), [("a".to_owned(), false)]);
    }
}

#[test]
fn the_latest_limit_counts_from_the_start() {
    let mut world = World::new();
    world.run(limited());
    world.advance(5);
    for text in ["control a 2 limit=30 unknown=1", "control a 1 limit=6", "control a 3 limit=x", "control b 9"] {
        world.tell(text);
    }
    world.assert_terminated_in(25);
}

#[test]
fn an_adopted_task_keeps_its_longer_limit() {
    let mut world = World::new();
    world.launch(&[limited()], false, true);
    world.tell("control a 1 limit=30");
    world.give(Input::Adopted { task: id("a"), adoption: running_for(20) });
    assert_eq!(world.signals(), []);
    world.assert_terminated_in(10);
}

#[test]
fn a_suspended_task_continues_when_it_is_resumed_or_killed() {
    let mut world = World::new();
    world.run(limited());
    assert_eq!(world.tell("control a 1 suspended"), [ControlAction::Suspend]);
    world.advance(100);
    assert_eq!(world.tell("control a 2 limit=110"), [ControlAction::Resume]);
    world.tell("control a 3 suspended");
    world.kill("a");
    assert_eq!(world.actions(), [ControlAction::Resume]);
    assert_eq!(world.tell("control a 3 suspended"), []);
}

#[test]
fn a_preempted_task_gets_its_signal_once_and_never_counts_as_finished() {
    let mut world = World::new();
    world.run(task("a"));
    assert_eq!(world.tell("control a 1 preempt=10,60"), [ControlAction::Signal(10)]);
    assert_eq!(world.tell("control a 1 preempt=10,60"), []);
    world.assert_terminated_in(60);
    world.exited("a", Exit::Code(0));
    assert_eq!(world.last("a").state, TaskState::Killed);
}

#[test]
fn control_texts_round_trip_and_truncated_ones_do_not_panic() {
    let mut seed = 1_u64;
    for _ in 0..200 {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let number = (seed >> 32) as u32;
        let has = |bit: u32| seed >> (60 + bit) & 1 == 1;
        let control = TaskControl {
            task: id("12_3.1.0"),
            number,
            time_limit_seconds: has(0).then_some(number.into()),
            is_suspended: has(1),
            drops_successors: false,
            preemption: has(2).then_some(PreemptionSignal { signal: 10, grace_seconds: u64::from(number / 7) }),
        };
        let text = control_text(&control).into_bytes();
        assert_eq!(parse_control(&text), Some(control.clone()));
        assert!((0..text.len()).all(|end| parse_control(&text[..end]).as_ref() != Some(&control)));
    }
}

#[test]
fn typed_controls_and_texts_share_their_numbers() {
    let mut world = World::new();
    world.run(limited());
    world.give(Input::FromAgent(ToExecutor::ControlTask(parse_control(b"control a 2 limit=30").unwrap())));
    world.tell("control a 1 limit=6");
    world.assert_terminated_in(30);
}
