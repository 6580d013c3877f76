//! An element: one run of a job, from pending to its end.

use crate::{Control, EarlierSettings, Grown};
use batch_api::{
    End, Ending, Outcome, ResourceUsage, Spec,
    slurm::{Capacity, StepRecord},
};
use serde::{Deserialize, Serialize};

/// One run of a job. An element only exists once it has started or ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Element {
    pub attempt: u32,
    pub failures: u32,
    #[serde(flatten)]
    pub phase: Phase,
    /// The placement of each task of the last attempt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ranks: Vec<Rank>,
    /// When the last attempt was launched, in milliseconds since 1970.
    pub begun_ms: u64,
    /// Since when all tasks of the last attempt have been running, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running_ms: Option<u64>,
    /// When somebody first asked for the last attempt's end, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<End>,
    /// Whether the element has ended while it waited for an attempt. `ranks`, `begun_ms` and the usage then belong to
    /// an earlier attempt than `end`. They stay, so that its output can be found. The next attempt resets this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended_while_waiting: bool,
    /// How the previous attempt failed, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_failure: Option<End>,
    /// How many attempts never reached an agent.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unstarted: u32,
    /// The stored key of the last attempt. Processes need the key that is derived from it to start steps on the
    /// attempt's agents. It is empty if no task starts others.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub key: String,
    /// The usage of the last attempt. None until the attempt has ended, and on agents without cgroups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consumed: Option<ResourceUsage>,
    /// Whether the last attempt waits, or waited, on its agent for the resources of another element.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_successor: bool,
    /// The steps of the last attempt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepRecord>,
    /// Whether the last attempt has ended, and its sandbox has yet to be read for further steps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_steps: bool,
    /// The larger request of an element that has run out of memory or time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grown: Option<Grown>,
    /// The changes that were made while the last attempt ran, such as a suspension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control: Option<Box<Control>>,
    /// The settings that the last attempt kept when the rest of its array was changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<Box<EarlierSettings>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "phase")]
pub enum Phase {
    /// The element waits for its next attempt.
    Waiting {
        /// The earliest start, in milliseconds since 1970.
        not_before_ms: u64,
    },
    Active {
        /// Why the attempt is being stopped, if it is.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ending: Option<Ending>,
    },
    /// The element has ended, and only a requeue starts it again.
    Over,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rank {
    pub agent: String,
    pub host: String,
    /// The hostname at the launch, if it has changed since. The names of output files contain this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launch_host: Option<String>,
    /// The number of the job's tasks that this task stands for. It is more than one if this task starts the others.
    #[serde(default = "default_slots", skip_serializing_if = "is_one")]
    pub slots: u32,
    /// The port on which the task accepts steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// Its whole cpus. 0 in records of earlier releases.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub cpus: u32,
    /// Its memory in MiB. 0 in records of earlier releases.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub mem: u32,
    /// Its GPUs. 0 in records of earlier releases.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub gpus: u32,
    /// The correction for the times that the agent reports. None if the task's start gave no sign of a wrong clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_offset_ms: Option<i64>,
}

impl Rank {
    /// The number of the job's pieces that were placed on this agent.
    pub(crate) fn pieces(&self, spec: &Spec) -> u32 {
        if spec.gpu_spread().is_some() { self.gpus } else { self.slots }
    }

    #[must_use]
    pub fn capacity(&self) -> Capacity {
        Capacity { tasks: self.slots, cpus: self.cpus.max(self.slots), gpus: self.gpus }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}

const fn default_slots() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
const fn is_one(slots: &u32) -> bool {
    *slots == 1
}

impl Element {
    /// An element that has no attempt yet. `now_ms` is in milliseconds since 1970.
    pub(crate) const fn new(now_ms: u64) -> Self {
        Self {
            attempt: 0,
            failures: 0,
            phase: Phase::Waiting { not_before_ms: now_ms },
            ranks: Vec::new(),
            begun_ms: now_ms,
            running_ms: None,
            ending_ms: None,
            end: None,
            ended_while_waiting: false,
            previous_failure: None,
            unstarted: 0,
            key: String::new(),
            consumed: None,
            is_successor: false,
            steps: Vec::new(),
            awaits_steps: false,
            grown: None,
            control: None,
            earlier: None,
        }
    }

    /// The element at the start of the attempt with this number. Skipped numbers do not count as restarts.
    pub(crate) fn next_attempt(&self, attempt: u32, now_ms: u64) -> Self {
        Self {
            attempt,
            failures: self.failures,
            grown: self.grown,
            previous_failure: self.end.clone().filter(|_| self.failures > 0),
            unstarted: self.unstarted + attempt.saturating_sub(self.attempt + 1),
            ..Self::new(now_ms)
        }
    }

    /// Records that the attempt is to be stopped. The time of the first such request is kept.
    pub(crate) fn asked_to_end(self, ending: Ending, now_ms: u64) -> Self {
        Self { phase: Phase::Active { ending: Some(ending) }, ending_ms: self.ending_ms.or(Some(now_ms)), ..self }
    }

    /// Why the running attempt is being stopped, if it is.
    pub(crate) const fn ending(&self) -> Option<Ending> {
        if let Phase::Active { ending } = self.phase { ending } else { None }
    }

    /// The name of the element's state: `PENDING`, `STARTING`, `RUNNING`, `SUSPENDED`, `COMPLETING` or its outcome.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self.phase {
            Phase::Waiting { .. } => "PENDING",
            Phase::Active { ending: Some(_) } => "COMPLETING",
            Phase::Active { .. } if self.is_suspended() => "SUSPENDED",
            Phase::Active { .. } if self.running_ms.is_some() => "RUNNING",
            Phase::Active { .. } => "STARTING",
            Phase::Over => self.outcome().map_or("COMPLETED", Outcome::name),
        }
    }

    /// How often the element ran before its last attempt.
    #[must_use]
    pub const fn restarts(&self) -> u32 {
        self.attempt.saturating_sub(self.unstarted + 1)
    }

    /// The element's outcome, once it has ended.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        let end = self.end.as_ref().filter(|_| self.phase == Phase::Over);
        end.map(|end| end.outcome)
    }

    /// The start of the attempt that runs, or that `end` belongs to. None: it has not started, and so has no run time.
    #[must_use]
    pub fn start_ms(&self) -> Option<u64> {
        let has_started = !self.ranks.is_empty() && !self.waits_on_agent() && !self.ended_while_waiting;
        has_started.then_some(self.begun_ms)
    }

    /// Whether the element was launched as a successor, and is not known to have started.
    pub(crate) const fn waits_on_agent(&self) -> bool {
        self.is_active() && self.is_successor && self.running_ms.is_none()
    }

    /// Whether the element was launched as a successor, but has never started.
    pub(crate) const fn has_only_waited(&self) -> bool {
        match self.phase {
            Phase::Active { .. } => self.waits_on_agent() && self.restarts() == 0,
            Phase::Waiting { .. } => self.is_successor && self.attempt == self.unstarted,
            Phase::Over => false,
        }
    }

    #[must_use]
    pub const fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Active { .. })
    }
}
