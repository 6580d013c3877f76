//! `proffer job list`.

use crate::output::{Listed, Output, ago, polling};
use anyhow::Result;
use batch_api::JobSummary;
use batch_commands::{BatchClient, BatchOption, Refusal};
use clap::{Args, builder::PossibleValuesParser};
use serde_json::Value;
use std::process::ExitCode;

/// What `job list` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    batch: BatchOption,
    /// Include ended jobs.
    #[arg(short, long)]
    all: bool,
    /// Show only this user's jobs.
    #[arg(short, long)]
    user: Option<String>,
    /// Show only jobs in this state.
    #[arg(short = 't', long, value_parser = PossibleValuesParser::new(JobSummary::states()), ignore_case = true)]
    state: Option<String>,
    /// Print a JSON array. With --watch, print one array per line.
    #[arg(long)]
    json: bool,
    /// Show the list again whenever it changes.
    #[arg(short, long)]
    watch: bool,
}

/// A job of the list.
struct Row(JobSummary);

impl Listed for Row {
    const COLUMNS: &'static [&'static str] =
        &["job", "name", "user", "state", "#priority", "#done", "submitted", "why"];

    fn cells(&self) -> Vec<String> {
        let JobSummary { id, name, user, state, priority, submitted_ms, elements, why, .. } = &self.0;
        vec![
            id.to_string(),
            name.clone(),
            user.clone(),
            state.clone(),
            priority.to_string(),
            format!("{}/{}", elements.over(), elements.total),
            ago(*submitted_ms),
            why.clone().or_else(|| Some(format!("restarted {}", self.0.restarts()?))).unwrap_or_default(),
        ]
    }

    fn json(&self) -> Value {
        serde_json::to_value(&self.0).unwrap_or_default()
    }
}

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    let client = options.batch.client()?;
    let output = Output::new(options.json);
    polling::show(output, options.watch, "the batch framework", async || fetch(&client, &options).await).await
}

async fn fetch(client: &BatchClient, options: &Options) -> Result<Vec<Row>, Refusal> {
    let mut query = vec![("all", options.all.to_string())];
    query.extend(options.user.iter().map(|user| ("user", user.clone())));
    query.extend(options.state.iter().map(|state| ("state", state.clone())));
    Ok(client.get::<Vec<JobSummary>>(&[], &query).await?.into_iter().map(Row).collect())
}
