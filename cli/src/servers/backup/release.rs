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
            Ok(released) => {
                if released.waiting.is_some() {
                    code = ExitCode::from(proffer_client::exit::FAILED);
                }
                output::text(&format!("{name}: {}", outcome(released.report, released.waiting)))?;
            }
            Err(error) => {
                eprintln!("proffer: cannot release the framework {name}: {}", proffer_client::exit::chain(&*error));
                code = ExitCode::from(proffer_client::exit::FAILED);
            }
        }
    }
    Ok(code)
}

fn outcome(report: Option<String>, waiting: Option<String>) -> String {
    let waiting = waiting.map(|why| format!("{why} `proffer status` says what to do."));
    match (report, waiting) {
        (None, None) => "nothing to release".to_owned(),
        (Some(report), None) => format!("released. Until now, it reported: {report}"),
        (None, Some(waiting)) => format!("still waits. {waiting}"),
        (Some(report), Some(waiting)) => {
            format!("released in part. It no longer reports: {report}\n  It still waits. {waiting}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remaining_wait_is_printed() {
        let lacks = |agent: &str| Some(format!("It lacks {agent}."));
        assert_eq!(outcome(None, lacks("node2")), "still waits. It lacks node2. `proffer status` says what to do.");
        assert!(outcome(lacks("node1"), lacks("node2")).contains("node1.\n  It still waits. It lacks node2."));
    }
}
