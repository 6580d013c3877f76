//! The public description of a task.

use proto_types::{
    KillPolicy, Labels, ResourceName, Resources, Scalar, TaskId, VolumeId,
    container::Container,
    health::HealthCheck,
    ipc::{InvalidIpc, PrivateIpc},
    limits::{InvalidLimits, LIMITS, Limit, ResourceLimits},
    metering::{CORES, EXCLUSIVE_CORES, REPORT_USAGE, core_list, is_on},
    old_forms,
    output::{InvalidOutputLimit, KEEP_OUTPUT},
    reported_output::REPORT_OUTPUT,
    successors::SUCCESSOR_OF,
    task::{Command, DirectorySource, Discovery, JOB_LABEL, OWNER_LABEL, PATH_LABEL},
};
use std::time::Duration;

/// The label that holds [`TaskInfo::keep_place`]. The label exists only inside the SDK, and is never sent.
pub(super) const KEEP_PLACE: &str = "proffer.keep_place_ms";
/// The label that holds [`TaskInfo::demand_id`]. The label exists only inside the SDK, and is never sent.
pub(super) const DEMAND_ID: &str = "proffer.demand_id";
/// The label that holds [`TaskInfo::login`], as `UID:GID:UMASK`. The label exists only inside the SDK, and is never
/// sent.
pub(super) const LOGIN: &str = "proffer.login";

/// A task as its framework describes it.
///
/// This struct will never get new fields, so programs can construct and destructure it. Further settings are available
/// through methods, such as [`Self::successor_of`] and [`Self::exclusive_cores`]. The values of these settings are
/// stored in the task's labels and environment variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskInfo {
    /// The task's id. The framework must never have used this id for another task.
    pub id: TaskId,
    /// The task's display name.
    pub name: String,
    /// The resources that the task gets.
    pub resources: Resources,
    /// The command that the task runs.
    pub command: Command,
    /// The task's container. With `None`, the task runs as a plain process on the agent's machine.
    pub container: Option<Container>,
    /// The task's health check.
    pub health_check: Option<HealthCheck>,
    /// How much time the task gets to stop after a kill.
    pub kill_policy: KillPolicy,
    /// The task's time limit. If the task runs for longer, the agent kills the task and reports it as FAILED.
    pub max_completion_time: Option<Duration>,
    /// Labels of your choice.
    pub labels: Labels,
    /// Data for a custom executor.
    pub data: Vec<u8>,
    /// The task's service discovery information.
    pub discovery: Option<Discovery>,
}

impl TaskInfo {
    /// The user for whom the framework runs the task.
    #[must_use]
    pub fn owner(&self) -> Option<&str> {
        self.labels.get(OWNER_LABEL).map(String::as_str)
    }

    /// The id of the task's app or pod.
    #[must_use]
    pub fn app_id(&self) -> Option<&str> {
        self.labels.get(PATH_LABEL).map(String::as_str)
    }

    /// The number of the task's batch job.
    #[must_use]
    pub fn job_id(&self) -> Option<u64> {
        self.labels.get(JOB_LABEL)?.parse().ok()
    }

    /// How long the master holds the task's resources back for a replacement task after this task has ended.
    #[must_use]
    pub fn keep_place(&self) -> Option<Duration> {
        self.labels.get(KEEP_PLACE)?.parse().ok().map(Duration::from_millis)
    }

    pub(crate) fn with_keep_place(mut self, time: Option<Duration>) -> Self {
        self.labels.extend(time.map(|time| (KEEP_PLACE.to_owned(), time.as_millis().to_string())));
        self
    }

    /// The id of the demand that this task belongs to. A demand tells the master that tasks are waiting for resources.
    /// See [`crate::TaskBuilder::demand_id`].
    #[must_use]
    pub fn demand_id(&self) -> Option<&str> {
        self.labels.get(DEMAND_ID).map(String::as_str)
    }

    pub(crate) fn with_demand_id(mut self, id: Option<String>) -> Self {
        self.labels.extend(id.map(|id| (DEMAND_ID.to_owned(), id)));
        self
    }

    /// The Unix ids and the umask of the login session from which the task was submitted.
    #[must_use]
    pub fn login(&self) -> Option<proto_types::Login> {
        let mut numbers = self.labels.get(LOGIN)?.split(':').map(|number| number.parse().ok());
        Some(proto_types::Login::new(numbers.next()??, numbers.next()?, numbers.next()??))
    }

    pub(crate) fn with_login(mut self, login: Option<proto_types::Login>) -> Self {
        if let Some(proto_types::Login { uid, gid, umask, .. }) = login {
            let gid = gid.map(|gid| gid.to_string()).unwrap_or_default();
            self.labels.insert(LOGIN.to_owned(), format!("{uid}:{gid}:{umask}"));
        }
        self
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

    /// If this task is a successor, returns the id of the task that it follows. A successor waits on the agent until
    /// that task and its earlier successors have ended.
    #[must_use]
    pub fn successor_of(&self) -> Option<&str> {
        self.labels.get(SUCCESSOR_OF).map(String::as_str)
    }

    /// Makes this task a successor of `first`. The task then waits on the agent until `first` and any earlier
    /// successors have ended.
    pub fn follow(&mut self, first: &TaskId) {
        self.labels.insert(SUCCESSOR_OF.to_owned(), first.to_string());
    }

    /// The task's CPU and memory limits, which may be higher than the resources that the task requests.
    ///
    /// # Errors
    /// The label [`LIMITS`] is malformed, or a limit is below the task's resources.
    pub fn limits(&self) -> Result<ResourceLimits, InvalidLimits> {
        let limits = old_forms::limits(&self.labels)?;
        limits.check(self.resources.scalar(&ResourceName::Cpus), self.resources.scalar(&ResourceName::Mem))?;
        Ok(limits)
    }

    /// Sets [`Self::limits`].
    pub fn set_limits(&mut self, limits: ResourceLimits) {
        if limits.is_empty() {
            self.labels.remove(LIMITS);
        } else {
            self.labels.insert(LIMITS.to_owned(), limits.to_string());
        }
    }

    /// The maximum number of CPUs that the task may use. `None` means all idle CPUs. Invalid limits are ignored.
    #[must_use]
    pub fn cpu_limit(&self) -> Option<Scalar> {
        self.limits().ok()?.cpus?.amount()
    }

    /// The most memory that the task may use, in MiB. This is the task's memory limit, or the requested `mem` if the
    /// task has no limit. `None` means unlimited.
    #[must_use]
    pub fn memory_limit(&self) -> Option<Scalar> {
        let requested = Limit::Amount(self.resources.scalar(&ResourceName::Mem));
        self.limits().unwrap_or_default().mem.unwrap_or(requested).amount().filter(|amount| *amount > Scalar::ZERO)
    }

    /// Whether the task's memory limit is higher than its requested memory. Such tasks are killed first if the machine
    /// runs out of memory.
    #[must_use]
    pub fn may_exceed_memory(&self) -> bool {
        let limit = self.limits().unwrap_or_default().mem;
        limit.is_some_and(|limit| limit != Limit::Amount(self.resources.scalar(&ResourceName::Mem)))
    }

    /// Whether the task requests one exclusive core per cpu.
    #[must_use]
    pub fn exclusive_cores(&self) -> bool {
        self.switch(EXCLUSIVE_CORES)
    }

    /// Sets [`Self::exclusive_cores`].
    pub fn set_exclusive_cores(&mut self, on: bool) {
        self.set_switch(EXCLUSIVE_CORES, on);
    }

    /// The cores that the agent assigned to the task. The list is empty if the task is not pinned to cores.
    #[must_use]
    pub fn assigned_cores(&self) -> Vec<u32> {
        let list = self.command.environment.get(CORES).filter(|_| self.exclusive_cores());
        list.and_then(|list| list.split(',').map(|core| core.parse().ok()).collect()).unwrap_or_default()
    }

    /// Sets [`Self::assigned_cores`]. Only agents need this method. An agent overwrites any value that a framework has
    /// set.
    pub fn set_assigned_cores(&mut self, cores: &[u32]) {
        if cores.is_empty() {
            // Remove any stale value. A job may have inherited the variable from another job that submitted it.
            self.command.environment.remove(CORES);
        } else {
            self.command.environment.insert(CORES.to_owned(), core_list(cores));
        }
    }

    /// Whether the task requests [`crate::TaskStatus::usage`] in its terminal update.
    #[must_use]
    pub fn reports_usage(&self) -> bool {
        self.switch(REPORT_USAGE)
    }

    /// Sets [`Self::reports_usage`].
    pub fn set_report_usage(&mut self, on: bool) {
        self.set_switch(REPORT_USAGE, on);
    }

    fn switch(&self, variable: &str) -> bool {
        self.command.environment.get(variable).is_some_and(|value| is_on(value))
    }

    fn set_switch(&mut self, variable: &str, on: bool) {
        self.command.environment.insert(variable.to_owned(), u8::from(on).to_string());
    }

    /// Whether the task requests [`crate::TaskStatus::output`] in its terminal update.
    #[must_use]
    pub fn reports_output(&self) -> bool {
        self.labels.get(REPORT_OUTPUT).is_some_and(|value| is_on(value))
    }

    /// Sets [`Self::reports_output`].
    pub fn set_report_output(&mut self, on: bool) {
        self.labels.insert(REPORT_OUTPUT.to_owned(), u8::from(on).to_string());
    }

    /// How many MiB of the task's output the agent keeps. The limit applies to stdout and to stderr separately. `None`
    /// means the agent's default.
    ///
    /// # Errors
    /// The task has a malformed [`KEEP_OUTPUT`].
    pub fn keep_output_mib(&self) -> Result<Option<u32>, InvalidOutputLimit> {
        old_forms::keep_output_mib(&self.command.environment)
    }

    /// Sets [`Self::keep_output_mib`].
    pub fn set_keep_output_mib(&mut self, mebibytes: u32) {
        self.command.environment.insert(KEEP_OUTPUT.to_owned(), mebibytes.to_string());
    }

    /// The private IPC namespace that the task requests, if any.
    ///
    /// # Errors
    /// The task has a malformed [`PRIVATE_IPC`].
    pub fn private_ipc(&self) -> Result<Option<PrivateIpc>, InvalidIpc> {
        old_forms::private_ipc(&self.command.environment)
    }

    /// Checks whether an older agent can read this task. `format` is the newest format of task descriptions that the
    /// agent supports. `own_executor` says whether the task has a custom executor.
    ///
    /// Returns the name of a feature that the task uses and the agent lacks, or `None` if there is no such feature.
    #[must_use]
    pub fn unreadable(&self, format: u32, own_executor: bool) -> Option<String> {
        self.clone().into_typed().unreadable(format, own_executor)
    }
}
