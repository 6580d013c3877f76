//! Two options of a task: CPU cores that are assigned to the task alone, and a report of the CPU time and memory that
//! the task has used.

use crate::{TaskInfo, TaskStatus};

/// The environment variable that earlier releases used for [`TaskInfo::exclusive_cores`].
pub const EXCLUSIVE_CORES: &str = "PROFFER_EXCLUSIVE_CORES";
/// The environment variable in which the agent lists a task's exclusive cores, such as `2,3`. The variable is not set
/// if the task got no exclusive cores.
pub const CORES: &str = "PROFFER_CORES";
/// The environment variable that earlier releases used for [`TaskInfo::reports_usage`].
pub const REPORT_USAGE: &str = "PROFFER_REPORT_USAGE";

/// The label of a status update that holds [`Usage::cpu_user_ms`].
pub const CPU_USER_MS: &str = "usage.cpu_user_ms";
/// The label of a status update that holds [`Usage::cpu_system_ms`].
pub const CPU_SYSTEM_MS: &str = "usage.cpu_system_ms";
/// The label of a status update that holds [`Usage::memory_peak_bytes`].
pub const MEMORY_PEAK_BYTES: &str = "usage.memory_peak_bytes";

/// The resources that a task's processes used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// CPU time in user mode, in milliseconds.
    pub cpu_user_ms: u64,
    /// CPU time in the kernel, in milliseconds.
    pub cpu_system_ms: u64,
    /// Peak memory, in bytes.
    pub memory_peak_bytes: u64,
}

/// Whether this value of [`EXCLUSIVE_CORES`] or [`REPORT_USAGE`] turns the feature on.
#[must_use]
pub fn is_on(value: &str) -> bool {
    value == "1"
}

impl TaskInfo {
    /// Whether the task requests one exclusive core per cpu.
    #[must_use]
    pub fn exclusive_cores(&self) -> bool {
        self.options.exclusive_cores
    }

    /// The cores that the agent has assigned to the task. The list is empty if the task did not request exclusive
    /// cores, or did not get any.
    #[must_use]
    pub fn assigned_cores(&self) -> Vec<u32> {
        let list = self.command.environment.get(CORES).filter(|_| self.exclusive_cores());
        list.and_then(|list| list.split(',').map(|core| core.parse().ok()).collect()).unwrap_or_default()
    }

    /// Sets [`Self::assigned_cores`]. Only agents call this. It overwrites any value that the framework has set.
    pub fn set_assigned_cores(&mut self, cores: &[u32]) {
        if cores.is_empty() {
            // The variable may already be set. If one job submits another, the new job can inherit the first job's
            // environment, which lists the first job's cores.
            self.command.environment.remove(CORES);
        } else {
            self.command.environment.insert(CORES.to_owned(), core_list(cores));
        }
    }

    /// Whether the task requests [`TaskStatus::usage`] in its terminal update.
    #[must_use]
    pub fn reports_usage(&self) -> bool {
        self.options.report_usage
    }
}

impl TaskStatus {
    /// The total CPU time and peak memory of the task. Only the terminal update has these values, and only if the task
    /// requested them and they could be measured.
    #[must_use]
    pub fn usage(&self) -> Option<Usage> {
        let number = |label: &str| self.labels.get(label)?.parse::<u64>().ok();
        Some(Usage {
            cpu_user_ms: number(CPU_USER_MS)?,
            cpu_system_ms: number(CPU_SYSTEM_MS)?,
            memory_peak_bytes: number(MEMORY_PEAK_BYTES)?,
        })
    }

    /// Sets [`Self::usage`].
    pub fn set_usage(&mut self, usage: Usage) {
        let values = [
            (CPU_USER_MS, usage.cpu_user_ms),
            (CPU_SYSTEM_MS, usage.cpu_system_ms),
            (MEMORY_PEAK_BYTES, usage.memory_peak_bytes),
        ];
        self.labels.extend(values.map(|(label, value)| (label.to_owned(), value.to_string())));
    }
}

/// Formats cores for [`CORES`] and for cpusets.
#[must_use]
pub fn core_list(cores: &[u32]) -> String {
    cores.iter().map(u32::to_string).collect::<Vec<_>>().join(",")
}
