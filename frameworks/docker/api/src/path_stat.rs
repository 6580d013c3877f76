//! Reads the header in which a Docker engine describes a path in a container.

use crate::copies::FileState;
use base64::{Engine, engine::general_purpose::STANDARD};
use http::HeaderMap;
use serde_json::Value;

/// The bit for a directory in the modes of Docker's API.
const DIRECTORY_MODE: u64 = 1 << 31;

/// What the engine's answer to `HEAD /containers/ID/archive` says about a path.
#[must_use]
pub fn read_path_state(headers: &HeaderMap) -> Option<FileState> {
    let header = headers.get("x-docker-container-path-stat")?;
    let found: Value = serde_json::from_slice(&STANDARD.decode(header).ok()?).ok()?;
    let time: jiff::Timestamp = found["mtime"].as_str()?.parse().ok()?;
    Some(FileState {
        is_directory: found["mode"].as_u64()? & DIRECTORY_MODE != 0,
        size: found["size"].as_u64()?,
        seconds: time.as_second(),
        nanoseconds: time.subsec_nanosecond().into(),
    })
}
