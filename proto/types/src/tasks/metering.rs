//! Exclusive cores and usage reports, which a task requests through its environment.

use crate::{Labels, TaskInfo};

/// Variable of a task. `1` requests one exclusive core per cpu.
pub const EXCLUSIVE_CORES: &str = "PROFFER_EXCLUSIVE_CORES";
/// Variable in which the agent lists a task's exclusive cores, such as `2,3`. Missing: the task got none.
pub const CORES: &str = "PROFFER_CORES";
/// Variable of a task. `1` requests its [`Usage`] in the labels of its terminal update.
pub const REPORT_USAGE: &str = "PROFFER_REPORT_USAGE";

/// Label with the CPU time in user mode, in milliseconds.
pub const CPU_USER_MS: &str = "usage.cpu_user_ms";
/// Label with the CPU time in the kernel, in milliseconds.
pub const CPU_SYSTEM_MS: &str = "usage.cpu_system_ms";
/// Label with the peak memory, in bytes.
pub const MEMORY_PEAK_BYTES: &str = "usage.memory_peak_bytes";

/// The resources that a task's processes used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// CPU time in user mode.
    pub cpu_user_ms: u64,
    /// CPU time in the kernel.
    pub cpu_system_ms: u64,
    /// Peak memory.
    pub memory_peak_bytes: u64,
}

impl Usage {
    /// The labels that report this usage.
    #[must_use]
    pub fn labels(self) -> Labels {
        let values = [
            (CPU_USER_MS, self.cpu_user_ms),
            (CPU_SYSTEM_MS, self.cpu_system_ms),
            (MEMORY_PEAK_BYTES, self.memory_peak_bytes),
        ];
        values.map(|(name, value)| (name.to_owned(), value.to_string())).into()
    }
}

/// Whether the task sets this variable to `1`.
#[must_use]
pub fn requests(task: &TaskInfo, variable: &str) -> bool {
    task.command.environment.get(variable).is_some_and(|value| value == "1")
}

/// The cores that the agent assigned to the task. Empty: the task is not pinned.
#[must_use]
pub fn cores(task: &TaskInfo) -> Vec<u32> {
    let list = task.command.environment.get(CORES).filter(|_| requests(task, EXCLUSIVE_CORES));
    list.and_then(|list| list.split(',').map(|core| core.parse().ok()).collect()).unwrap_or_default()
}

/// Formats cores for [`CORES`] and for cpusets.
#[must_use]
pub fn core_list(cores: &[u32]) -> String {
    cores.iter().map(u32::to_string).collect::<Vec<_>>().join(",")
}
