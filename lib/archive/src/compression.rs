//! Recognises a compressed archive by its first bytes, and decompresses it.

use bzip2::bufread::MultiBzDecoder;
use flate2::bufread::MultiGzDecoder;
use lzma_rust2::XzReader;
use std::io::{self, BufRead, Cursor, Read};

/// Memory for unpacking an xz file at most, in KiB. `xz -9` needs 65 MiB.
const XZ_MEMORY_MAX: u32 = 1024 * 1024;

/// Bytes of a tar header.
const HEADER: usize = 512;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Packing {
    None,
    Gzip,
    Bzip2,
    Xz,
    Zip,
}

impl Packing {
    /// The kind by the file's first bytes.
    pub fn of(file: &mut impl Read) -> io::Result<Self> {
        let mut first = Vec::new();
        file.take(6).read_to_end(&mut first)?;
        Ok(match first.as_slice() {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => Self::Bzip2,
            [0xfd, b'7', b'z', b'X', b'Z', 0] => Self::Xz,
            // The second is an archive without any file.
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Self::Zip,
            _ => Self::None,
        })
    }
}

/// The tar archive in a file; none if there is another thing in it.
pub fn find_tar(file: impl BufRead + 'static, packing: Packing) -> io::Result<Option<impl Read>> {
    let mut inside: Box<dyn Read> = match packing {
        Packing::None | Packing::Zip => Box::new(file),
        Packing::Gzip => Box::new(MultiGzDecoder::new(file)),
        Packing::Bzip2 => Box::new(MultiBzDecoder::new(file)),
        Packing::Xz => Box::new(XzReader::new_mem_limit(file, true, XZ_MEMORY_MAX)),
    };
    let mut first = Vec::with_capacity(HEADER);
    (&mut inside).take(HEADER as u64).read_to_end(&mut first)?;
    Ok(is_tar(&first).then(|| Cursor::new(first).chain(inside)))
}

/// Whether these bytes are a tar header, whose sum says so, or the end of an empty archive.
fn is_tar(first: &[u8]) -> bool {
    let Ok(header) = <&[u8; HEADER]>::try_from(first) else { return false };
    if header.iter().all(|byte| *byte == 0) {
        return true;
    }
    // The sum counts its own eight bytes as spaces.
    let sum: u32 =
        header.iter().enumerate().map(|(at, byte)| if (148..156).contains(&at) { 32 } else { u32::from(*byte) }).sum();
    tar::Header::from_byte_slice(header).cksum().is_ok_and(|stored| stored == sum)
}
