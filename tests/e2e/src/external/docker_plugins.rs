//! The current Compose from conda-forge, and buildx from a later Debian, because Debian 12 has neither.

use super::{conda, docker_engine::Kind};
use anyhow::Result;
use std::path::PathBuf;

const COMPOSE: &str = "docker-compose=5.5.1";

/// The directories with `docker-compose` and `docker-buildx`. Unless they are downloaded, the test is skipped.
pub fn directories() -> Result<Vec<PathBuf>> {
    let home = conda::home(COMPOSE)?;
    harness::require!(Download(&home.join("complete")));
    // Compose refuses conda-forge's buildx, which does not tell its version.
    let buildx = Kind::Classic.programs()?.map(|programs| programs.join("libexec/docker/cli-plugins"));
    Ok(buildx.into_iter().chain([home.join("bin")]).collect())
}

/// Installs Compose. `tests/docker-engine.sh` downloads buildx.
pub fn download() -> Result<()> {
    conda::download(COMPOSE).map(drop)
}
