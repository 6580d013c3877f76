//! The shim: a process between the launcher and a task, on machines without cgroups.
//!
//! It adopts whatever the task starts, so that nothing of the task escapes. When the task's first process has ended, and
//! the launcher wants no more of the task or is gone, it kills the rest and ends. It also copies the task's output.

use super::{
    Frames,
    children::{self, exited},
    fork_server::{close_all_but, receive, send_record},
    output,
    spawn::{self, Parent},
};
use crate::host::procfs::Parents;
use nix::{
    errno::Errno,
    sys::{
        prctl,
        signal::{SigSet, Signal},
    },
    unistd::{ForkResult, Pid, fork, getpid, getppid},
};
use proffer_os::descendants;
use proffer_proto::storage::v1::{LauncherRecord, ProcessSpec, ProcessStarted, launcher_record::Record};
use std::{
    io,
    os::{
        fd::{AsFd, BorrowedFd},
        unix::net::UnixStream,
    },
};

/// A shim, as its launcher sees it. Dropping this lets it end what is left of the task.
#[derive(Debug)]
pub(crate) struct Shim {
    pub(crate) pid: Pid,
    stream: UnixStream,
    frames: Frames,
}

impl Shim {
    /// Makes one, which starts the task at once.
    pub(crate) fn start(spec: &ProcessSpec) -> io::Result<Self> {
        let (stream, inner) = UnixStream::pair()?;
        let launcher = getpid();
        // SAFETY: the launcher has one thread, so its copy may do whatever it may do itself.
        #[expect(unsafe_code, reason = "a copy of this process is what is wanted")]
        match unsafe { fork() }? {
            ForkResult::Parent { child: pid } => Ok(Self { pid, stream, frames: Frames::default() }),
            ForkResult::Child => {
                drop(stream);
                let code = i32::from(child_main(inner, spec, launcher).is_err());
                // SAFETY: ends this process at once; nothing of the launcher's is to be dropped twice.
                unsafe { nix::libc::_exit(code) }
            }
        }
    }

    pub(crate) fn stream(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }

    /// Reads the shim's reports once the stream is readable: whether the task runs, and how it ended. No report
    /// means that the shim is gone.
    pub(crate) fn read_reports(&mut self) -> Vec<Record> {
        let mut said: Vec<LauncherRecord> = receive(&mut self.stream, &mut self.frames).into_iter().collect();
        // All that has arrived: nothing else would draw attention to it.
        while let Ok(Some(more)) = self.frames.next() {
            said.push(more);
        }
        said.into_iter().filter_map(|said| said.record).collect()
    }

    pub(crate) fn processes(&self, parents: &Parents) -> Vec<i32> {
        parents.descendants(self.pid.as_raw())
    }
}

fn child_main(stream: UnixStream, spec: &ProcessSpec, launcher: Pid) -> io::Result<()> {
    // A task that the launcher did not note before its end must not begin.
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    if getppid() != launcher {
        return Err(Errno::ESRCH.into());
    }
    prctl::set_child_subreaper(true)?;
    let mut stream = close_all_but(stream)?;
    let children = children::watch()?;
    // The task could not write any more if a signal ended this process.
    SigSet::all().thread_block()?;
    let (started, mut relay) = match spawn::start(spec, Parent::Starter) {
        Ok((started, relay)) => (ProcessStarted { guardian_pid: getpid().as_raw(), ..started }, relay),
        Err(error) => {
            return send_record(&mut stream, Record::Failed(error.to_record(spec.task_id.clone())));
        }
    };
    let task = Pid::from_raw(started.pid);
    // From here on the task outlives its launcher, and so does its shim.
    let told = send_record(&mut stream, Record::Started(started));
    prctl::set_pdeathsig(None::<Signal>)?;
    let mut wanted = told.is_ok();
    let mut runs = true;
    while runs || (wanted && descendants::are_left()) {
        let watched = [children.as_fd(), stream.as_fd()];
        let ready = relay.copy(&watched[..if runs { 1 } else { 2 }])?;
        // The launcher says nothing: what comes from it is the end of the stream.
        wanted &= ready.get(1) != Some(&true);
        if !ready[0] {
            continue;
        }
        // However many ended, the signal is pending once.
        let _ = children.read_signal();
        while let Some((pid, mut ended)) = children::next_ended() {
            if pid == task {
                runs = false;
                ended.output_error = output::flush(&mut relay);
                wanted &= send_record(&mut stream, Record::Exited(exited(spec.task_id.clone(), ended))).is_ok();
            }
        }
    }
    descendants::end_all();
    relay.flush()
}
