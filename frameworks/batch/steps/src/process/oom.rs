//! Notices that the kernel killed processes of the job for lack of memory, and says so in Slurm's words.

use nix::{
    fcntl::{OFlag, open},
    sys::stat::Mode,
};
use proffer_os::memory::{OomKills, field, task_cgroup};
use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::Path,
};

/// The highest `oom_score_adj`. It adds the whole memory limit to a process's size.
const SCORE_MAX: u64 = 1000;

/// The usual size of a supervisor, for a fork that may become one.
const SUPERVISOR_BYTES: u64 = 16 << 20;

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
            let own_bytes = field(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")? * 1024;
            Self::above(&fs::read_to_string("/proc/self/oom_score_adj").ok()?, &cgroup, own_bytes)
        };
        Self(score())
    }

    fn above(own_score: &str, cgroup: &Path, own_bytes: u64) -> Option<String> {
        let limit = fs::read_to_string(cgroup.join("memory.max"));
        let limit = limit.or_else(|_| fs::read_to_string(cgroup.join("memory.limit_in_bytes"))).ok()?;
        // This process may still grow.
        let added = (2 * own_bytes * SCORE_MAX).checked_div(limit.trim().parse::<u64>().ok()?)? + 1;
        let own_score: i64 = own_score.trim().parse().ok()?;
        Some(own_score.saturating_add_unsigned(added).min(SCORE_MAX.cast_signed()).to_string())
    }

    /// Gives this process the score while `spawn` runs, so that the child inherits it. `own` is its `oom_score_adj`.
    pub(crate) fn raised_during<T>(cgroup: &Path, own: &File, spawn: impl FnOnce() -> T) -> T {
        let mut bytes = [0; 16];
        let count = own.read_at(&mut bytes, 0).unwrap_or(0);
        let usual = String::from_utf8_lossy(&bytes[..count]);
        let Some(raised) = Self::above(&usual, cgroup, SUPERVISOR_BYTES) else { return spawn() };
        let _ = own.write_at(raised.as_bytes(), 0);
        let spawned = spawn();
        let _ = own.write_at(usual.as_bytes(), 0);
        spawned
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
