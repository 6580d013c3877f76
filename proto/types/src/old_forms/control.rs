//! The text form of a `TaskControl` message. Executors also use this form to store such a message in a file.
//!
//! An example is `control 7.1.0 2 limit=60 suspended`. Here, `7.1.0` is the task's id, and `2` is the message's number.

use crate::{
    TaskId,
    control::{PreemptionSignal, TaskControl},
};

/// Formats a `TaskControl` as the text message that executors of release 0.3 understand.
#[must_use]
pub fn control_text(control: &TaskControl) -> String {
    let mut words = vec![format!("control {} {}", control.task, control.number)];
    words.extend(control.time_limit_seconds.map(|seconds| format!("limit={seconds}")));
    words.extend(control.preemption.map(|how| format!("preempt={},{}", how.signal, how.grace_seconds)));
    words.extend(control.is_suspended.then(|| "suspended".to_owned()));
    words.join(" ")
}

/// Parses a text message for the built-in executor. Returns `None` if the text does not describe a `TaskControl`.
#[must_use]
pub fn parse_control(data: &[u8]) -> Option<TaskControl> {
    // Cap the times, because longer ones could overflow a clock.
    let seconds = |text: &str| text.parse::<u64>().ok().map(|seconds| seconds.min(u32::MAX.into()));
    let mut words = str::from_utf8(data).ok()?.strip_prefix("control ")?.split(' ');
    let task = TaskId::new(words.next()?).ok()?;
    let number = words.next()?.parse().ok()?;
    let mut control = TaskControl {
        task,
        number,
        time_limit_seconds: None,
        is_suspended: false,
        preemption: None,
        drops_successors: false,
    };
    for word in words {
        match word.split_once('=').unwrap_or((word, "")) {
            ("limit", value) => control.time_limit_seconds = Some(seconds(value)?),
            ("suspended", _) => control.is_suspended = true,
            ("preempt", value) => {
                let (signal, grace) = value.split_once(',')?;
                control.preemption =
                    Some(PreemptionSignal { signal: signal.parse().ok()?, grace_seconds: seconds(grace)? });
            }
            // A later release may add words, so unknown ones are ignored.
            _ => {}
        }
    }
    Some(control)
}
