//! `proffer backup release`.

use super::frameworks::{self, Framework};
use crate::{master_option::MasterOption, output};
use anyhow::Result;
use clap::Args;
use framework_durable::backup::{RELEASE_PATH, Released};
use reqwest::Method;
use std::process::ExitCode;

/// What `backup release` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
}

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    let frameworks = frameworks::find(&mut options.master.operator()).await?;
    if frameworks.is_empty() {
        output::text("nothing to release: the cluster has neither marathon-lite nor the batch framework")?;
    }
    let mut code = ExitCode::SUCCESS;
    for framework in frameworks {
        let name = &framework.name;
        match release(&framework).await {
            Ok(Released { report: Some(report) }) => output::text(&format!("{name}: released. {report}"))?,
            Ok(Released { report: None }) => output::text(&format!("{name}: nothing to release"))?,
            Err(error) => {
                eprintln!("proffer: cannot release the framework {name}: {error:#}");
                code = ExitCode::from(proffer_client::exit::FAILED);
            }
        }
    }
    Ok(code)
}

async fn release(framework: &Framework) -> Result<Released> {
    Ok(serde_json::from_slice(&framework.ask(&Method::POST, RELEASE_PATH).await?)?)
}
