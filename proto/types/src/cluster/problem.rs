//! Problems, which are states of the cluster that need an operator's attention now. The core logic of the servers
//! computes the problems. `proffer status`, the console and the alerts show them.

use crate::{subject::Subject, time::Wall};

/// The kind of a [`Problem`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ProblemKind {
    /// An agent does not answer.
    AgentUnreachable,
    /// An agent's disk is full.
    DiskFull,
    /// An agent's machine lacks something that tasks need, such as a cgroup controller.
    AgentSetup,
    /// An agent has a condition other than a full disk.
    AgentCondition,
    /// A drain takes longer than it should.
    DrainOverdue,
    /// The leader changes often.
    LeaderChanges,
    /// A machine's clock differs from the leader's.
    ClockDifference,
    /// A certificate expires soon.
    CertificateExpiring,
    /// A setting leaves the cluster open to unauthorized access.
    Security,
    /// The registry or the history cannot be written or reached.
    Storage,
    /// A backup was restored, and an operator has to look at the result.
    Restored,
    /// A server or a framework's scheduler is down or disconnected.
    ServerDown,
    /// Tasks take too long to start or to stop.
    TaskStuck,
    /// A connected scheduler does not acknowledge updates or answer offers.
    SchedulerStuck,
    /// The state of a job's tasks is unknown, or the queue does not move.
    JobStuck,
    /// The instances of an app keep failing.
    CrashLoop,
    /// A deployment makes no progress.
    DeploymentStuck,
    /// An app cannot start all its instances, or they are unhealthy.
    AppWaiting,
    /// A job can never start.
    JobCannotStart,
    /// HAProxy's configuration or the DNS records are wrong or outdated.
    Traffic,
    /// The server that provides the Docker API for the cluster cannot use an agent's Docker engine.
    DockerEngine,
    /// A container is waiting for free resources, or is running without a task.
    ContainerWaiting,
    /// A service, or a role with a guarantee, waits for resources that other frameworks hold.
    RoomHeld,
    /// Work has waited for a long time. Either newer work keeps overtaking it, or the resources that the master holds
    /// back for it stay idle.
    LongWait,
    /// A machine that ran several parts of the cluster no longer answers at all.
    MachineDown,
    /// Most requests for an app fail.
    RequestsFailing,
    /// A run-once app has used up its attempts.
    RunFailed,
    /// An app's current definition was not rolled out, and no deployment is rolling it out any more.
    ReleaseFailed,
    /// An app needs more instances for its load than its autoscaling maximum allows.
    AutoscaleLimit,
    /// A load balancer or DNS server cannot reach an app's instances, or cannot reach Marathon. The API shows this kind
    /// under the same name as [`Self::Traffic`].
    TrafficSymptom,
    /// A persistent volume needs an operator's decision.
    Volume,
}

/// How urgent a [`Problem`] is. The more urgent severity sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Work is failing now.
    Critical,
    /// Somebody should act soon.
    Warning,
}

/// Something that needs attention now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The kind of problem.
    pub kind: ProblemKind,
    /// How urgent the problem is.
    pub severity: Severity,
    /// When the problem began.
    pub since: Wall,
    /// The affected objects, the main object first. If the list includes an unreachable agent, that agent counts as the
    /// cause of the problem.
    pub subjects: Vec<Subject>,
    /// One short line without a full stop, such as `/shop/web keeps failing`. It contains the main object's name.
    pub title: String,
    /// An explanation of the problem in whole sentences, including the relevant numbers.
    pub reason: String,
    /// The command that fixes the problem. If no command can fix it, this is a command that shows more details.
    pub remedy: String,
}

impl ProblemKind {
    /// Every kind except `TrafficSymptom`, which shares its name with `Traffic`.
    pub const ALL: [Self; 30] = [
        Self::AgentUnreachable,
        Self::DiskFull,
        Self::AgentSetup,
        Self::AgentCondition,
        Self::DrainOverdue,
        Self::LeaderChanges,
        Self::ClockDifference,
        Self::CertificateExpiring,
        Self::Security,
        Self::Storage,
        Self::Restored,
        Self::ServerDown,
        Self::TaskStuck,
        Self::SchedulerStuck,
        Self::JobStuck,
        Self::CrashLoop,
        Self::DeploymentStuck,
        Self::AppWaiting,
        Self::JobCannotStart,
        Self::Traffic,
        Self::DockerEngine,
        Self::ContainerWaiting,
        Self::RoomHeld,
        Self::LongWait,
        Self::MachineDown,
        Self::RequestsFailing,
        Self::RunFailed,
        Self::ReleaseFailed,
        Self::AutoscaleLimit,
        Self::Volume,
    ];

    /// The kind's name in the API and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::AgentUnreachable => "agent_unreachable",
            Self::DiskFull => "disk_full",
            Self::AgentSetup => "agent_setup",
            Self::AgentCondition => "agent_condition",
            Self::DrainOverdue => "drain_overdue",
            Self::LeaderChanges => "leader_changes",
            Self::ClockDifference => "clock_difference",
            Self::CertificateExpiring => "certificate_expiring",
            Self::Security => "security",
            Self::Storage => "storage",
            Self::Restored => "restored",
            Self::ServerDown => "server_down",
            Self::TaskStuck => "task_stuck",
            Self::SchedulerStuck => "scheduler_stuck",
            Self::JobStuck => "job_stuck",
            Self::CrashLoop => "crash_loop",
            Self::DeploymentStuck => "deployment_stuck",
            Self::AppWaiting => "app_waiting",
            Self::JobCannotStart => "job_cannot_start",
            Self::Traffic | Self::TrafficSymptom => "traffic",
            Self::DockerEngine => "docker_engine",
            Self::ContainerWaiting => "container_waiting",
            Self::RoomHeld => "room_held",
            Self::LongWait => "long_wait",
            Self::MachineDown => "machine_down",
            Self::RequestsFailing => "requests_failing",
            Self::RunFailed => "run_failed",
            Self::ReleaseFailed => "release_failed",
            Self::AutoscaleLimit => "autoscale_limit",
            Self::Volume => "volume",
        }
    }
}

impl Severity {
    /// The severity's name in the API and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
        }
    }
}
