//! Looks for secrets in places, and collects what is wrong.

use anyhow::Result;
use regex::bytes::Regex;
use std::{fs, path::PathBuf};

/// A word that is no secret and is planted beside them. A place without it was not really searched.
pub(super) const LANDMARK: &str = "landmark";

/// So many bytes before a find are shown.
const CONTEXT: usize = 160;

/// Something that was read, with its name.
pub(super) type Piece = (String, Vec<u8>);

/// A secret, with what it is.
pub(super) type Secret = (String, String);

/// What is wrong with a place: each secret that is in it, or that the landmark is not.
pub(super) fn faults(place: &str, pieces: &[Piece], secrets: &[Secret]) -> Result<Vec<String>> {
    let landmark = Regex::new(LANDMARK)?;
    let mut faults = Vec::new();
    if !pieces.iter().any(|(_, bytes)| landmark.is_match(bytes)) {
        faults.push(format!("{place}: the landmark is missing"));
    }
    for (what, secret) in secrets {
        let pattern = Regex::new(&regex::escape(secret))?;
        faults.extend(pieces.iter().filter_map(|(name, bytes)| {
            let found = pattern.find(bytes)?;
            let shown = bytes[found.start().saturating_sub(CONTEXT)..found.end()].escape_ascii();
            Some(format!("{place}: {name} has {what}: {shown}"))
        }));
    }
    Ok(faults)
}

/// The contents of those files that still exist.
pub(super) fn read(files: impl IntoIterator<Item = PathBuf>) -> Vec<Piece> {
    files.into_iter().filter_map(|file| Some((file.display().to_string(), fs::read(file).ok()?))).collect()
}
