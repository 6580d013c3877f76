//! Installs the current Compose and buildx from conda-forge, because Debian 12 has neither.

use super::{cache, python::succeed};
use anyhow::{Context, Result};
use nix::fcntl::{Flock, FlockArg};
use std::{
    fs::{self, File},
    path::PathBuf,
    process::Command,
};

const PACKAGES: [&str; 2] = ["docker-compose=5.5.1", "docker-buildx=0.34.1"];

/// The directory with `docker-compose` and `docker-buildx`. Unless [`download`] has filled it, the test is skipped.
pub fn directory() -> Result<PathBuf> {
    let home = home()?;
    harness::require!(Download(&home.join("complete")));
    Ok(home.join("bin"))
}

fn home() -> Result<PathBuf> {
    Ok(cache("docker")?.join(PACKAGES.join("-").replace('=', "-")))
}

/// Installs the plugins in the user's cache with micromamba, unless they are there.
pub fn download() -> Result<()> {
    let (cache, home) = (cache("docker")?, home()?);
    let lock = File::create(cache.join("lock")).context("make a lock")?;
    let _turn = Flock::lock(lock, FlockArg::LockExclusive).map_err(|(_, error)| error).context("wait for a lock")?;
    let complete = home.join("complete");
    if !complete.exists() {
        // An interrupted installation may have left a part.
        let _ = fs::remove_dir_all(&home);
        let create = ["create", "--yes", "--quiet", "--channel", "conda-forge", "--prefix"];
        succeed(Command::new("micromamba").args(create).arg(&home).args(PACKAGES))?;
        File::create(complete).context("note that the plugins are complete")?;
    }
    Ok(())
}
