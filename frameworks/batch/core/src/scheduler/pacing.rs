//! Decides which inputs start a round over the room that is set aside.

use crate::Input;
use proto_types::{SchedulerEvent, time::Monotonic};
use std::time::Duration;

/// How often a round looks at the room that is set aside, without any other reason.
const HELD_OFFERS_INTERVAL: Duration = Duration::from_secs(1);

/// So many commands between two ticks may be served from room that is set aside.
const COMMANDS_PER_TICK: u32 = 5;

/// When room that is set aside is looked at again. Offers are at once; reports on tasks come by the thousand, and wait
/// for a tick.
#[derive(Debug, Default)]
pub(crate) struct OfferPacing {
    /// Commands since the last tick for which that was done.
    commands: u32,
    /// When it was done for a tick.
    pub(crate) ticked: Monotonic,
}

impl OfferPacing {
    pub(crate) fn is_due(&mut self, now: Monotonic, input: &Input) -> bool {
        match input {
            Input::Scheduler(event) => matches!(event, SchedulerEvent::Offers(_)),
            Input::Command { .. } => {
                self.commands += 1;
                self.commands <= COMMANDS_PER_TICK
            }
            Input::Tick if now >= self.ticked + HELD_OFFERS_INTERVAL => {
                *self = Self { commands: 0, ticked: now };
                true
            }
            Input::Secrets { .. }
            | Input::Users(_)
            | Input::OtherWork(_)
            | Input::OtherUsage(_)
            | Input::Tick
            | Input::AgentPartitions(_)
            | Input::Agents(_)
            | Input::Starts(_)
            | Input::RestoreCheck(_)
            | Input::StepFile(..)
            | Input::Archived(_)
            | Input::Mailed(_)
            | Input::Accounted(_) => false,
        }
    }
}
