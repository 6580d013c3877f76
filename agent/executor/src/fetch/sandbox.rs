//! Where fetched things are put: below the sandbox, through real directories only.
//!
//! Archives may hold links to anywhere: `bin/python` of a packed virtualenv leads to the machine's Python. Nothing is
//! written through a link, so nothing outside changes. That holds against archives that are unpacked side by side too,
//! because a directory is never replaced: one that was found to be no link stays none.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Read},
    os::unix::fs::{DirBuilderExt, symlink},
    path::{Component, Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

/// What one archive may unpack to. Hardly any honest one is larger, and a small file can hold as much as fills a disk.
const UNPACKED_BYTES_MAX: u64 = 16 * 1024 * 1024 * 1024;

/// How the names of files begin that are still being fetched. Root opens them by name, so no archive may replace them.
pub(super) const UNFINISHED: &str = ".proffer-fetch";

pub(super) struct Sandbox<'a> {
    root: &'a Path,
    made: Vec<PathBuf>,
    /// Bytes that it may be filled with.
    room: u64,
    left: u64,
}

impl<'a> Sandbox<'a> {
    pub(super) fn new(root: &'a Path) -> Self {
        Self::with_room(root, UNPACKED_BYTES_MAX)
    }

    pub(super) fn with_room(root: &'a Path, room: u64) -> Self {
        Self { root, made: Vec::new(), room, left: room }
    }

    pub(super) fn root(&self) -> &Path {
        self.root
    }

    /// Everything made so far, parents first.
    pub(super) fn made(&self) -> &[PathBuf] {
        &self.made
    }

    /// Makes a directory and those above it; gives where it is.
    pub(super) fn directory(&mut self, path: &Path) -> io::Result<PathBuf> {
        let mut place = self.root.to_owned();
        for part in normal(path)? {
            place.push(part);
            match DirBuilder::new().mode(0o755).create(&place) {
                Ok(()) => self.made.push(place.clone()),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    let kind = fs::symlink_metadata(&place)?.file_type();
                    if kind.is_symlink() {
                        return Err(wrong(format!("{} goes through a link", path.display())));
                    }
                    if !kind.is_dir() {
                        return Err(wrong(format!(
                            "{} goes through something that is not a directory",
                            path.display()
                        )));
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(place)
    }

    /// Where a file may be put: makes the directories above it.
    pub(super) fn place(&mut self, path: &Path) -> io::Result<PathBuf> {
        let parts = normal(path)?;
        let (name, above) = parts.split_last().ok_or_else(|| wrong("an entry has no name".to_owned()))?;
        let above: PathBuf = above.iter().collect();
        Ok(self.directory(&above)?.join(name))
    }

    pub(super) fn file(&mut self, path: &Path) -> io::Result<File> {
        let place = self.clear_path(path)?;
        let file = OpenOptions::new().write(true).create_new(true).open(&place)?;
        self.made.push(place);
        Ok(file)
    }

    /// Writes what comes into a file, if there is room for all of it.
    pub(super) fn fill(&mut self, file: &mut File, from: &mut impl Read) -> io::Result<()> {
        let written = io::copy(&mut from.take(self.left.saturating_add(1)), file)?;
        let too_much = || wrong(format!("its contents are larger than {} bytes", self.room));
        self.left = self.left.checked_sub(written).ok_or_else(too_much)?;
        Ok(())
    }

    /// Makes a symbolic link. It may lead anywhere, and to nothing.
    pub(super) fn symlink(&mut self, path: &Path, link: &Path) -> io::Result<()> {
        let place = self.clear_path(path)?;
        symlink(link, &place)?;
        self.made.push(place);
        Ok(())
    }

    /// Gives another name to a file or a link that is in the sandbox already.
    pub(super) fn hard_link(&mut self, path: &Path, existing: &Path) -> io::Result<()> {
        let existing = self.place(existing)?;
        let place = self.clear_path(path)?;
        fs::hard_link(existing, &place)?;
        self.made.push(place);
        Ok(())
    }

    fn clear_path(&mut self, path: &Path) -> io::Result<PathBuf> {
        let place = self.place(path)?;
        match fs::remove_file(&place) {
            Ok(()) => Ok(place),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(place),
            Err(_) if place.is_dir() => Err(wrong(format!("{} is a directory already", path.display()))),
            Err(error) => Err(error),
        }
    }
}

/// The parts of a path that leads to within the sandbox. Absolute paths begin there, as `tar` and `unzip` read them.
fn normal(path: &Path) -> io::Result<Vec<&std::ffi::OsStr>> {
    let mut parts = Vec::new();
    for part in path.components() {
        match part {
            Component::Normal(part) => parts.push(part),
            Component::CurDir | Component::RootDir => {}
            Component::ParentDir | Component::Prefix(_) => return Err(escape(path)),
        }
    }
    if parts.first().is_some_and(|first| first.to_string_lossy().to_lowercase().starts_with(UNFINISHED)) {
        return Err(wrong(format!("the name {} is reserved", path.display())));
    }
    Ok(parts)
}

fn escape(path: &Path) -> io::Error {
    wrong(format!("{} leads out of the sandbox", path.display()))
}

fn wrong(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// A file that goes unless it is renamed. Its name is its own, also among processes.
pub(super) struct Temporary {
    path: Option<PathBuf>,
}

impl Temporary {
    pub(super) fn new(beginning: &Path) -> io::Result<Self> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let process = std::process::id();
        loop {
            let number = NUMBER.fetch_add(1, Ordering::Relaxed);
            let mut path = beginning.as_os_str().to_owned();
            path.push(format!(".{process}.{number}.new"));
            match OpenOptions::new().write(true).create_new(true).open(&path) {
                Ok(_) => return Ok(Self { path: Some(path.into()) }),
                // Another process had this number before, or has it in another container.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        self.path.as_deref().unwrap_or_else(|| Path::new(""))
    }

    /// Gives it its name, in the place of another file if there is one.
    pub(super) fn rename(mut self, target: &Path) -> io::Result<()> {
        fs::rename(self.path(), target)?;
        self.path = None;
        Ok(())
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if let Some(path) = &self.path {
            let _ = fs::remove_file(path);
        }
    }
}
