//! What an operator may set, and what the shell found out.

use crate::sabotage::Sabotage;
use proto_types::{AgentInfo, GpuDevice, capabilities::Capabilities};
use std::{collections::BTreeMap, time::Duration};

/// How often the shell must give [`crate::Input::Tick`]. Coarser, and timeouts are late by as much; finer, and an idle
/// agent wakes for nothing.
pub const TICK: Duration = Duration::from_millis(250);

/// What an operator may set, and what the shell found out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    pub info: AgentInfo,
    /// Those of this release, and those that depend on the machine.
    pub capabilities: Capabilities,
    /// The GPUs that tasks may get, at least as many as there are in the resources. None: the machine has none that are known,
    /// and tasks see whatever there is.
    pub gpus: Option<Vec<GpuDevice>>,
    /// The index of each name of a GPU, for programs that may open all GPUs of the machine. Other GPUs go by their names.
    pub gpu_indexes: BTreeMap<GpuDevice, usize>,
    pub has_amd_gpus: bool,
    /// The cores that tasks may be pinned to, in the order of preference. Empty: no task is pinned.
    pub cores: Vec<u32>,
    /// The kernel's boot id. Empty: unknown.
    pub boot_id: String,
    /// A secret that differs in every run of this agent. The tokens of executors are derived from it.
    pub nonce: String,
    /// From the polite to the hard kill where a task says nothing.
    pub kill_grace: Duration,
    /// How long an executor may take from its start to its subscription.
    pub registration_timeout: Duration,
    /// How long an executor that lives may take to connect again.
    pub reconnect_timeout: Duration,
    /// How long an executor may take to end once it was told to, beyond the grace of its tasks.
    pub shutdown_grace: Duration,
    /// How long a built-in executor without tasks is kept: the next task starts faster.
    pub idle_timeout: Duration,
    /// How long after its first sending an update is sent again; doubles each time.
    pub retry_min: Duration,
    /// The longest time between two sendings.
    pub retry_max: Duration,
    /// How long a master may be silent before the first ping told its interval.
    pub master_timeout: Duration,
    /// So many starts of a built-in executor in a row that came to nothing, and tasks that wait for it are given up.
    pub restarts_max: u32,
    /// Between a built-in executor's unexpected end and its next start, from the second on; doubles each time.
    pub restart_backoff: Duration,
    /// Tasks that are over and acknowledged whose ids are remembered, so that none of them starts again.
    pub finished_max: usize,
    /// Rules to break, for the simulator's own test.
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
