//! `sprio`. Proffer compares the factors one after the other, so a job's priority is its rank and no sum.

use super::{
    arguments,
    entry::outdated,
    format::layout::{self, Column, Layout},
    users,
};
use crate::{BatchClient, Failure, failure::print};
use batch_api::{
    listing::PriorityRow,
    slurm::{CLUSTER, PARTITION},
};
use clap::Parser;
use reqwest::Method;

const USUAL: &str = "%.15i %9r %.10Y %.10S %.10A %.10F %.10P %.10Q";
const LONG: &str = "%.15i %9r %.8u %.10o %.10Y %.10S %.10A %.10F %.10P %.10n %.10Q %.11N";
const NORMALIZED: &str = "%.15i %9r %10y %10f";

/// The fair-share factor of the first user, as a whole number.
const FAIR_SHARE_MAX: f64 = 10_000.0;

/// A waiting job.
#[derive(Debug)]
struct Line {
    row: PriorityRow,
    /// 1 for the job that starts last.
    rank: usize,
    /// The rank of the job that starts first.
    highest: usize,
    minutes: u64,
}

const COLUMNS: &[Column<Line>] = &[
    ('A', "Age", "AGE", |line| line.minutes.to_string()),
    ('B', "Assoc", "ASSOC", |_| "0".to_owned()),
    ('c', "Cluster", "CLUSTER", |_| CLUSTER.to_owned()),
    ('f', "NormFairShare", "FAIRSHARE", |line| format!("{:.7}", line.row.fair_share)),
    ('F', "FairShare", "FAIRSHARE", |line| format!("{:.0}", line.row.fair_share * FAIR_SHARE_MAX)),
    ('i', "JobID", "JOBID", |line| line.row.job.to_string()),
    ('J', "JobSize", "JOBSIZE", |_| "0".to_owned()),
    ('n', "QOSName", "QOSNAME", |line| line.row.qos.clone()),
    ('N', "Nice", "NICE", |line| line.row.priority.min(0).unsigned_abs().to_string()),
    ('o', "Account", "ACCOUNT", |line| line.row.account.clone()),
    ('P', "PartitionPriority", "PARTITION", |line| line.row.partition_priority.to_string()),
    ('Q', "QOS", "QOS", |line| line.row.qos_priority.to_string()),
    ('r', "Partition", "PARTITION", |line| partition(&line.row).to_owned()),
    ('S', "Site", "SITE", |line| line.row.priority.to_string()),
    ('T', "TRES", "TRES", |_| String::new()),
    ('u', "User", "USER", |line| line.row.user.clone()),
    ('y', "NormPriority", "PRIORITY", |line| format!("{:.8}", line.rank as f64 / line.highest as f64)),
    ('Y', "Priority", "PRIORITY", |line| line.rank.to_string()),
];

/// Show the order of waiting jobs and the values that decide it. Filters take comma-separated lists
#[derive(Debug, Parser)]
struct Options {
    /// Only these jobs
    #[arg(short, long, num_args = 0..=1)]
    jobs: Vec<String>,
    /// Only jobs of these users
    #[arg(short, long, alias = "user")]
    users: Vec<String>,
    /// Only jobs in these partitions
    #[arg(short, long)]
    partition: Vec<String>,
    /// Columns by letter: "%.15i %.10Y"
    #[arg(short = 'o', long, env = "SPRIO_FORMAT", allow_hyphen_values = true)]
    format: Option<String>,
    /// Letters of the columns to sort by. -Y puts the next job first
    #[arg(short = 'S', long, default_value = "i", allow_hyphen_values = true)]
    sort: String,
    /// Also show users, accounts and QOS
    #[arg(short, long)]
    long: bool,
    /// Show the rank and the fair share as numbers from 0 to 1
    #[arg(short, long)]
    norm: bool,
    /// Show the order in which the values count
    #[arg(short, long)]
    weights: bool,
    /// Print no header
    #[arg(short = 'h', long)]
    noheader: bool,
    #[arg(short = 'M', long = "clusters", hide = true)]
    _clusters: Option<String>,
    #[arg(short = 'v', long = "verbose", hide = true, aliases = ["local", "federation", "sibling"])]
    _without_effect: bool,
}

fn partition(row: &PriorityRow) -> &str {
    if row.partition.is_empty() { PARTITION } else { &row.partition }
}

/// The value by which a column sorts, unless that is its text.
fn sort_number(letter: char, line: &Line) -> Option<i128> {
    Some(match letter {
        'y' => line.rank as i128,
        'f' => (line.row.fair_share * 1e9) as i128,
        'P' => line.row.partition_priority.into(),
        'Q' => line.row.qos_priority.into(),
        'S' => line.row.priority.into(),
        _ => return None,
    })
}

/// Lists waiting jobs, and returns the exit code.
pub(crate) async fn sprio(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sprio", arguments)?;
    if options.weights {
        return print("There are no weights. Jobs are ordered by PARTITION, QOS, SITE, FAIRSHARE and then AGE.\n")
            .map(|()| 0);
    }
    let preset = [(options.norm, NORMALIZED), (options.long, LONG)].into_iter().find(|(is_chosen, _)| *is_chosen);
    let layout = Layout::of_letters(options.format.as_deref().unwrap_or(preset.map_or(USUAL, |one| one.1)), COLUMNS);
    layout.invalid.iter().for_each(|name| eprintln!("sprio: error: Invalid job format specification: {name}"));
    let client = BatchClient::from_environment()?;
    let ids = arguments::ids(&options.jobs)?;
    let users = users::as_owners(&client, users::selected(&options.users, false)).await?;
    let partitions = arguments::items(&options.partition);
    let rows: Vec<PriorityRow> = client.ask_below("priorities", Method::GET, &[], &[], None).await.map_err(outdated)?;
    let highest = rows.len();
    let now_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs();
    let is_selected = |(_, row): &(usize, PriorityRow)| {
        (ids.is_empty() || ids.iter().any(|id| id.target.number == row.job))
            && (users.is_empty() || users.contains(&row.user))
            && (partitions.is_empty() || partitions.contains(partition(row)))
    };
    let line = |(position, row): (usize, PriorityRow)| {
        let minutes = now_ms.saturating_sub(row.submitted_ms) / 60_000;
        Line { row, rank: highest - position, highest, minutes }
    };
    let lines: Vec<Line> = rows.into_iter().enumerate().filter(is_selected).map(line).collect();
    if lines.is_empty() && !ids.is_empty() {
        return print("Unable to find jobs matching user/id(s) specified\n").map(|()| 0);
    }
    print(&layout.render(layout::sorted(&lines, &options.sort, COLUMNS, sort_number), !options.noheader)).map(|()| 0)
}
