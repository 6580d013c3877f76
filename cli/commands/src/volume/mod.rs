//! `proffer volume`: the commands for persistent volumes.

pub(crate) mod apps;
mod attach;
pub mod confirm;
mod create;
mod docker;
mod export;
mod find;
mod import;
mod list;
mod remove;
mod transfer;

use anyhow::Result;
use clap::Subcommand;
use std::process::ExitCode;

/// What is done with persistent volumes.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// List the volumes with their agents, sizes, apps and states.
    List(list::Options),
    /// Give a volume to an app, for example after a rename. A volume that it replaces is detached.
    Attach(attach::Options),
    /// Take a volume from its app, and keep it for the retention time. The instance restarts without the data.
    Detach(attach::Target),
    /// Restart the retention time of a volume that no app has.
    Keep(attach::Target),
    /// Create empty, detached volumes for one instance of an app, and print their names.
    Create(create::Options),
    /// Write a volume's files to a tar archive. No task may use the volume.
    Export(export::Options),
    /// Fill a volume from a tar archive. No task may use the volume.
    Import(import::Options),
    /// Destroy a volume and its data. This cannot be undone.
    #[command(visible_alias = "remove")]
    Rm(remove::Options),
}

pub(crate) async fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::List(options) => list::run(options).await,
        Action::Attach(options) => Box::pin(attach::attach(options)).await,
        Action::Detach(options) => Box::pin(attach::detach(options)).await,
        Action::Keep(options) => Box::pin(attach::keep(options)).await,
        Action::Create(options) => Box::pin(create::run(options)).await,
        Action::Export(options) => Box::pin(export::run(options)).await,
        Action::Import(options) => Box::pin(import::run(options)).await,
        Action::Rm(options) => remove::run(options).await,
    }
}
