//! Unpacks a copy at a destination that the user has named. The destination itself may be a link.

use super::{existing, left_out};
use crate::unpack::{Attributes, Entry, Existing, Member, PERMISSIONS, Tree, cannot, for_each_entry, names};
use std::{
    ffi::{OsStr, OsString},
    io::{self, Read, Write},
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

const INTERRUPTED: Option<&str> = Some("the copy was interrupted");

/// Unpacks an archive at `destination`, or inside it if it is a directory. A file gets its name when it is complete.
/// `top` is the name that the archive must have at its top; none: any. `warn` hears of entries that are left out.
///
/// # Errors
/// The archive is incomplete or not as [`super::pack`] writes them, or something cannot be written. Complete files stay.
pub fn unpack(
    mut from: impl Read,
    destination: &Path,
    top: Option<&OsStr>,
    warn: &mut dyn FnMut(String),
) -> io::Result<()> {
    let mut is_empty = true;
    let mut place = None;
    let unpacked = for_each_entry(&mut from, INTERRUPTED, &mut |entry| {
        // Its holes can be of any size, so writing it might never end.
        if entry.header().entry_type().is_gnu_sparse() {
            return Err(cannot("copy", &entry.path()?, io::Error::other("sparse entries are not supported")));
        }
        let path = names(&entry.path()?)?;
        if std::mem::take(&mut is_empty) {
            check_top(top, &path, entry)?;
            if write_existing(entry, destination)? {
                return Ok(());
            }
            place = Some(Place::new(destination, &path, entry.header().entry_type().is_dir())?);
        }
        place.as_mut().ok_or_else(|| misplaced(&path))?.add(&path, entry, warn)
    });
    let finished = place.map(|place| place.tree.finish()).transpose();
    unpacked?;
    finished.map_err(|error| cannot("write", destination, error))?;
    check_not_empty(is_empty)
}

pub fn unpack_file(mut from: impl Read, to: &mut dyn Write) -> io::Result<()> {
    let mut is_empty = true;
    for_each_entry(&mut from, INTERRUPTED, &mut |entry| {
        if !std::mem::take(&mut is_empty) || !entry.header().entry_type().is_file() {
            let why = io::Error::other("only a file can go to standard output; name a directory as the destination");
            return Err(cannot("copy", &entry.path()?, why));
        }
        io::copy(entry, to)?;
        to.flush()
    })?;
    check_not_empty(is_empty)
}

fn check_not_empty(is_empty: bool) -> io::Result<()> {
    if is_empty { Err(io::Error::other("the archive is empty")) } else { Ok(()) }
}

fn check_top(top: Option<&OsStr>, path: &[OsString], entry: &Entry<'_, '_>) -> io::Result<()> {
    let name = path.first().map(OsString::as_os_str);
    if path.len() > 1 || top.is_some_and(|top| top != name.unwrap_or(OsStr::new("."))) {
        return Err(misplaced(path));
    }
    let kind = entry.header().entry_type();
    // A link here would redirect the next copy to the same destination.
    if !(kind.is_dir() || kind.is_file() && name.is_some()) {
        return Err(cannot("copy", &entry.path()?, io::Error::other("it is not a regular file or a directory")));
    }
    Ok(())
}

/// Writes a file into a destination that exists and is no directory. Returns whether it did.
fn write_existing(entry: &mut Entry<'_, '_>, destination: &Path) -> io::Result<bool> {
    if !entry.header().entry_type().is_file() || destination.is_dir() {
        return Ok(false);
    }
    let Some(file) = existing::open(destination)? else { return Ok(false) };
    existing::write(entry, file, destination).map_err(|error| cannot("write", destination, error))?;
    Ok(true)
}

fn misplaced(path: &[OsString]) -> io::Error {
    let path: PathBuf = path.iter().collect();
    io::Error::other(format!("the archive has an entry outside the directory that is copied: {}", path.display()))
}

/// Where the top of the archive goes.
struct Place {
    tree: Tree,
    /// The root of the tree, for messages.
    directory: PathBuf,
    /// The name of the top in the archive. Empty for `.`.
    top: Vec<OsString>,
    /// Its name in the tree. Empty: the root itself.
    renamed: Vec<OsString>,
}

impl Place {
    fn new(destination: &Path, top: &[OsString], is_directory: bool) -> io::Result<Self> {
        let at = |directory: &Path, renamed: Vec<OsString>| {
            let root = if directory.as_os_str().is_empty() { Path::new(".") } else { directory };
            let tree =
                Tree::open(root, Existing::Keep, None).map_err(|error| cannot("open the directory", root, error))?;
            Ok(Self { tree, directory: directory.to_owned(), top: top.to_vec(), renamed })
        };
        let wants_directory = destination.as_os_str().as_bytes().ends_with(b"/");
        match (at(destination, top.to_vec()), destination.parent().zip(destination.file_name())) {
            (Err(_), Some((parent, name))) if is_directory || !wants_directory => at(parent, vec![name.to_owned()]),
            (inside, _) => inside,
        }
    }

    fn add(&mut self, path: &[OsString], entry: &mut Entry<'_, '_>, warn: &mut dyn FnMut(String)) -> io::Result<()> {
        let below = path.strip_prefix(self.top.as_slice()).ok_or_else(|| misplaced(path))?;
        let target = [&self.renamed, below].concat();
        let attributes = Attributes::of(entry, PERMISSIONS)?;
        match Member::of(entry)? {
            // The top was checked, and must stay what it is.
            Some(Member::Symlink(_)) if below.is_empty() => Err(misplaced(path)),
            Some(member @ (Member::Directory | Member::File(_) | Member::Symlink(_))) => {
                let failed = |error| cannot("write", &self.directory.join(target.iter().collect::<PathBuf>()), error);
                self.tree.add(&target, member, attributes).map_err(failed)
            }
            _ => {
                warn(left_out(&path.iter().collect::<PathBuf>()));
                Ok(())
            }
        }
    }
}
