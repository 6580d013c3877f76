//! `proffer apply`: services are as files say, however they were before.

pub(super) mod documents;
mod placements;
pub(super) mod plan;
pub(super) mod volumes;

use super::{
    client::Request,
    deployment::{notes, wait::ChangeOptions},
    refusal::Refusal,
};
use crate::usage;
use anyhow::{Result, bail};
use clap::Args;
use documents::Documents;
use marathon_lite_api::plans::ApplyPlan;
use plan::Change;
use reqwest::Method;
use std::{path::PathBuf, process::ExitCode};

/// What `apply` takes.
#[derive(Debug, Args)]
#[command(
    after_help = "A document is an app, a group, a pod or a list of them, in Marathon's format, as JSON or YAML. A \
                  YAML file can contain several documents. All documents are deployed together. If one is invalid, \
                  nothing changes. If a group's document leaves out one of the group's apps, that app is removed. \
                  Other apps don't change. If a document sets no number of instances, the number doesn't change."
)]
pub(crate) struct Options {
    #[command(flatten)]
    change: ChangeOptions,
    /// File, directory with .json, .yaml or .yml files, or - for standard input.
    #[arg(short, long = "file", required = true, value_name = "FILE|DIR")]
    files: Vec<PathBuf>,
    /// Print the changes and where new instances would run, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Print the changes as JSON.
    #[arg(long, requires = "dry_run")]
    json: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let documents = Documents::read(&options.files)?;
    let marathon = options.change.wait.marathon.client()?;
    let apply = || Request::new(Method::PUT, "apply").json(documents.body());
    let named = |refusal: Refusal| refusal.map_problems(|problem| documents.locate(problem));
    let dry_run = apply().with("dryRun", true).with("placements", options.dry_run);
    let planned: ApplyPlan = marathon.fetch(dry_run).await.map_err(named)?;
    let changes = plan::changes_with_volumes(&marathon, &planned.changes).await?;
    if options.dry_run {
        placements::print(&changes, &planned, options.json)?;
    }
    notes::print(&planned.notes);
    let sources = documents.sources();
    let wait = &options.change.wait;
    let is_retry = changes.is_empty() && !planned.steps.is_empty();
    let is_unchanged = changes.is_empty() && !is_retry;
    if is_retry {
        eprintln!("the definitions match {sources}, but their release has failed and needs another deployment");
    } else if is_unchanged && (options.dry_run || wait.no_wait) {
        eprintln!("nothing to change: the definitions match {sources}");
    }
    if options.dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    for change in &changes {
        eprintln!("{change}");
    }
    let running: Vec<String> =
        planned.named.unwrap_or_else(|| changes.iter().filter_map(Change::runs).map(str::to_owned).collect());
    let code = match is_unchanged {
        true => wait.until_running(&running).await?,
        false => options.change.submit(apply(), &running, "").await?,
    };
    if code != ExitCode::SUCCESS || wait.no_wait {
        return Ok(code);
    }
    let left: ApplyPlan = marathon.fetch(apply().with("dryRun", true)).await?;
    if let Some(change) = plan::changes(&left.changes).first() {
        bail!("another change has replaced that of {sources}; if you apply it again, {change}");
    }
    eprintln!("{}everything matches {sources}", if is_unchanged { "nothing to change: " } else { "" });
    Ok(code)
}

/// What is wrong with a file.
fn wrong(source: &str, why: impl std::fmt::Display) -> anyhow::Error {
    usage(format!("{source}: {why}"))
}
