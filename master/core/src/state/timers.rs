//! The core's timers, ordered by deadline.

use proto_types::{AgentId, FrameworkId, Role, time::Monotonic};
use std::{cmp::Reverse, collections::BTreeMap};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Timer {
    Filter(AgentId, FrameworkId, Role),
    /// An agent is asked whether it is there, or found missing.
    Ping(AgentId),
    /// An agent without a link is found missing.
    Missing(AgentId),
    /// An agent has been unreachable for so long that it is given up.
    GoneTimeout(AgentId),
    /// What is left on an agent that drains is killed hard.
    DrainDeadline(AgentId),
    /// A framework without a scheduler is removed.
    Failover(FrameworkId),
    /// What is left of a framework's failover timeout is stored.
    FailoverCheckpoint(FrameworkId),
    /// A scheduler is told that the connection is alive.
    Heartbeat(FrameworkId),
    /// A scheduler that let offers expire may be offered something again.
    ExpiryBackoff(FrameworkId),
}

/// Names a timer that was set, so that it can be cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimerKey(Monotonic, u64);

impl TimerKey {
    pub(crate) fn due(self) -> Monotonic {
        self.0
    }
}

#[derive(Debug, Default)]
pub(crate) struct Timers {
    /// Latest first, because most new timers are the latest, and the tree searches each node from its start.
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
