//! Lists of services: once, or again whenever they change.

use super::{
    client::{Marathon, MarathonOption},
    refusal::Refusal,
};
use crate::output::{Listed, Output, polling};
use anyhow::Result;
use clap::Args;
use std::process::ExitCode;

/// What every list of services takes.
#[derive(Debug, Clone, Args)]
pub(super) struct ListOptions {
    #[command(flatten)]
    pub(super) marathon: MarathonOption,
    /// Print a JSON array. With --watch, print one array per line.
    #[arg(long)]
    json: bool,
    /// Show the list again whenever it changes.
    #[arg(short, long)]
    watch: bool,
}

/// Shows a list.
pub(super) async fn show<T: Listed>(
    options: &ListOptions,
    fetch: impl AsyncFn(&Marathon) -> Result<Vec<T>, Refusal>,
) -> Result<ExitCode> {
    let marathon = options.marathon.client()?;
    polling::show(Output::new(options.json), options.watch, "marathon-lite", async || fetch(&marathon).await).await
}
