//! Runs the steps of the scripts in `scripts`.

use anyhow::Result;
use e2e::docker::{Client, TEST_HOST};
use std::path::{Path, PathBuf};

pub(crate) fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/docker/scripts").join(name)
}

/// Runs one step, with its arguments, and returns its output.
pub(crate) async fn step(client: &Client, script: &str, step: &str) -> Result<String> {
    let client = client.with("SCRIPT", &file(script).display().to_string()).with("FRONT_HOST", TEST_HOST);
    client.run(&format!("exec bash \"$SCRIPT\" {step}")).await
}
