//! The leader's copy of the encrypted records, in its own directory. With it, users, tokens and the certificate
//! authority survive the loss of the registry.

use super::access_store::Records;
use std::{fmt::Write, io, path::Path};

const NAME: &str = "records";

/// Replaces the copy: one line for each record, with its key and its content in hexadecimal.
pub(super) fn write(directory: &Path, records: &Records) -> io::Result<()> {
    let mut text = String::new();
    for (key, sealed) in records {
        let _ = writeln!(text, "{key} {}", hex::encode(sealed));
    }
    proffer_client::secrets::write(&directory.join(NAME), text.as_bytes())
}

/// None: there is no copy that can be read.
pub(super) fn read(directory: &Path) -> Option<Records> {
    let record = |line: &str| {
        let (key, sealed) = line.split_once(' ')?;
        Some((key.to_owned(), std::sync::Arc::<[u8]>::from(hex::decode(sealed).ok()?)))
    };
    std::fs::read_to_string(directory.join(NAME)).ok()?.lines().map(record).collect()
}
