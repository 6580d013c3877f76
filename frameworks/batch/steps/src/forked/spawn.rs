//! Starts a job's command without copying the memory of this process.

use crate::process::inherited;
use batch_api::slurm::{Inherited, Variables};
use nix::{
    errno::Errno,
    libc,
    sys::{
        signal::{SigSet, Signal},
        wait::waitpid,
    },
    unistd::Pid,
};
use std::{
    ffi::{CString, c_char, c_int, c_void},
    fs::File,
    io,
    os::{
        fd::{AsRawFd, RawFd},
        unix::ffi::OsStrExt,
    },
    path::Path,
};

/// The stack of the child until its program runs.
const STACK_BYTES: usize = 64 << 10;

/// A job's command. It inherits the directory and standard input.
pub(crate) struct Program<'a> {
    pub(crate) path: &'a Path,
    /// The first one is its name.
    pub(crate) arguments: &'a [String],
    pub(crate) variables: &'a Variables,
    /// The settings of a session of its own. None: it stays in the process group of this process.
    pub(crate) session: Option<&'a Inherited>,
}

/// Texts in the form that `execve` takes.
pub(super) struct Texts {
    bytes: Vec<u8>,
    starts: Vec<usize>,
}

/// What parent and child share until the child's program runs.
struct Shared<'a> {
    path: CString,
    arguments: Vec<*const c_char>,
    variables: Vec<*const c_char>,
    session: Option<&'a Inherited>,
    streams: [RawFd; 2],
    failure: Option<Errno>,
}

impl Texts {
    /// Each text is made of its parts.
    pub(super) fn new<'a, const PARTS: usize>(texts: impl IntoIterator<Item = [&'a str; PARTS]>) -> io::Result<Self> {
        let mut bytes = Vec::new();
        let mut starts = Vec::new();
        for parts in texts {
            if parts.iter().any(|part| part.contains('\0')) {
                return Err(io::ErrorKind::InvalidInput.into());
            }
            starts.push(bytes.len());
            parts.iter().for_each(|part| bytes.extend_from_slice(part.as_bytes()));
            bytes.push(0);
        }
        Ok(Self { bytes, starts })
    }

    pub(super) fn of_variables<'a>(variables: impl IntoIterator<Item = (&'a String, &'a String)>) -> io::Result<Self> {
        Self::new(variables.into_iter().map(|(name, value)| [name.as_str(), "=", value.as_str()]))
    }

    /// They are valid as long as this lives.
    pub(super) fn pointers(&self) -> Vec<*const c_char> {
        let pointers = self.starts.iter().map(|start| self.bytes[*start..].as_ptr().cast::<c_char>());
        pointers.chain([std::ptr::null()]).collect()
    }
}

impl Program<'_> {
    /// Starts it with this standard output and standard error. This process must have no signal handlers.
    /// It is not started if one of the `blocked` signals is pending.
    pub(super) fn spawn(&self, streams: [&File; 2], blocked: &[Signal]) -> io::Result<Pid> {
        let arguments = Texts::new(self.arguments.iter().map(|argument| [argument.as_str()]))?;
        let variables = Texts::of_variables(self.variables)?;
        let mut shared = Shared {
            path: CString::new(self.path.as_os_str().as_bytes())?,
            arguments: arguments.pointers(),
            variables: variables.pointers(),
            session: self.session,
            streams: streams.map(AsRawFd::as_raw_fd),
            failure: None,
        };
        let mut stack = Vec::<u128>::with_capacity(STACK_BYTES / size_of::<u128>());
        let flags = libc::CLONE_VM | libc::CLONE_VFORK | libc::SIGCHLD;
        if pending(blocked).next().is_some() {
            return Err(io::ErrorKind::Interrupted.into());
        }
        // SAFETY: this process is suspended while the child uses the stack and what is shared, which ends with exec or exit.
        let pid = unsafe {
            let top = stack.as_mut_ptr().add(stack.capacity());
            libc::clone(child_main, top.cast(), flags, (&raw mut shared).cast())
        };
        let pid = Pid::from_raw(Errno::result(pid)?);
        let Some(error) = shared.failure else { return Ok(pid) };
        let _ = waitpid(pid, None);
        Err(error.into())
    }
}

/// Those of the signals that have arrived while they were blocked.
pub(super) fn pending(signals: &[Signal]) -> impl Iterator<Item = Signal> {
    // SAFETY: the set is plain numbers, and lives through the call.
    let set = unsafe {
        let mut set = std::mem::zeroed::<libc::sigset_t>();
        libc::sigpending(&raw mut set);
        set
    };
    // SAFETY: the closure owns the set.
    signals.iter().copied().filter(move |signal| unsafe { libc::sigismember(&raw const set, *signal as c_int) == 1 })
}

extern "C" fn child_main(shared: *mut c_void) -> c_int {
    // SAFETY: it is the parent's `Shared`, and the parent is suspended. Nothing here allocates or locks.
    unsafe {
        let shared = &mut *shared.cast::<Shared<'_>>();
        libc::dup2(shared.streams[0], libc::STDOUT_FILENO);
        libc::dup2(shared.streams[1], libc::STDERR_FILENO);
        if let Some(settings) = shared.session {
            libc::setsid();
            inherited::apply(settings);
        }
        libc::signal(libc::SIGPIPE, libc::SIG_DFL);
        let _ = SigSet::empty().thread_set_mask();
        libc::execve(shared.path.as_ptr(), shared.arguments.as_ptr(), shared.variables.as_ptr());
        shared.failure = Some(Errno::last());
        libc::_exit(127)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_not_started_after_a_signal() {
        let null = File::open("/dev/null").unwrap();
        let arguments = ["sh".to_owned()];
        let variables = Variables::new();
        let program = Program { path: Path::new("/none"), arguments: &arguments, variables: &variables, session: None };
        let signals: SigSet = std::iter::once(Signal::SIGUSR2).collect();
        signals.thread_block().unwrap();
        nix::sys::signal::raise(Signal::SIGUSR2).unwrap();
        let error = program.spawn([&null, &null], &[Signal::SIGUSR2]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::Interrupted);
        assert_eq!(signals.wait(), Ok(Signal::SIGUSR2), "it stays pending");
    }
}
