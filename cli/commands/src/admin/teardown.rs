//! `proffer teardown`.

use crate::{lookup::find_framework, master_option::MasterOption, volume::confirm::ask_to_continue};
use anyhow::Result;
use clap::Args;
use proto_types::{Principal, wording::count};
use std::process::ExitCode;

/// What `teardown` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// The framework, by id or name.
    framework: String,
    /// Don't ask for confirmation. Default: ask on a terminal if the framework has tasks and is not one user's.
    #[arg(long, short)]
    yes: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let framework = find_framework(&mut operator, &options.framework).await?;
    let name = framework.info.map(|info| info.name).unwrap_or_default();
    if framework.tasks > 0 && Principal::new(framework.principal).is_ok_and(|owner| owner.user().is_none()) {
        eprintln!("This kills the {} of {name}, whoever has submitted them.", count(framework.tasks.into(), "task"));
        ask_to_continue(options.yes)?;
    }
    operator.teardown(&framework.id).await?;
    eprintln!("framework {name} ({}) is removed; its tasks are being killed", framework.id);
    Ok(ExitCode::SUCCESS)
}
