//! Downloads the outside clients of the tests, so that no test waits for the network.
//!
//! The arguments are Cargo's directory for temporary files of tests, and the requirements files for Python.

use anyhow::{Context, Result};
use e2e::external::{docker_plugins, python};
use std::{env, path::PathBuf, thread};

fn main() -> Result<()> {
    let arguments: Vec<PathBuf> = env::args_os().skip(1).map(PathBuf::from).collect();
    let (directory, files) = arguments.split_first().context("usage: download DIRECTORY REQUIREMENTS...")?;
    thread::scope(|scope| {
        scope.spawn(|| report(docker_plugins::download()));
        for file in files {
            scope.spawn(|| report(python::download(directory, file).map(drop)));
        }
    });
    Ok(())
}

/// A failed download stops nothing. The tests that need it are skipped, or fail in CI.
fn report(download: Result<()>) {
    if let Err(error) = download {
        eprintln!("a download failed: {error:#}");
    }
}
