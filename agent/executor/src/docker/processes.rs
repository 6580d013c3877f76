//! Finds and signals the processes of a container on this machine.

use crate::host::procfs::{Parents, Stat, pids};
use bollard::models::ContainerInspectResponse;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{collections::BTreeSet, fs, time::Duration};

/// Between looks at processes that were asked to end.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A process of a container, by its number on this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Process {
    start_ticks: u64,
    pub(super) pid: i32,
}

impl Process {
    /// None: it has ended.
    pub(super) fn of(pid: i32) -> Option<Self> {
        Stat::of(pid).filter(|stat| !stat.ended).map(|stat| Self { start_ticks: stat.start_ticks, pid })
    }

    /// The first process of a container. None: it has ended, or is out of this process's sight.
    pub(super) fn init_of(found: &ContainerInspectResponse) -> Option<Self> {
        let pid = i32::try_from(found.state.as_ref()?.pid?).ok()?;
        // An agent that is in a container itself may know another process by this number.
        Self::of(pid).filter(|_| found.id.as_deref().is_some_and(|id| is_in(pid, id)))
    }

    /// All processes of a container, the oldest first. The engine is not asked.
    pub(super) async fn all_in(id: &str) -> Vec<Self> {
        let id = id.to_owned();
        let list = move || pids().filter(|pid| is_in(*pid, &id)).filter_map(Self::of).collect::<BTreeSet<_>>();
        tokio::task::spawn_blocking(list).await.unwrap_or_default().into_iter().collect()
    }

    fn is_alive(self) -> bool {
        Self::of(self.pid) == Some(self)
    }

    pub(super) fn descendants(self) -> Vec<Self> {
        let all = if self.is_alive() { Parents::default().descendants(self.pid) } else { Vec::new() };
        all.into_iter().filter_map(Self::of).collect()
    }

    pub(super) fn words(self) -> Vec<String> {
        let line = fs::read(format!("/proc/{}/cmdline", self.pid)).unwrap_or_default();
        String::from_utf8_lossy(&line).split_terminator('\0').map(str::to_owned).collect()
    }

    pub(super) fn handles_signal(self, signal: Signal) -> bool {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap_or_default();
        let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigCgt:")?.trim(), 16).ok());
        mask.is_some_and(|mask| mask & (1 << (signal as i32 - 1)) != 0)
    }

    pub(super) fn send(self, signal: Signal) {
        if self.is_alive() {
            let _ = kill(Pid::from_raw(self.pid), signal);
        }
    }

    pub(super) async fn wait(self) {
        while self.is_alive() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Engines name a container's cgroup after its id. Podman does the same for the process that watches the container.
fn is_in(pid: i32, id: &str) -> bool {
    let cgroups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
    cgroups.contains(id) && !cgroups.contains(&format!("conmon-{id}"))
}
