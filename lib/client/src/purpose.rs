//! What a command is about to do, such as `cancel job`.
//!
//! Commands look an object up before they act on it. If the lookup is refused, the purpose lets the server record the
//! attempt, and name the permission for the action instead of the one for looking. It never allows anything.

use std::sync::OnceLock;

pub const HEADER: &str = "proffer-purpose";

const BYTES_MAX: usize = 40;

static OWN: OnceLock<String> = OnceLock::new();

/// States the purpose of all further requests of this process. Only the first call counts.
pub fn state(purpose: &str) {
    if is_valid(purpose) {
        OWN.get_or_init(|| purpose.to_owned());
    }
}

/// The purpose of this process. None: it only looks.
#[must_use]
pub fn own() -> Option<&'static str> {
    OWN.get().map(String::as_str)
}

/// Whether a text is a few words in lower case.
pub fn is_valid(purpose: &str) -> bool {
    (1..=BYTES_MAX).contains(&purpose.len()) && purpose.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b' ')
}
