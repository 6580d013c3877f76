//! Converts the changes of running tasks.

use crate::{
    convert::{
        Invalid,
        field_path::{FieldPath, optional},
        text::id,
    },
    v1,
};
use proto_types::control::{PreemptionSignal, TaskControl};

pub(crate) fn task_control(wire: v1::TaskControl, at: &FieldPath<'_>) -> Result<TaskControl, Invalid> {
    Ok(TaskControl {
        task: id(&wire.task_id, &at.field("task_id"))?,
        number: wire.number,
        time_limit_seconds: wire.time_limit_seconds.map(u64::from),
        is_suspended: wire.suspended,
        drops_successors: wire.drop_successors,
        preemption: optional(wire.preemption, &at.field("preemption"), preemption)?,
    })
}

fn preemption(wire: v1::PreemptionSignal, at: &FieldPath<'_>) -> Result<PreemptionSignal, Invalid> {
    if !(1..=64).contains(&wire.signal) {
        return Err(at.field("signal").invalid(format_args!("{} is not a signal; signals are 1 to 64", wire.signal)));
    }
    Ok(PreemptionSignal { signal: wire.signal, grace_seconds: wire.grace_seconds.into() })
}

impl From<TaskControl> for v1::TaskControl {
    fn from(control: TaskControl) -> Self {
        let seconds = |seconds: u64| u32::try_from(seconds).unwrap_or(u32::MAX);
        Self {
            task_id: control.task.to_string(),
            number: control.number,
            time_limit_seconds: control.time_limit_seconds.map(seconds),
            suspended: control.is_suspended,
            drop_successors: control.drops_successors,
            preemption: control
                .preemption
                .map(|how| v1::PreemptionSignal { signal: how.signal, grace_seconds: seconds(how.grace_seconds) }),
        }
    }
}
