//! Downloads the outside clients of the tests, so that no test waits for the network.
//!
//! The arguments are the requirements files for Python.

use anyhow::Result;
use e2e::external::{docker_plugins, python};
use std::{env, path::PathBuf, thread};

fn main() {
    thread::scope(|scope| {
        scope.spawn(|| report(docker_plugins::download()));
        for file in env::args_os().skip(1).map(PathBuf::from) {
            scope.spawn(move || report(python::download(&file).map(drop)));
        }
    });
}

/// A failed download stops nothing. The tests that need it are skipped, or fail in CI.
fn report(download: Result<()>) {
    if let Err(error) = download {
        eprintln!("a download failed: {error:#}");
    }
}
