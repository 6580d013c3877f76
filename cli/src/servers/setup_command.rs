//! `proffer setup`.

use anyhow::Result;
use cli_commands::security::token::join_commands::{Start, print_as};
use std::process::ExitCode;

pub(crate) async fn run(action: setup::Action) -> Result<ExitCode> {
    print_as(&setup::run(action).await?, Start::Unit)?;
    Ok(ExitCode::SUCCESS)
}
