//! The optional features of a task. A new feature gets a field here.

use crate::{
    FrameworkId, GpuDevice, Login, Principal, ResolvedImage, VolumeId, ipc::PrivateIpc, limits::ResourceLimits,
};
use std::{collections::BTreeMap, time::Duration};

/// The optional features of a task. `TaskInfo` in `proto/v1/types.proto` describes each in full.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaskOptions {
    /// The user for whom the framework runs the task.
    pub owner: Option<String>,
    /// The id of the task's app or pod.
    pub app_id: Option<String>,
    /// The number of the task's batch job.
    pub job_id: Option<u64>,
    /// The facts about the job that prologs and epilogs get.
    pub job_details: Option<Box<JobDetails>>,
    /// How the agent may start the job without a shell.
    pub job_start: Option<JobStart>,
    /// For a successor, the id of the first task of its chain. The master checks that this task exists.
    pub successor_of: Option<String>,
    /// How much the task may use above its resources.
    pub limits: ResourceLimits,
    /// Whether the terminal update carries a small output.
    pub report_output: bool,
    /// Whether the terminal update carries the CPU time and peak memory.
    pub report_usage: bool,
    /// Whether the task gets one exclusive core per cpu.
    pub exclusive_cores: bool,
    /// The task's own IPC namespace.
    pub private_ipc: Option<PrivateIpc>,
    /// How many MiB the agent keeps of each of stdout and stderr.
    pub keep_output_mib: Option<u32>,
    /// After the task ends, the master keeps its resources for a replacement for up to this long.
    pub keep_place: Option<Duration>,
    /// The image that the container must run, whatever its tag means on the agent.
    pub pinned_image: Option<Box<ResolvedImage>>,
    /// The GPUs that the task must get. The agent chooses any further ones.
    pub pinned_gpus: Vec<GpuDevice>,
    /// If it is set, the agent chooses among its last free GPUs. It takes the listed GPUs only if no others are free,
    /// and then in the listed order.
    pub avoided_gpus: Option<Vec<GpuDevice>>,
    /// The built-in executor stops the task when it has had no agent for this long.
    pub stop_without_agent: Option<Duration>,
    /// The digests of further images that the agent must keep for the task's app.
    pub kept_image_digests: Vec<String>,
    /// The paths or names that the agent stores beside the data of the task's volumes.
    pub volume_paths: BTreeMap<VolumeId, String>,
    /// The owners that the agent stores beside the data of the task's volumes. The master sets them.
    pub volume_owners: BTreeMap<VolumeId, Principal>,
    /// The named frameworks that the agent stores beside the data of the task's volumes. The master sets them.
    pub volume_frameworks: BTreeMap<VolumeId, FrameworkId>,
    /// A note from the scheduler that the agent stores beside the data of the task's volumes.
    pub volume_note: Option<String>,
    /// The id of the demand that the task serves.
    pub demand_id: Option<String>,
    /// Whether the task's app runs on every agent.
    pub on_every_agent: bool,
    /// The login from which the task was submitted.
    pub login: Option<Login>,
    /// The header `Host` of the task's HTTP health check.
    pub health_check_host: Option<String>,
}

/// The facts that prologs and epilogs get about a job. They never see a task's variables, because the job's owner
/// chooses those. The master also counts the task's usage towards the account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobDetails {
    /// The number of the array element, if it differs from the job's.
    pub number: Option<u64>,
    /// The index of the array element.
    pub index: Option<u64>,
    /// The job's partition.
    pub partition: Option<String>,
    /// The job's account.
    pub account: Option<String>,
    /// The job's quality of service.
    pub qos: Option<String>,
}

/// The kind of shell line with which the batch framework starts a job. If the agent's launcher knows the kind, it does
/// the same work in a fork of itself, without a shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobStart {
    /// The line executes the supervisor of a job that follows Slurm's conventions.
    Supervisor,
    /// The line runs a command with output files, and begins with a comment that describes them.
    Redirected,
}

impl TaskOptions {
    /// The longest [`Self::keep_place`].
    pub const KEEP_PLACE_MAX: Duration = Duration::from_secs(600);

    /// The maximum number of [`Self::kept_image_digests`].
    pub const KEPT_IMAGES_MAX: usize = 64;

    /// The shortest [`Self::stop_without_agent`]. It leaves time for a restart of the agent, and for its heartbeats.
    pub const STOP_WITHOUT_AGENT_MIN: Duration = Duration::from_secs(15);

    /// Returns a copy with only the owner, the app and the job.
    #[must_use]
    pub fn ownership(&self) -> Self {
        Self { owner: self.owner.clone(), app_id: self.app_id.clone(), job_id: self.job_id, ..Self::default() }
    }
}

impl JobDetails {
    /// Converts the details into the value for [`TaskOptions::job_details`], which is `None` if no field is set.
    #[must_use]
    pub fn unless_empty(self) -> Option<Box<Self>> {
        (self != Self::default()).then(|| Box::new(self))
    }
}
