//! Starts, signals and reaps the roles that `proffer up` and `proffer control` run, and their orphans.
//!
//! The cluster's parent adopts orphans (it is their "subreaper"), so that nothing of the cluster can outlive it: an
//! executor whose agent was killed becomes a child of this process, and is found when everything ends.

use crate::signals::UsualSignals;
use nix::{
    libc,
    sys::{
        prctl,
        signal::{Signal, kill},
    },
    unistd::{Pid, getpid, getppid},
};
use std::{
    collections::BTreeMap,
    io,
    os::unix::process::CommandExt,
    process::{Command, Stdio},
    time::Duration,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, sleep},
};

/// How often to check whether processes are gone.
const POLL: Duration = Duration::from_millis(20);

/// The processes under this one.
#[derive(Debug)]
pub struct Processes<Role> {
    /// Those that were started as a part of the cluster.
    roles: BTreeMap<Pid, Role>,
    children: tokio::signal::unix::Signal,
    /// The roles that ended by themselves while others were stopped.
    unreported: Vec<Ended<Role>>,
}

/// A part of the cluster ended.
#[derive(Debug)]
pub struct Ended<Role> {
    pub role: Role,
    /// Its exit code; none: a signal ended it.
    pub code: Option<i32>,
    /// How it ended, for people.
    pub how: String,
}

impl<Role: Copy + PartialEq> Processes<Role> {
    /// Becomes the one who adopts orphans.
    pub fn new() -> io::Result<Self> {
        prctl::set_child_subreaper(true)?;
        Ok(Self { roles: BTreeMap::new(), children: signal(SignalKind::child())?, unreported: Vec::new() })
    }

    /// Starts a role. It leads its own process group, so that a Ctrl-C of the terminal reaches only its parent, and is
    /// asked to end when its parent dies.
    pub fn start(&mut self, role: Role, mut command: Command) -> io::Result<()> {
        let parent = getpid();
        command.stdin(Stdio::null()).process_group(0).usual_signals();
        // SAFETY: between fork and exec only system calls are made; nothing allocates.
        #[expect(unsafe_code, reason = "the only way to set a child's signal for its parent's death")]
        unsafe {
            command.pre_exec(move || {
                prctl::set_pdeathsig(Signal::SIGTERM)?;
                if getppid() == parent { Ok(()) } else { Err(io::Error::from_raw_os_error(libc::ESRCH)) }
            });
        }
        self.roles.insert(Pid::from_raw(command.spawn()?.id().cast_signed()), role);
        Ok(())
    }

    #[must_use]
    pub fn has(&self, role: Role) -> bool {
        self.roles.values().chain(self.unreported.iter().map(|ended| &ended.role)).any(|one| *one == role)
    }

    /// Waits until a part of the cluster ends.
    pub async fn ended(&mut self) -> Ended<Role> {
        loop {
            if let Some(ended) = self.unreported.pop().or_else(|| self.reap()) {
                return ended;
            }
            self.children.recv().await;
        }
    }

    /// Takes note of processes that ended; the next part of the cluster among them.
    fn reap(&mut self) -> Option<Ended<Role>> {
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
    pub fn signal(&self, signal: Signal, chosen: impl Fn(Role) -> bool) {
        for (pid, _) in self.roles.iter().filter(|(_, role)| chosen(**role)) {
            // It may have ended meanwhile.
            let _ = kill(*pid, signal);
        }
    }

    /// Sends the chosen roles a signal, and waits for their end. False: some have not ended in time.
    pub async fn stop(&mut self, signal: Signal, limit: Duration, chosen: impl Fn(Role) -> bool) -> bool {
        self.signal(signal, &chosen);
        let deadline = Instant::now() + limit;
        while self.roles.values().any(|role| chosen(*role)) {
            if Instant::now() >= deadline {
                return false;
            }
            match self.reap() {
                Some(ended) if !chosen(ended.role) => self.unreported.push(ended),
                Some(_) => {}
                None => sleep(POLL).await,
            }
        }
        true
    }

    /// Kills every process under this one, and those that they leave to it, until there is none.
    pub async fn kill_all(&mut self, limit: Duration) {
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

    /// It needs a process of its own, because it would collect the children of other tests.
    #[harness::test]
    async fn the_end_by_a_real_time_signal_is_noticed() {
        let mut processes = Processes::new().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "kill -40 $$"]);
        processes.start("marathon", command).unwrap();
        let ended = processes.ended().await;
        assert_eq!((ended.role, ended.code, &*ended.how), ("marathon", None, "signal 40"));
    }
}
