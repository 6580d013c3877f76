//! Passes a running command from the fork to the full program, across `execve`. The command stays the child of the same
//! process. Both sides are the same binary, so the format may change freely.

use super::spawn::{Texts, pending};
use crate::Error;
use batch_api::slurm::Variables;
use nix::{
    errno::Errno,
    fcntl::{FcntlArg, FdFlag, fcntl},
    libc,
    sys::{
        prctl,
        signal::{SigSet, Signal},
    },
    unistd::Pid,
};
use proffer_os::relay::{Part, Relay};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    convert::Infallible,
    fs::File,
    io::{self, Read, Write},
    os::{
        fd::{FromRawFd, IntoRawFd, OwnedFd, RawFd},
        unix::fs::FileExt,
    },
};

/// The variable with the descriptor of the [`Record`].
const VARIABLE: &str = "PROFFER_HANDOVER";

/// A command that runs, or that has ended and has not been reaped.
pub(crate) struct Handover<T> {
    pub(crate) child: Pid,
    pub(crate) relay: Relay,
    /// The command's standard error.
    pub(crate) errors: File,
    pub(crate) state: T,
}

#[derive(Serialize, Deserialize)]
struct Record<T> {
    child: i32,
    /// The pipe, file and backlog of each part of the relay.
    parts: Vec<(Option<RawFd>, RawFd, Vec<u8>)>,
    errors: RawFd,
    state: T,
}

impl<T: Serialize> Handover<T> {
    /// Becomes `proffer ROLE` with these variables. If that fails, it says so and returns an exit code.
    pub(crate) fn execute(self, role: &str, variables: Variables) -> i32 {
        let Err(error) = self.try_execute(role, variables);
        let _ = writeln!(io::stderr(), "cannot start `proffer {role}` for the running job: {error}");
        1
    }

    fn try_execute(self, role: &str, mut variables: Variables) -> io::Result<Infallible> {
        let part = |Part { pipe, file, backlog }| (pipe.map(pass), pass(file), backlog);
        let parts = self.relay.into_parts().into_iter().map(part).collect();
        let record = Record { child: self.child.as_raw(), parts, errors: pass(self.errors), state: self.state };
        let file = memory_file()?;
        file.write_all_at(&serde_json::to_vec(&record)?, 0)?;
        variables.insert(VARIABLE.to_owned(), pass(file).to_string());
        let name = variables.get("PROFFER_PROGRAM").map_or("proffer", String::as_str);
        let arguments = Texts::new([[name], [role]])?;
        let variables = Texts::of_variables(&variables)?;
        // SAFETY: the texts live through the call. An upgrade may have replaced the file, so the kernel's copy is used.
        unsafe {
            libc::execve(c"/proc/self/exe".as_ptr(), arguments.pointers().as_ptr(), variables.pointers().as_ptr())
        };
        Err(io::Error::last_os_error())
    }
}

impl<T: DeserializeOwned> Handover<T> {
    /// What the fork has passed to this process, if anything. It must be called at most once.
    pub(crate) fn take(variables: &mut Variables) -> Result<Option<Self>, Error> {
        let taken = variables.remove(VARIABLE).map(|descriptor| Self::read(&descriptor));
        taken.transpose().map_err(Error::here("cannot take over the running job"))
    }

    fn read(descriptor: &str) -> io::Result<Self> {
        // The kernel has named the process `exe`.
        let _ = prctl::set_name(c"proffer");
        let mut bytes = Vec::new();
        adopt::<File>(descriptor.parse().map_err(io::Error::other)?)?.read_to_end(&mut bytes)?;
        let Record { child, parts, errors, state } = serde_json::from_slice::<Record<T>>(&bytes)?;
        let part = |(pipe, file, backlog): (Option<RawFd>, RawFd, Vec<u8>)| {
            Ok(Part { pipe: pipe.map(adopt).transpose()?, file: adopt(file)?, backlog })
        };
        let relay = Relay::from_parts(parts.into_iter().map(part).collect::<io::Result<_>>()?);
        Ok(Self { child: Pid::from_raw(child), relay, errors: adopt(errors)?, state })
    }
}

/// Creates a file in memory. The packaged binary links to glibc 2.17, which has no function for that.
fn memory_file() -> io::Result<File> {
    // SAFETY: the name is a constant, and nothing else owns the new descriptor.
    unsafe {
        let descriptor = Errno::result(libc::syscall(libc::SYS_memfd_create, c"handover".as_ptr(), 0))?;
        Ok(File::from_raw_fd(descriptor as RawFd))
    }
}

/// Keeps a descriptor open across `execve`.
pub(crate) fn pass(descriptor: impl Into<OwnedFd>) -> RawFd {
    let descriptor: OwnedFd = descriptor.into();
    let _ = fcntl(&descriptor, FcntlArg::F_SETFD(FdFlag::empty()));
    descriptor.into_raw_fd()
}

/// Takes a descriptor that went through [`pass`].
pub(crate) fn adopt<T: From<OwnedFd>>(descriptor: RawFd) -> io::Result<T> {
    // SAFETY: the call shows that it is open, and the record names each descriptor once.
    unsafe {
        if libc::fcntl(descriptor, libc::F_SETFD, libc::FD_CLOEXEC) < 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(OwnedFd::from_raw_fd(descriptor).into())
    }
}

/// Lets the signals arrive that the fork has blocked. Their handlers must exist. Returns whether SIGTERM has been waiting.
pub(crate) fn unblock_signals() -> bool {
    let is_terminated = pending(&[Signal::SIGTERM]).next().is_some();
    let _ = SigSet::empty().thread_set_mask();
    is_terminated
}
