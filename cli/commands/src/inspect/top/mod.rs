//! `proffer top`: the resources that tasks and agents really use.

mod table;

use super::lists::usage;
use crate::{
    lookup::{find_agents, find_framework},
    master_option::MasterOption,
    output::{self, Output},
};
use anyhow::{Context, Result, bail};
use clap::{Args, ValueEnum};
use proffer_client::exit::Usage;
use proffer_client::outage::Outage;
use proffer_framework::operator::{Operator, v1};
use proto_types::subject::SubjectKind;
use std::{
    io::{self, IsTerminal},
    process::ExitCode,
    time::Duration,
};
use table::{Order, Table};
use tokio::time::sleep;

/// The time between two refreshes.
const REFRESH: Duration = Duration::from_secs(2);

/// The rows on a terminal that is refreshed, unless the options say otherwise.
const SCREEN_ROWS: usize = 20;

const EARLIER_RELEASE: &str = "the master runs an earlier release, which does not report usage; upgrade it";

/// The objects that are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    #[value(alias = "task")]
    Tasks,
    #[value(alias = "agent")]
    Agents,
    #[value(alias = "app")]
    Apps,
    #[value(alias = "job")]
    Jobs,
    #[value(alias = "framework")]
    Frameworks,
    #[value(alias = "executor")]
    Executors,
    #[value(alias = "role")]
    Roles,
}

/// The options of `top`.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Objects to list.
    #[arg(value_enum, default_value = "tasks")]
    kind: Kind,
    #[command(flatten)]
    master: MasterOption,
    /// Sort by this column. The largest amounts come first.
    #[arg(long, value_enum, default_value = "cpus")]
    sort: Order,
    /// Maximum number of rows. 0: all. Default: 20 when watching in a terminal, otherwise all.
    #[arg(short = 'n', long, value_name = "COUNT")]
    limit: Option<usize>,
    /// Show only this agent, by id or hostname.
    #[arg(long, value_name = "AGENT")]
    agent: Option<String>,
    /// Show only this framework, by id or name.
    #[arg(long, value_name = "FRAMEWORK")]
    framework: Option<String>,
    /// Print a JSON array. With --watch, print one array per line.
    #[arg(long)]
    json: bool,
    /// Show the list again whenever it changes. This is the default for a table on a terminal.
    #[arg(short, long)]
    watch: bool,
    /// Show the list once, even on a terminal.
    #[arg(long, conflicts_with = "watch")]
    once: bool,
}

impl From<Kind> for SubjectKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Tasks => Self::Task,
            Kind::Agents => Self::Agent,
            Kind::Apps => Self::App,
            Kind::Jobs => Self::Job,
            Kind::Frameworks => Self::Framework,
            Kind::Executors => Self::Executor,
            Kind::Roles => Self::Role,
        }
    }
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let request = request(&options, &mut operator).await?;
    let is_screen = io::stdout().is_terminal() && !options.json && !options.once;
    let limit = options.limit.or(is_screen.then_some(SCREEN_ROWS)).filter(|limit| *limit > 0);
    let mut table = Table::new(options.kind, options.sort, limit);
    table.fill(usage::fetch(&mut operator, &request).await?.context(EARLIER_RELEASE)?, &mut operator).await;
    if options.watch || is_screen {
        return keep_showing(&options, &request, table, operator).await;
    }
    if options.json {
        Output::new(true).value(&table.json())?;
    } else {
        output::text(&table.text())?;
        table.remark().into_iter().for_each(|remark| eprintln!("{remark}"));
    }
    Ok(ExitCode::SUCCESS)
}

async fn request(options: &Options, operator: &mut Operator) -> Result<v1::ListUsageRequest> {
    let mut request = usage::request(options.kind.into());
    if options.agent.is_some() && ![Kind::Tasks, Kind::Executors, Kind::Agents].contains(&options.kind) {
        bail!(Usage("--agent: only tasks, executors and agents can be filtered by agent".to_owned()));
    }
    if options.framework.is_some() && [Kind::Agents, Kind::Roles].contains(&options.kind) {
        bail!(Usage("--framework: agents and roles cannot be filtered by framework".to_owned()));
    }
    if options.agent.is_some() {
        request.agent_id = find_agents(operator, options.agent.as_slice()).await?.pop().unwrap_or_default().id;
    }
    if let Some(framework) = &options.framework {
        request.framework_id = find_framework(operator, framework).await?.id;
    }
    Ok(request)
}

/// Shows the table whenever it changes, and waits for a master that is away.
async fn keep_showing(
    options: &Options,
    request: &v1::ListUsageRequest,
    mut table: Table,
    mut operator: Operator,
) -> Result<ExitCode> {
    let mut shown = String::new();
    let mut outage = Outage::unlimited();
    loop {
        let screen = || [table.text()].into_iter().chain(table.remark()).collect::<Vec<_>>().join("\n");
        let text = if options.json { table.json().to_string() } else { screen() };
        if text != shown && !outage.is_ongoing() {
            if options.json { output::raw(&text) } else { output::redraw(&text) }?;
            shown = text;
        }
        sleep(REFRESH).await;
        match usage::fetch(&mut operator, request).await {
            Ok(records) => {
                table.fill(records.context(EARLIER_RELEASE)?, &mut operator).await;
                outage.end();
            }
            Err(error) if error.is_passing() => {
                output::outage::report(&mut outage, &format!("the master ({error})"));
                shown = String::new();
                operator = options.master.operator();
            }
            Err(error) => return Err(error.into()),
        }
    }
}
