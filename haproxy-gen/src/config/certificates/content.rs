//! Reads a certificate file together with the files that belong to it.

use super::Error;
use haproxy_gen_core::certificates::Validity;
use proffer_client::tls::certificate;
use std::{collections::BTreeSet, fs, io, os::unix::fs::MetadataExt, path::Path};

/// The endings of the files that HAProxy reads for one certificate. The first is the certificate's own.
pub(super) const ENDINGS: [&str; 5] = ["", ".key", ".issuer", ".ocsp", ".sctl"];

/// Changes whenever one of the files does: inode, length and change time of each.
pub(super) type FileStamp = [Option<(u64, u64, i64, i64)>; ENDINGS.len()];

/// The files of one certificate, by ending.
#[derive(Debug, Hash)]
pub(super) struct Content(pub(super) Vec<(&'static str, Vec<u8>)>);

pub(super) fn stamp(file: &str) -> FileStamp {
    ENDINGS.map(|ending| {
        let found = fs::metadata(format!("{file}{ending}")).ok()?;
        Some((found.ino(), found.len(), found.ctime(), found.ctime_nsec()))
    })
}

/// The certificates that HAProxy would read in a directory.
pub(super) fn files_in(directory: &str) -> io::Result<BTreeSet<String>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_companion = ENDINGS[1..].iter().any(|ending| name.ends_with(ending));
        if !name.starts_with('.') && !is_companion && !entry.path().is_dir() {
            files.insert(entry.path().display().to_string());
        }
    }
    Ok(files)
}

impl Content {
    pub(super) fn read(file: &str) -> Result<Self, Error> {
        let mut parts = Vec::new();
        for ending in ENDINGS {
            let path = format!("{file}{ending}");
            match read_file(Path::new(&path)) {
                Ok(bytes) => parts.push((ending, bytes)),
                Err(error) if !ending.is_empty() && error.kind() == io::ErrorKind::NotFound => {}
                Err(source) => return Err(Error::Read { path, source }),
            }
        }
        let content = Self(parts);
        content.fault().map_or(Ok(content), |why| Err(Error::Incomplete(why)))
    }

    /// The validity of the first certificate. Clients may not need the others, so these do not count.
    pub(super) fn validity(&self) -> Option<Validity> {
        let chain = certificate::read(&String::from_utf8_lossy(&self.0.first()?.1)).ok()?;
        let details = certificate::details(chain.first()?)?;
        Some(Validity { begins_ms: details.begins_ms, expires_ms: details.expires_ms })
    }

    /// HAProxy would accept a file that ends within its chain, and would ask for the password of a key.
    fn fault(&self) -> Option<&'static str> {
        let texts: Vec<_> = self.0.iter().map(|(_, bytes)| String::from_utf8_lossy(bytes)).collect();
        let text = texts.first()?;
        let is_encrypted = |text: &str| text.contains("BEGIN ENCRYPTED") || text.contains("4,ENCRYPTED");
        match text.matches("-----BEGIN ").count() {
            _ if text.trim().is_empty() => Some("the file is empty"),
            0 => Some("the file is not in PEM format"),
            parts if parts != text.matches("-----END ").count() => Some("the file is cut off"),
            _ => texts.iter().any(|text| is_encrypted(text)).then_some("the key is protected by a password"),
        }
    }
}

/// Reading a pipe or a device might never end.
fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    if fs::metadata(path)?.is_file() { fs::read(path) } else { Err(io::Error::other("it has no certificate file")) }
}
