//! A whole cluster by the commands that people use.

mod basics;
mod demo;
mod jobs;
mod like_local;
mod map;
mod names;
mod placement;
mod releases;
mod secrets;
mod services;
mod slurm;
mod volume_transfers;

use assert_cmd::assert::Assert;

/// What a failed command says.
fn failure(assert: &Assert) -> String {
    String::from_utf8_lossy(&assert.get_output().stderr).into_owned()
}
