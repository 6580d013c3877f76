//! Unpacking archives: what a file's name leaves open, its first bytes say.

use super::{kind::Kind, sandbox::Sandbox};
use flate2::bufread::MultiGzDecoder;
use proffer_archive::{
    compression::{Packing, find_tar},
    unpack::{Attributes, Member, PERMISSIONS, for_each_entry},
};
use std::{
    fs::File,
    io::{self, BufReader, Read},
    path::{Path, PathBuf},
};

/// The mode of a file whose archive names none.
const FILE_MODE: u32 = 0o644;

/// Bytes of a link at most, as for the kernel.
const LINK_BYTES_MAX: u64 = 4096;

/// Unpacks an archive into the sandbox, where it has this name already. Other files are left alone.
///
/// `address` is the file name in the address that it was fetched from, and the values of its query.
pub(super) fn unpack(archive: &Path, name: &Path, address: &[String], sandbox: &mut Sandbox) -> io::Result<()> {
    let text = name.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let kind = Kind::of(&text, address);
    let packing = Packing::of(&mut File::open(archive)?)?;
    match kind {
        Kind::Other => Ok(()),
        Kind::Gzip => {
            let mut content = MultiGzDecoder::new(open(archive)?);
            let mode = Some(FILE_MODE);
            sandbox.add(
                &name.with_extension(""),
                Member::File(&mut content),
                Attributes { mode, ..Attributes::default() },
            )
        }
        _ if packing == Packing::Zip => unzip(archive, sandbox),
        Kind::Archive => match find_tar(open(archive)?, packing)? {
            Some(tar) => untar(tar, sandbox),
            // A program may stand before what it unpacks itself.
            None if zip::ZipArchive::new(open(archive)?).is_ok() => unzip(archive, sandbox),
            None => Err(no_archive(archive)?),
        },
        Kind::Unknown => match find_tar(open(archive)?, packing) {
            Ok(Some(tar)) => untar(tar, sandbox),
            Ok(None) | Err(_) => Ok(()),
        },
    }
}

fn open(archive: &Path) -> io::Result<BufReader<File>> {
    File::open(archive).map(|file| BufReader::with_capacity(1 << 16, file))
}

/// Says what is there instead of an archive, such as the error page of a server.
fn no_archive(file: &Path) -> io::Result<io::Error> {
    let mut first = Vec::new();
    File::open(file)?.take(40).read_to_end(&mut first)?;
    let text: String = String::from_utf8_lossy(&first).chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let what =
        if text.trim().is_empty() { "has no readable content".to_owned() } else { format!("begins with {text:?}") };
    Ok(io::Error::new(io::ErrorKind::InvalidData, format!("it is neither a tar nor a zip archive: it {what}")))
}

fn untar(mut reader: impl Read, sandbox: &mut Sandbox) -> io::Result<()> {
    for_each_entry(&mut reader, None, &mut |entry| {
        let path = entry.path()?.into_owned();
        let attributes = Attributes::of(entry, PERMISSIONS)?;
        let refused = || io::Error::other(format!("{} is neither a file, a directory nor a link", path.display()));
        let member = Member::of(entry)?.filter(|member| !matches!(member, Member::Pipe)).ok_or_else(refused)?;
        sandbox.add(&path, member, attributes)
    })
}

fn unzip(archive: &Path, sandbox: &mut Sandbox) -> io::Result<()> {
    let mut zip = zip::ZipArchive::new(open(archive)?).map_err(io::Error::other)?;
    for index in 0..zip.len() {
        let mut entry = zip.by_index(index).map_err(io::Error::other)?;
        let path = PathBuf::from(entry.name().map_err(io::Error::other)?.as_ref());
        let mut attributes = Attributes::default();
        let member = if entry.is_dir() {
            // Some programs give directories the mode of a file, which would lock the task out.
            attributes.mode = entry.unix_mode().filter(|mode| mode & 0o100 != 0).map(|mode| mode & PERMISSIONS);
            Member::Directory
        } else if entry.is_symlink() {
            Member::Symlink(io::read_to_string(entry.by_ref().take(LINK_BYTES_MAX))?.into())
        } else {
            attributes.mode = Some(entry.unix_mode().unwrap_or(FILE_MODE) & PERMISSIONS);
            Member::File(&mut entry)
        };
        sandbox.add(&path, member, attributes)?;
    }
    Ok(())
}
