//! Temporary directories that a failed test keeps.

use std::{env, io, path::PathBuf};
use tempfile::{Builder, TempDir};

/// Gives the process of a test its directory.
pub(crate) const TEST_DIRECTORY: &str = "PROFFER_TEST_DIRECTORY";

/// The directory of the running test. None in a benchmark, or in a test without `#[harness::test]`.
#[must_use]
pub fn test_directory() -> Option<PathBuf> {
    env::var_os(TEST_DIRECTORY).map(PathBuf::from)
}

/// Creates the directory of a test. Under root, tasks have their own `/tmp`, and could not reach the test's files there.
pub(crate) fn create_for_test() -> io::Result<TempDir> {
    let mut builder = Builder::new();
    builder.prefix("proffer-");
    let is_private = ["/tmp", "/var/tmp", "/dev/shm"].iter().any(|private| env::temp_dir().starts_with(private));
    if is_private && nix::unistd::geteuid().is_root() {
        builder.tempdir_in("/srv").or_else(|_| builder.tempdir())
    } else {
        builder.tempdir()
    }
}

/// Creates a directory that stays until the test has passed. Outside a test, it is removed when it is dropped.
pub fn directory(name: &str) -> io::Result<TempDir> {
    match test_directory() {
        // The name is short, because the path of a Unix socket has at most 107 bytes.
        Some(parent) => {
            Builder::new().prefix(&format!("{name}-")).rand_bytes(2).disable_cleanup(true).tempdir_in(parent)
        }
        None => Builder::new().prefix(&format!("proffer-{name}-")).tempdir(),
    }
}
