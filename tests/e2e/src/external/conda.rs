//! Programs from conda-forge, in the user's cache.

use super::{cache, python::succeed};
use anyhow::{Context, Result};
use nix::fcntl::{Flock, FlockArg};
use std::{
    fs::{self, File},
    path::PathBuf,
    process::Command,
};

/// The directory of a package such as `nomad=1.11`. It has the file `complete` once the package is installed.
pub(super) fn home(package: &str) -> Result<PathBuf> {
    Ok(cache("conda")?.join(package.replace('=', "-")))
}

/// Installs a package with micromamba, unless it is there. Returns its directory.
pub fn download(package: &str) -> Result<PathBuf> {
    let home = home(package)?;
    let lock = File::create(cache("conda")?.join("lock")).context("make a lock")?;
    let _turn = Flock::lock(lock, FlockArg::LockExclusive).map_err(|(_, error)| error).context("wait for a lock")?;
    let complete = home.join("complete");
    if !complete.exists() {
        // An interrupted installation may have left a part.
        let _ = fs::remove_dir_all(&home);
        let create = ["create", "--yes", "--quiet", "--channel", "conda-forge", "--prefix"];
        succeed(Command::new("micromamba").args(create).arg(&home).arg(package))?;
        File::create(complete).context("note that the package is complete")?;
    }
    Ok(home)
}
