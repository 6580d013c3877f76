//! Keeps track of all processes of a task, so that none outlives its step.
//!
//! A process leaves its task's process group with `setsid`, and a job cannot create cgroups for its steps. So a small
//! subreaper stands between the supervisor and each task, and adopts the task's orphans. Over a socket, it reports the
//! task's process id and then its exit. It ends after the last process, or when the supervisor closes the socket.

use batch_api::ResourceUsage;
use nix::{
    errno::Errno,
    libc,
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::{
        prctl,
        signal::{SigSet, Signal},
        signalfd::{SfdFlags, SignalFd},
    },
    unistd::{read, write},
};
use proffer_os::{descendants, descriptors};
use std::{
    io::{self, Read},
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd, RawFd},
        unix::{net, process::ExitStatusExt},
    },
    process::ExitStatus,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
    process::Command,
};

/// The supervisor's only request: kill all processes of the task.
const KILL: u8 = b'k';

/// The socket of a subreaper whose command has not been spawned yet.
pub(super) struct Prepared(net::UnixStream);

/// The subreaper of a task that has started.
pub(super) struct Subreaper {
    socket: UnixStream,
    task: i32,
}

/// How a task has ended.
pub(super) struct Exit {
    pub(super) status: ExitStatus,
    /// None if the subreaper itself was killed.
    pub(super) consumed: Option<ResourceUsage>,
}

impl Prepared {
    /// Makes the command's child a subreaper, which forks the task. Later calls of `pre_exec` only apply to the task, and
    /// must unblock its signals.
    pub(super) fn insert(command: &mut Command) -> io::Result<Self> {
        let (ours, theirs) = net::UnixStream::pair()?;
        // SAFETY: the subreaper only makes system calls, and allocates no memory.
        unsafe { command.pre_exec(move || fork_task(theirs.as_raw_fd())) };
        Ok(Self(ours))
    }

    /// Reads the task's process id, which the subreaper has sent before `spawn` returned.
    pub(super) fn connect(mut self) -> io::Result<Subreaper> {
        self.0.set_nonblocking(true)?;
        let mut task = [0; 4];
        self.0.read_exact(&mut task)?;
        Ok(Subreaper { socket: UnixStream::from_std(self.0)?, task: i32::from_be_bytes(task) })
    }
}

impl Subreaper {
    /// The task's process id.
    pub(super) const fn task(&self) -> i32 {
        self.task
    }

    /// Waits for the task's exit. Its other processes may still run then.
    pub(super) async fn wait(&mut self) -> Exit {
        self.read_exit().await.unwrap_or_else(|_| {
            // Nobody could report the task's result any more.
            super::process::signal(-self.task, libc::SIGKILL);
            Exit { status: ExitStatus::from_raw(libc::SIGKILL), consumed: None }
        })
    }

    /// Reads the numbers that [`report`] has written.
    async fn read_exit(&mut self) -> io::Result<Exit> {
        let status = ExitStatus::from_raw(self.socket.read_u64().await? as i32);
        let user_ms = self.socket.read_u64().await?;
        let system_ms = self.socket.read_u64().await?;
        let peak_bytes = self.socket.read_u64().await?;
        Ok(Exit { status, consumed: Some(ResourceUsage { user_ms, system_ms, peak_bytes }) })
    }

    /// Kills all processes of the task. They keep running if the subreaper is only dropped.
    pub(super) async fn kill_all(mut self) {
        // The subreaper has ended if no process is left.
        let _ = self.socket.write_u8(KILL).await;
    }
}

/// Returns in the new process, which becomes the task. The old one stays here as the subreaper.
fn fork_task(socket: RawFd) -> io::Result<()> {
    prctl::set_child_subreaper(true)?;
    // All processes of a job get its signals, and the subreaper must outlast them.
    SigSet::all().thread_block()?;
    // SAFETY: a system call without pointers. The C library's fork runs handlers that may take locks.
    let task = Errno::result(unsafe { libc::syscall(libc::SYS_clone, libc::SIGCHLD, 0, 0, 0, 0) })? as i32;
    if task == 0 {
        return Ok(());
    }
    // SAFETY: this process never returns to the code that owns the other descriptors.
    unsafe {
        libc::dup2(socket, 0);
        let socket = BorrowedFd::borrow_raw(0);
        let _ = write(socket, &task.to_be_bytes());
        // This also closes the pipe that `spawn` waits for.
        descriptors::close_from(1);
        libc::_exit(watch(task, socket).is_err().into())
    }
}

/// Reaps children until none is left, or until the supervisor sends its request or closes the socket.
fn watch(task: i32, socket: BorrowedFd<'_>) -> nix::Result<()> {
    let exits = SignalFd::with_flags(&SigSet::from(Signal::SIGCHLD), SfdFlags::SFD_NONBLOCK)?;
    while reap(task, socket) {
        let mut sources = [socket, exits.as_fd()].map(|source| PollFd::new(source, PollFlags::POLLIN));
        poll(&mut sources, PollTimeout::NONE)?;
        if sources[0].any() == Some(true) {
            let mut request = [0];
            read(socket, &mut request)?;
            if request == [KILL] {
                descendants::end_all();
            }
            break;
        }
        exits.read_signal()?;
    }
    Ok(())
}

/// Reaps the children that have ended, and reports the task if it is among them. Returns whether others are left.
fn reap(task: i32, socket: BorrowedFd<'_>) -> bool {
    loop {
        let mut status = 0;
        // SAFETY: the structure is plain numbers, and both places live through the call.
        let (child, usage) = unsafe {
            let mut usage = std::mem::zeroed::<libc::rusage>();
            (libc::wait4(-1, &raw mut status, libc::WNOHANG, &raw mut usage), usage)
        };
        if child <= 0 {
            return child == 0;
        }
        if child == task {
            report(socket, status, &usage);
        }
    }
}

fn report(socket: BorrowedFd<'_>, status: i32, usage: &libc::rusage) {
    let millis = |time: libc::timeval| (time.tv_sec * 1000 + time.tv_usec / 1000) as u64;
    let numbers = [status as u64, millis(usage.ru_utime), millis(usage.ru_stime), usage.ru_maxrss as u64 * 1024];
    // A supervisor that has closed the socket needs no report.
    let _ = write(socket, numbers.map(u64::to_be_bytes).as_flattened());
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::{sys::signal::kill, unistd::Pid};
    use proffer_os::signals::UsualSignals;
    use std::process::Stdio;
    use tokio::{
        io::{AsyncBufReadExt, BufReader},
        process::Child,
    };

    /// Runs a task that leaves a daemon without its session and its environment. Returns after the task's exit.
    async fn leave_daemon() -> (Child, Subreaper, Pid) {
        let mut command = Command::new("sh");
        command.args(["-c", "(setsid env -i sh -c 'echo $$; exec sleep 1000' &); exit 3"]).stdout(Stdio::piped());
        let prepared = Prepared::insert(&mut command).unwrap();
        let mut child = command.usual_signals().spawn().unwrap();
        let mut subreaper = prepared.connect().unwrap();
        let line = BufReader::new(child.stdout.take().unwrap()).lines().next_line().await.unwrap().unwrap();
        assert_eq!(subreaper.wait().await.status.code(), Some(3));
        (child, subreaper, Pid::from_raw(line.parse().unwrap()))
    }

    #[tokio::test]
    async fn a_daemon_is_killed_on_request() {
        let (mut child, subreaper, daemon) = leave_daemon().await;
        assert_eq!(kill(daemon, None), Ok(()));
        subreaper.kill_all().await;
        child.wait().await.unwrap();
        assert_eq!(kill(daemon, None), Err(Errno::ESRCH));
    }

    #[tokio::test]
    async fn a_daemon_keeps_running_without_that_request() {
        let (mut child, subreaper, daemon) = leave_daemon().await;
        drop(subreaper);
        child.wait().await.unwrap();
        assert_eq!(kill(daemon, Signal::SIGKILL), Ok(()));
    }
}
