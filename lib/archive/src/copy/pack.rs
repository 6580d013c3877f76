//! Packs files into an archive.

use super::{left_out, top};
use crate::unpack::{PERMISSIONS, cannot};
use nix::libc;
use std::{
    fs::{self, File, Metadata},
    io::{self, Read, Write},
    mem::ManuallyDrop,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::Path,
};
use tar::{Builder, EntryType, Header};

/// The most bytes of a file that has no size, such as those in `/proc`. It is read into memory.
const UNSIZED_BYTES_MAX: u64 = 16 << 20;

/// Writes the file or directory at `source`, which may be a link to one. Links inside a directory stay links. `warn`
/// hears of devices, sockets and pipes, which are left out.
///
/// # Errors
/// Something cannot be read or written. The archive then has no end, so that it cannot be taken for complete.
pub fn pack(source: &Path, to: &mut dyn Write, warn: &mut dyn FnMut(String)) -> io::Result<()> {
    let found = fs::metadata(source).map_err(|error| cannot("read", source, error))?;
    if !found.is_file() && !found.is_dir() {
        return Err(cannot("copy", source, io::Error::other("it is not a regular file or a directory")));
    }
    // Dropping a builder would end the archive.
    let mut builder = ManuallyDrop::new(Builder::new(to));
    add(&mut builder, source, Path::new(top(source)), &found, warn)?;
    builder.finish()?;
    builder.get_mut().flush()
}

/// Writes an open regular file under this name.
///
/// # Errors
/// As for [`pack`].
pub fn pack_file(file: File, name: &Path, to: &mut dyn Write) -> io::Result<()> {
    let mut builder = ManuallyDrop::new(Builder::new(to));
    add_file(&mut builder, file, name)?;
    builder.finish()?;
    builder.get_mut().flush()
}

fn add_file(builder: &mut Builder<&mut dyn Write>, file: File, name: &Path) -> io::Result<()> {
    let found = file.metadata()?;
    let mut header = header(&found, EntryType::Regular);
    if found.len() > 0 {
        header.set_size(found.len());
        return builder.append_data(&mut header, name, ExactSizeReader(file.take(found.len())));
    }
    let mut content = Vec::new();
    let size = file.take(UNSIZED_BYTES_MAX + 1).read_to_end(&mut content)? as u64;
    if size > UNSIZED_BYTES_MAX {
        return Err(io::Error::other("it claims to be empty, but has more than 16 MiB"));
    }
    header.set_size(size);
    builder.append_data(&mut header, name, content.as_slice())
}

fn add(
    builder: &mut Builder<&mut dyn Write>,
    path: &Path,
    name: &Path,
    found: &Metadata,
    warn: &mut dyn FnMut(String),
) -> io::Result<()> {
    let unreadable = |error| cannot("read", path, error);
    if found.is_file() {
        // It may have been replaced by a pipe or a device since.
        let file = File::options().read(true).custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(path);
        add_file(builder, file.map_err(unreadable)?, name).map_err(|error| cannot("copy", path, error))
    } else if found.is_symlink() {
        builder.append_link(&mut header(found, EntryType::Symlink), name, fs::read_link(path).map_err(unreadable)?)
    } else if found.is_dir() {
        let entries = fs::read_dir(path).map_err(unreadable)?;
        builder.append_data(&mut header(found, EntryType::Directory), name, io::empty())?;
        for entry in entries {
            let entry = entry.map_err(unreadable)?;
            match entry.metadata() {
                Ok(found) => add(builder, &entry.path(), &name.join(entry.file_name()), &found, warn)?,
                // A running task removes files at any time.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(cannot("read", &entry.path(), error)),
            }
        }
        Ok(())
    } else {
        warn(left_out(path));
        Ok(())
    }
}

fn header(found: &Metadata, kind: EntryType) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(found.mode() & PERMISSIONS);
    header.set_mtime(u64::try_from(found.mtime()).unwrap_or(0));
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(0);
    header
}

/// As many bytes of a file as its header has announced.
pub struct ExactSizeReader(pub io::Take<File>);

impl Read for ExactSizeReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer)? {
            0 if self.0.limit() > 0 && !buffer.is_empty() => Err(io::Error::other("it shrank while it was copied")),
            count => Ok(count),
        }
    }
}
