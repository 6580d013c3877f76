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

/// Between hard kills of a task whose end is not seen: one that came while its engine or launcher was away is lost.
const SIGKILL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) launch: Arc<TaskLaunch>,
    pub(crate) group: Option<u64>,
    pub(crate) phase: Phase,
    pub(crate) kill: Option<Kill>,
    /// When it has run long enough.
    pub(crate) deadline: Option<Monotonic>,
    pub(crate) control: crate::control::Controlled,
    pub(crate) progress: String,
    /// The message of its reports while it runs.
    pub(crate) warning: String,
    /// Why the kernel last killed one of its processes for lack of memory.
    pub(crate) oom_cause: Option<String>,
    pub(crate) image: Option<Box<ResolvedImage>>,
    pub(crate) updates: VecDeque<NumberedStatus>,
    pub(crate) number: u64,
    /// For its terminal update, if it requested that.
    pub(crate) usage: Option<Usage>,
    /// The data of its terminal update.
    pub(crate) termination_report: Vec<u8>,
}

#[derive(Debug)]
pub(crate) enum Phase {
    /// The operator's prolog runs.
    Prolog,
    /// Its sandbox is being filled.
    Preparing,
    /// Its first process is being started.
    Starting,
    /// An earlier start of this executor had it; what became of it is being found out.
    Adopting,
    Running {
        container: ContainerStatus,
        health: Option<Health>,
    },
    /// The operator's epilog runs. This update follows it.
    Epilog(Box<TaskStatus>),
    /// It is over; its last update may still have to be acknowledged.
    Ended,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Kill {
    pub(crate) why: KillReason,
    pub(crate) stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Load balancers take the task out of use; until then it serves on. What it gets after that is said already.
    Draining { until: Monotonic, grace: Duration },
    /// It is asked to end, and has time until then.
    Asked { until: Monotonic },
    /// It is ended hard, and again then if it has not ended.
    Hard { again: Monotonic },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KillReason {
    Asked,
    /// Another task of its group ended otherwise than well.
    Group,
    TooLong,
    /// The agent has been away for longer than the task allows.
    NoAgent,
    /// Its health check failed too often; with the last answer.
    Unhealthy(String),
}

/// Whether a task belongs to a batch job. The owner of an app chooses its labels, and could name the job of another user.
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
            control: crate::control::Controlled::default(),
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

    /// Whether it is over, or only waits for its epilog.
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

    /// Whether others may be using it, as far as is known.
    pub(crate) fn may_serve(&self) -> bool {
        match &self.phase {
            Phase::Adopting => true,
            Phase::Running { health, .. } => health.as_ref().and_then(Health::healthy) != Some(false),
            Phase::Prolog | Phase::Preparing | Phase::Starting | Phase::Epilog(_) | Phase::Ended => false,
        }
    }
}

impl Stage {
    /// When the next one begins.
    fn until(self) -> Monotonic {
        match self {
            Self::Draining { until, .. } | Self::Asked { until } | Self::Hard { again: until } => until,
        }
    }

    /// What it is at this time.
    pub(crate) fn at(self, now: Monotonic) -> Self {
        match self {
            Self::Draining { until, grace } if until <= now => Self::Asked { until: now + grace }.at(now),
            Self::Asked { until } | Self::Hard { again: until } if until <= now => {
                Self::Hard { again: now + SIGKILL_INTERVAL }
            }
            Self::Draining { .. } | Self::Asked { .. } | Self::Hard { .. } => self,
        }
    }

    /// What another kill makes of it: only less time.
    pub(crate) fn shortened(self, policy: KillPolicy, now: Monotonic) -> Self {
        let sooner = |until: Monotonic, time: Option<Duration>| time.map_or(until, |time| until.min(now + time));
        match self {
            Self::Draining { until, grace } => Self::Draining {
                until: sooner(until, policy.drain),
                grace: policy.grace.map_or(grace, |given| given.min(grace)),
            },
            Self::Asked { until } => Self::Asked { until: sooner(until, policy.grace) },
            Self::Hard { .. } => self,
        }
    }

    /// Whether the signal for it is the hard one; none: there is no signal yet.
    pub(crate) const fn signal(self) -> Option<bool> {
        match self {
            Self::Draining { .. } => None,
            Self::Asked { .. } => Some(false),
            Self::Hard { .. } => Some(true),
        }
    }
}
