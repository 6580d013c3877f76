//! Tracks, signals and reaps the child processes of `proffer up` and their orphans.
//!
//! The cluster's parent adopts orphans (it is their "subreaper"), so that nothing of the cluster can outlive it: an
//! executor whose agent was killed becomes a child of this process, and is found when everything ends.

use super::role::Role;
use nix::{
    libc,
    sys::{
        prctl,
        signal::{Signal, kill},
    },
    unistd::{Pid, getpid},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, sleep},
};

/// How often to check whether processes are gone.
const POLL: Duration = Duration::from_millis(20);

/// The processes under this one.
#[derive(Debug)]
pub(super) struct Processes {
    /// Those that were started as a part of the cluster.
    roles: BTreeMap<Pid, Role>,
    children: tokio::signal::unix::Signal,
}

/// A part of the cluster ended.
#[derive(Debug)]
pub(super) struct Ended {
    pub(super) role: Role,
    /// Its exit code; none: a signal ended it.
    pub(super) code: Option<i32>,
    /// How it ended, for people.
    pub(super) how: String,
}

impl Processes {
    /// Becomes the one who adopts orphans.
    pub(super) fn new() -> std::io::Result<Self> {
        prctl::set_child_subreaper(true)?;
        Ok(Self { roles: BTreeMap::new(), children: signal(SignalKind::child())? })
    }

    pub(super) fn add(&mut self, pid: Pid, role: Role) {
        self.roles.insert(pid, role);
    }

    pub(super) fn has(&self, role: Role) -> bool {
        self.roles.values().any(|one| *one == role)
    }

    /// Waits until a part of the cluster ends.
    pub(super) async fn ended(&mut self) -> Ended {
        loop {
            if let Some(ended) = self.reap() {
                return ended;
            }
            self.children.recv().await;
        }
    }

    /// Takes note of processes that ended; the next part of the cluster among them.
    fn reap(&mut self) -> Option<Ended> {
        while let Some((pid, status)) = next_ended() {
            if let Some(role) = self.roles.remove(&pid) {
                let code = libc::WIFEXITED(status).then(|| libc::WEXITSTATUS(status));
                let how = code.map_or_else(|| signal_name(libc::WTERMSIG(status)), |code| format!("exit code {code}"));
                return Some(Ended { role, code, how });
            }
        }
        None
    }

    /// Sends a signal to the parts of the cluster that this chooses.
    pub(super) fn signal(&self, signal: Signal, chosen: impl Fn(Role) -> bool) {
        for (pid, _) in self.roles.iter().filter(|(_, role)| chosen(**role)) {
            // It may have ended meanwhile.
            let _ = kill(*pid, signal);
        }
    }

    /// Waits until the parts of the cluster that this chooses have ended; false if some have not in time.
    pub(super) async fn gone(&mut self, limit: Duration, chosen: impl Fn(Role) -> bool) -> bool {
        let deadline = Instant::now() + limit;
        while self.roles.values().any(|role| chosen(*role)) {
            if Instant::now() >= deadline {
                return false;
            }
            if self.reap().is_none() {
                sleep(POLL).await;
            }
        }
        true
    }

    /// Kills every process under this one, and those that they leave to it, until there is none.
    pub(super) async fn kill_all(&mut self, limit: Duration) {
        let deadline = Instant::now() + limit;
        loop {
            while self.reap().is_some() {}
            let children = children_of(getpid());
            if children.is_empty() || Instant::now() >= deadline {
                return;
            }
            for child in children {
                // It may have ended meanwhile.
                let _ = kill(child, Signal::SIGKILL);
            }
            sleep(POLL).await;
        }
    }
}

/// A child that has ended, with its status as the kernel tells it: nix knows no real-time signals, by which a process may
/// end as well.
fn next_ended() -> Option<(Pid, libc::c_int)> {
    let mut status = 0;
    // SAFETY: the pointer is to a place of the right type that lives through the call.
    #[expect(unsafe_code, reason = "the safe form loses children that end by a signal that it does not know")]
    let pid = unsafe { libc::waitpid(-1, &raw mut status, libc::WNOHANG) };
    (pid > 0).then(|| (Pid::from_raw(pid), status))
}

fn signal_name(signal: libc::c_int) -> String {
    Signal::try_from(signal).map_or_else(|_| format!("signal {signal}"), |signal| signal.to_string())
}

/// The processes whose parent this is.
fn children_of(parent: Pid) -> Vec<Pid> {
    let Ok(entries) = std::fs::read_dir("/proc") else { return Vec::new() };
    let pids = entries.filter_map(Result::ok).filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    pids.filter(|pid| parent_of(*pid) == Some(parent.as_raw())).map(Pid::from_raw).collect()
}

fn parent_of(pid: i32) -> Option<i32> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name in parentheses may contain anything.
    stat[stat.rfind(')')? + 1..].split_whitespace().nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    /// It needs a process of its own, because it would collect the children of other tests.
    #[harness::test]
    async fn the_end_by_a_real_time_signal_is_noticed() {
        let mut processes = Processes::new().unwrap();
        #[expect(clippy::zombie_processes, reason = "`Processes` waits for it")]
        let child = Command::new("sh").args(["-c", "kill -40 $$"]).spawn().unwrap();
        processes.add(Pid::from_raw(i32::try_from(child.id()).unwrap()), Role::Marathon);
        let ended = processes.ended().await;
        assert_eq!((ended.role, ended.code, &*ended.how), (Role::Marathon, None, "signal 40"));
    }
}
