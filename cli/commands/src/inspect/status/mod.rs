//! `proffer status`: the cluster in a few lines, and its current problems.

pub(crate) mod fetch;
pub(crate) mod json;
mod text;
mod watch;

use crate::{
    master_option::MasterOption,
    output::{self, Output},
};
use anyhow::Result;
use clap::Args;
use std::process::ExitCode;

/// What `status` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Keep running, and show the status again when it changes.
    #[arg(short, long)]
    watch: bool,
    /// Show whether the cluster can do without these agents, by id or hostname. Changes nothing.
    #[arg(long, value_name = "AGENT", num_args = 1.., conflicts_with = "watch")]
    without: Vec<String>,
}

/// Ends with 1 if there is a problem.
pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    if !options.without.is_empty() {
        return crate::dry_run::without(&options.master, &options.without, false, options.json).await;
    }
    if options.watch {
        return watch::run(&options.master, options.json).await;
    }
    let status = fetch::status(&mut options.master.operator()).await.inspect_err(|error| {
        if format!("{error:#}").contains("leader") {
            eprintln!(
                "proffer: if no master leads, run `proffer control list` on a control machine, which names the cause"
            );
        }
    })?;
    match options.json {
        true => Output::new(true).value(&json::status(&status))?,
        false => output::text(&text::status(&status, proffer_client::datetime::now()))?,
    }
    Ok(if status.problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(proffer_client::exit::FAILED) })
}

/// Whether the cluster has a server in this role, such as `batch`. It may be down.
pub async fn has_server(operator: &mut proffer_framework::operator::Operator, role: &str) -> Result<bool> {
    let servers = Box::pin(fetch::status(operator)).await?.servers;
    Ok(servers.iter().filter_map(|server| server.announcement.as_ref()).any(|server| server.role == role))
}
