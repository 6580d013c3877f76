//! A task as its executor knows it.

use crate::health::Health;
use proto_types::{
    KillPolicy, ResolvedImage, TaskInfo, TaskStatus,
    executor_messages::{NumberedStatus, TaskLaunch},
    metering::Usage,
    status::ContainerStatus,
    time::Monotonic,
};
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// How often SIGKILL is repeated until the task has ended. A signal is lost if the engine or the launcher is down.
const SIGKILL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) launch: Arc<TaskLaunch>,
    pub(crate) group: Option<u64>,
    pub(crate) phase: Phase,
    pub(crate) kill: Option<Kill>,
    /// When the task reaches its time limit.
    pub(crate) deadline: Option<Monotonic>,
    pub(crate) control: crate::control::ControlState,
    pub(crate) progress: String,
    /// The message for the task's RUNNING updates.
    pub(crate) warning: String,
    /// Why the kernel last killed one of its processes for lack of memory.
    pub(crate) oom_cause: Option<String>,
    pub(crate) image: Option<Box<ResolvedImage>>,
    pub(crate) updates: VecDeque<NumberedStatus>,
    pub(crate) number: u64,
    /// The measured usage for the terminal update, if the task has requested it.
    pub(crate) usage: Option<Usage>,
    /// The data of its terminal update.
    pub(crate) termination_report: Vec<u8>,
}

#[derive(Debug)]
pub(crate) enum Phase {
    /// The operator's prolog runs.
    Prolog,
    /// The task's sandbox is being filled.
    Preparing,
    /// The task's first process is being started.
    Starting,
    /// An earlier start of this executor had the task, and the shell is looking for it.
    Adopting,
    Running {
        container: ContainerStatus,
        health: Option<Health>,
    },
    /// The operator's epilog runs. The value is the terminal update, which is sent afterwards.
    Epilog(Box<TaskStatus>),
    /// The task has ended. Its last update may still be unacknowledged.
    Ended,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Kill {
    pub(crate) why: KillReason,
    pub(crate) stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The task keeps serving while load balancers take it out of use. Its grace period starts at `until`.
    Draining { until: Monotonic, grace: Duration },
    /// The task gets SIGTERM, and must exit by `until`.
    Terminating { until: Monotonic },
    /// The task gets SIGKILL. The signal is repeated at `again` if the task still runs.
    Hard { again: Monotonic },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KillReason {
    Requested,
    /// Another task of the group has ended in a state other than FINISHED.
    Group,
    TimeLimit,
    /// The agent has been away for longer than the task allows.
    NoAgent,
    /// The task's health check has failed too often. The value is the last error.
    Unhealthy(String),
}

/// Whether a task belongs to a batch job. A task of an app never does, because the app's owner chooses its labels, and
/// could name another user's job.
pub(crate) fn is_job(task: &TaskInfo) -> bool {
    task.job_id().is_some() && task.app_id().is_none()
}

impl Task {
    pub(crate) fn new(launch: Arc<TaskLaunch>, group: Option<u64>, phase: Phase) -> Self {
        Self {
            launch,
            group,
            phase,
            kill: None,
            deadline: None,
            control: crate::control::ControlState::default(),
            progress: String::new(),
            warning: String::new(),
            oom_cause: None,
            image: None,
            updates: VecDeque::new(),
            number: 0,
            usage: None,
            termination_report: Vec::new(),
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Ended)
    }

    /// Whether the task has ended, or only waits for its epilog.
    pub(crate) fn has_exited(&self) -> bool {
        matches!(self.phase, Phase::Epilog(_) | Phase::Ended)
    }

    pub(crate) fn next_deadline(&self) -> Option<Monotonic> {
        if self.has_exited() || matches!(self.phase, Phase::Prolog) {
            return None;
        }
        let stage = self.kill.as_ref().map(|kill| kill.stage.until());
        let probe = match &self.phase {
            Phase::Running { health: Some(health), .. } if self.kill.is_none() => health.next_probe(),
            _ => None,
        };
        let deadline = self.deadline.filter(|_| self.kill.is_none());
        [stage, probe, deadline].into_iter().flatten().min()
    }

    /// Whether the task may be serving clients, so that draining it makes sense.
    pub(crate) fn may_serve(&self) -> bool {
        match &self.phase {
            Phase::Adopting => true,
            Phase::Running { health, .. } => health.as_ref().and_then(Health::healthy) != Some(false),
            Phase::Prolog | Phase::Preparing | Phase::Starting | Phase::Epilog(_) | Phase::Ended => false,
        }
    }
}

impl Stage {
    /// When the next stage begins.
    fn until(self) -> Monotonic {
        match self {
            Self::Draining { until, .. } | Self::Terminating { until } | Self::Hard { again: until } => until,
        }
    }

    /// Returns the stage that the kill has reached at this time.
    pub(crate) fn at(self, now: Monotonic) -> Self {
        match self {
            Self::Draining { until, grace } if until <= now => Self::Terminating { until: now + grace }.at(now),
            Self::Terminating { until } | Self::Hard { again: until } if until <= now => {
                Self::Hard { again: now + SIGKILL_INTERVAL }
            }
            Self::Draining { .. } | Self::Terminating { .. } | Self::Hard { .. } => self,
        }
    }

    /// Applies the policy of a further kill, which can only shorten the remaining times.
    pub(crate) fn shortened(self, policy: KillPolicy, now: Monotonic) -> Self {
        let sooner = |until: Monotonic, time: Option<Duration>| time.map_or(until, |time| until.min(now + time));
        match self {
            Self::Draining { until, grace } => Self::Draining {
                until: sooner(until, policy.drain),
                grace: policy.grace.map_or(grace, |given| given.min(grace)),
            },
            Self::Terminating { until } => Self::Terminating { until: sooner(until, policy.grace) },
            Self::Hard { .. } => self,
        }
    }

    /// Whether this stage sends SIGKILL rather than SIGTERM, or `None` if it sends no signal.
    pub(crate) const fn signal(self) -> Option<bool> {
        match self {
            Self::Draining { .. } => None,
            Self::Terminating { .. } => Some(false),
            Self::Hard { .. } => Some(true),
        }
    }
}
