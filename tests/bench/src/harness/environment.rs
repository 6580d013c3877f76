//! The environment in which benchmarks run.

use anyhow::{Context, Result};
use std::{
    env,
    ffi::OsStr,
    fs::{self, Permissions},
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::Path,
    process::Command,
};
use tempfile::TempDir;

/// Under `cargo run`, starts this program again without the variables that Cargo added.
///
/// Cargo's library path slows the start of every `true`, and so lowers the floors. Build scripts watch the other
/// variables, so the inner `cargo build --release` would build the binary again.
pub(crate) fn remove_variables_of_cargo() -> Result<()> {
    if env::var_os("CARGO_MANIFEST_DIR").is_none() {
        return Ok(());
    }
    let mut command = Command::new(env::current_exe().context("find this program")?);
    command.args(env::args_os().skip(1)).env_clear().envs(env::vars_os().filter(|(name, _)| !is_of_cargo(name)));
    Err(command.exec()).context("start this program again")
}

fn is_of_cargo(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    name == "LD_LIBRARY_PATH" || name.starts_with("CARGO_MANIFEST_") || name.starts_with("CARGO_PKG_")
}

/// Puts all temporary directories into this one, or into a new one that is removed when the result is dropped.
///
/// Files stay until all benchmarks have ended. After many deletions ext4 searches long for free inodes, so each run
/// would pay for the one before it.
pub(crate) fn set_directory(directory: Option<&Path>) -> Result<Option<TempDir>> {
    if let Some(directory) = directory {
        fs::create_dir_all(directory).with_context(|| format!("make {}", directory.display()))?;
        let _ = tempfile::env::override_temp_dir(&directory.canonicalize()?);
        return Ok(None);
    }
    let new = tempfile::Builder::new().prefix("bench-").tempdir().context("make a directory")?;
    fs::set_permissions(&new, Permissions::from_mode(0o755)).context("let the users of tasks read the directory")?;
    let _ = tempfile::env::override_temp_dir(new.path());
    Ok(Some(new))
}

/// Runs a script in a network that only has loopback. All its processes end with it.
pub(crate) fn isolated_python(script: &str) -> Command {
    // The shell stays as process 1, to collect orphans.
    let prepare = r#"PATH=$PATH:/usr/sbin ip link set lo up && "$@"; exit $?"#;
    let mut command = Command::new("unshare");
    command.args([
        "--net",
        "--pid",
        "--mount-proc",
        "--fork",
        "--kill-child",
        "sh",
        "-c",
        prepare,
        "sh",
        "python3",
        script,
    ]);
    command
}
