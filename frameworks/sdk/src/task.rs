//! Builds the descriptions of tasks.

mod amounts;
mod container;
mod health;

use crate::{
    TaskInfo,
    invalid_task::{InvalidTask, implausible_amount},
};
use proto_types::{
    KillPolicy, Labels, Login, ResourceName, Resources, TaskId, TaskOptions, VolumeId,
    container::{Container, Docker},
    health::HealthCheck,
    ipc::PrivateIpc,
    limits::ResourceLimits,
    resources::{Kind, Ranges, Resource, Value},
    successors::SUCCESSOR_OF,
    task::{Command, Directory, DirectorySource, Discovery, JOB_LABEL, OWNER_LABEL, PATH_LABEL, Uri},
};
use std::time::Duration;

/// Builds the description of a task.
#[derive(Debug, Clone)]
pub struct TaskBuilder {
    id: String,
    name: Option<String>,
    resources: Resources,
    command: Command,
    docker: Option<Docker>,
    health_check: Option<HealthCheck>,
    kill_policy: KillPolicy,
    max_completion_time: Option<Duration>,
    labels: Labels,
    data: Vec<u8>,
    discovery: Option<Discovery>,
    exclusive_cores: bool,
    report_usage: bool,
    report_output: bool,
    private_ipc: Option<PrivateIpc>,
    keep_output_mib: Option<u32>,
    keep_place: Option<Duration>,
    demand_id: Option<String>,
    login: Option<Login>,
    limits: ResourceLimits,
    first_error: Option<InvalidTask>,
}

/// Starts to build a task. The framework must never have used this id before.
pub fn task(id: impl Into<String>) -> TaskBuilder {
    TaskBuilder {
        id: id.into(),
        name: None,
        resources: Resources::default(),
        command: Command::default(),
        docker: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: Labels::new(),
        data: Vec::new(),
        discovery: None,
        exclusive_cores: false,
        report_usage: false,
        report_output: false,
        private_ipc: None,
        keep_output_mib: None,
        keep_place: None,
        demand_id: None,
        login: None,
        limits: ResourceLimits::default(),
        first_error: None,
    }
}

impl TaskBuilder {
    /// Sets the task's display name. Default: the task's id.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Runs a program with arguments.
    #[must_use]
    pub fn command<T: Into<String>>(mut self, command: impl IntoIterator<Item = T>) -> Self {
        let mut parts = command.into_iter().map(Into::into);
        self.command.value = parts.next().unwrap_or_default();
        self.command.arguments = parts.collect();
        self.command.shell = false;
        self
    }

    /// Runs a shell command.
    #[must_use]
    pub fn shell(mut self, line: impl Into<String>) -> Self {
        self.command.value = line.into();
        self.command.arguments.clear();
        self.command.shell = true;
        self
    }

    /// Sets an environment variable.
    ///
    /// In older versions of the SDK, you chose some of a task's settings through special variables. These settings now
    /// have their own methods, such as [`Self::keep_output`]. If you set both the variable and the method, the method
    /// wins.
    #[must_use]
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.command.environment.insert(name.into(), value.into());
        self
    }

    /// Sets the task's Unix user. Default: the framework's user.
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.command.user = Some(user.into());
        self
    }

    /// Sets the working directory. For a plain process, the path is relative to the sandbox. For a container, the path
    /// is absolute.
    #[must_use]
    pub fn working_directory(mut self, directory: impl Into<String>) -> Self {
        self.command.working_directory = Some(directory.into());
        self
    }

    /// Fetches a URI into the sandbox before the task starts.
    #[must_use]
    pub fn uri(mut self, uri: Uri) -> Self {
        self.command.uris.push(uri);
        self
    }

    /// Mounts a persistent volume at `path`, which is absolute or relative to the sandbox. The volume must be among
    /// this task's [resources](Self::resources), or among the resources of another task in the same group.
    #[must_use]
    pub fn persistent_volume(self, volume: VolumeId, path: impl Into<String>) -> Self {
        self.directory(Directory { source: DirectorySource::Volume(volume), path: path.into(), read_only: false })
    }

    /// Mounts a directory for the task. The source can be a persistent volume, or a path on the agent's machine. It can
    /// also be a directory that all of the framework's tasks on that agent share.
    #[must_use]
    pub fn directory(mut self, directory: Directory) -> Self {
        self.command.directories.push(directory);
        self
    }

    /// Sets the number of CPUs, with up to three decimals.
    #[must_use]
    pub fn cpus(self, cpus: impl Into<f64>) -> Self {
        self.amount("cpus", ResourceName::Cpus, cpus.into())
    }

    /// Sets the memory in MiB.
    #[must_use]
    pub fn mem(self, mebibytes: impl Into<f64>) -> Self {
        self.amount("mem", ResourceName::Mem, mebibytes.into())
    }

    /// Sets the disk space in MiB.
    #[must_use]
    pub fn disk(self, mebibytes: impl Into<f64>) -> Self {
        self.amount("disk", ResourceName::Disk, mebibytes.into())
    }

    /// Sets the number of GPUs.
    #[must_use]
    pub fn gpus(self, gpus: impl Into<f64>) -> Self {
        self.amount("gpus", ResourceName::Gpus, gpus.into())
    }

    /// Gives the task these port ranges. Each pair is the first and the last port of a range.
    #[must_use]
    pub fn ports(mut self, ranges: impl IntoIterator<Item = (u16, u16)>) -> Self {
        match Ranges::new(ranges.into_iter().map(|(first, last)| (u64::from(first), u64::from(last)))) {
            Ok(ranges) => {
                let kind = Kind::plain(ResourceName::Ports);
                self.resources.add_resource(Resource { kind, value: Value::Ranges(ranges) });
            }
            Err(invalid) => self.first_error = self.first_error.or(Some(invalid.into())),
        }
        self
    }

    /// Adds resources to the task.
    #[must_use]
    pub fn resources(mut self, resources: &Resources) -> Self {
        self.resources.add(resources);
        self
    }

    /// Sets the drain time. After a kill, the agent waits this long before it asks the task to stop, so that load
    /// balancers can take the task out of service. Default: no draining.
    #[must_use]
    pub fn kill_drain(mut self, drain: Duration) -> Self {
        self.kill_policy.drain = Some(drain);
        self
    }

    /// Sets the grace period between asking the task to stop and killing it by force. Default: the agent's setting.
    #[must_use]
    pub fn kill_grace(mut self, grace: Duration) -> Self {
        self.kill_policy.grace = Some(grace);
        self
    }

    /// Limits the number of processes and threads. 0 means unlimited. Default: the agent's limit.
    #[must_use]
    pub fn pids_max(mut self, most: u32) -> Self {
        self.command.pids_max = Some(most);
        self
    }

    /// Sets a resource limit of the task's processes, such as the number of open files.
    #[must_use]
    pub fn rlimit(mut self, limit: crate::Rlimit) -> Self {
        self.command.rlimits.push(limit);
        self
    }

    /// Sets a time limit. If the task runs for longer, the agent kills the task and reports it as failed.
    #[must_use]
    pub fn max_completion_time(mut self, time: Duration) -> Self {
        self.max_completion_time = Some(time);
        self
    }

    /// Adds a label to the task.
    #[must_use]
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Makes this task a successor of `first`. A successor waits on the agent, and then runs on the resources of an
    /// earlier task, without a new offer.
    ///
    /// The task `first` must come earlier in the same launch, and must have the same resources. If `first` has several
    /// successors, they run one after the other. If this task has to wait for more than one second, it does not run,
    /// and becomes DROPPED.
    #[must_use]
    pub fn successor_of(self, first: &TaskId) -> Self {
        self.label(SUCCESSOR_OF, first.as_str())
    }

    /// Pins the task to one core for each CPU that it requests. No other pinned task gets these cores. The task must
    /// request a whole number of CPUs, or all CPUs of its agent. Default: the task runs on all cores.
    #[must_use]
    pub fn exclusive_cores(mut self) -> Self {
        self.exclusive_cores = true;
        self
    }

    /// Requests a report of the task's CPU time and peak memory. Read the report with
    /// [`TaskStatus::usage`](crate::TaskStatus::usage) from the task's terminal update. Default: no report.
    #[must_use]
    pub fn report_usage(mut self) -> Self {
        self.report_usage = true;
        self
    }

    /// Requests the task's output. If the output is small, you can read it with
    /// [`TaskStatus::output`](crate::TaskStatus::output) from the task's terminal update. Default: the output is only
    /// in the sandbox.
    #[must_use]
    pub fn report_output(mut self) -> Self {
        self.report_output = true;
        self
    }

    /// Runs the task as if a user had started it from a login session. [`own_login`](crate::own_login) describes the
    /// session of this process.
    ///
    /// The task gets the home directory of the user's Unix account, and the group and umask from `login`. This only
    /// works for a task that has no container and runs under the user's own account.
    ///
    /// Default: the task's home is the sandbox, its group is the account's primary group, and its umask is 022.
    #[must_use]
    pub fn login(mut self, login: Login) -> Self {
        self.login = Some(login);
        self
    }

    /// Gives a task that runs without a container a private IPC namespace and a private `/dev/shm`. The agent must run
    /// as root. Default: the task shares the namespace and `/dev/shm` with the agent's machine.
    #[must_use]
    pub fn private_ipc(mut self, ipc: PrivateIpc) -> Self {
        self.private_ipc = Some(ipc);
        self
    }

    /// Sets how many MiB of stdout, and how many of stderr, the agent keeps. The minimum is 1. Default: the agent's
    /// setting.
    #[must_use]
    pub fn keep_output(mut self, mebibytes: u32) -> Self {
        self.keep_output_mib = Some(mebibytes);
        self
    }

    /// Makes the master hold the task's resources back for a replacement task, for up to this long after the task ends.
    /// The maximum is 10 minutes. Default: the resources are freed at once.
    #[must_use]
    pub fn keep_place(mut self, time: Duration) -> Self {
        if time > TaskOptions::KEEP_PLACE_MAX {
            let value = format!("{time:?} (more than 10 minutes)");
            self.first_error.get_or_insert(InvalidTask::Amount { name: "keep_place", value });
        }
        self.keep_place = Some(time);
        self
    }

    /// Says which of the scheduler's demands this task belongs to. See
    /// [`Context::set_demands`](crate::Context::set_demands).
    ///
    /// The master holds resources back for each demand. When you launch the task, the master only deducts it from the
    /// resources that it holds for this demand, whatever the task's size is. Default: the master picks a demand by the
    /// task's size.
    #[must_use]
    pub fn demand_id(mut self, id: impl Into<String>) -> Self {
        self.demand_id = Some(id.into());
        self
    }

    /// Sets the maximum number of CPUs that the task may use. The limit must not be below the number of CPUs that the
    /// task requests. Default: all idle CPUs.
    #[must_use]
    pub fn cpus_limit(mut self, cpus: f64) -> Self {
        self.limits.cpus = self.limit("cpus_limit", cpus);
        self
    }

    /// Sets a memory limit in MiB, so that the task may use more memory than it requests. [`f64::INFINITY`] means
    /// unlimited. If the machine runs out of memory, such tasks are killed first. Default: the task may use only the
    /// memory that it requests.
    #[must_use]
    pub fn mem_limit(mut self, mebibytes: f64) -> Self {
        self.limits.mem = self.limit("mem_limit", mebibytes);
        self
    }

    /// Names the user for whom the framework runs the task. That user may see the task and read the task's files.
    #[must_use]
    pub fn owner(self, user: impl Into<String>) -> Self {
        self.label(OWNER_LABEL, user)
    }

    /// Names the task's app or pod, such as `/shop/web`. Users who may deploy to that path may see the task and read
    /// its files.
    #[must_use]
    pub fn app_id(self, id: impl Into<String>) -> Self {
        self.label(PATH_LABEL, id)
    }

    /// Sets the number of the task's batch job.
    #[must_use]
    pub fn job_id(self, id: u64) -> Self {
        self.label(JOB_LABEL, id.to_string())
    }

    /// Sets data for a custom executor.
    #[must_use]
    pub fn data(mut self, data: impl Into<Vec<u8>>) -> Self {
        self.data = data.into();
        self
    }

    /// Sets the task's service discovery information.
    #[must_use]
    pub fn discovery(mut self, discovery: Discovery) -> Self {
        self.discovery = Some(discovery);
        self
    }

    /// Builds the task.
    ///
    /// # Errors
    /// The description is invalid. The error names the first problem.
    pub fn build(self) -> Result<TaskInfo, InvalidTask> {
        if let Some(first_error) = self.first_error {
            return Err(first_error);
        }
        let id = TaskId::new(&self.id).map_err(|source| InvalidTask::Id { id: self.id.clone(), source })?;
        if let Some(mistake) = implausible_amount(&self.resources) {
            return Err(mistake);
        }
        let shm_size = self.private_ipc.as_ref().map(|ipc| ipc.shm_size);
        for (name, mebibytes) in [("private_ipc", shm_size), ("keep_output", self.keep_output_mib)] {
            if mebibytes == Some(0) {
                return Err(InvalidTask::Amount { name, value: "0 (less than 1 MiB)".to_owned() });
            }
        }
        let is_blank = self.command.value.trim().is_empty();
        if is_blank && self.docker.is_none() && self.data.is_empty() && self.labels.is_empty() {
            return Err(InvalidTask::Amount { name: "command", value: String::new() });
        }
        let mut task = TaskInfo {
            name: self.name.unwrap_or_else(|| self.id.clone()),
            id,
            resources: self.resources,
            command: self.command,
            container: self.docker.map(Container::Docker),
            health_check: self.health_check,
            kill_policy: self.kill_policy,
            max_completion_time: self.max_completion_time,
            labels: self.labels,
            data: self.data,
            discovery: self.discovery,
        };
        if self.exclusive_cores {
            task.set_exclusive_cores(true);
        }
        if self.report_usage {
            task.set_report_usage(true);
        }
        if self.report_output {
            task.set_report_output(true);
        }
        if let Some(ipc) = self.private_ipc {
            ipc.add_to(&mut task.command);
        }
        if let Some(mebibytes) = self.keep_output_mib {
            task.set_keep_output_mib(mebibytes);
        }
        if !self.limits.is_empty() {
            task.set_limits(self.limits);
        }
        task.limits()
            .map_err(|why| InvalidTask::Amount { name: "limits", value: format!("{} ({why})", self.limits) })?;
        Ok(task.with_keep_place(self.keep_place).with_demand_id(self.demand_id).with_login(self.login))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_reads_like_its_description() {
        let built = task("web").command(["httpd", "-f"]).cpus(0.1 + 0.2).mem(64.0).ports([(80, 80)]).build().unwrap();
        assert_eq!(built.resources.to_string(), "cpus:0.3;mem:64;ports:[80-80]");
        assert_eq!((built.command.value.as_str(), built.command.arguments.len()), ("httpd", 1));
        assert_eq!(built.name, "web");
    }

    #[test]
    fn settings_can_be_read_from_the_task() {
        let plain = task("a").command(["true"]);
        let ipc = PrivateIpc { shm_size: 64, name: Some("pod".to_owned()) };
        let built =
            plain.clone().exclusive_cores().report_usage().report_output().private_ipc(ipc.clone()).keep_output(16);
        let built = built.env("PROFFER_KEEP_OUTPUT", "8").owner("ann").app_id("/web").job_id(7).build().unwrap();
        assert!(built.exclusive_cores() && built.reports_usage() && built.reports_output());
        assert_eq!((built.private_ipc(), built.keep_output_mib()), (Ok(Some(ipc)), Ok(Some(16))));
        assert_eq!((built.owner(), built.app_id(), built.job_id()), (Some("ann"), Some("/web"), Some(7)));
        assert!(plain.clone().build().unwrap().command.environment.is_empty());
        let nothing = plain.keep_output(0).build().unwrap_err().to_string();
        assert_eq!(nothing, "keep_output: 0 (less than 1 MiB) is not an amount");
    }

    #[test]
    fn limits_are_at_least_the_request() {
        let plain = task("a").command(["true"]).cpus(1.0).mem(64.0);
        let built = plain.clone().cpus_limit(1.5).mem_limit(f64::INFINITY).build().unwrap();
        assert_eq!(built.limits().unwrap().to_string(), "cpus:1.5;mem:unlimited");
        let low = plain.clone().mem_limit(32.0).build().unwrap_err().to_string();
        assert!(low.contains("the limit of mem is 32, but the task needs 64"), "{low}");
        assert_eq!(plain.cpus_limit(f64::NAN).build().unwrap_err().to_string(), "cpus_limit: NaN is not an amount");
    }

    #[test]
    fn invalid_settings_are_errors() {
        assert_eq!(task("a").cpus(-1.0).build().unwrap_err().to_string(), "cpus: -1 is not an amount");
        assert!(task("a").mem(f64::NAN).build().is_err());
        assert!(task("a/b").build().is_err());
        assert!(task("a").ports([(9, 8)]).build().is_err());
        let little = task("a").command(["true"]).mem(0.032).build().unwrap_err().to_string();
        assert_eq!(little, "mem: 0.032 (less than 1 MiB) is not an amount");
        assert!(task("a").command(["true"]).gpus(0.5).build().is_err());
    }

    #[test]
    fn a_task_has_something_to_run() {
        for blank in [task("a").cpus(1), task("a").cpus(1).shell(" \n"), task("a").cpus(1).command([""])] {
            let error = blank.build().unwrap_err();
            assert!(error.to_string().starts_with("command: missing"), "{error}");
        }
        assert!(task("a").cpus(1).docker("debian:13").build().is_ok(), "the image may have a command");
        assert!(task("a").cpus(1).data("1 2").build().is_ok(), "an executor knows what to do with it");
    }
}
