//! Changes of an attempt after its launch: suspensions, preemptions and kills.

use crate::{Element, Phase};
use batch_api::{Ending, JobId, Spec};
use serde::{Deserialize, Serialize};

/// The changes of a running attempt. The core sends them to the attempt's executors.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Control {
    /// The number of changes so far.
    pub number: u32,
    /// When the current suspension began, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended_since_ms: Option<u64>,
    /// The total length of earlier suspensions.
    pub suspended_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preempted: Option<Preempted>,
    /// Whether the attempt was cancelled with SIGKILL.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skips_grace: bool,
}

/// The preemption of an attempt for another job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preempted {
    pub by: JobId,
    /// When the attempt was chosen as a victim, in milliseconds since 1970.
    pub at_ms: u64,
    pub signal: i32,
    pub grace_seconds: u64,
    /// Whether the element is requeued or ends.
    pub ending: Ending,
}

impl Element {
    #[must_use]
    pub fn is_suspended(&self) -> bool {
        self.phase == Phase::Active { ending: None }
            && self.control.as_ref().is_some_and(|control| control.suspended_since_ms.is_some())
    }

    /// How long the last attempt has been suspended in all, in milliseconds.
    #[must_use]
    pub fn suspended_ms(&self, now_ms: u64) -> u64 {
        let Some(control) = &self.control else { return 0 };
        let until_ms = self.end.as_ref().map_or(now_ms, |end| end.at_ms);
        control.suspended_ms + control.suspended_since_ms.map_or(0, |since| until_ms.saturating_sub(since))
    }

    /// The preemption that is stopping the attempt. A later cancellation overrules a preemption.
    pub(crate) fn preemption(&self) -> Option<&Preempted> {
        let preempted = self.control.as_ref()?.preempted.as_ref()?;
        (self.phase == Phase::Active { ending: Some(preempted.ending) }).then_some(preempted)
    }

    /// The seconds from the attempt's start until it is killed. None without a time limit, and during a suspension.
    pub(crate) fn allowed_seconds(&self, spec: &Spec) -> Option<u64> {
        let paused = self.control.as_ref().map_or(0, |control| control.suspended_ms.div_ceil(1000));
        self.time_limit_seconds(spec).filter(|_| !self.is_suspended()).map(|limit| limit.saturating_add(paused))
    }

    /// The latest end of the last attempt, in milliseconds since 1970.
    pub(crate) fn latest_end_ms(&self, spec: &Spec) -> Option<u64> {
        let after = |from: u64, seconds: u64| from.saturating_add(seconds.saturating_mul(1000));
        match self.preemption() {
            Some(preempted) => Some(after(preempted.at_ms, preempted.grace_seconds)),
            None => Some(after(self.running_ms.unwrap_or(self.begun_ms), self.allowed_seconds(spec)?)),
        }
    }
}
