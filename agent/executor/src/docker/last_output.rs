//! Reads the end of a container's output, which may say why the container has failed.

use crate::host::safe_path::open_file;
use std::{
    io::{Read, Seek, SeekFrom},
    path::Path,
};

/// This covers an error with its stack trace.
const TAIL_BYTES: u64 = 4096;

/// The C library's texts for `EACCES` and `EPERM`, which nearly all programs pass on.
const PERMISSION_ERRORS: [&str; 2] = ["permission denied", "operation not permitted"];

/// The end of `stdout` or `stderr`.
pub(super) fn tail(sandbox: &Path, stream: &str) -> Option<String> {
    let mut file = open_file(sandbox, stream).ok()?;
    let length = file.metadata().ok()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES))).ok()?;
    let mut bytes = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

pub(super) fn has_permission_error(sandbox: &Path) -> bool {
    let tails = ["stderr", "stdout"].into_iter().filter_map(|stream| tail(sandbox, stream));
    tails.map(|text| text.to_ascii_lowercase()).any(|text| PERMISSION_ERRORS.iter().any(|error| text.contains(error)))
}
