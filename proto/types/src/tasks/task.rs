//! The descriptions and states of tasks.

use crate::{
    DirectoryId, ExecutorId, FrameworkId, KillPolicy, Labels, Resources, TaskId, TaskOptions, VolumeId,
    container::Container, health::HealthCheck,
};
use std::{collections::BTreeMap, fmt, time::Duration};

/// The maximum length in bytes of an argument, or of a variable written as `NAME=value`. This is Linux's
/// `MAX_ARG_STRLEN` without the final NUL.
pub const ARGUMENT_BYTES_MAX: usize = 128 * 1024 - 1;

/// The label that earlier releases used for [`TaskOptions::owner`].
pub const OWNER_LABEL: &str = "proffer.owner";

/// The label that earlier releases used for [`TaskOptions::app_id`].
pub const PATH_LABEL: &str = "proffer.path";

/// The label that earlier releases used for [`TaskOptions::job_id`].
pub const JOB_LABEL: &str = "proffer.job";

/// Identifies a task in the whole cluster. Task ids alone are only unique within a framework.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskKey {
    /// The task's framework.
    pub framework: FrameworkId,
    /// The task's id within that framework.
    pub task: TaskId,
}

impl fmt::Display for TaskKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.framework, self.task)
    }
}

/// The state of a task. The names and meanings are those of Mesos.
///
/// Mesos's old state LOST does not exist here. Like Mesos's partition-aware frameworks, a scheduler gets a more precise
/// state instead, such as DROPPED, UNREACHABLE or GONE.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TaskState {
    /// The master has accepted the task, but the executor has not sent an update for the task yet. Executors never send
    /// this state.
    Staging,
    /// The executor is fetching the task's files, pulling the task's image, or starting the task.
    Starting,
    /// The task is running.
    Running,
    /// The task is being killed. It may still serve requests while load balancers move its traffic elsewhere.
    Killing,
    /// The task has ended by itself, with success.
    Finished,
    /// The task has ended with an error, or could not be started.
    Failed,
    /// The task was killed.
    Killed,
    /// The task's description is invalid, so it was never started.
    Error,
    /// The task could not be started for a temporary reason. It has certainly never run.
    Dropped,
    /// The task's agent does not answer. The task may still be running, and may come back.
    Unreachable,
    /// The task is lost for good. Either its agent no longer has the task, or the agent has been unreachable for so
    /// long that the master has given it up.
    Gone,
    /// An operator has marked the task's agent as GONE.
    GoneByOperator,
    /// The master knows no such task. This state only occurs in answers to a reconciliation.
    Unknown,
}

impl TaskState {
    /// Every state.
    pub const ALL: [Self; 13] = [
        Self::Staging,
        Self::Starting,
        Self::Running,
        Self::Killing,
        Self::Finished,
        Self::Failed,
        Self::Killed,
        Self::Error,
        Self::Dropped,
        Self::Unreachable,
        Self::Gone,
        Self::GoneByOperator,
        Self::Unknown,
    ];

    /// Whether the state is final, so that the task's resources are free again.
    #[must_use]
    pub const fn is_terminal(self) -> bool {
        match self {
            Self::Staging | Self::Starting | Self::Running | Self::Killing | Self::Unreachable | Self::Unknown => false,
            Self::Finished
            | Self::Failed
            | Self::Killed
            | Self::Error
            | Self::Dropped
            | Self::Gone
            | Self::GoneByOperator => true,
        }
    }

    /// Whether a task in this state may get an update with the state `next`. A task that has not ended may get the same
    /// state again, for example RUNNING with a new result of its health check.
    #[must_use]
    pub const fn may_become(self, next: Self) -> bool {
        match self {
            Self::Staging => !matches!(next, Self::Unknown),
            Self::Starting => !matches!(next, Self::Unknown | Self::Staging),
            Self::Running => !matches!(next, Self::Unknown | Self::Staging | Self::Starting | Self::Dropped),
            Self::Killing => {
                !matches!(next, Self::Unknown | Self::Staging | Self::Starting | Self::Running | Self::Dropped)
            }
            Self::Unreachable => !matches!(next, Self::Unknown),
            Self::Finished
            | Self::Failed
            | Self::Killed
            | Self::Error
            | Self::Dropped
            | Self::Gone
            | Self::GoneByOperator
            | Self::Unknown => false,
        }
    }

    /// The name, as Mesos's users know it, without `TASK_`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Staging => "STAGING",
            Self::Starting => "STARTING",
            Self::Running => "RUNNING",
            Self::Killing => "KILLING",
            Self::Finished => "FINISHED",
            Self::Failed => "FAILED",
            Self::Killed => "KILLED",
            Self::Error => "ERROR",
            Self::Dropped => "DROPPED",
            Self::Unreachable => "UNREACHABLE",
            Self::Gone => "GONE",
            Self::GoneByOperator => "GONE_BY_OPERATOR",
            Self::Unknown => "UNKNOWN",
        }
    }
}

impl fmt::Display for TaskState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// A task as its framework describes it.
///
/// The SDK does not export this type, and has its own `TaskInfo` instead. A new field here therefore does not break the
/// code of the SDK's users.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskInfo {
    /// The task's id. The framework must never have used this id for another task.
    pub id: TaskId,
    /// The task's name, as users see it.
    pub name: String,
    /// The resources that the task requests.
    pub resources: Resources,
    /// The command that the task runs.
    pub command: Command,
    /// The task's container. With `None`, the task runs as a plain process on the agent.
    pub container: Option<Container>,
    /// The task's health check.
    pub health_check: Option<HealthCheck>,
    /// How long the task gets to stop when it is killed.
    pub kill_policy: KillPolicy,
    /// The task's time limit. After this time, the task is killed and reported as FAILED.
    pub max_completion_time: Option<Duration>,
    /// The task's free-form labels.
    pub labels: Labels,
    /// Data for the framework's custom executor.
    pub data: Vec<u8>,
    /// The name and ports under which clients find the task.
    pub discovery: Option<Discovery>,
    /// The task's optional features.
    pub options: TaskOptions,
}

impl TaskInfo {
    /// The user for whom the framework runs the task.
    #[must_use]
    pub fn owner(&self) -> Option<&str> {
        self.options.owner.as_deref()
    }

    /// The id of the task's app or pod.
    #[must_use]
    pub fn app_id(&self) -> Option<&str> {
        self.options.app_id.as_deref()
    }

    /// The number of the task's batch job.
    #[must_use]
    pub fn job_id(&self) -> Option<u64> {
        self.options.job_id
    }

    /// The persistent volumes among the task's resources.
    pub fn own_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.resources.iter().filter_map(|resource| resource.kind.volume.as_ref())
    }

    /// The persistent volumes that this task mounts, but that belong to the resources of another task in the same
    /// group.
    pub fn borrowed_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        let mounted = self.command.directories.iter().filter_map(|directory| match &directory.source {
            DirectorySource::Volume(id) => Some(id),
            DirectorySource::Host(_) | DirectorySource::Shared(_) => None,
        });
        mounted.filter(|id| self.own_volumes().all(|own| own != *id))
    }
}

/// The command that a task, a health check or a custom executor runs.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Command {
    /// A line for `/bin/sh -c` if `shell` is set, and otherwise the program to run. If this is empty, a container runs
    /// the default command of its image.
    pub value: String,
    /// Whether `value` is a shell line.
    pub shell: bool,
    /// The program's arguments. They cannot be combined with `shell`.
    pub arguments: Vec<String>,
    /// The environment variables, in addition to those that Proffer sets.
    pub environment: BTreeMap<String, String>,
    /// The files that are fetched into the sandbox before the command starts.
    pub uris: Vec<Uri>,
    /// The Unix user that runs the command. The default is the framework's user.
    pub user: Option<String>,
    /// The working directory. For a plain process, the path is relative to the sandbox, and the default is the sandbox
    /// itself. For a container, the path is absolute, and the default is the image's working directory.
    pub working_directory: Option<String>,
    /// The resource limits of the process, as for `setrlimit`.
    pub rlimits: Vec<Rlimit>,
    /// The directories from outside the sandbox that the command can access.
    pub directories: Vec<Directory>,
    /// The maximum number of processes and threads at a time, or 0 for unlimited. The default is the agent's limit.
    pub pids_max: Option<u32>,
}

/// A directory that is mounted into a task, so that the task can use files from outside its sandbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directory {
    /// Where the directory comes from.
    pub source: DirectorySource,
    /// The path at which the task sees the directory. It is absolute, or relative to the sandbox.
    pub path: String,
    /// Whether the task may only read the directory. For a task without a container, this is only allowed if `path` is
    /// absolute.
    pub read_only: bool,
}

/// Where a task's [`Directory`] comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DirectorySource {
    /// A directory on the agent, given by its absolute path.
    Host(String),
    /// A directory that the framework's tasks on one agent share if they name the same id. The agent removes the
    /// directory when it removes the last sandbox of these tasks.
    Shared(DirectoryId),
    /// A persistent volume among the resources of the task, or of another task of its group.
    Volume(VolumeId),
}

/// A file to fetch into a sandbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uri {
    /// A URL with `http://`, `https://` or `file://`, or a path on the agent.
    pub value: String,
    /// Whether to unpack an archive (tar, tar.gz, tgz, zip or gz). Mesos does so by default.
    pub extract: bool,
    /// Whether the executable bit is set.
    pub executable: bool,
    /// Whether the agent caches the file for later tasks.
    pub cache: bool,
    /// The file's name in the sandbox. The default is the last part of the path.
    pub output_file: Option<String>,
    /// The expected SHA-256 of the file, in hexadecimal.
    pub sha256: Option<String>,
}

/// A limit of a process, as `setrlimit` knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rlimit {
    /// The limit's name without `RLIMIT_`, such as `NOFILE` or `CORE`.
    pub name: String,
    /// The soft limit, or `None` for unlimited.
    pub soft: Option<u64>,
    /// The hard limit, or `None` for unlimited.
    pub hard: Option<u64>,
}

/// The name and ports under which clients find a task. Proffer's DNS server and load balancer read this information.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Discovery {
    /// The service name that clients look up.
    pub name: String,
    /// The task's named ports.
    pub ports: Vec<DiscoveryPort>,
    /// Free-form labels for service discovery.
    pub labels: Labels,
}

/// A named port of a task, for service discovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiscoveryPort {
    /// The port's number.
    pub number: u16,
    /// The port's name.
    pub name: String,
    /// The port's protocol, `tcp` or `udp`.
    pub protocol: String,
}

/// The description of a framework's custom executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorInfo {
    /// The executor's id. While an executor has tasks on an agent, all launches for it on that agent must carry the
    /// same `ExecutorInfo`.
    pub id: ExecutorId,
    /// The executor's name, as users see it.
    pub name: String,
    /// The command that starts the executor.
    pub command: Command,
    /// The resources that the executor uses in addition to those of its tasks.
    pub resources: Resources,
    /// Data from the scheduler for the executor.
    pub data: Vec<u8>,
}

/// Tasks to be launched together on one agent by one executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// The custom executor, or `None` for the built-in one.
    pub executor: Option<ExecutorInfo>,
    /// The tasks.
    pub tasks: Vec<std::sync::Arc<TaskInfo>>,
    /// Whether the tasks are a group. If one task of a group fails or is killed, the others are killed too.
    pub group: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminal_states_are_final() {
        for from in TaskState::ALL {
            for to in TaskState::ALL {
                assert!(!(from.is_terminal() && from.may_become(to)), "{from} -> {to}");
                assert!(!from.may_become(TaskState::Unknown), "{from} -> UNKNOWN");
            }
        }
    }

    #[test]
    fn only_a_task_that_never_ran_can_be_dropped() {
        let may = TaskState::ALL.into_iter().filter(|from| from.may_become(TaskState::Dropped));
        assert_eq!(may.collect::<Vec<_>>(), [TaskState::Staging, TaskState::Starting, TaskState::Unreachable]);
    }
}
