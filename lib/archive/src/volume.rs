//! Reads the members of a volume's untrusted archive, and checks that it is complete.

use crate::{
    compression::{Packing, find_tar},
    unpack::{Entry, Member, cannot, check_depth, for_each_entry, names},
};
use std::{
    ffi::OsString,
    io::{self, BufReader, Cursor, Read},
};
use tar::EntryType;

/// Headers and contents take whole blocks.
pub const BLOCK_BYTES: u64 = 512;

const READ_BYTES: usize = 64 << 10;

const TRUNCATED: &str = "the archive is truncated";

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
    let whole = BufReader::with_capacity(READ_BYTES, Cursor::new(first).chain(from));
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
pub fn for_each_member(
    mut from: impl Read,
    mut visit: impl FnMut(&[OsString], &mut Entry<'_, '_>) -> io::Result<()>,
) -> io::Result<()> {
    for_each_entry(&mut from, Some(TRUNCATED), &mut |entry| {
        let path = entry.path()?.into_owned();
        let names = names(&path)?;
        check_depth(names.len())?;
        check_supported(entry).and_then(|()| visit(&names, entry)).map_err(|error| cannot("unpack", &path, error))
    })?;
    check_end(from)
}

fn check_supported(entry: &mut Entry<'_, '_>) -> io::Result<()> {
    let is_device = matches!(entry.header().entry_type(), EntryType::Char | EntryType::Block);
    if Member::of(entry)?.is_none() && !is_device {
        return Err(io::Error::other(
            "incremental archives, multi-volume archives and unknown types are not supported",
        ));
    }
    // The member would get a shortened name.
    if entry.pax_extensions()?.into_iter().flatten().any(|extension| extension.is_err()) {
        return Err(io::Error::other("its pax header is damaged or has a line break; use `tar --format=gnu`"));
    }
    Ok(())
}

/// An archive ends with at least two blocks of zeros, of which the first was read. Other data would be lost silently.
fn check_end(mut rest: impl Read) -> io::Result<()> {
    let mut buffer = [0; BLOCK_BYTES as usize];
    let mut zeros = 0;
    while let count @ 1.. = rest.read(&mut buffer)? {
        if buffer[..count].iter().any(|byte| *byte != 0) {
            return Err(io::Error::other("the archive has data after its end, so it is damaged or concatenated"));
        }
        zeros += count as u64;
    }
    if zeros < BLOCK_BYTES { Err(io::Error::other(TRUNCATED)) } else { Ok(()) }
}
