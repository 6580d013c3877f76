//! The versions of HAProxy that tests run with.

use std::{env, path::PathBuf};

const INSTALLED: &str = "/usr/sbin/haproxy";

/// The installed HAProxy and the later versions that `tests/run.sh` names.
#[must_use]
pub fn haproxies() -> Vec<PathBuf> {
    crate::require!(Program(INSTALLED));
    let later = env::var_os("PROFFER_TEST_HAPROXIES").unwrap_or_default();
    let later = env::split_paths(&later).filter(|program| !program.as_os_str().is_empty());
    [PathBuf::from(INSTALLED)].into_iter().chain(later).collect()
}
