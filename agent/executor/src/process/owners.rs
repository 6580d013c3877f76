//! Keeps one mount namespace for each user with private temporary files, so that a launch only has to enter it.

use super::Error;
use crate::{
    host::{
        account_files::AccountFiles,
        private_tmp::{self, InstanceDirectory},
        procfs,
        recent_users::FileVersions,
    },
    layout::Layout,
    sandbox::replacement::remove_tree,
};
use proto_types::{TaskId, executor_messages::TaskLaunch, task::DirectorySource, unix_id::UnixId};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

/// How long a user's temporary files stay after their last task.
const KEEP: Duration = Duration::from_secs(60);

/// In the executor's directory: the id of the boot in which the private files were created.
const BOOT_FILE: &str = "private-boot";

#[derive(Debug)]
pub(crate) struct OwnerNamespaces {
    /// The executor's directory.
    run: PathBuf,
    by_user: BTreeMap<String, User>,
    by_task: BTreeMap<TaskId, Task>,
    /// Set once the kernel has refused a namespace. The agent reports that, and tasks run without one.
    is_refused: bool,
}

#[derive(Debug)]
struct User {
    /// Without and with temporary directories. Each has copies of `/etc/passwd` and `/etc/group` in these versions.
    namespaces: [Option<(FileVersions, Arc<File>)>; 2],
    tasks: usize,
    last_end: Instant,
}

#[derive(Debug)]
struct Task {
    user: String,
    namespace: Arc<File>,
    /// An app may have instances on an agent for months, so its user's files are never removed as a whole.
    directory: Option<InstanceDirectory>,
}

/// Whether a task names a directory of the machine that private ones would hide.
fn needs_machine_tmp(launch: &TaskLaunch) -> bool {
    let command = &launch.task.command;
    let sources = command.directories.iter().filter_map(|directory| match &directory.source {
        DirectorySource::Host(path) => Some(path.as_str()),
        DirectorySource::Shared(_) | DirectorySource::Volume(_) => None,
    });
    let targets = command.directories.iter().map(|directory| directory.path.as_str());
    // A mount over one of the private directories itself needs nothing of the machine.
    let inner = targets.chain(command.secret_files().map(|(path, _)| path)).filter_map(|path| Path::new(path).parent());
    sources.map(Path::new).chain(inner).any(private_tmp::hides)
}

/// The agent does the same for running tasks, but it cannot find a namespace without a process.
fn restore_name(run: &Path, user: &str, namespace: &File) -> io::Result<()> {
    let Some(id) = UnixId::parse(user) else { return Ok(()) };
    AccountFiles::write(&private_tmp::directory(run, user), &id)?.mounts().restore(namespace)
}

/// The file appears as a whole, because a part of an id would look like another boot. Without it, files only stay longer.
fn note_boot(run: &Path) {
    let file = run.join(BOOT_FILE);
    let unfinished = file.with_extension("new");
    if !file.exists() {
        let _ = fs::write(&unfinished, procfs::boot_id()).and_then(|()| fs::rename(&unfinished, &file));
    }
}

/// The next task may need a directory of this name while the files are being removed.
fn remove_in_background(directory: &Path) {
    let removed = directory.with_extension(uuid::Uuid::new_v4().to_string());
    if fs::rename(directory, &removed).is_ok() {
        tokio::task::spawn_blocking(move || remove_tree(&removed));
    }
}

impl OwnerNamespaces {
    pub(crate) fn new(run: &Path) -> Self {
        // A reboot has ended the tasks, and nobody has removed their files.
        if fs::read_to_string(run.join(BOOT_FILE)).is_ok_and(|boot| boot != procfs::boot_id()) {
            remove_in_background(&run.join(private_tmp::USERS));
            let _ = fs::remove_file(run.join(BOOT_FILE));
        }
        Self { run: run.to_owned(), by_user: BTreeMap::new(), by_task: BTreeMap::new(), is_refused: false }
    }

    pub(crate) fn of(&self, task: &TaskId) -> Option<Arc<File>> {
        self.by_task.get(task).map(|task| Arc::clone(&task.namespace))
    }

    /// Creates the `TMPDIR` of an open task that is about to start, if it gets one.
    pub(crate) fn create_tmpdir(&self, task: &TaskId) -> Result<Option<String>, Error> {
        let Some(directory) = self.instance_directory(task) else { return Ok(None) };
        directory.create().map_err(Error::CreatePrivateTmp)?;
        Ok(Some(directory.inside.clone()))
    }

    /// The `TMPDIR` that a task has started with. An executor of 0.5 gave it none.
    pub(crate) fn tmpdir(&self, task: &TaskId) -> Option<String> {
        let directory = self.instance_directory(task)?;
        directory.on_disk.exists().then(|| directory.inside.clone())
    }

    fn instance_directory(&self, task: &TaskId) -> Option<&InstanceDirectory> {
        self.by_task.get(task)?.directory.as_ref()
    }

    /// Finds or creates the namespace of a task's user, and keeps it until [`Self::release`].
    pub(crate) fn open(&mut self, launch: &TaskLaunch) -> Result<Option<Arc<File>>, Error> {
        let layout = Layout::around(&launch.sandbox);
        let name = launch.task.command.user.as_ref().or(launch.user.as_ref());
        let is_process = launch.task.container.is_none();
        let name = name.filter(|name| is_process && !self.is_refused && private_tmp::is_wanted(&layout, name));
        let Some(name) = name.filter(|_| !self.by_task.contains_key(&launch.task.id)) else {
            return Ok(self.of(&launch.task.id));
        };
        let new = || User { namespaces: [None, None], tasks: 0, last_end: Instant::now() };
        let user = self.by_user.entry(name.clone()).or_insert_with(new);
        let has_tmp = !needs_machine_tmp(launch);
        let slot = &mut user.namespaces[usize::from(has_tmp)];
        let versions = FileVersions::now();
        let namespace = match slot {
            Some((known, namespace)) => {
                if *known != versions {
                    restore_name(&self.run, name, namespace).map_err(Error::CreatePrivateTmp)?;
                    *known = versions;
                }
                Arc::clone(namespace)
            }
            None => match private_tmp::create(&layout, &private_tmp::directory(&self.run, name), name, has_tmp, &[]) {
                Ok(namespace) => {
                    note_boot(&self.run);
                    Arc::clone(&slot.insert((versions, Arc::new(namespace))).1)
                }
                Err(error) if error.kind() == ErrorKind::PermissionDenied && !private_tmp::is_possible() => {
                    self.is_refused = true;
                    return Ok(None);
                }
                Err(error) => return Err(Error::CreatePrivateTmp(error)),
            },
        };
        user.tasks += 1;
        // A task's own mount at `/tmp` would hide the directory.
        let mounts_tmp =
            launch.task.command.directories.iter().any(|mount| Path::new(&mount.path) == Path::new("/tmp"));
        let directory = (has_tmp && !mounts_tmp && launch.task.app_id().is_some())
            .then(|| InstanceDirectory::of(&private_tmp::directory(&self.run, name), &launch.task.id));
        let task = Task { user: name.clone(), namespace: Arc::clone(&namespace), directory };
        self.by_task.insert(launch.task.id.clone(), task);
        Ok(Some(namespace))
    }

    /// Forgets a task. Removes its `TMPDIR`, and the files of the users who have long had no task.
    pub(crate) fn release(&mut self, task: &TaskId) {
        if let Some(task) = self.by_task.remove(task) {
            if let Some(user) = self.by_user.get_mut(&task.user) {
                user.tasks -= 1;
                user.last_end = Instant::now();
            }
            if let Some(directory) = task.directory {
                tokio::task::spawn_blocking(move || remove_tree(&directory.on_disk));
            }
        }
        for (name, _) in self.by_user.extract_if(.., |_, user| user.tasks == 0 && user.last_end.elapsed() > KEEP) {
            remove_in_background(&private_tmp::directory(&self.run, &name));
        }
    }

    /// No task is left: removes the files of all users.
    pub(crate) async fn end(&mut self) {
        self.by_user.clear();
        let all = self.run.join(private_tmp::USERS);
        if all.exists() {
            let _ = tokio::task::spawn_blocking(move || remove_tree(&all)).await;
        }
    }
}
