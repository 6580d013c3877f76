//! Packs a volume into an archive in GNU tar's format.

use super::{inside, left_out};
use crate::host::safe_path;
use proffer_archive::{
    copy::ExactSizeReader,
    unpack::{cannot, check_depth},
    volume::BLOCK_BYTES,
};
use std::{
    collections::HashMap,
    fs::{self, File, Metadata},
    io::{self, Read, Write},
    os::unix::{
        ffi::OsStrExt,
        fs::{FileTypeExt, MetadataExt},
    },
    path::{Path, PathBuf},
};
use tar::{EntryType, Header};

/// Bytes of a name that fit into a header.
const NAME_BYTES: usize = 100;

/// Gets a file's path on this machine, its name in the archive, and its metadata.
type Visit<'a> = dyn FnMut(&Path, &Path, &Metadata) -> io::Result<()> + 'a;

/// Writes the directory with its contents. Without a directory, the archive is empty.
///
/// # Errors
/// Something cannot be read or written. The archive then has no end, so an import refuses it.
pub fn pack(directory: Option<&Path>, to: &mut dyn Write, warn: &mut dyn FnMut(String)) -> io::Result<()> {
    // The files whose other hard links are still to come, and how many these are.
    let mut first_names = HashMap::<(u64, u64), (PathBuf, u64)>::new();
    let mut has_warned = false;
    let mut add = |path: &Path, name: &Path, found: &Metadata| {
        let none = Path::new("");
        let inode = (found.dev(), found.ino());
        if !has_warned && has_attributes(path) {
            has_warned = true;
            warn(format!(
                "the archive lacks the ACLs and extended attributes of {}, and of any further file that has some",
                name.display()
            ));
        }
        if found.is_dir() {
            write_header(to, found, EntryType::Directory, &name.join(""), none)
        } else if found.is_symlink() {
            write_header(to, found, EntryType::Symlink, name, &fs::read_link(path)?)
        } else if found.file_type().is_fifo() {
            write_header(to, found, EntryType::Fifo, name, none)
        } else if !found.is_file() {
            warn(left_out(name));
            Ok(())
        } else if let Some((first, further)) = first_names.remove(&inode) {
            write_header(to, found, EntryType::Link, name, &first)?;
            first_names.extend((further > 1).then(|| (inode, (first, further - 1))));
            Ok(())
        } else {
            first_names.extend((found.nlink() > 1).then(|| (inode, (name.to_owned(), found.nlink() - 1))));
            let file = safe_path::open_regular(path, File::options().read(true))?;
            write_header(to, found, EntryType::Regular, name, none)?;
            write_padded(to, ExactSizeReader(file.take(found.len())))
        }
    };
    if let Some(directory) = directory {
        walk(directory, Path::new("."), 0, &mut add)?;
    }
    to.write_all(&[0; 2 * BLOCK_BYTES as usize])?;
    to.flush()
}

/// Whether a file has ACLs or extended attributes. SELinux's label does not count, because each machine sets its own.
fn has_attributes(path: &Path) -> bool {
    let mut names = [0; 1024];
    match rustix::fs::llistxattr(path, &mut names[..]) {
        Ok(bytes) => names[..bytes].split(|byte| *byte == 0).any(|name| !matches!(name, b"" | b"security.selinux")),
        Err(error) => error == rustix::io::Errno::RANGE,
    }
}

/// Estimates the size of the directory's archive.
pub fn archive_bytes(directory: &Path) -> io::Result<u64> {
    let mut total = 2 * BLOCK_BYTES;
    walk(directory, Path::new("."), 0, &mut |_, _, found| {
        let content = if found.is_file() { found.len() / found.nlink().max(1) } else { 0 };
        total = total.saturating_add(BLOCK_BYTES + content.next_multiple_of(BLOCK_BYTES));
        Ok(())
    })?;
    Ok(total)
}

/// Follows no link, even if a stray process changes the tree meanwhile.
fn walk(path: &Path, name: &Path, depth: usize, visit: &mut Visit<'_>) -> io::Result<()> {
    let unreadable = |error: io::Error| cannot("read", name, error);
    check_depth(depth)?;
    let found = fs::symlink_metadata(path).map_err(unreadable)?;
    visit(path, name, &found).map_err(unreadable)?;
    if found.is_dir() {
        let directory = safe_path::root(path).map_err(unreadable)?;
        for entry in fs::read_dir(inside(&directory, ".")).map_err(unreadable)? {
            let child = entry.map_err(unreadable)?.file_name();
            walk(&inside(&directory, &child), &name.join(&child), depth + 1, visit)?;
        }
    }
    Ok(())
}

/// `tar::Builder` would normalise the targets of links, and refuses some long names that are not UTF-8.
fn write_header(to: &mut dyn Write, found: &Metadata, kind: EntryType, name: &Path, target: &Path) -> io::Result<()> {
    let mut header = Header::new_gnu();
    header.as_old_mut().linkname = name_field(to, EntryType::GNULongLink, target)?;
    header.as_old_mut().name = name_field(to, EntryType::GNULongName, name)?;
    header.set_entry_type(kind);
    header.set_mode(found.mode() & 0o7777);
    header.set_uid(found.uid().into());
    header.set_gid(found.gid().into());
    header.set_size(if kind.is_file() { found.len() } else { 0 });
    match u64::try_from(found.mtime()) {
        Ok(seconds) => header.set_mtime(seconds),
        // Times before 1970 are in two's complement.
        Err(_) => header.as_old_mut().mtime.copy_from_slice(&i128::from(found.mtime()).to_be_bytes()[4..]),
    }
    header.set_cksum();
    to.write_all(header.as_bytes())
}

/// The part of a name that fits into a header. A longer name is first written as a member of this kind.
fn name_field(to: &mut dyn Write, kind: EntryType, name: &Path) -> io::Result<[u8; NAME_BYTES]> {
    let name = name.as_os_str().as_bytes();
    if name.len() > NAME_BYTES {
        let mut header = Header::new_gnu();
        header.set_path("@LongLink")?;
        header.set_entry_type(kind);
        header.set_size(name.len() as u64 + 1);
        header.set_cksum();
        to.write_all(header.as_bytes())?;
        write_padded(to, name.chain(&b"\0"[..]))?;
    }
    Ok(std::array::from_fn(|index| name.get(index).copied().unwrap_or(0)))
}

fn write_padded(to: &mut dyn Write, mut content: impl Read) -> io::Result<()> {
    let size = io::copy(&mut content, to)?;
    io::copy(&mut io::repeat(0).take(size.next_multiple_of(BLOCK_BYTES) - size), to).map(drop)
}
