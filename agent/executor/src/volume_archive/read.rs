//! Reads the members of an untrusted archive, and checks that it is complete.

use super::BLOCK_BYTES;
use crate::{
    exec::{
        CHUNK_BYTES,
        archive::{DEPTH_MAX, HEADER_BYTES_MAX, LimitedReader, cannot, names},
    },
    fetch::{Packing, find_tar},
};
use std::{
    cell::Cell,
    ffi::OsString,
    io::{self, BufReader, Cursor, Read},
};
use tar::{Archive, Entry, EntryType};

const TRUNCATED: &str = "the archive is truncated";

/// The type of the member that `tar --label` adds.
const LABEL: u8 = b'V';

pub(super) type Member<'a, 'b> = Entry<'a, &'b mut dyn Read>;

/// The tar archive in these bytes, which may be compressed with gzip, bzip2 or xz.
pub fn decompress(mut from: impl Read + 'static) -> io::Result<impl Read> {
    let mut first = Vec::new();
    from.by_ref().take(BLOCK_BYTES).read_to_end(&mut first)?;
    let otherwise = match first.as_slice() {
        [] => "it is empty",
        [0x28, 0xb5, 0x2f, 0xfd, ..] => "it is compressed with zstd; pipe it through `zstd -dc`",
        [0x04, 0x22, 0x4d, 0x18, ..] => "it is compressed with lz4; pipe it through `lz4 -dc`",
        [b'P', b'K', 3, 4, ..] => "it is a zip archive, not a tar archive",
        _ => "it is not a tar archive, either plain or compressed with gzip, bzip2 or xz",
    };
    let packing = Packing::of(&mut first.as_slice())?;
    let whole = BufReader::with_capacity(CHUNK_BYTES, Cursor::new(first).chain(from));
    find_tar(whole, packing)?.ok_or_else(|| io::Error::other(otherwise))
}

/// Checks a whole archive, and adds up the sizes of its files.
pub fn content_bytes(from: impl Read) -> io::Result<u64> {
    let mut total = 0_u64;
    for_each_member(from, |_, member| {
        total = total.saturating_add(member.size());
        // Holes can be of any size, so reading them might never end.
        if !member.header().entry_type().is_gnu_sparse() {
            io::copy(member, &mut io::sink())?;
        }
        Ok(())
    })?;
    Ok(total)
}

/// Visits each member with the parts of its path, and reads the input to its end.
pub(super) fn for_each_member(
    mut from: impl Read,
    mut visit: impl FnMut(&[OsString], &mut Member<'_, '_>) -> io::Result<()>,
) -> io::Result<()> {
    let allowed = Cell::new(HEADER_BYTES_MAX);
    let mut limited = LimitedReader { from: &mut from, allowed: &allowed, early_end: TRUNCATED };
    let mut archive = Archive::<&mut dyn Read>::new(&mut limited);
    for member in archive.entries()? {
        let mut member = member?;
        let kind = member.header().entry_type();
        if kind.is_pax_global_extensions() || kind.as_byte() == LABEL {
            continue;
        }
        let path = member.path()?.into_owned();
        check_supported(&mut member).map_err(|error| cannot("unpack", &path, error))?;
        let stored = if kind.is_gnu_sparse() { member.header().entry_size()? } else { member.size() };
        allowed.set(stored.saturating_add(HEADER_BYTES_MAX));
        let names = names(&path)?;
        if names.len() > DEPTH_MAX {
            return Err(io::Error::other(format!("directories are nested more than {DEPTH_MAX} deep")));
        }
        visit(&names, &mut member).map_err(|error| cannot("unpack", &path, error))?;
    }
    check_end(from)
}

fn check_supported(member: &mut Member<'_, '_>) -> io::Result<()> {
    use EntryType::{Block, Char, Continuous, Directory, Fifo, GNUSparse, Link, Regular, Symlink};
    let kind = member.header().entry_type();
    if !matches!(kind, Regular | Continuous | GNUSparse | Directory | Symlink | Link | Fifo | Char | Block) {
        return Err(io::Error::other(
            "incremental archives, multi-volume archives and unknown types are not supported",
        ));
    }
    let mut extensions = member.pax_extensions()?.into_iter().flatten();
    extensions.try_for_each(|extension| match extension {
        Ok(extension) if !extension.key_bytes().starts_with(b"GNU.sparse.") => Ok(()),
        Ok(_) => Err(io::Error::other("sparse files in pax archives are not supported; use `tar --format=gnu`")),
        // The member would get a shortened name.
        Err(_) => Err(io::Error::other("its pax header is damaged or has a line break; use `tar --format=gnu`")),
    })
}

/// An archive ends with at least two blocks of zeros, of which the first was read. Other data would be lost silently.
fn check_end(mut rest: impl Read) -> io::Result<()> {
    let (mut buffer, mut zeros) = ([0; BLOCK_BYTES as usize], 0);
    while let count @ 1.. = rest.read(&mut buffer)? {
        if buffer[..count].iter().any(|byte| *byte != 0) {
            return Err(io::Error::other("the archive has data after its end, so it is damaged or concatenated"));
        }
        zeros += count as u64;
    }
    if zeros < BLOCK_BYTES { Err(io::Error::other(TRUNCATED)) } else { Ok(()) }
}
