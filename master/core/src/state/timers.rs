//! The core's timers, ordered by deadline.

use proto_types::{AgentId, FrameworkId, Role, time::Monotonic};
use std::{cmp::Reverse, collections::BTreeMap};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Timer {
    /// A framework's filter on an agent expires.
    Filter(AgentId, FrameworkId, Role),
    /// The master pings an agent, or marks it as unreachable if it has missed too many pings.
    Ping(AgentId),
    /// The master marks a disconnected agent as unreachable.
    Missing(AgentId),
    /// The master marks an unreachable agent as gone.
    GoneTimeout(AgentId),
    /// The master stops reporting a refused copy of an agent.
    ForgetCopy(AgentId),
    /// The master kills the remaining tasks of a draining agent without a grace period.
    DrainDeadline(AgentId),
    /// The master removes a framework whose scheduler has not returned.
    Failover(FrameworkId),
    /// The master stores how much of a framework's failover timeout remains.
    FailoverCheckpoint(FrameworkId),
    /// The master sends a heartbeat to a scheduler.
    Heartbeat(FrameworkId),
    /// A scheduler that let offers expire may get offers again.
    ExpiryBackoff(FrameworkId),
}

/// Identifies a timer, so that it can be cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimerKey(Monotonic, u64);

impl TimerKey {
    pub(crate) fn due(self) -> Monotonic {
        self.0
    }
}

#[derive(Debug, Default)]
pub(crate) struct Timers {
    /// The timers, with the latest deadline first.
    ///
    /// This order makes insertion fast. A new timer usually has the latest deadline, so it belongs at the front, and a
    /// `BTreeMap` searches each of its nodes from the front.
    due: BTreeMap<Reverse<TimerKey>, Timer>,
    set: u64,
}

impl Timers {
    pub(crate) fn set(&mut self, when: Monotonic, timer: Timer) -> TimerKey {
        self.set += 1;
        let key = TimerKey(when, self.set);
        self.due.insert(Reverse(key), timer);
        key
    }

    pub(crate) fn cancel(&mut self, key: Option<TimerKey>) {
        if let Some(key) = key {
            self.due.remove(&Reverse(key));
        }
    }

    pub(crate) fn pop(&mut self, now: Monotonic) -> Option<Timer> {
        let entry = self.due.last_entry().filter(|entry| entry.key().0.due() <= now)?;
        Some(entry.remove())
    }
}
