//! The commands that talk to the Docker front.

pub(crate) mod api;
mod connect;

use clap::Subcommand;
use std::process::ExitCode;

#[derive(Debug, Subcommand)]
#[expect(private_interfaces, reason = "the binary only parses an action and runs it")]
pub enum Action {
    /// Open a private socket for Docker's clients that uses your login, and print DOCKER_HOST. Runs until Ctrl-C.
    Connect(connect::Options),
}

pub async fn run(action: Action) -> anyhow::Result<ExitCode> {
    let Action::Connect(options) = action;
    connect::run(options).await
}
