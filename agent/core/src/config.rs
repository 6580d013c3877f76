//! The agent's configuration.

use crate::sabotage::Sabotage;
use proto_types::{AgentInfo, GpuDevice, capabilities::Capabilities};
use std::{collections::BTreeMap, time::Duration};

/// How often the shell must send [`crate::Input::Tick`]. Timeouts can be late by up to this interval. A shorter
/// interval would wake an idle agent needlessly.
pub const TICK: Duration = Duration::from_millis(250);

/// The operator's settings, and the facts that the shell has found out about the machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    pub info: AgentInfo,
    /// The capabilities that the agent announces. Some come with this release, and others depend on the machine.
    pub capabilities: Capabilities,
    /// The GPUs that tasks may get. The list has at least as many entries as the agent's `gpus` resource. With `None`,
    /// the agent knows of no GPUs, and does not hide any GPU from tasks.
    pub gpus: Option<Vec<GpuDevice>>,
    /// The index of each GPU among all GPUs of the machine.
    ///
    /// The agent puts these indexes into variables such as `CUDA_VISIBLE_DEVICES`, which tell a program which GPUs to
    /// use. If a GPU has no entry here, `CUDA_VISIBLE_DEVICES` has the GPU's name from `gpus` instead.
    pub gpu_indexes: BTreeMap<GpuDevice, usize>,
    pub has_amd_gpus: bool,
    /// The cores that tasks may be pinned to, in order of preference. If the list is empty, no task is pinned.
    pub cores: Vec<u32>,
    /// The kernel's boot id, or empty if it is unknown.
    pub boot_id: String,
    /// A secret that differs each time the agent's process starts. The agent derives the tokens of its executors from
    /// this secret.
    pub nonce: String,
    /// The time between SIGTERM and SIGKILL for a task without its own grace period.
    pub kill_grace: Duration,
    /// How long an executor may take from its start to its subscription.
    pub registration_timeout: Duration,
    /// How long a running executor may take to reconnect.
    pub reconnect_timeout: Duration,
    /// How long an executor may take to exit after a shutdown request, in addition to the grace period of its tasks.
    pub shutdown_grace: Duration,
    /// How long the agent keeps an idle built-in executor running, so that the framework's next task starts faster.
    pub idle_timeout: Duration,
    /// The delay before an unacknowledged update is sent again. It doubles with each retry.
    pub retry_min: Duration,
    /// The longest delay between two retries of an update.
    pub retry_max: Duration,
    /// How long the agent waits for a silent master while it is registering. Once the master has admitted the agent,
    /// the master's ping settings determine the timeout.
    pub master_timeout: Duration,
    /// How many times in a row a built-in executor may die soon after its start. If the executor dies more often, the
    /// agent fails the tasks that are queued for it.
    pub restarts_max: u32,
    /// The delay before the agent restarts a built-in executor that has died twice in a row. The delay doubles with
    /// each further death. After the first death, the agent restarts the executor at once.
    pub restart_backoff: Duration,
    /// How many ids of ended and acknowledged tasks the agent remembers, so that it never starts these tasks again.
    pub finished_max: usize,
    /// The rules that the agent breaks on purpose, to show that the simulator detects the resulting bugs.
    pub sabotage: Sabotage,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            info: AgentInfo::default(),
            capabilities: Capabilities::AGENT,
            gpus: None,
            gpu_indexes: BTreeMap::new(),
            has_amd_gpus: false,
            cores: Vec::new(),
            boot_id: String::new(),
            nonce: String::new(),
            kill_grace: Duration::from_secs(5),
            registration_timeout: Duration::from_secs(60),
            reconnect_timeout: Duration::from_secs(15),
            shutdown_grace: Duration::from_secs(5),
            idle_timeout: Duration::from_secs(60),
            retry_min: Duration::from_secs(10),
            retry_max: Duration::from_secs(600),
            master_timeout: Duration::from_secs(30),
            restarts_max: 8,
            restart_backoff: Duration::from_millis(500),
            finished_max: 20_000,
            sabotage: Sabotage::default(),
        }
    }
}
