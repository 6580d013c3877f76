//! An element: one run of a job, from pending to its end.

use crate::{Control, EarlierSettings, Grown};
use batch_api::{
    End, Ending, Outcome, ResourceUsage, Spec,
    slurm::{Capacity, StepRecord},
};
use serde::{Deserialize, Serialize};

/// One run of a job that was begun at least once, or is over.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Element {
    pub attempt: u32,
    pub failures: u32,
    #[serde(flatten)]
    pub phase: Phase,
    /// Where each task of the last attempt is or was.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ranks: Vec<Rank>,
    /// When the last attempt was begun, in milliseconds since 1970.
    pub begun_ms: u64,
    /// When all its tasks ran, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running_ms: Option<u64>,
    /// When somebody first asked for the last attempt's end, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<End>,
    /// How the attempt before this one failed; none: it did not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_failure: Option<End>,
    /// How many attempts never reached an agent.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unstarted: u32,
    /// The key that admits a process to the agents of the last attempt, or what that key is derived from. Empty if no
    /// task starts others.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub key: String,
    /// What the last attempt has used. None until it has ended, and on agents without cgroups.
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
    /// What it requests after it has run out of memory or time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grown: Option<Grown>,
    /// What was changed while the last attempt ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control: Option<Box<Control>>,
    /// What the last attempt has kept when the rest of its array was changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<Box<EarlierSettings>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "phase")]
pub enum Phase {
    /// It is to be tried again.
    Waiting {
        /// Not before this time, in milliseconds since 1970.
        not_before_ms: u64,
    },
    Active {
        /// Why it is being ended; none: it is not.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ending: Option<Ending>,
    },
    /// It is over for good.
    Over,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rank {
    pub agent: String,
    pub host: String,
    /// The hostname at the launch, if it has changed since. The names of output files contain this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launch_host: Option<String>,
    /// How many tasks of the job it stands for: more than one if the first starts the others.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub slots: u32,
    /// The port on which it accepts steps.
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
    /// What to add to its agent's times. None: the task's start gave no sign of a wrong clock.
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

const fn one() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
const fn is_one(slots: &u32) -> bool {
    *slots == 1
}

impl Element {
    /// An element without any attempt, at this time in milliseconds since 1970.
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

    /// What an attempt with this number inherits. Skipped numbers do not count as restarts.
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

    /// The same, after somebody has asked for the end of its attempt at this time.
    pub(crate) fn asked_to_end(self, ending: Ending, now_ms: u64) -> Self {
        Self { phase: Phase::Active { ending: Some(ending) }, ending_ms: self.ending_ms.or(Some(now_ms)), ..self }
    }

    /// Why its running attempt is being ended. None: nobody has asked for that.
    pub(crate) const fn ending(&self) -> Option<Ending> {
        if let Phase::Active { ending } = self.phase { ending } else { None }
    }

    /// `PENDING`, `STARTING`, `RUNNING`, `SUSPENDED`, `COMPLETING` or its outcome.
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

    /// How often it ran before its last attempt.
    #[must_use]
    pub const fn restarts(&self) -> u32 {
        self.attempt.saturating_sub(self.unstarted + 1)
    }

    /// With what it is over; none: it is not.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        let end = self.end.as_ref().filter(|_| self.phase == Phase::Over);
        end.map(|end| end.outcome)
    }

    /// Whether it is a successor that is not known to have started.
    pub(crate) const fn waits_on_agent(&self) -> bool {
        self.is_active() && self.is_successor && self.running_ms.is_none()
    }

    /// Whether it has only ever been a successor that waited.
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
