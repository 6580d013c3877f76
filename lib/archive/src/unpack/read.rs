//! Reads the entries of a tar archive with bounded memory.

use super::Member;
use std::{
    cell::Cell,
    ffi::OsString,
    io::{self, Read},
    path::{Component, Path},
};
use tar::{Archive, EntryType};

/// Bytes that may precede a file's content. Long names are held in memory.
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// The type of the entry that `tar --label` adds.
const LABEL: u8 = b'V';

pub type Entry<'a, 'b> = tar::Entry<'a, &'b mut dyn Read>;

/// Visits each entry. `early_end` is the error for an archive without its last block; without it, that block may be missing.
pub fn for_each_entry(
    from: &mut dyn Read,
    early_end: Option<&str>,
    visit: &mut dyn FnMut(&mut Entry<'_, '_>) -> io::Result<()>,
) -> io::Result<()> {
    let allowed = Cell::new(HEADER_BYTES_MAX);
    let mut limited = LimitedReader { from, allowed: &allowed, early_end };
    let mut archive = Archive::<&mut dyn Read>::new(&mut limited);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        if kind.is_pax_global_extensions() || kind.as_byte() == LABEL {
            continue;
        }
        let stored = if kind.is_gnu_sparse() { entry.header().entry_size()? } else { entry.size() };
        allowed.set(stored.saturating_add(HEADER_BYTES_MAX));
        visit(&mut entry)?;
    }
    Ok(())
}

/// The parts of a relative path without `..`.
pub fn names(path: &Path) -> io::Result<Vec<OsString>> {
    let name = |part| match part {
        Component::Normal(name) => Ok(name.to_owned()),
        _ => Err(io::Error::other(format!("{} leads out of the destination", path.display()))),
    };
    path.components().filter(|part| *part != Component::CurDir).map(name).collect()
}

impl<'a> Member<'a> {
    /// None: a device, or an unknown type.
    pub fn of(entry: &'a mut Entry<'_, '_>) -> io::Result<Option<Self>> {
        let target = || io::Result::Ok(entry.link_name()?.unwrap_or_default().into_owned());
        Ok(Some(match entry.header().entry_type() {
            EntryType::Directory => Self::Directory,
            // The oldest format marks directories only by the slash.
            EntryType::Regular if entry.size() == 0 && entry.path_bytes().ends_with(b"/") => Self::Directory,
            EntryType::Symlink => Self::Symlink(target()?),
            EntryType::Link => Self::HardLink(target()?),
            EntryType::Fifo => Self::Pipe,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                // The entry would get another name and other content.
                let mut extensions = entry.pax_extensions()?.into_iter().flatten().flatten();
                if extensions.any(|extension| extension.key_bytes().starts_with(b"GNU.sparse.")) {
                    return Err(io::Error::other(
                        "sparse files in pax archives are not supported; use `tar --format=gnu`",
                    ));
                }
                Self::File(entry)
            }
            _ => return Ok(None),
        }))
    }
}

struct LimitedReader<'a> {
    from: &'a mut dyn Read,
    allowed: &'a Cell<u64>,
    early_end: Option<&'a str>,
}

impl Read for LimitedReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        if let Some(message) = self.early_end.filter(|_| count == 0 && !buffer.is_empty()) {
            return Err(io::Error::other(message));
        }
        let rest = self.allowed.get().checked_sub(count as u64);
        self.allowed.set(rest.ok_or_else(|| io::Error::other("the archive has a header that is too long"))?);
        Ok(count)
    }
}
