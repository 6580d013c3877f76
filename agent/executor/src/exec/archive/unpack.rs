//! Unpacks an untrusted archive.
//!
//! No path of the archive is ever given to the kernel. Each entry is one name in a directory that is already open, and
//! links are not followed, so nothing can be written outside the destination. The destination itself may be a link.

use super::{PERMISSIONS, cannot, existing, left_out};
use nix::{
    errno::Errno,
    fcntl::{AtFlags, OFlag, open, openat, renameat},
    sys::stat::{Mode, SFlag, fchmod, fstatat, mkdirat},
    unistd::{UnlinkatFlags, symlinkat, unlinkat},
};
use std::{
    cell::Cell,
    ffi::{OsStr, OsString},
    fs::File,
    io::{self, BufWriter, Read, Write},
    os::{fd::OwnedFd, unix::ffi::OsStrExt},
    path::{Component, Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};
use tar::{Archive, Entry, EntryType};

/// Bytes that may precede a file's content. Long names are held in memory.
pub(crate) const HEADER_BYTES_MAX: u64 = 1 << 20;

/// Directories inside each other. Each needs a descriptor.
pub(crate) const DEPTH_MAX: usize = 256;

/// Bytes that are written to a file at once.
const WRITE_BYTES: usize = 64 << 10;

const INTERRUPTED: &str = "the copy was interrupted";

/// Unpacks an archive at `destination`, or inside it if it is a directory. A file gets its name when it is complete.
/// `top` is the name that the archive must have at its top; none: any. `warn` hears of entries that are left out.
///
/// # Errors
/// The archive is incomplete or not as [`super::pack`] writes them, or something cannot be written. Complete files stay.
pub fn unpack(
    from: impl Read,
    destination: &Path,
    top: Option<&OsStr>,
    warn: &mut dyn FnMut(String),
) -> io::Result<()> {
    let allowed = Cell::new(HEADER_BYTES_MAX);
    let mut archive = Archive::new(LimitedReader { from, allowed: &allowed, early_end: INTERRUPTED });
    let mut tree: Option<Tree> = None;
    for entry in archive.entries()? {
        let mut entry = entry?;
        // Its holes can be of any size, so skipping it might never end.
        if entry.header().entry_type().is_gnu_sparse() {
            return Err(cannot("copy", &entry.path()?, io::Error::other("sparse entries are not supported")));
        }
        allowed.set(entry.size().saturating_add(HEADER_BYTES_MAX));
        let names = names(&entry.path()?)?;
        match &mut tree {
            Some(tree) => tree.add(&names, &mut entry, warn)?,
            None => tree = Some(Tree::begin(destination, top, &names, &mut entry)?),
        }
        // Skips the content of an entry that was left out.
        io::copy(&mut entry, &mut io::sink())?;
        allowed.set(HEADER_BYTES_MAX);
    }
    tree.map(drop).ok_or_else(|| io::Error::other("the archive is empty"))
}

pub fn unpack_file(from: impl Read, to: &mut dyn Write) -> io::Result<()> {
    let allowed = Cell::new(HEADER_BYTES_MAX);
    let mut archive = Archive::new(LimitedReader { from, allowed: &allowed, early_end: INTERRUPTED });
    let mut entries = archive.entries()?;
    let mut entry = entries.next().ok_or_else(|| io::Error::other("the archive is empty"))??;
    if !entry.header().entry_type().is_file() {
        let why = io::Error::other("only a file can go to standard output; name a directory as the destination");
        return Err(cannot("copy", &entry.path()?, why));
    }
    allowed.set(entry.size());
    io::copy(&mut entry, to)?;
    to.flush()
}

/// The bytes of an archive, for which an early end is an error.
pub(crate) struct LimitedReader<'a, R> {
    pub(crate) from: R,
    pub(crate) allowed: &'a Cell<u64>,
    /// The message of that error.
    pub(crate) early_end: &'static str,
}

impl<R: Read> Read for LimitedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        if count == 0 && !buffer.is_empty() {
            return Err(io::Error::other(self.early_end));
        }
        let rest = self.allowed.get().checked_sub(count as u64);
        self.allowed.set(rest.ok_or_else(|| io::Error::other("the archive has a header that is too long"))?);
        Ok(count)
    }
}

pub(crate) fn names(path: &Path) -> io::Result<Vec<OsString>> {
    let name = |part| match part {
        Component::Normal(name) => Ok(name.to_owned()),
        _ => Err(misplaced(path)),
    };
    path.components().filter(|part| *part != Component::CurDir).map(name).collect()
}

fn misplaced(path: &Path) -> io::Error {
    io::Error::other(format!("the archive has an entry outside the directory that is copied: {}", path.display()))
}

/// The directories from the top of the archive down to its latest entry.
struct Tree {
    /// The path in the archive of the last of them.
    names: Vec<OsString>,
    /// Empty: the top is a file.
    open: Vec<Directory>,
}

impl Tree {
    /// Writes the top of the archive.
    fn begin(
        destination: &Path,
        top: Option<&OsStr>,
        names: &[OsString],
        entry: &mut Entry<'_, impl Read>,
    ) -> io::Result<Self> {
        let name = names.first().map(OsString::as_os_str);
        if names.len() > 1 || top.is_some_and(|top| top != name.unwrap_or(OsStr::new("."))) {
            return Err(misplaced(&entry.path()?));
        }
        let kind = entry.header().entry_type();
        // A link here would redirect the next copy to the same destination.
        if !(kind.is_dir() || kind.is_file() && name.is_some()) {
            return Err(cannot("copy", &entry.path()?, io::Error::other("it is not a regular file or a directory")));
        }
        if kind.is_file()
            && !destination.is_dir()
            && let Some(file) = existing::open(destination)?
        {
            existing::write(entry, file, destination).map_err(|error| cannot("write", destination, error))?;
            return Ok(Self { names: names.to_vec(), open: Vec::new() });
        }
        let wants_directory = destination.as_os_str().as_bytes().ends_with(b"/");
        let (parent, name) = match (Directory::named(destination), destination.parent().zip(destination.file_name())) {
            (Ok(directory), _) => (directory, name.unwrap_or(OsStr::new("."))),
            (Err(_), Some((parent, name))) if kind.is_dir() || !wants_directory => (Directory::named(parent)?, name),
            (Err(error), _) => return Err(error),
        };
        let open = parent.create(name, entry)?.into_iter().collect();
        Ok(Self { names: names.to_vec(), open })
    }

    fn add(
        &mut self,
        names: &[OsString],
        entry: &mut Entry<'_, impl Read>,
        warn: &mut dyn FnMut(String),
    ) -> io::Result<()> {
        let path: PathBuf = names.iter().collect();
        let (name, above) = names.split_last().ok_or_else(|| misplaced(&path))?;
        while self.open.len() > 1 && self.names != above {
            self.open.pop();
            self.names.pop();
        }
        let parent = self.open.last().filter(|_| self.names == above).ok_or_else(|| misplaced(&path))?;
        if self.open.len() > DEPTH_MAX {
            return Err(io::Error::other(format!("directories are nested more than {DEPTH_MAX} deep")));
        }
        if !matches!(entry.header().entry_type(), EntryType::Regular | EntryType::Directory | EntryType::Symlink) {
            warn(left_out(&path));
        } else if let Some(directory) = parent.create(name, entry)? {
            self.open.push(directory);
            self.names.push(name.clone());
        }
        Ok(())
    }
}

struct Directory {
    descriptor: OwnedFd,
    /// For messages.
    path: PathBuf,
    /// The mode that a new directory gets after its contents, because it may forbid writing.
    mode: Option<Mode>,
}

impl Directory {
    /// A directory that the user has named, so links are followed.
    fn named(path: &Path) -> io::Result<Self> {
        let place = if path.as_os_str().is_empty() { Path::new(".") } else { path };
        let descriptor = open(place, OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC, Mode::empty());
        let descriptor = descriptor.map_err(|error| cannot("open the directory", place, error))?;
        Ok(Self { descriptor, path: path.to_owned(), mode: None })
    }

    /// Creates a file, a link or a directory in this one. A directory is returned.
    fn create(&self, name: &OsStr, entry: &mut Entry<'_, impl Read>) -> io::Result<Option<Self>> {
        let mode = Mode::from_bits_truncate(entry.header().mode()? & PERMISSIONS);
        let created = match entry.header().entry_type() {
            EntryType::Directory => self.directory(name, mode).map(Some),
            EntryType::Symlink => {
                let target = entry.link_name()?.unwrap_or_default();
                self.replace(name, |draft| Ok(symlinkat(&*target, &self.descriptor, draft)?)).map(|()| None)
            }
            _ => self.replace(name, |draft| self.file(draft, mode, entry)).map(|()| None),
        };
        created.map_err(|error| cannot("write", &self.path.join(name), error))
    }

    fn directory(&self, name: &OsStr, mode: Mode) -> io::Result<Self> {
        let mode = match mkdirat(&self.descriptor, name, Mode::S_IRWXU) {
            Ok(()) => Some(mode),
            Err(Errno::EEXIST) => None,
            Err(error) => return Err(error.into()),
        };
        let access = if mode.is_some() { OFlag::O_RDONLY } else { OFlag::O_PATH };
        let flags = access | OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let descriptor = openat(&self.descriptor, name, flags, Mode::empty()).map_err(|error| match error {
            Errno::ENOTDIR | Errno::ELOOP => io::Error::other("a file or link of this name is in the way"),
            other => other.into(),
        })?;
        Ok(Self { descriptor, path: self.path.join(name), mode })
    }

    fn file(&self, name: &str, mode: Mode, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        let flags = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_CLOEXEC;
        let file = File::from(openat(&self.descriptor, name, flags, Mode::S_IRUSR | Mode::S_IWUSR)?);
        let mut writer = BufWriter::with_capacity(WRITE_BYTES, &file);
        io::copy(entry, &mut writer)?;
        writer.flush()?;
        if let Some(modified) = UNIX_EPOCH.checked_add(Duration::from_secs(entry.header().mtime()?)) {
            file.set_modified(modified)?;
        }
        Ok(fchmod(&file, mode)?)
    }

    /// Has `make` create something under a temporary name, and then puts it in the place of any file or link called `name`.
    fn replace(&self, name: &OsStr, make: impl FnOnce(&str) -> io::Result<()>) -> io::Result<()> {
        let old = fstatat(&self.descriptor, name, AtFlags::AT_SYMLINK_NOFOLLOW);
        let kind = old.map(|old| SFlag::from_bits_truncate(old.st_mode & SFlag::S_IFMT.bits()));
        if kind.is_ok_and(|kind| kind != SFlag::S_IFREG && kind != SFlag::S_IFLNK) {
            return Err(io::Error::other("a directory or special file of this name is in the way"));
        }
        let draft = format!(".proffer-{}.part", uuid::Uuid::new_v4().simple());
        let made = make(&draft).and_then(|()| Ok(renameat(&self.descriptor, &*draft, &self.descriptor, name)?));
        made.inspect_err(|_| {
            let _ = unlinkat(&self.descriptor, &*draft, UnlinkatFlags::NoRemoveDir);
        })
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if let Some(mode) = self.mode {
            // A file system without modes keeps its own.
            let _ = fchmod(&self.descriptor, mode);
        }
    }
}
