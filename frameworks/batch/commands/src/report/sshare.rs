//! `sshare`.

use super::{
    arguments,
    entry::outdated,
    format::table::{Field, Style},
    users,
};
use crate::{BatchClient, Failure, failure::print};
use batch_api::{listing::ShareRow, slurm::CLUSTER};
use clap::Parser;
use reqwest::Method;

const USUAL: &str = "Account,User,RawShares,NormShares,RawUsage,EffectvUsage,FairShare";
const LONG: &str = "Account,User,RawShares,NormShares,RawUsage,NormUsage,EffectvUsage,FairShare,LevelFS";

/// A row, and the usage of the whole cluster.
type Line = (ShareRow, f64);

const FIELDS: &[Field<Line>] = &[
    ("Account", -20, |(row, _)| " ".repeat(row.depth as usize) + &row.account),
    ("Cluster", 10, |_| CLUSTER.to_owned()),
    ("EffectvUsage", 13, |(row, _)| fraction(row.effective_usage)),
    ("FairShare", 10, |(row, _)| row.fair_share.map(fraction).unwrap_or_default()),
    ("GrpTRESMins", 30, |_| String::new()),
    ("GrpTRESRaw", 30, |_| String::new()),
    ("LevelFS", 10, |(row, _)| fraction(row.normalized_shares / row.effective_usage)),
    ("NormShares", 11, |(row, _)| fraction(row.normalized_shares)),
    ("NormUsage", 11, |(row, all)| fraction(row.used_cpu_seconds / all.max(f64::MIN_POSITIVE))),
    ("Partition", 12, |_| String::new()),
    ("RawShares", 10, |(row, _)| row.shares.to_string()),
    ("RawUsage", 11, |(row, _)| format!("{:.0}", row.used_cpu_seconds)),
    ("TRESRunMins", 30, |_| String::new()),
    ("User", 10, |(row, _)| row.user.clone()),
];

/// Show the shares and the usage of accounts and users. Filters take comma-separated lists
#[derive(Debug, Parser)]
struct Options {
    /// Only these accounts
    #[arg(short = 'A', long)]
    accounts: Vec<String>,
    /// Show these users. Default: you
    #[arg(short, long)]
    users: Vec<String>,
    /// Show all users
    #[arg(short, long)]
    all: bool,
    /// Show no lines for accounts
    #[arg(short = 'U', long = "Users")]
    only_users: bool,
    /// Show more fields
    #[arg(short, long)]
    long: bool,
    #[command(flatten)]
    style: Style,
    #[arg(short = 'M', long = "clusters", hide = true)]
    _clusters: Option<String>,
    #[arg(short = 'm', long = "partition", hide = true)]
    _partition: bool,
}

fn fraction(value: f64) -> String {
    format!("{value:.6}")
}

/// Prints the fair-share tree, and returns the exit code.
pub(crate) async fn sshare(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sshare", arguments)?;
    let table = options.style.table(FIELDS, if options.long { LONG } else { USUAL })?;
    let client = BatchClient::from_environment()?;
    let users = users::selected(&options.users, options.users.is_empty());
    let users = users::as_owners(&client, users).await?;
    let accounts = arguments::items(&options.accounts);
    let rows: Vec<ShareRow> = client.ask_below("shares", Method::GET, &[], &[], None).await.map_err(outdated)?;
    let all: f64 = rows.iter().filter(|row| !row.user.is_empty()).map(|row| row.used_cpu_seconds).sum();
    let is_selected = |row: &ShareRow| {
        (accounts.is_empty() || accounts.contains(&row.account))
            && if row.user.is_empty() { !options.only_users } else { options.all || users.contains(&row.user) }
    };
    let line = |row: ShareRow| (ShareRow { depth: if options.only_users { 0 } else { row.depth }, ..row }, all);
    // Snakemake would take a blank line for the name of the only valid account.
    let has_text = |line: &Line| table.fields.iter().any(|(.., value)| !value(line).trim().is_empty());
    print(&table.render(rows.into_iter().filter(is_selected).map(line).filter(has_text))).map(|()| 0)
}
