//! Opens files below a directory that others can write to. No link and no `..` leads out, even if the tree changes meanwhile.

use super::users::Owner;
use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, openat, openat2},
    sys::stat::{Mode, mkdirat},
};
use std::{
    fs::{self, File, OpenOptions},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::{OpenOptionsExt, fchown},
    },
    path::{Component, Path, PathBuf},
};

/// Tries where the tree is changed while a path is followed.
const TRIES: usize = 64;

/// Opens a name without what it names: nothing happens to a pipe or a device.
const NAME: OFlag = OFlag::O_PATH.union(OFlag::O_CLOEXEC);

/// Opens a directory to change it, unless a link stands there.
const DIRECTORY: OFlag = OFlag::O_DIRECTORY.union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);

/// Something that a path led to. Whatever is put under the path afterwards, this stays what it is.
#[derive(Debug)]
pub struct Found(File);

impl Found {
    /// Follows a path that begins at `root`.
    ///
    /// # Errors
    /// There is nothing, or [`is_path_escape`] is true of it.
    pub fn at(root: &File, path: &str) -> io::Result<Self> {
        let path = if path.is_empty() { "." } else { path };
        let fd = match open_with_openat2(root, path) {
            // A kernel before 5.6, or one that is told to act like that.
            Err(Errno::ENOSYS | Errno::EPERM) => open_stepwise(root, path)?,
            found => found?,
        };
        Ok(Self(fd.into()))
    }

    pub fn metadata(&self) -> io::Result<fs::Metadata> {
        self.0.metadata()
    }

    /// Opens it for reading. It must be a regular file: opening anything else may wait.
    pub fn open(&self) -> io::Result<File> {
        File::open(self.handle())
    }

    pub fn entries(&self) -> io::Result<fs::ReadDir> {
        fs::read_dir(self.handle())
    }

    /// A path that leads to it, and to nothing else.
    fn handle(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }
}

#[must_use]
pub fn is_path_escape(error: &io::Error) -> bool {
    error.raw_os_error() == Some(Errno::EXDEV as i32)
}

pub fn root(path: &Path) -> io::Result<File> {
    let flags = NAME | OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW;
    Ok(nix::fcntl::open(path, flags, Mode::empty())?.into())
}

/// Opens a file of a directory to read it, if it is one: others might never answer.
pub(crate) fn open_file(directory: &Path, path: &str) -> io::Result<File> {
    let found = Found::at(&root(directory)?, path)?;
    if found.metadata()?.is_file() { found.open() } else { Err(io::ErrorKind::InvalidInput.into()) }
}

/// Opens a file with these options, if it is one: whoever else writes in its directory may have put a link there, or
/// something that waits for others.
///
/// # Errors
/// Of the kind [`io::ErrorKind::InvalidInput`] if it is something else.
pub fn open_regular(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    match options.mode(0o644).custom_flags(flags.bits()).open(path) {
        Ok(file) if file.metadata()?.is_file() => Ok(file),
        Err(error) if error.raw_os_error() != Some(Errno::ELOOP as i32) => Err(error),
        _ => Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a file")),
    }
}

/// Makes a directory, with all above it, where nothing is one yet. What is made is its owner's, as the sandbox is. Links on the
/// way are not followed.
pub(crate) fn make_directory(directory: &Path, path: &Path, owner: Option<Owner>) -> io::Result<OwnedFd> {
    let mut at: OwnedFd = root(directory)?.into();
    // Nothing is made of a path that leads out further on.
    let names = path.components().filter(|part| *part != Component::CurDir).map(|part| match part {
        Component::Normal(name) => Ok(name),
        _ => Err(io::Error::from(Errno::EXDEV)),
    });
    for name in names.collect::<io::Result<Vec<_>>>()? {
        let is_new = match mkdirat(&at, name, Mode::from_bits_truncate(0o755)) {
            Err(Errno::EEXIST) => false,
            made => made.map(|()| true)?,
        };
        at = openat(&at, name, DIRECTORY, Mode::empty())?;
        if let Some(Owner { uid, gid }) = owner.filter(|_| is_new) {
            fchown(&at, Some(uid), Some(gid))?;
        }
    }
    Ok(at)
}

/// The same as [`make_directory`], but a regular file at the end of the path is fine too.
pub(crate) fn make_mount_source(directory: &Path, path: &Path, owner: Option<Owner>) -> io::Result<()> {
    let parent = make_directory(directory, path.parent().unwrap_or(path), owner)?;
    let found = path.file_name().and_then(|name| openat(&parent, name, NAME | OFlag::O_NOFOLLOW, Mode::empty()).ok());
    if found.is_some_and(|found| File::from(found).metadata().is_ok_and(|found| found.is_file())) {
        return Ok(());
    }
    make_directory(directory, path, owner).map(drop)
}

fn open_with_openat2(root: &File, path: &str) -> nix::Result<OwnedFd> {
    let how = OpenHow::new().flags(NAME).resolve(ResolveFlag::RESOLVE_BENEATH);
    for _ in 1..TRIES {
        match openat2(root, path, how) {
            Err(Errno::EAGAIN) => {}
            found => return found,
        }
    }
    openat2(root, path, how)
}

/// The same through no links at all.
fn open_stepwise(root: &File, path: &str) -> io::Result<OwnedFd> {
    let out = || io::Error::from(Errno::EXDEV);
    let mut at = root.try_clone()?.into();
    for part in Path::new(path).components() {
        let name = match part {
            Component::CurDir => continue,
            Component::Normal(name) => name,
            _ => return Err(out()),
        };
        at = openat(&at, name, NAME | OFlag::O_NOFOLLOW, Mode::empty())?;
        if File::from(at.try_clone()?).metadata()?.is_symlink() {
            return Err(out());
        }
    }
    Ok(at)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::unistd::mkfifo;
    use std::{io::Read, os::unix::fs::symlink};

    #[test]
    fn paths_stay_beneath() {
        let directory = tempfile::tempdir().unwrap();
        let inside = directory.path().join("inside");
        fs::create_dir_all(inside.join("sub")).unwrap();
        fs::write(inside.join("sub/file"), "text").unwrap();
        symlink("sub", inside.join("link")).unwrap();
        symlink("../outside", inside.join("sub/out")).unwrap();
        symlink("../..", inside.join("sub/up")).unwrap();
        let root = root(&inside).unwrap();
        type Way = fn(&File, &str) -> io::Result<OwnedFd>;
        let kernel: Way = |root, path| Ok(open_with_openat2(root, path)?);
        for way in [kernel, open_stepwise] {
            for path in [".", "sub", "sub/file", "./sub//file"] {
                way(&root, path).unwrap();
            }
            for path in ["..", "sub/up", "sub/up/inside/sub/file", "/etc", "../inside"] {
                assert!(is_path_escape(&way(&root, path).unwrap_err()), "{path}");
            }
            assert_eq!(way(&root, "none").unwrap_err().kind(), io::ErrorKind::NotFound);
        }
        assert!(open_with_openat2(&root, "link/file").is_ok(), "links within are followed");
    }

    #[test]
    fn what_was_found_stays_what_it_is() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, "text").unwrap();
        let root = root(directory.path()).unwrap();
        let found = Found::at(&root, "file").unwrap();
        fs::remove_file(&path).unwrap();
        symlink("/etc/hostname", &path).unwrap();
        assert_eq!(io::read_to_string(found.open().unwrap()).unwrap(), "text");
        assert_eq!(Found::at(&root, "").unwrap().entries().unwrap().count(), 1);
    }

    #[test]
    fn directories_are_made_in_the_sandbox_only() {
        let directory = tempfile::tempdir().unwrap();
        let sandbox = directory.path().join("sandbox");
        fs::create_dir(&sandbox).unwrap();
        symlink("/", sandbox.join("out")).unwrap();
        make_directory(&sandbox, Path::new("./data/of"), None).unwrap();
        assert!(sandbox.join("data/of").is_dir());
        for wrong in ["../x", "a/../../x", "out/tmp", "./out"] {
            make_directory(&sandbox, Path::new(wrong), None).unwrap_err();
        }
        assert!(!sandbox.join("a").exists());
    }

    #[test]
    fn only_files_of_the_sandbox_are_read() {
        let directory = tempfile::tempdir().unwrap();
        let place = |name: &str| directory.path().join(name);
        fs::create_dir(place("in")).unwrap();
        fs::write(place("in/file"), "text").unwrap();
        symlink("/etc/hostname", place("link")).unwrap();
        symlink("/etc", place("etc")).unwrap();
        mkfifo(&place("pipe"), Mode::S_IRWXU).unwrap();
        let mut text = String::new();
        open_file(directory.path(), "in/file").unwrap().read_to_string(&mut text).unwrap();
        assert_eq!(text, "text");
        for wrong in ["link", "etc/hostname", "pipe", "in", "none", "../x", ""] {
            open_file(directory.path(), wrong).unwrap_err();
        }
        for wrong in ["link", "pipe"] {
            let error = open_regular(&place(wrong), OpenOptions::new().read(true)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput, "{wrong}");
        }
        open_regular(&place("in/file"), OpenOptions::new().append(true)).unwrap();
    }

    #[test]
    fn the_source_of_a_mount_may_be_a_file_but_no_link() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("file"), "").unwrap();
        std::os::unix::fs::symlink("/etc/passwd", directory.path().join("link")).unwrap();
        let is_fine = |path: &str| make_mount_source(directory.path(), Path::new(path), None).is_ok();
        assert_eq!(["./file", "new/below", "./link", "../file"].map(is_fine), [true, true, false, false]);
    }
}
