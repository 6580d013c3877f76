//! Sets up external software that tests need: ZooKeeper, Docker, PostgreSQL, Python and an HTTPS server.

pub mod conda;
pub mod docker_engine;
pub mod docker_plugins;
pub mod https;
pub mod image;
pub mod pebble;
pub mod postgres;
pub mod python;
pub mod registry;
pub mod zookeeper;

use anyhow::{Context, Result};
use std::{env, fs, path::PathBuf};

/// Creates a directory for downloads and outside builds, which all checkouts of the user share.
pub fn cache(name: &str) -> Result<PathBuf> {
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cache")));
    let directory = cache.context("find the cache directory")?.join("proffer-tests").join(name);
    fs::create_dir_all(&directory).with_context(|| format!("create {}", directory.display()))?;
    Ok(directory)
}
