//! Notices that the kernel killed processes of the job for lack of memory, and says so in Slurm's words.

use super::Supervisor;
use kit::memory::{OomKills, task_cgroup};
use nix::{
    fcntl::{OFlag, open},
    sys::stat::Mode,
};
use std::process::ExitStatus;

/// The counters of the job's cgroup on this agent.
pub(super) fn kills() -> OomKills {
    task_cgroup(std::process::id()).map(|cgroup| OomKills::read(&cgroup)).unwrap_or_default()
}

/// Makes the kernel kill this process before the supervisor, which has to report the kill. Only makes system calls.
pub(super) fn prefer_as_victim() {
    if let Ok(file) = open(c"/proc/self/oom_score_adj", OFlag::O_WRONLY | OFlag::O_CLOEXEC, Mode::empty()) {
        // In thousandths of the memory limit.
        let _ = nix::unistd::write(file, b"200");
    }
}

impl Supervisor {
    /// The line for a task that has ended, if there were kills after `before` that no other task has reported.
    pub(super) fn claim_oom_kills(&self, step: u32, before: OomKills, status: ExitStatus) -> Option<String> {
        let (now, mut state) = (kills(), self.state());
        // All steps share the job's cgroup, so a task that succeeds may have nothing to do with a kill.
        let has_other_steps = state.tasks.values().flatten().any(|(other, _)| *other != step);
        if status.success() && has_other_steps {
            return None;
        }
        let claimed = std::mem::replace(&mut state.oom_kills_claimed, now.count);
        self.oom_line(&step.to_string(), now.since(OomKills { count: before.count.max(claimed), ..before }))
    }

    /// The line for a step's standard error. None without kills.
    pub(super) fn oom_line(&self, step: &str, kills: OomKills) -> Option<String> {
        if kills.count == 0 {
            return None;
        }
        let cause = if kills.is_machine_full() {
            "Some of your processes were killed because the node ran out of memory, although the job stayed within its limit."
        } else {
            "Some of your processes may have been killed by the cgroup out-of-memory handler."
        };
        let (count, job) = (kills.count, self.site.variable("SLURM_JOB_ID"));
        Some(format!("slurmstepd: error: Detected {count} oom-kill event(s) in StepId={job}.{step}. {cause}\n"))
    }
}
