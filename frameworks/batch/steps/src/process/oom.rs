//! Notices that the kernel killed processes of the job for lack of memory, and says so in Slurm's words.

use nix::{
    fcntl::{OFlag, open},
    sys::stat::Mode,
};
use proffer_os::memory::{OomKills, field, task_cgroup};
use std::fs;

/// The highest `oom_score_adj`. It adds the whole memory limit to a process's size.
const SCORE_MAX: u64 = 1000;

/// The counters of the job's cgroup on this agent.
pub(crate) fn kills() -> OomKills {
    task_cgroup(std::process::id()).map(|cgroup| OomKills::read(&cgroup)).unwrap_or_default()
}

/// The line for the standard error of the step with this id. None without kills.
pub(crate) fn line(step: &str, kills: OomKills) -> Option<String> {
    let cause = if kills.is_machine_full() {
        "Some of your processes were killed because the node ran out of memory, although the job stayed within its limit."
    } else {
        "Some of your processes may have been killed by the cgroup out-of-memory handler."
    };
    let count = Some(kills.count).filter(|count| *count > 0)?;
    Some(format!("slurmstepd: error: Detected {count} oom-kill event(s) in StepId={step}. {cause}\n"))
}

/// An `oom_score_adj` for children that makes the kernel kill them before this process, which has to report the kill.
/// It is no higher than needed, because it also counts when the whole machine is full.
#[derive(Debug)]
pub(crate) struct ChildScore(Option<String>);

impl ChildScore {
    pub(crate) fn new() -> Self {
        let score = || {
            let cgroup = task_cgroup(std::process::id())?;
            let limit = fs::read_to_string(cgroup.join("memory.max"));
            let limit = limit.or_else(|_| fs::read_to_string(cgroup.join("memory.limit_in_bytes"))).ok()?;
            let own_bytes = field(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")? * 1024;
            let inherited: i64 = fs::read_to_string("/proc/self/oom_score_adj").ok()?.trim().parse().ok()?;
            // This process may still grow.
            let added = (2 * own_bytes * SCORE_MAX).checked_div(limit.trim().parse::<u64>().ok()?)? + 1;
            Some(inherited.saturating_add_unsigned(added).min(SCORE_MAX.cast_signed()).to_string())
        };
        Self(score())
    }

    /// Sets it for the calling process. This only makes system calls, so it may run between fork and exec.
    pub(crate) fn apply(&self) {
        if let Some(score) = &self.0
            && let Ok(file) = open(c"/proc/self/oom_score_adj", OFlag::O_WRONLY | OFlag::O_CLOEXEC, Mode::empty())
        {
            let _ = nix::unistd::write(file, score.as_bytes());
        }
    }
}
