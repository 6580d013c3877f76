//! Mount namespaces in which a user's tasks have their own `/tmp`, `/var/tmp` and `/dev/shm`, and a name for their id.

use super::{
    account_files::AccountFiles,
    safe_path::make_directory,
    users::{self, Account},
};
use crate::{environment, layout::Layout, process::ipc::separate_mounts};
use nix::{
    fcntl::{OFlag, open, openat},
    mount::{MsFlags, mount},
    sched::{CloneFlags, setns},
    sys::{prctl, stat::Mode},
    unistd::chdir,
};
use proto_types::{TaskId, unix_id::UnixId};
use std::{
    ffi::CString,
    fs::{self, File, Permissions},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::{ffi::OsStrExt, fs::PermissionsExt},
    },
    path::{Path, PathBuf},
    sync::Arc,
};

const TMP: &str = "tmp";

/// Each private directory, and the name of the directory on the agent's disk that takes its place. None: it is memory.
const PRIVATE: [(&str, Option<&str>); 3] = [("/tmp", Some(TMP)), ("/var/tmp", Some("var-tmp")), ("/dev/shm", None)];

/// In an executor's directory: those of all users.
pub const USERS: &str = "private";

/// Whether the tasks of this user get such a namespace.
#[must_use]
pub fn is_wanted(layout: &Layout, user: &str) -> bool {
    let has_flag = || !["root", "0"].contains(&user) && layout.private_tmp().exists();
    users::own() == 0 && (UnixId::parse(user).is_some() || has_flag())
}

/// Whether this process may create mount namespaces. Root in a container often may not.
#[must_use]
pub fn is_possible() -> bool {
    on_own_thread(|| Ok(separate_mounts()?)).is_ok()
}

/// Whether a path of the machine is out of sight in such a namespace.
pub(crate) fn hides(path: &Path) -> bool {
    PRIVATE.iter().any(|(private, _)| path.starts_with(private))
}

/// Where the private files of a user are, in an executor's directory.
#[must_use]
pub fn directory(run: &Path, user: &str) -> PathBuf {
    run.join(USERS).join(&proffer_client::secrets::hash(user)[..16])
}

/// The directory in a user's `/tmp` that belongs to one instance of an app, and ends with it.
#[derive(Debug, Clone)]
pub(crate) struct InstanceDirectory {
    /// As the instance sees it.
    pub(crate) inside: String,
    pub(crate) on_disk: PathBuf,
}

impl InstanceDirectory {
    /// `files` is the user's [`directory`]. The name is short, because programs put Unix sockets there.
    pub(crate) fn of(files: &Path, task: &TaskId) -> Self {
        let name = format!("instance-{}", &proffer_client::secrets::hash(task.as_str())[..16]);
        Self { inside: format!("/tmp/{name}"), on_disk: files.join(TMP).join(name) }
    }

    /// It stays root's, like `/tmp`, so that the user cannot replace it with a link.
    pub(crate) fn create(&self) -> io::Result<()> {
        match fs::create_dir(&self.on_disk) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            created => created.and_then(|()| fs::set_permissions(&self.on_disk, Permissions::from_mode(0o1777))),
        }
    }
}

/// Creates a namespace. `files` is the user's [`directory`]. Without `has_tmp`, it only has the name of their id. The
/// agent's work directory, this program and the paths in `kept` stay in sight.
///
/// # Errors
/// Those of the mounts.
pub fn create(layout: &Layout, files: &Path, user: &str, has_tmp: bool, kept: &[&Path]) -> io::Result<File> {
    fs::create_dir_all(files)?;
    let kept = kept.iter().copied().chain([layout.root()]).map(Path::to_owned).chain(environment::program());
    let kept: Vec<PathBuf> = kept.filter(|path| hides(path) && path.exists()).collect();
    on_own_thread(|| {
        separate_mounts()?;
        if let Some(id) = UnixId::parse(user) {
            AccountFiles::write(files, &id)?.mounts().mount()?;
        }
        if has_tmp {
            replace_directories(files, &kept)?;
        }
        File::open("/proc/thread-self/ns/mnt")
    })
}

/// What a new process of a user gets besides their account.
#[derive(Debug)]
pub struct Confinement {
    /// Its mount namespace, and its working directory there.
    namespace: Option<(Arc<File>, CString)>,
    no_new_privileges: bool,
}

impl Confinement {
    /// # Errors
    /// The directory's path has a zero byte.
    pub fn new(user: Option<&str>, namespace: Option<Arc<File>>, directory: &Path) -> io::Result<Self> {
        let directory = CString::new(directory.as_os_str().as_bytes())?;
        let no_new_privileges = user.and_then(UnixId::parse).is_some();
        Ok(Self { namespace: namespace.map(|namespace| (namespace, directory)), no_new_privileges })
    }

    /// Makes the calling process the user's. Between fork and exec this only makes system calls.
    ///
    /// # Errors
    /// Those of the system calls.
    pub fn assume(&self, account: &Account) -> io::Result<()> {
        self.apply(Some(account))
    }

    /// The same for a process that may keep the caller's account.
    ///
    /// # Errors
    /// Those of the system calls.
    pub fn apply(&self, account: Option<&Account>) -> io::Result<()> {
        self.namespace.as_ref().map_or(Ok(()), |(namespace, _)| enter(namespace))?;
        if self.no_new_privileges {
            prctl::set_no_new_privs()?;
        }
        account.map_or(Ok(()), Account::assume)?;
        // Entering a mount namespace resets the working directory.
        Ok(self.namespace.as_ref().map_or(Ok(()), |(_, directory)| chdir(directory.as_c_str()))?)
    }
}

pub(crate) fn enter(namespace: &File) -> io::Result<()> {
    Ok(setns(namespace, CloneFlags::CLONE_NEWNS)?)
}

/// Runs work that changes namespaces, because its thread stays in them.
pub fn on_own_thread<T: Send>(work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, work)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn replace_directories(files: &Path, kept: &[PathBuf]) -> io::Result<()> {
    // All sources are opened first, because the first mount may hide them.
    let kept = kept.iter().map(|path| Ok((path, path.is_dir(), refer(path)?))).collect::<io::Result<Vec<_>>>()?;
    let private = PRIVATE.into_iter().filter(|(private, _)| Path::new(private).is_dir());
    let private = private.map(|(path, name)| Ok((path, name.map(|name| make_public(&files.join(name))).transpose()?)));
    for (path, source) in private.collect::<io::Result<Vec<_>>>()? {
        source.map_or_else(|| mount_memory(path, "mode=1777"), |source| bind(&source, Path::new(path)))?;
    }
    kept.iter().try_for_each(|(path, is_directory, source)| bring_back(source, path, *is_directory))
}

fn make_public(directory: &Path) -> io::Result<OwnedFd> {
    fs::create_dir_all(directory)?;
    fs::set_permissions(directory, Permissions::from_mode(0o1777))?;
    refer(directory)
}

/// Mounts something at its own path again. The user may have written there before, so no link is followed.
fn bring_back(source: &OwnedFd, path: &Path, is_directory: bool) -> io::Result<()> {
    let below = PRIVATE.iter().find_map(|(private, _)| Some((Path::new(private), path.strip_prefix(private).ok()?)));
    let Some((private, relative)) = below else { return Ok(()) };
    let target: OwnedFd = match relative.parent().zip(relative.file_name()).filter(|_| !is_directory) {
        Some((parent, name)) => {
            let flags = OFlag::O_CREAT | OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
            openat(make_directory(private, parent, None)?, name, flags, Mode::S_IRUSR)?
        }
        None => make_directory(private, relative, None)?,
    };
    bind(source, &path_of(&target))
}

pub(crate) fn refer(path: &Path) -> io::Result<OwnedFd> {
    Ok(open(path, OFlag::O_PATH | OFlag::O_CLOEXEC, Mode::empty())?)
}

pub(crate) fn path_of(descriptor: &OwnedFd) -> PathBuf {
    format!("/proc/thread-self/fd/{}", descriptor.as_raw_fd()).into()
}

pub(super) fn bind(source: &OwnedFd, target: &Path) -> io::Result<()> {
    Ok(mount(Some(&path_of(source)), target, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)?)
}

pub(super) fn mount_memory(target: &str, options: &str) -> io::Result<()> {
    Ok(mount(Some("tmpfs"), target, Some("tmpfs"), MsFlags::MS_NOSUID | MsFlags::MS_NODEV, Some(options))?)
}
