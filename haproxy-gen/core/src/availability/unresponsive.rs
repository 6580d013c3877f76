//! Finds servers that accept connections but answer no request. A probe cannot tell, but HAProxy's counters can.

use crate::apply::{Responses, Running, ServerKey};
use proto_types::time::Monotonic;
use std::{collections::BTreeMap, time::Duration};

/// One request may simply be too slow.
const FAILURES_MIN: u64 = 2;

/// Without further requests, a server counts as silent for this long. One request takes 30 s to time out.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

/// The requests that each server has failed since its last response.
#[derive(Debug, Clone, Default)]
pub(super) struct Unresponsive {
    /// The last seen worker, with its counters.
    counted: Option<(u32, BTreeMap<ServerKey, Responses>)>,
    /// The number of these requests, and the time of the last one.
    failures: BTreeMap<ServerKey, (u64, Monotonic)>,
}

impl Unresponsive {
    pub(super) fn update(&mut self, running: &Running, now: Monotonic) {
        self.failures.retain(|key, (_, last)| now.since(*last) < REMEMBERED_FOR && running.responses.contains_key(key));
        let Some((pid, counted)) = self.counted.replace((running.pid, running.responses.clone())) else { return };
        for (key, current) in &running.responses {
            // A new worker counts from zero.
            let before = counted.get(key).filter(|_| pid == running.pid).copied().unwrap_or_default();
            if current.received != before.received {
                self.failures.remove(key);
            } else if current.failed > before.failed {
                let (count, last) = self.failures.entry(key.clone()).or_default();
                *count = *count + current.failed - before.failed;
                *last = now;
            }
        }
    }

    pub(super) fn is_silent(&self, key: &ServerKey) -> bool {
        self.failures.get(key).is_some_and(|(count, _)| *count >= FAILURES_MIN)
    }
}
