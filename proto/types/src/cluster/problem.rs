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
    /// An agent reports a fault of its machine, as a [`crate::AgentCondition`]. A full disk has its own kind,
    /// [`Self::DiskFull`].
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
    /// Something is wrong with the cluster's stored data. For example, a store is filling up, or the history of events
    /// cannot be written.
    Storage,
    /// A backup was restored, and an operator has to look at the result.
    Restored,
    /// A server or a framework's scheduler is down or disconnected.
    ServerDown,
    /// Tasks take too long to start or to stop.
    TaskStuck,
    /// A connected scheduler does not acknowledge updates or answer offers.
    SchedulerStuck,
    /// A job's task has been unreachable for some time. Or no batch job is running, although one is ready to start.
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
    /// A container from the cluster's Docker API lacks resources. Either it was refused because no agent had enough
    /// free resources, or it runs although the cluster has set none aside for it.
    ContainerWaiting,
    /// Important work waits for resources that other frameworks are using. The work is either an instance of a service,
    /// or lies within the resources that are guaranteed to its role.
    RoomHeld,
    /// A large task or a gang has waited for a long time. Either newer work keeps starting before it, or the resources
    /// that the master has collected for it have long been idle.
    LongWait,
    /// A machine ran at least two of the cluster's servers, such as a master and an agent, and all of them are down.
    MachineDown,
    /// Most requests for an app fail.
    RequestsFailing,
    /// An app that should run once to its end, such as a database migration, has failed in all its attempts.
    RunFailed,
    /// The rollout of an app's current definition was given up. No deployment is trying to finish that rollout.
    ReleaseFailed,
    /// An app needs more instances for its load than its autoscaling maximum allows.
    AutoscaleLimit,
    /// A load balancer or DNS server cannot reach an app's instances, or cannot reach Marathon. The API shows this kind
    /// under the same name as [`Self::Traffic`].
    TrafficSymptom,
    /// An operator must decide what happens to persistent data. For example, an agent still has the data of a volume
    /// whose reservation no longer exists.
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
    /// The objects that the problem affects. The main object comes first.
    ///
    /// If one of them is an unreachable agent, `proffer status` usually shows this problem as an effect of that agent's
    /// problem.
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
