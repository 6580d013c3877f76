//! Reads PEM files as people save them.

use crate::Error;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use std::{fs, path::Path};

/// Removes the byte order marks, indentation and other line endings that editors add.
#[must_use]
pub fn normalise(text: &str) -> String {
    let lines =
        text.split(['\r', '\n']).map(|line| line.trim_matches(|one: char| one.is_whitespace() || one == '\u{feff}'));
    lines.filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

/// Variables such as `PGSSLKEY` may hold the text itself in place of a path.
fn inline(path: &Path) -> Option<&str> {
    path.to_str().filter(|text| text.contains("-----BEGIN"))
}

/// The file's name in messages.
pub(crate) fn name(path: &Path) -> String {
    inline(path).map_or_else(|| path.display().to_string(), |_| "the given PEM text".to_owned())
}

fn read(path: &Path) -> Result<String, Error> {
    if let Some(text) = inline(path) {
        return Ok(normalise(text));
    }
    let bytes = fs::read(path).map_err(|error| Error::Read(name(path), error))?;
    Ok(normalise(&String::from_utf8_lossy(&bytes)))
}

pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let text = read(path)?;
    let all: Option<Vec<_>> = CertificateDer::pem_slice_iter(text.as_bytes()).map(Result::ok).collect();
    all.filter(|all| !all.is_empty()).ok_or_else(|| Error::NoCertificate(name(path)))
}

pub(crate) fn key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    let text = read(path)?;
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| Error::NoKey(name(path)))
}
