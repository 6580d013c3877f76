//! Directories from elsewhere in the sandboxes of tasks: links for processes, mounts for containers.

use crate::{
    beneath::make_directory,
    fetch::Owner,
    layout::Layout,
    sandbox::{Access, make_way},
    users,
};
use nix::{errno::Errno, fcntl::readlinkat, unistd::symlinkat};
use proto_types::{
    DirectoryId, VolumeId,
    executing::TaskLaunch,
    task::{Directory, DirectorySource},
};
use std::{
    fs::{self, DirBuilder, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, PermissionsExt, chown, symlink},
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};
use uuid::Uuid;

/// Who has a directory in common with others, as a directory for each of them.
pub const MEMBERS: &str = "members";
/// Leads to what they have in it.
pub const FILES: &str = "files";
/// Tasks of different users write there: who knows its name, which only they do.
const EVERYBODY: u32 = 0o777;
/// On a secured cluster, as long as all tasks that use the files have the same user. The name alone is no protection
/// there: everybody can read the mounts of a process.
const ONE_USER: u32 = 0o700;
/// A link whose text is the number of that user.
const SOLE_USER: &str = "user";

/// Where the directory is, for a task with this sandbox.
pub(crate) fn source(sandbox: &Path, directory: &Directory) -> PathBuf {
    let layout = Layout::around(sandbox);
    match &directory.source {
        DirectorySource::Host(path) => PathBuf::from(path),
        DirectorySource::Shared(id) => found(&common(&layout, sandbox, id), &layout.shared_files()),
        DirectorySource::Volume(id) => found(&layout.volumes().join(id.as_str()), &layout.volume_files()),
    }
}

/// Removes a persistent volume with its data. One that is not there is removed.
///
/// # Errors
/// If something is left.
pub fn wipe_volume(layout: &Layout, id: &VolumeId) -> io::Result<()> {
    let volume = layout.volumes().join(id.as_str());
    let gone = |removed: io::Result<()>| match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    };
    // What leads to the data goes last: if this is cut short, it is found again.
    match leads_to(&volume, &layout.volume_files()) {
        Ok(files) => gone(fs::remove_dir_all(files))?,
        Err(error) => gone(Err(error))?,
    }
    gone(fs::remove_dir_all(volume))
}

/// Takes all persistent volumes out of use, with their data; says where they are now, if there were any.
///
/// # Errors
/// If they cannot be moved.
pub fn set_volumes_aside(layout: &Layout) -> io::Result<Option<PathBuf>> {
    let aside = layout.former_volumes().join(Uuid::new_v4().to_string());
    if !layout.volumes().try_exists()? {
        return Ok(None);
    }
    DirBuilder::new().recursive(true).mode(0o700).create(&aside)?;
    for (from, name) in [(layout.volumes(), "volumes"), (layout.volume_files(), "files")] {
        match fs::rename(from, aside.join(name)) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(Some(aside))
}

/// Where the files are that a place leads to, among all of their kind. Only their name counts of what is noted there:
/// the work directory may have been elsewhere then.
///
/// # Errors
/// It leads nowhere.
pub fn leads_to(place: &Path, all: &Path) -> io::Result<PathBuf> {
    let noted = fs::read_link(place.join(FILES))?;
    let nameless = || io::Error::other(format!("{} leads nowhere", place.join(FILES).display()));
    Ok(all.join(noted.file_name().ok_or_else(nameless)?))
}

/// The same for a place that was prepared.
fn found(place: &Path, all: &Path) -> PathBuf {
    leads_to(place, all).unwrap_or_else(|_| place.join(FILES))
}

/// Makes those that tasks have in common, and links all into the sandbox of a process, which is its owner's. Engines mount them.
pub(crate) fn prepare(launch: &TaskLaunch, access: Access) -> io::Result<()> {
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
            let join = || join(&layout, &common, launch.task.id.as_str(), access);
            // It may just be removed, for want of others.
            join().or_else(|error| if error.kind() == ErrorKind::NotFound { join() } else { Err(error) })?;
        }
        if let DirectorySource::Volume(id) = &directory.source {
            let volume = layout.volumes().join(id.as_str());
            DirBuilder::new().recursive(true).mode(0o700).create(&volume)?;
            make_files(&layout, &volume, &layout.volume_files(), access)?;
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

fn join(layout: &Layout, common: &Path, task: &str, access: Access) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(common.join(MEMBERS).join(task))?;
    make_files(layout, common, &layout.shared_files(), access)
}

/// Makes what a place leads to, if it is not there yet.
fn make_files(layout: &Layout, place: &Path, all: &Path, access: Access) -> io::Result<()> {
    // The tasks of a group are prepared side by side, and only one of them is the first.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    match symlink(all.join(Uuid::new_v4().to_string()), place.join(FILES)) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        made => made?,
    }
    let files = leads_to(place, all)?;
    make_way(all)?;
    let is_new = match DirBuilder::new().mode(ONE_USER).create(&files) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
        made => made.map(|()| true)?,
    };
    let note = place.join(SOLE_USER);
    let open = || fs::set_permissions(&files, Permissions::from_mode(EVERYBODY));
    match user_number(access) {
        Some(user) if is_new && layout.is_secured() => {
            access.owner().map_or(Ok(()), |Owner { uid, gid }| chown(&files, Some(uid), Some(gid)))?;
            symlink(user, note)
        }
        _ if is_new => open(),
        user if is_another(&note, user.as_deref()) => open().and_then(|()| fs::remove_file(note)),
        // Whose it is by now is the tasks' affair.
        _ => Ok(()),
    }
}

/// The number of a task's user, as text. None: only its image knows.
fn user_number(access: Access) -> Option<String> {
    match access {
        Access::Own => Some(users::own().to_string()),
        Access::Of(owner) => Some(owner.uid.to_string()),
        Access::Anybody => None,
    }
}

/// Whether the note reserves the files for another user than this one. Root gets in anyway.
fn is_another(note: &Path, user: Option<&str>) -> bool {
    user != Some("0") && fs::read_link(note).is_ok_and(|sole| sole.to_str() != user)
}

fn link(sandbox: &Path, path: &str, target: &Path, owner: Option<Owner>) -> io::Result<()> {
    let path = Path::new(path);
    let parent = make_directory(sandbox, path.parent().unwrap_or(Path::new("")), owner)?;
    let name = path.file_name().ok_or_else(|| io::Error::other(format!("{} names nothing", path.display())))?;
    match symlinkat(target, &parent, name) {
        Err(Errno::EEXIST) if readlinkat(&parent, name).is_ok_and(|is| Path::new(&is) == target) => Ok(()),
        made => Ok(made?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{KillPolicy, TaskInfo, task::Command};
    use std::sync::Arc;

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
            prepare(&launch, Access::Own).unwrap();
            prepare(&launch, Access::Own).unwrap();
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
        let (sandbox, missing) = (place.path().join("sandboxes/f/t"), place.path().join("srv/new/data"));
        fs::create_dir_all(&sandbox).unwrap();
        let source = DirectorySource::Host(missing.display().to_string());
        let directories = vec![Directory { source, path: "data".to_owned(), read_only: false }];
        prepare(&launch("t", sandbox.clone(), Command { directories, ..Command::default() }), Access::Own).unwrap();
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
            prepare(&launch(task, sandbox.clone(), Command { directories, ..Command::default() }), Access::Own)
                .unwrap();
            sandbox.join("data")
        };
        fs::write(run("a").join("kept"), "kept").unwrap();
        fs::remove_dir_all(directory.path().join("sandboxes")).unwrap();
        assert_eq!(fs::read_to_string(run("b").join("kept")).unwrap(), "kept");
        wipe_volume(&layout, &id).unwrap();
        wipe_volume(&layout, &id).unwrap();
        assert_eq!(fs::read_dir(layout.volume_files()).unwrap().count(), 0);
        fs::write(run("c").join("kept"), "kept").unwrap();
        let aside = set_volumes_aside(&layout).unwrap().unwrap();
        assert!(!run("d").join("kept").exists(), "another agent's volume");
        assert_eq!(fs::read_dir(aside.join("files")).unwrap().count(), 1);
    }

    #[test]
    fn what_outlives_a_task_is_found_after_the_work_directory_was_moved() {
        let home = tempfile::tempdir().unwrap();
        let (before, after) = (home.path().join("before"), home.path().join("after"));
        let run = |root: &Path, task: &str| {
            let sandbox = root.join("sandboxes/f").join(task);
            fs::create_dir_all(&sandbox).unwrap();
            let sources = [
                ("volume", DirectorySource::Volume("v".parse().unwrap())),
                ("shared", DirectorySource::Shared("s".parse().unwrap())),
            ];
            let directory = |(path, source): (&str, _)| Directory { source, path: path.to_owned(), read_only: false };
            let directories = sources.map(directory).into();
            prepare(&launch(task, sandbox.clone(), Command { directories, ..Command::default() }), Access::Own)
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
        };
        TaskLaunch { task: Arc::new(task), sandbox, user: None, adopt: false, gpus: Vec::new() }
    }
}
