//! Finds the processes of a container on this machine.

use crate::host::{processes::Process, procfs::pids};
use bollard::models::ContainerInspectResponse;
use std::{collections::BTreeSet, fs, time::Duration};

/// Between looks at processes that were asked to end.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Process {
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

    /// Its number inside its container.
    pub(super) fn inner_pid(self) -> Option<i32> {
        self.status("NSpid")?.split_whitespace().next_back()?.parse().ok()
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
