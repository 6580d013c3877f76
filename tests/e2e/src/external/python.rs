//! Creates virtual environments for clients that are written in Python.

use anyhow::{Context, Result, ensure};
use nix::fcntl::{Flock, FlockArg};
use sha2::{Digest, Sha256};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

/// The interpreter that [`download`] has set up. Without it, the test is skipped.
pub fn interpreter(requirements: &Path) -> Result<PathBuf> {
    harness::require!(Program("python3"));
    let home = environment(requirements)?;
    harness::require!(Download(&home.join("complete")));
    Ok(home.join("bin/python"))
}

fn environment(requirements: &Path) -> Result<PathBuf> {
    let wanted = fs::read(requirements).with_context(|| format!("read {}", requirements.display()))?;
    let version = Command::new("python3").arg("--version").output().context("start python3")?.stdout;
    let digest = Sha256::new().chain_update(wanted).chain_update(version).finalize();
    let name: String = digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
    Ok(super::cache("python")?.join(name))
}

/// Creates an environment in the user's cache, unless it exists, and returns its interpreter. The requirements file must
/// also pin the indirect dependencies, because old packages ask for versions that are no longer available.
pub fn download(requirements: &Path) -> Result<PathBuf> {
    let home = environment(requirements)?;
    let python = home.join("bin/python");
    let complete = home.join("complete");
    let lock = File::create(home.with_extension("lock")).context("make a lock")?;
    let _turn = Flock::lock(lock, FlockArg::LockExclusive).map_err(|(_, error)| error).context("wait for a lock")?;
    if !complete.exists() {
        succeed(Command::new("python3").args(["-m", "venv", "--clear"]).arg(&home))?;
        let install = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps", "--requirement"];
        succeed(Command::new(&python).args(install).arg(requirements))?;
        File::create(complete).context("note that Python is complete")?;
    }
    Ok(python)
}

pub(super) fn succeed(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("start {command:?}"))?;
    let said = [output.stdout, output.stderr].concat();
    ensure!(output.status.success(), "{command:?}: {}\n{}", output.status, String::from_utf8_lossy(&said));
    Ok(())
}
