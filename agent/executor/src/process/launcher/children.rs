//! Reaps child processes, and reads their exit status and resource usage.

use nix::{
    libc,
    sys::{
        signal::{SigSet, SigmaskHow, Signal, pthread_sigmask},
        signalfd::{SfdFlags, SignalFd},
        wait::WaitPidFlag,
    },
    unistd::Pid,
};
use proffer_proto::storage::v1::ProcessExited;

/// Has the end of children come through a descriptor.
pub(crate) fn watch() -> nix::Result<SignalFd> {
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGCHLD);
    pthread_sigmask(SigmaskHow::SIG_BLOCK, Some(&signals), None)?;
    SignalFd::with_flags(&signals, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)
}

/// A child that has ended: how, and what it used.
pub(crate) fn next_ended() -> Option<(Pid, ProcessExited)> {
    let mut status = 0;
    // SAFETY: both pointers are to places of the right type that live through the call.
    #[expect(unsafe_code, reason = "waiting together with the use of resources has no safe form")]
    let (pid, usage) = unsafe {
        let mut usage = std::mem::zeroed::<libc::rusage>();
        (libc::wait4(-1, &raw mut status, WaitPidFlag::WNOHANG.bits(), &raw mut usage), usage)
    };
    (pid > 0).then(|| (Pid::from_raw(pid), ended(status, &usage)))
}

/// The status is as the kernel tells it: nix knows no real-time signals, by which a process may end as well.
fn ended(status: libc::c_int, usage: &libc::rusage) -> ProcessExited {
    let millis = |time: libc::timeval| {
        u64::try_from(time.tv_sec).unwrap_or(0) * 1000 + u64::try_from(time.tv_usec).unwrap_or(0) / 1000
    };
    ProcessExited {
        code: libc::WIFEXITED(status).then(|| libc::WEXITSTATUS(status)),
        signal: libc::WIFSIGNALED(status).then(|| libc::WTERMSIG(status)),
        user_ms: millis(usage.ru_utime),
        system_ms: millis(usage.ru_stime),
        resident_kib_max: u64::try_from(usage.ru_maxrss).unwrap_or(0),
        ..ProcessExited::default()
    }
}

pub(crate) fn exited(task_id: String, ended: ProcessExited) -> ProcessExited {
    ProcessExited { task_id, ..ended }
}

/// Whether it was killed, as the kernel does it too when there is no memory.
pub(crate) fn was_killed(ended: &ProcessExited) -> bool {
    ended.signal == Some(libc::SIGKILL)
}
