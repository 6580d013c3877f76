//! Runs a shell line that would only start this same binary in a fork, which is much cheaper than loading it again.
//!
//! The fork is an ordinary task process with the task's user, limits and cgroup. It has the launcher's memory, which may hold
//! the secrets of other tasks. So its user cannot inspect it, and the task's variables never become its own environment.

use super::spawn::{self, Prepared, Stage};
use crate::{
    environment,
    host::{procfs::process_name_for, umask},
    layout::Layout,
};
use nix::{
    errno::Errno,
    fcntl::OFlag,
    libc,
    sys::prctl,
    unistd::{Pid, chdir, getpid, getppid, pipe2, write},
};
use proffer_os::descriptors;
use proffer_proto::storage::v1::ProcessSpec;
use proto_types::JobStart;
use std::{
    collections::BTreeMap,
    ffi::CString,
    fs::File,
    io::{self, Read},
    os::fd::{FromRawFd, IntoRawFd, OwnedFd, RawFd},
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// The descriptor of the fork's `oom_score_adj`.
const SCORE: RawFd = 3;

/// The exit code of a process whose program cannot be executed.
const NOT_EXECUTED: i32 = 127;

/// The exit code of a Rust program that panics.
const PANICKED: i32 = 101;

/// Code of this binary that has the same effect as the shell lines of batch jobs.
#[derive(Debug, Clone, Copy)]
pub struct BuiltIn {
    /// Runs first, as the agent's user. It may create files that all tasks share.
    pub prepare: fn(start: JobStart, variables: &BTreeMap<String, String>, work_directory: &Path, program: &Path),
    /// Runs as the task. It must start no threads, and must end or execute a program within a second.
    pub run: Run,
}

/// Returns the exit code, or None if the shell must run the line after all. `score` is the process's `oom_score_adj`,
/// which it could not open itself.
type Run = fn(
    start: JobStart,
    line: &str,
    variables: &BTreeMap<String, String>,
    work_directory: &Path,
    score: Option<File>,
) -> Option<i32>;

/// The code, and the path by which tasks know this binary.
static REGISTERED: OnceLock<(BuiltIn, PathBuf)> = OnceLock::new();

impl BuiltIn {
    /// Makes the launcher of this process use it.
    pub fn register(self) {
        if let Some(program) = environment::program() {
            let _ = REGISTERED.set((self, program));
        }
    }
}

/// A task that can run in a fork.
pub(super) struct Fork<'a> {
    built_in: BuiltIn,
    program: &'a Path,
    start: JobStart,
    line: &'a str,
    spec: &'a ProcessSpec,
}

impl<'a> Fork<'a> {
    /// None if the task is no batch job, or expects another binary.
    pub(super) fn of(spec: &'a ProcessSpec) -> Option<Self> {
        let (built_in, program) = REGISTERED.get()?;
        let start = Option::<JobStart>::from(spec.job_start())?;
        let [_, option, line] = &spec.arguments[..] else { return None };
        let applies = spec.program == "/bin/sh"
            && option == "-c"
            && spec.environment.get("PROFFER_PROGRAM").is_some_and(|named| Path::new(named) == program);
        applies.then_some(Self { built_in: *built_in, program, start, line, spec })
    }

    /// Forks, and waits until the fork has its session and user. Returns its pid, and why it has failed if it has.
    pub(super) fn start(&self, prepared: &Prepared, parentage: libc::c_int) -> nix::Result<(i32, Option<String>)> {
        let (reader, writer) = pipe2(OFlag::O_CLOEXEC)?;
        let flags = libc::c_long::from(libc::SIGCHLD | parentage);
        let parent = if parentage == 0 { getpid() } else { getppid() };
        // SAFETY: this process has one thread, so its copy may do whatever it may do itself.
        #[expect(unsafe_code, reason = "the C library's fork has no choice of parent")]
        let pid = Errno::result(unsafe { libc::syscall(libc::SYS_clone, flags, 0_usize, 0_usize, 0_usize, 0_usize) })?;
        if pid == 0 {
            let code = catch_unwind(AssertUnwindSafe(|| self.child_main(prepared, parent, writer))).unwrap_or(PANICKED);
            // SAFETY: ends this process at once; nothing of the launcher's is to be dropped twice.
            #[expect(unsafe_code, reason = "the fork must not return into the launcher's code")]
            unsafe {
                libc::_exit(code)
            }
        }
        drop(writer);
        let mut failure = Vec::new();
        let _ = File::from(reader).read_to_end(&mut failure);
        Ok((pid as i32, (!failure.is_empty()).then(|| String::from_utf8_lossy(&failure).into_owned())))
    }

    fn child_main(&self, prepared: &Prepared, parent: Pid, report: OwnedFd) -> i32 {
        // If the launcher dies before it has recorded the start, the executor finds the fork by this name and kills it.
        if let Ok(name) = CString::new(process_name_for("PROFFER_SANDBOX", &self.spec.sandbox)) {
            let _ = prctl::set_name(&name);
        }
        // That search may be over already. No start is recorded while `report` is open.
        if getppid() != parent {
            let _ = write(&report, b"its launcher has ended");
            return NOT_EXECUTED;
        }
        let layout = Layout::around(Path::new(&self.spec.sandbox));
        (self.built_in.prepare)(self.start, &self.spec.environment, layout.root(), self.program);
        let score = File::options().read(true).write(true).open("/proc/self/oom_score_adj").ok();
        let entered = spawn::enter_task(prepared).and_then(|()| match self.spec.user {
            // The kernel has done this already, unless fs.suid_dumpable is 1.
            Some(_) => prctl::set_dumpable(false).map_err(|error| (Stage::User, error as i32)),
            None => Ok(()),
        });
        if let Err(failure) = entered {
            let _ = write(&report, spawn::explain(self.spec, failure).as_bytes());
            return NOT_EXECUTED;
        }
        drop(report);
        let score = close_all_but(score);
        if let Some(code) = (self.built_in.run)(self.start, self.line, &self.spec.environment, layout.root(), score) {
            return code;
        }
        umask::set(self.spec.umask);
        let _ = proffer_os::signals::reset();
        let failure = match chdir(self.spec.directory.as_str()) {
            Ok(()) => spawn::execute(prepared),
            Err(error) => (Stage::Directory, error as i32),
        };
        let _ = write(io::stderr(), format!("{}\n", spawn::explain(self.spec, failure)).as_bytes());
        NOT_EXECUTED
    }
}

/// Closes the launcher's descriptors, as exec would.
#[expect(unsafe_code, reason = "descriptors of the launcher's objects are closed in a copy that never uses them")]
fn close_all_but(score: Option<File>) -> Option<File> {
    // SAFETY: plain system calls on descriptors; afterwards only the returned file has one besides the standard streams.
    unsafe {
        let is_kept = score
            .map(IntoRawFd::into_raw_fd)
            .is_some_and(|score| score == SCORE || libc::dup3(score, SCORE, libc::O_CLOEXEC) == SCORE);
        descriptors::close_from(SCORE + RawFd::from(is_kept));
        is_kept.then(|| File::from_raw_fd(SCORE))
    }
}
