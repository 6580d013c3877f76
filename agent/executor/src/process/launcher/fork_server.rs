//! The fork server: a process that stays in a cgroup and starts tasks there.
//!
//! Entering a cgroup takes a global kernel lock and a millisecond of waiting, while a fork inside one costs nothing extra. So
//! each cgroup keeps one process that entered it once. The tasks that it starts are the launcher's children
//! (`CLONE_PARENT`), so that the launcher waits for them. While a task runs, its fork server copies its output, also after
//! the launcher's end.

use super::{
    Frames,
    output::{self, OomExemption},
    spawn::{self, Parent},
};
use nix::{
    libc,
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sched::{sched_getaffinity, sched_setaffinity},
    sys::{
        prctl,
        signal::{SigSet, Signal, kill},
        wait::waitpid,
    },
    unistd::{ForkResult, Pid, fork},
};
use proffer_os::descriptors;
use proffer_os::relay::Relay;
use proffer_proto::storage::v1::{
    LauncherRecord, ProcessExited, ProcessFailed, ProcessSpec, ProcessStarted, launcher_record::Record,
};
use std::{
    fs::File,
    io::{self, Read, Write},
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd},
        unix::net::UnixStream,
    },
};

#[derive(Debug)]
pub(crate) struct ForkServer {
    pid: Pid,
    stream: UnixStream,
    frames: Frames,
    alive: bool,
    reaped: bool,
}

impl ForkServer {
    /// Starts one that enters a cgroup by writing `0` to these `cgroup.procs` files.
    pub(crate) fn start(procs_files: &[File]) -> io::Result<Self> {
        let (stream, inner) = UnixStream::pair()?;
        // SAFETY: the launcher has one thread, so its copy may do whatever it may do itself.
        #[expect(unsafe_code, reason = "a copy of this process is what is wanted")]
        match unsafe { fork() }? {
            ForkResult::Parent { child: pid } => {
                Ok(Self { pid, stream, frames: Frames::default(), alive: true, reaped: false })
            }
            ForkResult::Child => {
                drop(stream);
                let code = i32::from(child_main(inner, procs_files).is_err());
                // SAFETY: ends this process at once; nothing of the launcher's is to be dropped twice.
                unsafe { libc::_exit(code) }
            }
        }
    }

    /// Whether it is the process of this number. Once its end was waited for, the number may be another's.
    pub(crate) fn is(&self, pid: Pid) -> bool {
        self.pid == pid && !self.reaped
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.alive
    }

    pub(crate) fn on_gone(&mut self) {
        self.alive = false;
    }

    pub(crate) fn on_reaped(&mut self) {
        self.alive = false;
        self.reaped = true;
    }

    pub(crate) fn stream(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }

    /// Asks for the process of this encoded [`ProcessSpec`].
    pub(crate) fn ask(&mut self, spec: &[u8]) -> io::Result<()> {
        // The last task may have stopped it.
        self.resume();
        self.send(spec)
    }

    /// Asks it to copy the rest of its task's output, and to close the pipes. An empty description means that.
    pub(crate) fn ask_to_flush(&mut self) -> io::Result<()> {
        self.send(&[])
    }

    /// Whether its next reply can be read without waiting.
    pub(crate) fn has_replied(&self) -> bool {
        !self.frames.is_empty() || is_readable(&self.stream, PollTimeout::ZERO)
    }

    fn send(&mut self, spec: &[u8]) -> io::Result<()> {
        self.stream.write_all(&Frames::of(spec)).inspect_err(|_| self.alive = false)
    }

    /// Why output is missing, or an empty text, once the stream is readable.
    pub(crate) fn flushed(&mut self) -> String {
        let record = receive::<LauncherRecord>(&mut self.stream, &mut self.frames);
        if let Ok(LauncherRecord { record: Some(Record::Exited(exited)) }) = record {
            return exited.output_error;
        }
        self.alive = false;
        output::COPIER_KILLED.to_owned()
    }

    /// Lets it go on if its task has stopped it.
    pub(crate) fn resume(&self) {
        if !self.reaped {
            let _ = kill(self.pid, Signal::SIGCONT);
        }
    }

    /// What came of it, once the stream is readable.
    pub(crate) fn answer(&mut self) -> Result<ProcessStarted, ProcessFailed> {
        let record = receive::<LauncherRecord>(&mut self.stream, &mut self.frames);
        match record.map(|record| record.record) {
            Ok(Some(Record::Started(started))) => Ok(started),
            Ok(Some(Record::Failed(failed))) => Err(failed),
            Ok(_) | Err(_) => {
                self.alive = false;
                let message = "the helper process ended before it started the task in its cgroup".to_owned();
                Err(ProcessFailed { message, ..ProcessFailed::default() })
            }
        }
    }

    pub(crate) fn end(self) {
        if self.reaped {
            return;
        }
        let _ = kill(self.pid, Signal::SIGKILL);
        let _ = waitpid(self.pid, None);
    }
}

pub(crate) fn receive<M: prost::Message + Default>(stream: &mut UnixStream, frames: &mut Frames) -> io::Result<M> {
    let mut bytes = [0_u8; 4096];
    loop {
        if let Some(message) = frames.next().map_err(|_| io::ErrorKind::InvalidData)? {
            return Ok(message);
        }
        match stream.read(&mut bytes)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            count => frames.push(&bytes[..count]),
        }
    }
}

/// The life of a fork server: enters, then starts one process for each request, and ends with its launcher or, if later, its
/// task.
fn child_main(stream: UnixStream, procs_files: &[File]) -> io::Result<()> {
    // Signals to a whole cgroup are meant for the task.
    SigSet::all().thread_block()?;
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    let affinity = sched_getaffinity(Pid::this());
    for file in procs_files {
        (&*file).write_all(b"0")?;
    }
    // Before Linux 6.2, entering a cgroup that has the cpuset controller discards the affinity inherited from the agent.
    let _ = affinity.and_then(|affinity| sched_setaffinity(Pid::this(), &affinity));
    let mut stream = close_all_but(stream)?;
    let mut frames = Frames::default();
    let exemption = OomExemption::prepare();
    loop {
        // A blocking read would also wake when the launcher takes the last reply.
        if frames.is_empty() {
            is_readable(&stream, PollTimeout::NONE);
        }
        let spec: ProcessSpec = receive(&mut stream, &mut frames)?;
        if spec.task_id.is_empty() {
            // This request to flush has crossed its reply.
            continue;
        }
        exemption.iter().for_each(|exemption| exemption.set(false));
        let last = match spawn::start(&spec, Parent::Launcher) {
            Ok((started, mut relay)) => {
                exemption.iter().for_each(|exemption| exemption.set(true));
                prctl::set_pdeathsig(None::<Signal>)?;
                // Without a launcher, the next read fails too.
                let _ = send_record(
                    &mut stream,
                    Record::Started(ProcessStarted { nursery_pid: Pid::this().as_raw(), ..started }),
                );
                copy_output(&mut relay, &mut stream, &mut frames)?;
                prctl::set_pdeathsig(Signal::SIGKILL)?;
                Record::Exited(ProcessExited { output_error: output::flush(&mut relay), ..ProcessExited::default() })
            }
            Err(error) => Record::Failed(error.to_record(spec.task_id)),
        };
        send_record(&mut stream, last)?;
    }
}

fn is_readable(stream: &UnixStream, timeout: PollTimeout) -> bool {
    poll(&mut [PollFd::new(stream.as_fd(), PollFlags::POLLIN)], timeout) == Ok(1)
}

/// Copies until all output is in its files, or the launcher says that the task is over. Without a launcher, it copies to
/// the end and then fails.
fn copy_output(relay: &mut Relay, stream: &mut UnixStream, frames: &mut Frames) -> io::Result<()> {
    while !relay.copy(&[stream.as_fd()])?[0] {
        if relay.is_complete() {
            return Ok(());
        }
    }
    let Err(gone) = receive::<ProcessSpec>(stream, frames) else { return Ok(()) };
    while relay.is_open() {
        relay.copy(&[])?;
    }
    Err(gone)
}

pub(crate) fn send_record(stream: &mut UnixStream, record: Record) -> io::Result<()> {
    let mut bytes = Vec::new();
    Frames::write(&LauncherRecord { record: Some(record) }, &mut bytes);
    stream.write_all(&bytes)
}

/// Closes everything but standard files and this stream: what the launcher holds open must end with the launcher.
pub(crate) fn close_all_but(stream: UnixStream) -> io::Result<UnixStream> {
    const KEPT: i32 = 3;
    use std::os::fd::{FromRawFd, IntoRawFd};
    let fd = stream.into_raw_fd();
    // SAFETY: plain system calls on descriptors; afterwards descriptor 3 is the stream's and nobody else's.
    #[expect(
        unsafe_code,
        reason = "descriptors of the launcher's objects are closed behind their backs, in a copy that never uses them"
    )]
    unsafe {
        if fd != KEPT && libc::dup3(fd, KEPT, libc::O_CLOEXEC) < 0 {
            return Err(io::Error::last_os_error());
        }
        descriptors::close_from(KEPT + 1);
        let kept = UnixStream::from_raw_fd(KEPT);
        debug_assert_eq!(kept.as_raw_fd(), KEPT);
        Ok(kept)
    }
}
