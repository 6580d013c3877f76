//! `proffer framework hand-over`.

use crate::{lookup::find_framework, master_option::MasterOption};
use anyhow::Result;
use clap::Args;
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// The framework, by id or name.
    framework: String,
    /// Its new owner.
    user: String,
}

pub(crate) async fn run(Options { master, framework, user }: Options) -> Result<ExitCode> {
    let mut operator = master.operator();
    let found = find_framework(&mut operator, &framework).await?;
    operator.hand_over(&found.id, &user).await?;
    let name = found.info.map(|info| info.name).unwrap_or_default();
    eprintln!("framework {name} ({}) belongs to {user} now; start its scheduler with a token of {user}", found.id);
    Ok(ExitCode::SUCCESS)
}
