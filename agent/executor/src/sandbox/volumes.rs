//! Persistent volumes, shared directories and host directories of tasks. Processes get links, and containers get mounts.

use super::{
    chown::chown_contents,
    replacement::{remove_tree, remove_unused, unused_links},
};
use crate::{
    host::{
        safe_path::make_directory,
        users::{self, Owner},
    },
    layout::Layout,
    sandbox::{Access, make_traversable, user_cache, volume_list},
};
use nix::{
    errno::Errno,
    fcntl::readlinkat,
    unistd::{Gid, symlinkat},
};
use proto_types::{
    DirectoryId, VolumeId, VolumeInfo,
    executor_messages::TaskLaunch,
    task::{Directory, DirectorySource},
};
use std::{
    fs::{self, DirBuilder, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, chown, symlink},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};
use uuid::Uuid;

/// Who has a directory in common with others, as a directory for each of them.
pub const MEMBERS: &str = "members";
/// Leads to what they have in it.
pub const FILES: &str = "files";
/// Tasks of different users write there: who knows its name, which only they do.
pub(crate) const EVERYBODY: u32 = 0o777;
/// On a secured cluster, as long as all tasks that use the files have the same user. The name alone is no protection
/// there: everybody can read the mounts of a process.
const ONE_USER: u32 = 0o700;
/// A link whose text is the number of that user.
pub(super) const SOLE_USER: &str = "user";
/// The text of that link while the files are handed over.
const CHANGING: &str = "changing";
/// In a member's directory: a link whose text is the number of the user whose cache the task gets instead.
const CACHE_USER: &str = "cache";

pub(crate) fn source(sandbox: &Path, directory: &Directory) -> PathBuf {
    let layout = Layout::around(sandbox);
    match &directory.source {
        DirectorySource::Host(path) => PathBuf::from(path),
        DirectorySource::Shared(id) => {
            let common = common(&layout, sandbox, id);
            match fs::read_link(common.join(MEMBERS).join(sandbox.file_name().unwrap_or_default()).join(CACHE_USER)) {
                Ok(user) => user_cache::files(&layout, &user.to_string_lossy()),
                Err(_) => found(&common, &layout.shared_files()),
            }
        }
        DirectorySource::Volume(id) => found(&layout.volumes().join(id.as_str()), &layout.volume_files()),
    }
}

/// Removes a persistent volume with its data. One that is not there is removed.
pub fn wipe_volume(layout: &Layout, id: &VolumeId) -> io::Result<()> {
    let volume = layout.volumes().join(id.as_str());
    let gone = |removed: io::Result<()>| match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    };
    unused_links(&volume).iter().try_for_each(|link| remove_unused(layout, link))?;
    // What leads to the data goes last: if this is cut short, it is found again.
    match leads_to(&volume, &layout.volume_files()) {
        Ok(files) => gone(remove_tree(&files))?,
        Err(error) => gone(Err(error))?,
    }
    gone(fs::remove_dir_all(volume))
}

/// Where the files are that a place leads to, among all of their kind. Only their name counts of what is noted there:
/// the work directory may have been elsewhere then.
pub fn leads_to(place: &Path, all: &Path) -> io::Result<PathBuf> {
    let noted = fs::read_link(place.join(FILES))?;
    let nameless = || io::Error::other(format!("{} is a link without a valid target", place.join(FILES).display()));
    Ok(all.join(noted.file_name().ok_or_else(nameless)?))
}

/// The same for a place that was prepared.
fn found(place: &Path, all: &Path) -> PathBuf {
    leads_to(place, all).unwrap_or_else(|_| place.join(FILES))
}

/// Makes those that tasks have in common, and links all into the sandbox of a process, which is its owner's. Engines mount them.
///
/// `group` has the tasks that may use its volumes too.
pub(crate) fn prepare(launch: &TaskLaunch, group: &[Arc<TaskLaunch>], access: Access) -> io::Result<()> {
    let layout = Layout::around(&launch.sandbox);
    for directory in &launch.task.command.directories {
        if let DirectorySource::Host(path) = &directory.source
            && launch.task.container.is_none()
            && !Path::new(path).exists()
        {
            // As engines do for containers.
            DirBuilder::new().recursive(true).mode(0o755).create(path)?;
        }
        if let DirectorySource::Shared(id) = &directory.source {
            let common = common(&layout, &launch.sandbox, id);
            let join = || join(&layout, &common, launch.task.id.as_str(), users_of_common(launch, access));
            // It may just be removed, for want of others.
            join().or_else(|error| if error.kind() == ErrorKind::NotFound { join() } else { Err(error) })?;
            if id.as_str() == user_cache::NAME {
                use_cache(&layout, launch, &common, access)?;
            }
        }
        if let DirectorySource::Volume(id) = &directory.source {
            let volume = layout.volumes().join(id.as_str());
            volume_list::check_data(&layout, id)?;
            DirBuilder::new().recursive(true).mode(0o700).create(&volume)?;
            make_files(
                &layout,
                &volume,
                &layout.volume_files(),
                users_of_volume(launch, group, access, &directory.source),
            )?;
            let tasks = group.iter().map(|other| &other.task).chain([&launch.task]);
            if let Some(info) = tasks.flat_map(|task| VolumeInfo::of_task(task)).find(|info| info.id == *id) {
                volume_list::describe(&layout, info);
            }
        }
        // Directories outside the sandbox are mounted when the process starts.
        if launch.task.container.is_none() && !directory.path.starts_with('/') {
            link(&launch.sandbox, &directory.path, &source(&launch.sandbox, directory), access.owner())?;
        }
    }
    Ok(())
}

/// The place of a directory that tasks of one framework have in common.
fn common(layout: &Layout, sandbox: &Path, id: &DirectoryId) -> PathBuf {
    let framework = sandbox.parent().and_then(Path::file_name).unwrap_or_default();
    layout.shared().join(framework).join(id.as_str())
}

fn join(layout: &Layout, common: &Path, task: &str, users: Users) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(common.join(MEMBERS).join(task))?;
    make_files(layout, common, &layout.shared_files(), users)
}

/// Leads a task to its user's cache. `nobody`, and a user whom only the image knows, keep the framework's directory.
fn use_cache(layout: &Layout, launch: &TaskLaunch, common: &Path, access: Access) -> io::Result<()> {
    let note = common.join(MEMBERS).join(launch.task.id.as_str()).join(CACHE_USER);
    // An earlier task with this id may have had another user.
    forget(&note)?;
    let Some(owner) = owner_of(access).filter(|owner| user_cache::is_personal(*owner)) else { return Ok(()) };
    let framework = launch.sandbox.parent().and_then(Path::file_name).unwrap_or_default();
    user_cache::open(layout, Some(owner), &framework.to_string_lossy())?;
    symlink(owner.uid.to_string(), note)
}

#[derive(Debug, Clone, Copy)]
enum Users {
    /// A task, and those that came before it.
    Also(Access),
    /// A task that names no user. Its cluster is not secured yet.
    Unnamed(Access),
    /// This user, whoever had them before.
    Only(Owner),
    /// Different users, or one that only an image knows.
    Several,
}

/// Whom a directory that tasks have in common is for.
fn users_of_common(launch: &TaskLaunch, access: Access) -> Users {
    let is_named = launch.task.command.user.is_some() || launch.task.container.is_none() && launch.user.is_some();
    if is_named { Users::Also(access) } else { Users::Unnamed(access) }
}

/// Whom a volume is for. On a secured cluster these are the tasks that use it now: one, or several of a group.
fn users_of_volume(launch: &TaskLaunch, group: &[Arc<TaskLaunch>], access: Access, volume: &DirectorySource) -> Users {
    match users_of_common(launch, access) {
        Users::Also(_) if Layout::around(&launch.sandbox).is_secured() => {}
        users => return users,
    }
    let sharing = group.iter().filter(|other| other.task.command.directories.iter().any(|one| one.source == *volume));
    // A task whose user does not exist never starts.
    let all = sharing.filter_map(|other| Access::to(other).ok()).chain([access]);
    // Root gets in anyway.
    let mut others = all.filter(|access| user_number(*access).as_deref() != Some("0"));
    let first = others.next().unwrap_or(access);
    match owner_of(first) {
        Some(owner) if others.all(|other| user_number(other) == user_number(first)) => Users::Only(owner),
        _ => Users::Several,
    }
}

/// Makes what a place leads to, if it is not there yet, and lets its users in.
fn make_files(layout: &Layout, place: &Path, all: &Path, users: Users) -> io::Result<()> {
    // The tasks of a group are prepared side by side, and only one of them is the first.
    static LOCK: Mutex<()> = Mutex::new(());
    let _guard = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    match symlink(all.join(Uuid::new_v4().to_string()), place.join(FILES)) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        made => made?,
    }
    let files = leads_to(place, all)?;
    make_traversable(all)?;
    let is_new = match DirBuilder::new().mode(ONE_USER).create(&files) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
        made => made.map(|()| true)?,
    };
    let note = place.join(SOLE_USER);
    match users {
        Users::Only(owner) => reserve(&files, &note, owner),
        Users::Also(access) if layout.is_secured() && (is_new || is_changing(&note)) => {
            owner_of(access).map_or_else(|| open(&files, &note), |owner| reserve(&files, &note, owner))
        }
        _ if is_new => open(&files, &note),
        Users::Several if note.is_symlink() => open(&files, &note),
        Users::Also(access) | Users::Unnamed(access) if is_another(&note, user_number(access).as_deref()) => {
            open(&files, &note)
        }
        // Whose it is by now is the tasks' affair.
        _ => Ok(()),
    }
}

/// Opens the files to everybody who finds them.
fn open(files: &Path, note: &Path) -> io::Result<()> {
    fs::set_permissions(files, Permissions::from_mode(EVERYBODY))?;
    forget(note)
}

/// Hands the files over to one user, unless the note says that they are this user's already.
fn reserve(files: &Path, note: &Path, owner: Owner) -> io::Result<()> {
    let previous = fs::read_link(note).ok().and_then(|user| user.to_str()?.parse().ok());
    let is_root = users::own() == 0;
    // An agent that is not root cannot take back what a container has given away.
    if previous == Some(owner.uid) || !is_root && fs::metadata(files)?.uid() != owner.uid {
        return Ok(());
    }
    // If this is cut short, the files are closed and have two owners. The note then matches no user, so the next start
    // hands them all over, or opens them.
    write_note(note, CHANGING)?;
    fs::set_permissions(files, Permissions::from_mode(ONE_USER))?;
    if is_root {
        chown(files, Some(owner.uid), Some(owner.gid))?;
        // Root needs nothing, and its program may have given the files to a user of its own.
        if previous.is_some() || owner.uid != 0 {
            chown_contents(files, previous, owner)?;
        }
    }
    write_note(note, &owner.uid.to_string())
}

/// Replaces the note in one step, because closed files without a note would never be opened again.
fn write_note(note: &Path, text: &str) -> io::Result<()> {
    let next = note.with_extension("next");
    forget(&next)?;
    symlink(text, &next)?;
    fs::rename(next, note)
}

fn is_changing(note: &Path) -> bool {
    fs::read_link(note).is_ok_and(|text| text == Path::new(CHANGING))
}

pub(super) fn forget(note: &Path) -> io::Result<()> {
    if note.is_symlink() { fs::remove_file(note) } else { Ok(()) }
}

/// A task's user. None: only its image knows.
fn owner_of(access: Access) -> Option<Owner> {
    match access {
        Access::Own => Some(Owner { uid: users::own(), gid: Gid::effective().as_raw() }),
        Access::Of(owner) => Some(owner),
        Access::Anybody | Access::Unnamed => None,
    }
}

fn user_number(access: Access) -> Option<String> {
    owner_of(access).map(|owner| owner.uid.to_string())
}

/// Whether the note reserves the files for another user than this one. Root gets in anyway.
fn is_another(note: &Path, user: Option<&str>) -> bool {
    user != Some("0") && fs::read_link(note).is_ok_and(|sole| sole.to_str() != user)
}

pub(crate) fn link(sandbox: &Path, path: &str, target: &Path, owner: Option<Owner>) -> io::Result<()> {
    let path = Path::new(path);
    let parent = make_directory(sandbox, path.parent().unwrap_or(Path::new("")), owner)?;
    let name =
        path.file_name().ok_or_else(|| io::Error::other(format!("{} does not end in a name", path.display())))?;
    match symlinkat(target, &parent, name) {
        Err(Errno::EEXIST) if readlinkat(&parent, name).is_ok_and(|is| Path::new(&is) == target) => Ok(()),
        made => Ok(made?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::ipc::separate_mounts;
    use nix::mount::{MsFlags, mount};
    use proto_types::{KillPolicy, TaskInfo, task::Command};

    #[test]
    fn processes_find_what_they_have_in_common() {
        let directory = tempfile::tempdir().unwrap();
        let common = directory.path().join("shared/f/both");
        for (task, path) in [("a", "in/common"), ("b", "etc")] {
            let sandbox = directory.path().join("sandboxes/f").join(task);
            fs::create_dir_all(&sandbox).unwrap();
            let directories = vec![Directory {
                source: DirectorySource::Shared("both".parse().unwrap()),
                path: path.to_owned(),
                read_only: false,
            }];
            let command = Command { directories, ..Command::default() };
            let launch = launch(task, sandbox.clone(), command);
            // Twice: it is prepared once more before it starts.
            prepare(&launch, &[], Access::Own).unwrap();
            prepare(&launch, &[], Access::Own).unwrap();
            fs::write(sandbox.join(path).join(task), task).unwrap();
        }
        let files = common.join("files");
        assert_eq!(fs::read_to_string(files.join("a")).unwrap(), "a");
        assert_eq!(fs::read_to_string(directory.path().join("sandboxes/f/b/etc/a")).unwrap(), "a");
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&files), mode(&common)), (0o777, 0o700), "nobody else finds it");
        assert!(common.join("members/b").is_dir());
    }

    #[test]
    fn missing_directories_of_the_machine_are_made() {
        let place = tempfile::tempdir().unwrap();
        let sandbox = place.path().join("sandboxes/f/t");
        let missing = place.path().join("srv/new/data");
        fs::create_dir_all(&sandbox).unwrap();
        let source = DirectorySource::Host(missing.display().to_string());
        let directories = vec![Directory { source, path: "data".to_owned(), read_only: false }];
        prepare(&launch("t", sandbox.clone(), Command { directories, ..Command::default() }), &[], Access::Own)
            .unwrap();
        fs::write(sandbox.join("data/file"), "").unwrap();
        assert!(missing.join("file").exists());
    }

    #[test]
    fn a_volume_outlives_its_tasks_until_it_is_wiped() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let id: VolumeId = "v".parse().unwrap();
        let run = |task: &str| {
            let sandbox = directory.path().join("sandboxes/f").join(task);
            fs::create_dir_all(&sandbox).unwrap();
            let source = DirectorySource::Volume(id.clone());
            let directories = vec![Directory { source, path: "data".to_owned(), read_only: false }];
            prepare(&launch(task, sandbox.clone(), Command { directories, ..Command::default() }), &[], Access::Own)
                .unwrap();
            sandbox.join("data")
        };
        fs::write(run("a").join("kept"), "kept").unwrap();
        fs::remove_dir_all(directory.path().join("sandboxes")).unwrap();
        assert_eq!(fs::read_to_string(run("b").join("kept")).unwrap(), "kept");
        wipe_volume(&layout, &id).unwrap();
        wipe_volume(&layout, &id).unwrap();
        assert_eq!(fs::read_dir(layout.volume_files()).unwrap().count(), 0);
        assert!(!run("c").join("kept").exists());
    }

    #[test]
    fn what_outlives_a_task_is_found_after_the_work_directory_was_moved() {
        let home = tempfile::tempdir().unwrap();
        let before = home.path().join("before");
        let after = home.path().join("after");
        let run = |root: &Path, task: &str| {
            let sandbox = root.join("sandboxes/f").join(task);
            fs::create_dir_all(&sandbox).unwrap();
            let sources = [
                ("volume", DirectorySource::Volume("v".parse().unwrap())),
                ("shared", DirectorySource::Shared("s".parse().unwrap())),
            ];
            let directory = |(path, source): (&str, _)| Directory { source, path: path.to_owned(), read_only: false };
            let directories = sources.map(directory).into();
            prepare(&launch(task, sandbox.clone(), Command { directories, ..Command::default() }), &[], Access::Own)
                .unwrap();
            ["volume", "shared"].map(|path| sandbox.join(path).join("kept"))
        };
        for path in run(&before, "a") {
            fs::write(path, "kept").unwrap();
        }
        fs::rename(&before, &after).unwrap();
        for path in run(&after, "b") {
            assert_eq!(fs::read_to_string(&path).unwrap(), "kept", "{}", path.display());
        }
        let layout = Layout::new(&after);
        wipe_volume(&layout, &"v".parse().unwrap()).unwrap();
        assert_eq!(fs::read_dir(layout.volume_files()).unwrap().count(), 0);
        assert!(!before.exists());
    }

    /// A task of this user with a volume.
    fn using_volume(root: &Path, user: Option<&str>) -> Arc<TaskLaunch> {
        let name = user.unwrap_or("unnamed");
        let sandbox = root.join("sandboxes/f").join(name);
        fs::create_dir_all(&sandbox).unwrap();
        let source = DirectorySource::Volume("v".parse().unwrap());
        let directories = vec![Directory { source, path: "data".to_owned(), read_only: false }];
        Arc::new(launch(name, sandbox, Command { directories, user: user.map(str::to_owned), ..Command::default() }))
    }

    #[harness::test]
    fn a_volume_follows_its_user_and_is_only_open_for_a_group_of_several() {
        harness::require!(Root);
        let place = tempfile::tempdir().unwrap();
        fs::write(Layout::new(place.path()).secured(), "").unwrap();
        let files = place.path().join("volumes/v/files");
        let run = |users: &[Option<&str>]| {
            let group: Vec<_> = users.iter().map(|user| using_volume(place.path(), *user)).collect();
            for task in &group {
                prepare(task, &group, Access::to(task).unwrap()).unwrap();
            }
            fs::write(files.join("kept"), "").unwrap();
            let volume = files.metadata().unwrap();
            let kept = files.join("kept").metadata().unwrap();
            (volume.mode() & 0o777, volume.uid(), kept.uid())
        };
        let [nobody, daemon] = ["nobody", "daemon"].map(|name| users::find(name).unwrap().user.as_raw());
        assert_eq!(run(&[None]), (0o777, 0, 0), "as before the cluster was secured");
        assert_eq!(run(&[Some("nobody")]), (0o700, nobody, nobody));
        assert_eq!(run(&[Some("daemon"), Some("root")]), (0o700, daemon, daemon));
        assert_eq!(run(&[Some("daemon"), Some("nobody")]).0, 0o777);
        assert_eq!(run(&[Some("nobody")]), (0o700, nobody, nobody));
        assert_eq!(run(&[Some("root")]), (0o700, 0, 0));
    }

    fn start(root: &Path, users: &[&str]) -> io::Result<()> {
        let group: Vec<_> = users.iter().map(|user| using_volume(root, Some(user))).collect();
        group.iter().try_for_each(|task| prepare(task, &group, Access::to(task).unwrap()))
    }

    /// The users of the volume, of a directory in it, and of a file in that.
    fn owners(root: &Path) -> [u32; 3] {
        ["", "table", "table/row"].map(|path| root.join("volumes/v/files").join(path).metadata().unwrap().uid())
    }

    fn number(user: &str) -> u32 {
        users::find(user).unwrap().user.as_raw()
    }

    /// A volume whose change from `nobody` to `daemon` has stopped halfway, at a file that was read-only then.
    fn half_changed_volume() -> tempfile::TempDir {
        let place = tempfile::tempdir().unwrap();
        let root = place.path();
        let row = place.path().join("volumes/v/files/table/row");
        fs::write(Layout::new(root).secured(), "").unwrap();
        start(root, &["root"]).unwrap();
        fs::create_dir(row.parent().unwrap()).unwrap();
        fs::write(&row, "").unwrap();
        start(root, &["nobody"]).unwrap();
        // The mount ends with its thread.
        let change = || {
            separate_mounts().unwrap();
            for flags in [MsFlags::MS_BIND, MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY] {
                mount(Some(&row), &row, None::<&str>, flags, None::<&str>).unwrap();
            }
            start(root, &["daemon"])
        };
        let changed = std::thread::scope(|scope| scope.spawn(change).join().unwrap());
        assert_eq!(changed.unwrap_err().kind(), ErrorKind::ReadOnlyFilesystem);
        assert_eq!(owners(root), ["daemon", "daemon", "nobody"].map(number));
        place
    }

    #[harness::test]
    fn an_interrupted_change_of_user_is_completed_or_undone_at_the_next_start() {
        harness::require!(Root, Mounts);
        for user in ["daemon", "nobody"] {
            let place = half_changed_volume();
            start(place.path(), &[user]).unwrap();
            assert_eq!(owners(place.path()), [number(user); 3], "{user}");
        }
    }

    #[harness::test]
    fn an_interrupted_change_of_user_does_not_lock_out_a_group_of_several() {
        harness::require!(Root, Mounts);
        let place = half_changed_volume();
        start(place.path(), &["daemon", "nobody"]).unwrap();
        assert_eq!(place.path().join("volumes/v/files").metadata().unwrap().mode() & 0o777, EVERYBODY);
    }

    fn launch(task: &str, sandbox: PathBuf, command: Command) -> TaskLaunch {
        let task = TaskInfo {
            id: task.parse().unwrap(),
            name: task.to_owned(),
            resources: "cpus:1".parse().unwrap(),
            command,
            container: None,
            health_check: None,
            kill_policy: KillPolicy::default(),
            max_completion_time: None,
            labels: Default::default(),
            data: Vec::new(),
            discovery: None,
            options: Default::default(),
        };
        TaskLaunch { task: Arc::new(task), sandbox, user: None, adopt: false, gpus: Vec::new() }
    }
}
