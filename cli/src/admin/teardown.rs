//! `proffer teardown`.

use crate::{lookup::find_framework, master_option::MasterOption};
use anyhow::Result;
use clap::Args;
use std::process::ExitCode;

/// What `teardown` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// The framework, by id or name.
    framework: String,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let framework = find_framework(&mut operator, &options.framework).await?;
    operator.teardown(&framework.id).await?;
    let name = framework.info.map(|info| info.name).unwrap_or_default();
    eprintln!("framework {name} ({}) is removed; its tasks are being killed", framework.id);
    Ok(ExitCode::SUCCESS)
}
