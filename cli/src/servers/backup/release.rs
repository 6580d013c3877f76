//! `proffer backup release`.

use anyhow::Result;
use clap::Args;
use cli_commands::{master_option::MasterOption, output};
use std::process::ExitCode;

/// What `backup release` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
}

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    let frameworks = backup::frameworks::find(&mut options.master.operator()).await?;
    if frameworks.is_empty() {
        output::text("nothing to release: the cluster has neither marathon-lite nor the batch framework")?;
    }
    let mut code = ExitCode::SUCCESS;
    for framework in frameworks {
        let name = &framework.name;
        match framework.release().await {
            Ok(Some(report)) => output::text(&format!("{name}: released. Until now, it reported: {report}"))?,
            Ok(None) => output::text(&format!("{name}: nothing to release"))?,
            Err(error) => {
                eprintln!("proffer: cannot release the framework {name}: {}", proffer_client::exit::chain(&*error));
                code = ExitCode::from(proffer_client::exit::FAILED);
            }
        }
    }
    Ok(code)
}
