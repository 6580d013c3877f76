//! `proffer framework hand-over` and `accept`.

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

#[derive(Debug, Args)]
pub(crate) struct AcceptOptions {
    #[command(flatten)]
    master: MasterOption,
    /// The framework's id, which its owner finds with `proffer frameworks`.
    id: String,
}

pub(crate) async fn accept(AcceptOptions { master, id }: AcceptOptions) -> Result<ExitCode> {
    master.operator().accept_framework(&id).await?;
    eprintln!("its owner can now give it to you with `proffer framework hand-over {id} USER`");
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn run(Options { master, framework, user }: Options) -> Result<ExitCode> {
    let mut operator = master.operator();
    let found = find_framework(&mut operator, &framework).await?;
    operator.hand_over(&found.id, &user).await?;
    let name = found.info.map(|info| info.name).unwrap_or_default();
    eprintln!("framework {name} ({}) belongs to {user} now; start its scheduler with a token of {user}", found.id);
    if found.named {
        eprintln!("a scheduler with the earlier owner's token would create another framework {name}");
    }
    Ok(ExitCode::SUCCESS)
}
