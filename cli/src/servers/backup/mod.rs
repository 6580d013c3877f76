//! `proffer backup`: backs up a running cluster, restores it, and lets it go on afterwards.

mod create;
mod release;

use anyhow::Result;
use backup::restore;
use clap::Subcommand;
use cli_commands::output;
use std::process::ExitCode;

/// What `backup` does.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Write the registry, apps, jobs, users, keys and history of a running cluster to a file.
    Create(create::Options),
    /// Replace the stored state with a backup. Stop the masters and frameworks first.
    Restore(Box<restore::Options>),
    /// Start jobs again after a restore, and clear its report from `proffer status`.
    Release(release::Options),
}

pub(crate) async fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::Create(options) => Box::pin(create::run(options)).await,
        Action::Restore(options) => Box::pin(restore::run(*options, output::text)).await.map(|()| ExitCode::SUCCESS),
        Action::Release(options) => Box::pin(release::run(options)).await,
    }
}
