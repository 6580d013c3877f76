//! Waits for a job's command and copies its output, as long as nothing else happens.

use super::{handover::Handover, spawn::Program};
use crate::process::{JOB_SIGNALS, oom::ChildScore};
use nix::{
    libc,
    sys::{
        signal::{SigSet, Signal},
        signalfd::{SfdFlags, SignalFd},
        time::TimeSpec,
        timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags},
        wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid},
    },
    unistd::Pid,
};
use proffer_os::{
    memory::{OomKills, task_cgroup},
    relay::Relay,
};
use std::{
    fs::File,
    io,
    os::fd::{AsFd, BorrowedFd},
    path::PathBuf,
    time::Duration,
};

/// How long a command runs before the full program takes over. Loading that costs about a hundredth of this time.
/// Until then, requests from other machines and `proffer exec` have to wait.
const HANDOVER_AFTER: Duration = Duration::from_millis(250);

/// A command that has been started.
pub(crate) struct Running {
    child: Pid,
    relay: Relay,
    /// The command's standard error.
    errors: File,
    cgroup: Option<PathBuf>,
    exits: SignalFd,
    /// They are never read, so they stay pending for the program that takes over.
    signals: SignalFd,
    timer: TimerFd,
}

impl Running {
    /// Starts the command with these streams. `relay` copies those that are pipes to their files.
    pub(crate) fn start(
        program: &Program<'_>,
        (output, errors): (File, File),
        relay: Relay,
        score: Option<File>,
    ) -> io::Result<Self> {
        let watch = |signals: &[Signal]| {
            let signals: SigSet = signals.iter().copied().collect();
            signals.thread_block()?;
            SignalFd::with_flags(&signals, SfdFlags::SFD_CLOEXEC)
        };
        let exits = watch(&[Signal::SIGCHLD])?;
        let signals = watch(&JOB_SIGNALS)?;
        // SAFETY: to ignore a signal runs no code.
        unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
        let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC)?;
        timer.set(Expiration::OneShot(TimeSpec::from_duration(HANDOVER_AFTER)), TimerSetTimeFlags::empty())?;
        let cgroup = task_cgroup(std::process::id());
        let spawn = || program.spawn([&output, &errors], &JOB_SIGNALS);
        let child = match cgroup.as_ref().zip(score) {
            Some((cgroup, score)) => ChildScore::raised_during(cgroup, &score, spawn)?,
            None => spawn()?,
        };
        Ok(Self { child, relay, errors, cgroup, exits, signals, timer })
    }

    /// The command's exit code, once all its output is in the files. None: the full program has to take over, for example
    /// because `listener` has a client. The command has then not been reaped.
    pub(crate) fn wait(&mut self, listener: Option<BorrowedFd<'_>>) -> Option<i32> {
        let watched = [self.exits.as_fd(), self.signals.as_fd(), self.timer.as_fd()];
        let watched: Vec<BorrowedFd<'_>> = watched.into_iter().chain(listener).collect();
        loop {
            let ready = self.relay.copy(&watched).ok()?;
            if self.relay.is_behind() || ready[1..].contains(&true) {
                return None;
            }
            if ready[0] && self.relay.is_drained() {
                break;
            }
        }
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        let Ok(WaitStatus::Exited(_, code)) = waitid(Id::Pid(self.child), flags) else { return None };
        if self.cgroup.as_ref().is_some_and(|cgroup| OomKills::read(cgroup).count > 0) {
            return None;
        }
        // This adds its usage to that of this process.
        let _ = waitpid(self.child, None);
        Some(code)
    }

    /// `state` is what else the full program needs to know.
    pub(crate) fn into_handover<T>(self, state: T) -> Handover<T> {
        Handover { child: self.child, relay: self.relay, errors: self.errors, state }
    }
}
