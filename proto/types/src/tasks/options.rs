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
    /// Details of the task's batch job. The agent passes them to its prolog and epilog, which are scripts that run
    /// before and after a job.
    pub job_details: Option<Box<JobDetails>>,
    /// The kind of shell line with which the task starts its batch job. If this is set, the agent can start the job
    /// directly, without a shell.
    pub job_start: Option<JobStart>,
    /// Makes the task a [successor](crate::successors), which waits on the agent and then takes over the resources of
    /// an earlier task.
    ///
    /// Several successors can wait behind one task, and run one after the other. The value is always the id of that
    /// first task. The master checks that the first task exists.
    pub successor_of: Option<String>,
    /// The task's CPU and memory limits, which may be higher than the resources that the task requests.
    pub limits: ResourceLimits,
    /// Whether the terminal update carries the task's stdout and stderr, provided that they are small.
    pub report_output: bool,
    /// Whether the terminal update carries the CPU time and peak memory.
    pub report_usage: bool,
    /// Whether the agent assigns the task one CPU core for each cpu that the task requests. No other task with this
    /// option gets the same cores.
    pub exclusive_cores: bool,
    /// The task's own IPC namespace.
    pub private_ipc: Option<PrivateIpc>,
    /// How many MiB of the task's stdout the agent keeps. The same limit applies separately to stderr.
    pub keep_output_mib: Option<u32>,
    /// If this is set, the master does not offer the task's resources to other frameworks when the task ends. It holds
    /// them back for a replacement task, for at most this time.
    pub keep_place: Option<Duration>,
    /// The exact image that the container must run, even if the tag resolves to another image on the agent.
    pub pinned_image: Option<Box<ResolvedImage>>,
    /// The GPUs that the task must get. If the task requests more GPUs than are listed, the agent chooses the rest.
    pub pinned_gpus: Vec<GpuDevice>,
    /// Set this if a later task will ask for this task's GPUs with `pinned_gpus`. The list names the GPUs that other
    /// tasks will pin, and may be empty.
    ///
    /// Ordinary tasks get the agent's first free GPUs. This task gets the last ones instead, because they are the most
    /// likely to be free again later. It only gets a listed GPU if too few others are free. The agent then takes the
    /// listed GPUs in order.
    pub avoided_gpus: Option<Vec<GpuDevice>>,
    /// The built-in executor stops the task when the executor has been disconnected from its agent for this long.
    pub stop_without_agent: Option<Duration>,
    /// The digests of images that the agent must keep on its disk, although this task does not run them. For example,
    /// the task's app may need the image of its last good version for a rollback.
    pub kept_image_digests: Vec<String>,
    /// For each of the task's volumes, the path or name by which the task's framework knows the volume. The agent
    /// stores it with the volume, as [`crate::VolumeInfo::path`].
    pub volume_paths: BTreeMap<VolumeId, String>,
    /// For each of the task's volumes, the owner of the volume's reservation. The master sets this field. The agent
    /// stores the owner with the volume, as [`crate::VolumeInfo::owner`].
    pub volume_owners: BTreeMap<VolumeId, Principal>,
    /// For each of the task's volumes, the named framework that made the volume's reservation.
    ///
    /// The master sets this field. The agent stores the id with the volume, as [`crate::VolumeInfo::framework`].
    pub volume_frameworks: BTreeMap<VolumeId, FrameworkId>,
    /// A free-form text from the scheduler. The agent stores it with each of the task's volumes, as
    /// [`crate::VolumeInfo::note`].
    pub volume_note: Option<String>,
    /// The id of the [`crate::demand::Demand`] that announced this task to the master. The task uses up the resources
    /// that the master has held back for that demand.
    pub demand_id: Option<String>,
    /// Whether the task's app runs on every agent.
    pub on_every_agent: bool,
    /// The Unix ids and the umask of the login session from which the task was submitted.
    pub login: Option<Login>,
    /// The `Host` header that the task's HTTP health check sends.
    pub health_check_host: Option<String>,
}

/// Details of a batch job for the agent's prolog and epilog, which are scripts that run before and after a job.
///
/// The scripts do not get the task's environment variables, because the job's owner could set them to anything. They
/// get these details instead. The master also reads `account`, and records the task's usage under that account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobDetails {
    /// A job array runs the same job many times, and each run has its own job number. This is the number of the task's
    /// run. It is `None` if it equals [`TaskOptions::job_id`].
    pub number: Option<u64>,
    /// If the job is an array, the index of the task's run within that array.
    pub index: Option<u64>,
    /// The job's partition.
    pub partition: Option<String>,
    /// The job's account.
    pub account: Option<String>,
    /// The job's quality of service.
    pub qos: Option<String>,
}

/// The kinds of shell line with which the batch framework starts a job.
///
/// The agent knows what a line of each kind does. It can therefore do the same work directly, and need not start a
/// shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobStart {
    /// The shell line starts Proffer's job supervisor. That program runs a job according to Slurm's conventions.
    Supervisor,
    /// The shell line runs a command, and redirects the command's output to files. The line begins with a shell comment
    /// that tells the agent which files these are.
    Redirected,
}

impl TaskOptions {
    /// The longest [`Self::keep_place`].
    pub const KEEP_PLACE_MAX: Duration = Duration::from_secs(600);

    /// The maximum number of [`Self::kept_image_digests`].
    pub const KEPT_IMAGES_MAX: usize = 64;

    /// The shortest effective [`Self::stop_without_agent`]. The executor raises a shorter time to this value.
    ///
    /// With less time, the executor could stop a task during a normal restart of the agent, or between two of the
    /// agent's heartbeats.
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
