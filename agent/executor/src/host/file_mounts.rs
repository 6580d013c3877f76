//! Mounts changed copies over files of the machine, such as `/etc/passwd`, in the mount namespaces of tasks.
//!
//! `useradd`, NetworkManager and editors replace such a file by a new one. The kernel then removes the mounts on the old
//! file from all namespaces, so they need a [`repair`].

use super::{
    private_tmp::{bind, enter, mount_memory, on_own_thread, path_of, refer},
    safe_path::Found,
};
use nix::{
    errno::Errno,
    fcntl::{FallocateFlags, OFlag, fallocate, open},
    sched::{CloneFlags, unshare},
    sys::stat::Mode,
};
use std::{
    collections::BTreeSet,
    fs::{self, File, Metadata, Permissions},
    io,
    os::{
        fd::OwnedFd,
        unix::fs::{FileExt, MetadataExt, PermissionsExt},
    },
    path::{Path, PathBuf},
};

pub(super) const PASSWD: &str = "/etc/passwd";
pub(super) const GROUP: &str = "/etc/group";
pub(super) const RESOLV_CONF: &str = "/etc/resolv.conf";
pub(super) const NSSWITCH_CONF: &str = "/etc/nsswitch.conf";

/// The name service cache would answer from the machine's files, so an empty directory hides its socket.
const NAME_CACHE: &str = "/var/run/nscd";

/// All paths of the machine that may get a mount.
pub const COVERED: [&str; 5] = [PASSWD, GROUP, RESOLV_CONF, NSSWITCH_CONF, NAME_CACHE];

/// The device and inode. None: the file does not exist.
type FileId = Option<(u64, u64)>;

/// A directory with copies, and the files of the machine that they cover.
#[derive(Debug)]
pub struct FileMounts {
    /// In the namespaces, this path shows the first copy too. That identifies them.
    marker: PathBuf,
    files: Vec<FileMount>,
    name_cache: FileId,
}

#[derive(Debug)]
struct FileMount {
    original: &'static str,
    original_id: FileId,
    copy: PathBuf,
    copy_id: FileId,
}

impl FileMounts {
    /// Notes which files the paths mean now. The caller must be outside the namespaces.
    pub(super) fn new(directory: &Path, originals: &[&'static str]) -> Self {
        let file = |&original: &&'static str| {
            let copy = copy_of(directory, original);
            let original_id = id_of(fs::symlink_metadata(original));
            let copy_id = id_of(fs::metadata(&copy));
            FileMount { original, original_id, copy, copy_id }
        };
        let marker = directory.canonicalize().unwrap_or_else(|_| directory.to_owned()).join("mounted");
        Self { marker, files: originals.iter().map(file).collect(), name_cache: id_of(fs::metadata(NAME_CACHE)) }
    }

    /// Mounts the copies in the new namespace of this thread.
    pub(super) fn mount(&self) -> io::Result<()> {
        write_in_place(&self.marker, b"")?;
        bind(&refer(&self.files[0].copy)?, &self.marker)?;
        self.cover()
    }

    /// Mounts the copies that a namespace has lost.
    pub(crate) fn restore(&self, namespace: &File) -> io::Result<()> {
        on_own_thread(|| {
            unshare(CloneFlags::CLONE_FS)?;
            enter(namespace).and_then(|()| self.cover())
        })
    }

    fn cover(&self) -> io::Result<()> {
        if Path::new(NAME_CACHE).is_dir() && id_of(fs::metadata(NAME_CACHE)) == self.name_cache {
            mount_memory(NAME_CACHE, "mode=755")?;
        }
        self.files.iter().try_for_each(FileMount::cover)
    }

    /// Whether a process with this root directory sees the marker. A container's links must not lead out of its root.
    fn is_marked(&self, root: &File) -> bool {
        let relative = self.marker.strip_prefix("/").ok().and_then(Path::to_str);
        let seen = relative.and_then(|path| id_of(Found::at(root, path).and_then(|found| found.metadata())));
        seen.is_some() && seen == self.files[0].copy_id
    }
}

impl FileMount {
    fn cover(&self) -> io::Result<()> {
        // A link is covered itself, because systemd-resolved keeps replacing its target.
        let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        // A task may have mounted its own files on either path. Those stay, and are never used as the source.
        let open_if = |path: &Path, id: FileId| {
            let file = File::from(open(path, flags, Mode::empty()).ok()?);
            (id_of(file.metadata()) == id).then(|| OwnedFd::from(file))
        };
        let both = open_if(&self.copy, self.copy_id).zip(open_if(Path::new(self.original), self.original_id));
        both.map_or(Ok(()), |(source, target)| bind(&source, &path_of(&target)))
    }
}

/// Restores the mounts of all running processes. It goes on after an error, and returns the first one.
pub fn repair(all: &[FileMounts]) -> io::Result<()> {
    if all.is_empty() {
        return Ok(());
    }
    let users = fs::read_link("/proc/self/ns/user")?;
    let mut seen = BTreeSet::new();
    let mut repaired = Ok(());
    for process in fs::read_dir("/proc")?.flatten().map(|entry| entry.path()) {
        // In another user namespace, a task could have prepared the mounts.
        if let Ok(namespace) = File::open(process.join("ns/mnt"))
            && let Ok(root) = File::open(process.join("root"))
            && fs::read_link(process.join("ns/user")).is_ok_and(|other| other == users)
            && seen.insert((id_of(namespace.metadata()), id_of(root.metadata())))
        {
            for mounts in all.iter().filter(|mounts| mounts.is_marked(&root)) {
                repaired = repaired.and(mounts.restore(&namespace));
            }
        }
    }
    repaired
}

pub(super) fn copy_of(directory: &Path, original: &str) -> PathBuf {
    directory.join(Path::new(original).file_name().unwrap_or_default())
}

fn id_of(file: io::Result<Metadata>) -> FileId {
    file.ok().map(|file| (file.dev(), file.ino()))
}

/// The mounts would not show a new file.
pub(super) fn write_in_place(path: &Path, text: &[u8]) -> io::Result<()> {
    if fs::read(path).is_ok_and(|present| present == text) {
        return Ok(());
    }
    let file = File::options().write(true).create(true).truncate(false).open(path)?;
    file.set_permissions(Permissions::from_mode(0o644))?;
    // A full disk must not leave half of the new text. Not all file systems can reserve space.
    let length = text.len().try_into().map_err(io::Error::other)?;
    if let Err(full @ (Errno::ENOSPC | Errno::EDQUOT)) =
        fallocate(&file, FallocateFlags::FALLOC_FL_KEEP_SIZE, 0, length)
    {
        return Err(full.into());
    }
    file.write_all_at(text, 0)?;
    file.set_len(text.len() as u64)
}
