//! The optional features of a task. A new feature gets a field here.

use crate::{
    FrameworkId, GpuDevice, Login, Principal, ResolvedImage, VolumeId, ipc::PrivateIpc, limits::ResourceLimits,
};
use std::{collections::BTreeMap, time::Duration};

/// The optional features of a task. `TaskInfo` in `proto/v1/types.proto` describes each feature in full.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaskOptions {
    /// The user for whom the framework runs the task.
    pub owner: Option<String>,
    /// The id of the task's app or pod.
    pub app_id: Option<String>,
    /// The number of the task's batch job.
    pub job_id: Option<u64>,
    /// The facts about the job that are passed to the agent's prolog and epilog, the scripts that run before and after
    /// a job.
    pub job_details: Option<Box<JobDetails>>,
    /// Says what the job's shell line does, so that the agent can do the same without starting a shell.
    pub job_start: Option<JobStart>,
    /// Makes the task a successor, which waits on the agent until the task before it has ended. The value is the id of
    /// the first task in that sequence. The master checks that the first task exists.
    pub successor_of: Option<String>,
    /// The task's CPU and memory limits, which may be higher than the resources that the task requests.
    pub limits: ResourceLimits,
    /// Whether the terminal update carries the task's stdout and stderr, provided that they are small.
    pub report_output: bool,
    /// Whether the terminal update carries the CPU time and peak memory.
    pub report_usage: bool,
    /// Whether the task gets one exclusive core per cpu.
    pub exclusive_cores: bool,
    /// The task's own IPC namespace.
    pub private_ipc: Option<PrivateIpc>,
    /// How many MiB of the task's stdout the agent keeps. The same limit applies separately to stderr.
    pub keep_output_mib: Option<u32>,
    /// After the task ends, the master holds the task's resources back for a replacement task for up to this long.
    pub keep_place: Option<Duration>,
    /// The exact image that the container must run, even if the tag resolves to another image on the agent.
    pub pinned_image: Option<Box<ResolvedImage>>,
    /// The GPUs that the task must get. If the task requests more GPUs than are listed, the agent chooses the rest.
    pub pinned_gpus: Vec<GpuDevice>,
    /// If this is set, the agent takes the task's GPUs from the end of its list of free GPUs, instead of from the
    /// start. It takes the GPUs that are listed here last of all, in the listed order.
    pub avoided_gpus: Option<Vec<GpuDevice>>,
    /// The built-in executor stops the task when the executor has been disconnected from its agent for this long.
    pub stop_without_agent: Option<Duration>,
    /// The digests of other images of the task's app, which the agent must not remove from its disk.
    pub kept_image_digests: Vec<String>,
    /// For each of the task's volumes, the mount path or name that the agent stores next to the volume's data.
    pub volume_paths: BTreeMap<VolumeId, String>,
    /// For each of the task's volumes, the owner that the agent stores next to the volume's data. The master sets this
    /// field.
    pub volume_owners: BTreeMap<VolumeId, Principal>,
    /// For each of the task's volumes, the named framework that made the volume's reservation. The master sets this
    /// field, and the agent stores it next to the volume's data.
    pub volume_frameworks: BTreeMap<VolumeId, FrameworkId>,
    /// A note from the scheduler that the agent stores beside the data of the task's volumes.
    pub volume_note: Option<String>,
    /// The id of the demand with which the scheduler told the master that this task was waiting for resources.
    pub demand_id: Option<String>,
    /// Whether the task's app runs on every agent.
    pub on_every_agent: bool,
    /// The Unix ids and the umask of the login session from which the task was submitted.
    pub login: Option<Login>,
    /// The `Host` header that the task's HTTP health check sends.
    pub health_check_host: Option<String>,
}

/// The facts about a job that are passed to prologs and epilogs, the scripts that run before and after a job. These
/// scripts never see the task's environment variables, because the job's owner controls the variables. The master also
/// uses `account`, to count the task's usage towards that account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobDetails {
    /// The job number of this element of a job array, if it differs from the number of the array as a whole.
    pub number: Option<u64>,
    /// The element's index within its job array.
    pub index: Option<u64>,
    /// The job's partition.
    pub partition: Option<String>,
    /// The job's account.
    pub account: Option<String>,
    /// The job's quality of service.
    pub qos: Option<String>,
}

/// The kind of shell line with which the batch framework starts a job. For these kinds, the agent's launcher can do the
/// line's work itself, and need not start a shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobStart {
    /// The line executes the supervisor of a job that follows Slurm's conventions.
    Supervisor,
    /// The line runs a command and redirects the command's output to files. The line begins with a comment that
    /// describes these files.
    Redirected,
}

impl TaskOptions {
    /// The longest [`Self::keep_place`].
    pub const KEEP_PLACE_MAX: Duration = Duration::from_secs(600);

    /// The maximum number of [`Self::kept_image_digests`].
    pub const KEPT_IMAGES_MAX: usize = 64;

    /// The shortest allowed [`Self::stop_without_agent`]. The minimum leaves time for the agent to restart, and for the
    /// agent's heartbeats to arrive.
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
