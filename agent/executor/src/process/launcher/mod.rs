//! The launcher: a small single-threaded process that starts an executor's process tasks and waits for them.
//!
//! It is apart from the executor so that an executor may die, or be replaced, without its tasks noticing: the launcher
//! goes on waiting, and writes each start and exit to a file before it tells anybody. It is small so that a fork costs
//! little.

mod built_in;
pub(crate) mod children;
mod fork_server;
mod frames;
mod orphans;
mod output;
mod pool;
mod process;
mod records;
mod requests;
mod server;
mod shim;
mod spawn;
mod stop;

pub use built_in::BuiltIn;
pub(crate) use fork_server::receive;
pub(crate) use frames::Frames;
pub(crate) use records::{Contents, Recorded, read as read_records};
pub(crate) use spawn::is_running;

use crate::{
    host::{procfs::boot_ticks, umask},
    isolation::{self, Choice, Isolation},
    start_failure::StartFailure,
};
use orphans::Orphans;
use pool::Pool;
use proffer_client::exit::chain;
use proffer_proto::storage::v1::ProcessFailed;
use records::Records;
use std::path::{Path, PathBuf};

/// The launcher's socket in the executor's run directory. Relative, because socket paths must be short.
pub(crate) const SOCKET: &str = "launcher.sock";

/// The first arguments of a launcher that an executor starts, and so of its forks.
pub(crate) const ARGUMENTS: [&str; 3] = ["launcher", "--directory", "."];

/// The launcher's file of records in the executor's run directory.
pub(crate) const RECORDS: &str = "processes";

/// A launcher creates this file beside its socket to say that it reads `mount_namespace` in a task's description.
const ENTERS_NAMESPACES: &str = "enters-namespaces";

/// The same for `umask`.
const SETS_UMASK: &str = "sets-umask";

/// What a launcher of an earlier release cannot do. It outlives the executor that has started it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Lacks {
    pub(crate) namespaces: bool,
    pub(crate) umask: bool,
}

impl Lacks {
    /// Looks at an executor's directory.
    pub(crate) fn of(run: &Path) -> Self {
        let lacks = |file: &str| run.join(SOCKET).exists() && !run.join(file).exists();
        Self { namespaces: lacks(ENTERS_NAMESPACES), umask: lacks(SETS_UMASK) }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use the directory {}", path.display())]
    Directory {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot listen on {SOCKET}")]
    Socket(#[source] std::io::Error),
    /// Its file cannot be written. Nothing is started that could not be found again.
    #[error("cannot write {RECORDS}")]
    Records(#[source] std::io::Error),
    /// The kernel refuses what it needs.
    #[error("cannot wait for processes")]
    Wait(#[source] std::io::Error),
    #[error(transparent)]
    Isolation(#[from] isolation::Error),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum StartError {
    #[error("cannot record its start")]
    Record(#[source] std::io::Error),
    #[error("cannot create its cgroup")]
    Cgroup(#[source] std::io::Error),
    #[error("cannot start it in its cgroup")]
    ForkServer(#[source] std::io::Error),
    #[error("cannot read its description")]
    Description(#[source] prost::DecodeError),
    #[error("cannot start a process")]
    Shim(#[source] std::io::Error),
    #[error(transparent)]
    Sandbox(crate::sandbox::Error),
    #[error("cannot write {}", .path.display())]
    Output { path: PathBuf, source: std::io::Error },
    #[error("cannot create pipes for its output")]
    Pipes(#[source] std::io::Error),
    #[error("cannot open the private /tmp of its user")]
    Namespace(#[source] std::io::Error),
    #[error("cannot read /dev/null")]
    Input(#[source] std::io::Error),
    /// Names the text without quoting it, because it may be a secret.
    #[error("{0} has a zero byte")]
    ZeroByte(String),
    #[error("cannot start a process: {}", .0.desc())]
    Fork(nix::errno::Errno),
    /// The step between fork and exec that failed, and why.
    #[error("{0}")]
    Exec(String),
}

impl StartError {
    fn to_record(&self, task_id: String) -> ProcessFailed {
        ProcessFailed { task_id, message: chain(self), is_machine_fault: self.condition().is_some() }
    }
}

/// Runs a launcher in an executor's run directory until it is told to end, or nobody needs it any more.
pub fn launcher(directory: &Path, choice: Choice) -> Result<(), Error> {
    // The executor started it by a path that says nothing to people who list processes.
    let _ = nix::sys::prctl::set_name(c"proffer");
    umask::set_default();
    spawn::prepare_signals();
    let wrong = |source| Error::Directory { path: directory.to_owned(), source };
    std::env::set_current_dir(directory).map_err(wrong)?;
    // On a full disk, tasks only take the slower way.
    for file in [ENTERS_NAMESPACES, SETS_UMASK] {
        let _ = std::fs::write(file, "");
    }
    // What a task's first process leaves behind becomes this one's child, so that its end is noticed.
    nix::sys::prctl::set_child_subreaper(true).map_err(|error| Error::Wait(error.into()))?;
    let hierarchy = match Isolation::detect(choice)? {
        Isolation::Posix => None,
        Isolation::Cgroups(hierarchy) => Some(hierarchy),
    };
    let earlier = read_records(Path::new("."));
    let orphans = Orphans::take_over(&earlier, hierarchy.clone());
    let cgroup = hierarchy.as_ref().map(|_| format!("launcher-{}-{}", std::process::id(), boot_ticks()));
    let cgroup = cgroup.unwrap_or_default();
    // Written before the first cgroup is made: whoever comes after must find them all.
    let contents = Contents { cgroup: cgroup.clone(), earlier_cgroups: orphans.bases(), tasks: earlier.tasks };
    let records = Records::create(contents).map_err(Error::Records)?;
    let pool = hierarchy.map(|hierarchy| Pool::new(hierarchy, cgroup));
    server::Server::new(pool, records, orphans)?.run()
}
