//! The binary of a past release, built once from its commit.

use anyhow::{Context, Result, ensure};
use nix::fcntl::{Flock, FlockArg};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

/// Names a binary of the past release that is built already.
const BUILT: &str = "PROFFER_PAST_BINARY";

/// The binary of this commit: the one that the environment names, or built below `target/releases` the first time, which
/// takes many minutes.
///
/// # Errors
/// If the commit isn't in this repository's history or doesn't build.
pub fn proffer(commit: &str) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os(BUILT) {
        return Ok(PathBuf::from(path));
    }
    let repository =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().context("find the repository")?;
    let releases = repository.join("target/releases");
    fs::create_dir_all(&releases).context("make the directory of past releases")?;
    let source = releases.join(commit);
    let built = releases.join(format!("proffer-{commit}"));
    let lock = File::create(releases.join("lock")).context("make a lock")?;
    let _turn = Flock::lock(lock, FlockArg::LockExclusive).map_err(|(_, error)| error).context("wait for a lock")?;
    if built.exists() {
        return Ok(built);
    }
    if !source.exists() {
        succeed(Command::new("git").current_dir(&repository).args(["worktree", "prune"]))?;
        let add = ["worktree", "add", "--detach", "--quiet"];
        succeed(Command::new("git").current_dir(&repository).args(add).arg(&source).arg(commit))?;
    }
    succeed(Command::new("cargo").current_dir(&source).args([
        "build",
        "--package",
        "proffer",
        "--target-dir",
        "target",
    ]))?;
    fs::copy(source.join("target/debug/proffer"), built.with_extension("new")).context("copy the binary")?;
    fs::rename(built.with_extension("new"), &built).context("put the binary in place")?;
    succeed(Command::new("git").current_dir(&repository).args(["worktree", "remove", "--force"]).arg(&source))?;
    Ok(built)
}

fn succeed(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("start {command:?}"))?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(())
}
