//! The agent's configuration.

use crate::sabotage::Sabotage;
use proto_types::{AgentInfo, GpuDevice, capabilities::Capabilities};
use std::{collections::BTreeMap, time::Duration};

/// How often the shell must send [`crate::Input::Tick`]. Timeouts can be late by up to this interval. A shorter one
/// would wake an idle agent needlessly.
pub const TICK: Duration = Duration::from_millis(250);

/// The operator's settings, and the facts that the shell has found out about the machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    pub info: AgentInfo,
    /// The capabilities of this release, plus those that depend on the machine.
    pub capabilities: Capabilities,
    /// The GPUs that tasks may get. The list has at least as many as the agent's resources. If it is `None`, the agent
    /// knows of no GPUs, and hides none from tasks.
    pub gpus: Option<Vec<GpuDevice>>,
    /// The index of each GPU, for programs that can open all GPUs of the machine. A GPU without an entry is passed to
    /// them by its name.
    pub gpu_indexes: BTreeMap<GpuDevice, usize>,
    pub has_amd_gpus: bool,
    /// The cores that tasks may be pinned to, in order of preference. If the list is empty, no task is pinned.
    pub cores: Vec<u32>,
    /// The kernel's boot id, or empty if it is unknown.
    pub boot_id: String,
    /// A secret that differs in every run of this agent. The tokens of executors are derived from it.
    pub nonce: String,
    /// The time between SIGTERM and SIGKILL for a task without its own grace period.
    pub kill_grace: Duration,
    /// How long an executor may take from its start to its subscription.
    pub registration_timeout: Duration,
    /// How long a running executor may take to reconnect.
    pub reconnect_timeout: Duration,
    /// How long an executor may take to exit after a shutdown request, in addition to the grace period of its tasks.
    pub shutdown_grace: Duration,
    /// How long the agent keeps a built-in executor without tasks, so that the next task starts faster.
    pub idle_timeout: Duration,
    /// The delay before an unacknowledged update is sent again. It doubles with each retry.
    pub retry_min: Duration,
    /// The longest delay between two retries of an update.
    pub retry_max: Duration,
    /// How long a master may be silent before it has admitted the agent. After that, the master's ping settings apply.
    pub master_timeout: Duration,
    /// How often in a row a built-in executor may die soon after its start. After that, its queued tasks fail.
    pub restarts_max: u32,
    /// The delay before a built-in executor is restarted for the second time in a row. It doubles with each further
    /// restart. The first restart is immediate.
    pub restart_backoff: Duration,
    /// How many ids of ended and acknowledged tasks the agent remembers, so that it never starts these tasks again.
    pub finished_max: usize,
    /// The rules to break on purpose, to show that the simulator notices.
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
