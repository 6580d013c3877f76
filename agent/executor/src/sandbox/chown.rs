//! Changes the owner of a volume's contents, while the previous owner may still modify them.

use crate::host::{safe_path, users::Owner};
use nix::{
    errno::Errno,
    fcntl::{AtFlags, OFlag, openat},
    sys::stat::Mode,
    unistd::{Gid, Uid, fchownat},
};
use std::{
    collections::HashMap,
    fs::{self, File, ReadDir},
    io,
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::Path,
};

/// Gives `owner` what the user `previous` has below a directory, or everything if that user is unknown.
///
/// It follows no link, and leaves out devices, other file systems and files that also have a name elsewhere.
pub(crate) fn chown_contents(directory: &Path, previous: Option<u32>, owner: Owner) -> io::Result<()> {
    let root = safe_path::root(directory)?;
    let device = root.metadata()?.dev();
    let mount = mount_id(&root)?;
    let mut names_seen = HashMap::<(u64, u64), u64>::new();
    let mut way = vec![listed(root)?];
    while let Some((parent, entries)) = way.last_mut() {
        let Some(entry) = entries.next().transpose()? else {
            way.pop();
            continue;
        };
        let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let file = match openat(&*parent, entry.file_name().as_os_str(), flags, Mode::empty()) {
            Err(Errno::ENOENT) => continue,
            opened => File::from(opened?),
        };
        let found = file.metadata()?;
        // On overlayfs, only directories have the device number of their mount. Files have that of their layer.
        let is_inside = found.dev() == device || mount.is_some() && mount_id(&file)? == mount;
        if !is_inside || found.rdev() != 0 {
            continue;
        }
        let inode = (found.dev(), found.ino());
        let is_only_here = found.is_dir()
            || found.nlink() == 1
            || *names_seen.entry(inode).and_modify(|seen| *seen += 1).or_insert(1) == found.nlink();
        if is_only_here && previous.is_none_or(|previous| previous == found.uid()) {
            let user = Uid::from_raw(owner.uid);
            let group = Gid::from_raw(owner.gid);
            fchownat(&file, "", Some(user), Some(group), AtFlags::AT_EMPTY_PATH | AtFlags::AT_SYMLINK_NOFOLLOW)?;
        }
        if found.is_dir() {
            way.push(listed(file)?);
        }
    }
    Ok(())
}

/// The mount through which a file was opened. None: the kernel does not tell.
fn mount_id(file: &File) -> io::Result<Option<u64>> {
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd()))?;
    Ok(info.lines().find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok()))
}

fn listed(directory: File) -> io::Result<(File, ReadDir)> {
    let entries = fs::read_dir(format!("/proc/self/fd/{}", directory.as_raw_fd()))?;
    Ok((directory, entries))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::ipc::separate_mounts;
    use nix::mount::{MsFlags, mount};
    use std::os::unix::fs::{lchown, symlink};

    #[harness::test]
    fn only_what_the_previous_user_has_inside_is_given() {
        harness::require!(Root);
        check_what_is_given(tempfile::tempdir().unwrap().path());
    }

    #[harness::test]
    fn on_overlayfs_files_are_given_but_mounted_ones_are_not() {
        harness::require!(Root, Mounts);
        let place = tempfile::tempdir().unwrap();
        // The mounts end with their thread.
        let check = || {
            separate_mounts().unwrap();
            let merged = mount_overlay(place.path());
            check_what_is_given(&merged);
            let outside = merged.join("outside/file");
            let inside = merged.join("volume/other");
            mount(Some(&outside), &inside, None::<&str>, MsFlags::MS_BIND, None::<&str>).unwrap();
            chown_contents(&merged.join("volume"), None, Owner { uid: 4, gid: 4 }).unwrap();
            assert_eq!(merged.join("volume/inner/file").metadata().unwrap().uid(), 4);
            assert_eq!(outside.metadata().unwrap().uid(), 1);
        };
        std::thread::scope(|scope| scope.spawn(check).join().unwrap());
    }

    /// Its layers are on two file systems, so its files and directories have different device numbers.
    fn mount_overlay(place: &Path) -> std::path::PathBuf {
        for name in ["lower", "top"] {
            fs::create_dir(place.join(name)).unwrap();
            mount(Some("tmpfs"), &place.join(name), Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
        }
        for name in ["top/upper", "top/work", "merged"] {
            fs::create_dir(place.join(name)).unwrap();
        }
        let merged = place.join("merged");
        let options =
            format!("lowerdir={0}/lower,upperdir={0}/top/upper,workdir={0}/top/work,xino=off", place.display());
        mount(Some("overlay"), &merged, Some("overlay"), MsFlags::empty(), Some(options.as_str())).unwrap();
        fs::write(merged.join("file"), "").unwrap();
        assert_ne!(merged.join("file").metadata().unwrap().dev(), merged.metadata().unwrap().dev());
        merged
    }

    fn check_what_is_given(place: &Path) {
        let at = |path: &str| place.join(path);
        for directory in ["volume/inner", "outside"] {
            fs::create_dir_all(at(directory)).unwrap();
        }
        for (file, user) in [("volume/inner/file", 1), ("volume/other", 2), ("outside/file", 1), ("outside/hard", 1)] {
            fs::write(at(file), "").unwrap();
            lchown(at(file), Some(user), None).unwrap();
        }
        symlink(at("outside"), at("volume/link")).unwrap();
        lchown(at("volume/link"), Some(1), None).unwrap();
        fs::hard_link(at("outside/hard"), at("volume/hard")).unwrap();
        fs::hard_link(at("volume/inner/file"), at("volume/twin")).unwrap();
        chown_contents(&at("volume"), Some(1), Owner { uid: 3, gid: 3 }).unwrap();
        let user = |path| at(path).symlink_metadata().unwrap().uid();
        assert_eq!(["volume/inner/file", "volume/link", "volume/other"].map(user), [3, 3, 2]);
        assert_eq!(["outside", "outside/file", "outside/hard"].map(user), [0, 1, 1]);
    }
}
