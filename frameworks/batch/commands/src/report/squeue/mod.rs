//! `squeue`.

mod columns;

use super::{
    arguments::{self, plain_failure, variable},
    entry::{self, INVALID_JOB},
    format::{
        json,
        layout::{self, Layout},
        notation::{Units, date_line},
    },
    steps, users,
};
use crate::{BatchClient, Failure, failure::print, outage::Call};
use batch_api::{
    listing::{Listing, Period, Selection, State, Target},
    slurm::CLUSTER,
};
use clap::Parser;
use columns::{COLUMNS, DETAILED, sort_number};
use std::{num::NonZeroU32, time::Duration};

const DEFAULT_FORMAT: &str = "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R";
const LONG: &str = "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R";
const START: &str = "%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R";
const ONLY_STATE: &str = "%.18i %.2t";

/// List the jobs in the queue. Filters take comma-separated lists
#[derive(Debug, Parser)]
struct Options {
    /// Only these jobs: 12, 12_3 or 12_[1-5]
    #[arg(short, long, num_args = 0..=1)]
    jobs: Vec<String>,
    #[arg(hide = true, requires = "jobs")]
    ids: Vec<String>,
    /// Only jobs of these users
    #[arg(short, long, alias = "user", env = "SQUEUE_USERS")]
    users: Vec<String>,
    /// Only your jobs
    #[arg(long)]
    me: bool,
    /// Only jobs with these names
    #[arg(short, long, env = "SQUEUE_NAMES")]
    names: Vec<String>,
    /// Only jobs in these states, or all. Default: PD,R,CG
    #[arg(short = 't', long, env = "SQUEUE_STATES")]
    states: Vec<String>,
    /// Only jobs that were submitted to these partitions
    #[arg(short, long, env = "SQUEUE_PARTITION")]
    partitions: Vec<String>,
    /// Only jobs of these accounts
    #[arg(short = 'A', long, env = "SQUEUE_ACCOUNT")]
    accounts: Vec<String>,
    /// Only jobs with these QOS
    #[arg(short, long, env = "SQUEUE_QOS")]
    qos: Vec<String>,
    /// Only jobs in these reservations
    #[arg(short = 'R', long)]
    reservation: Vec<String>,
    /// Only jobs on these agents
    #[arg(short = 'w', long, alias = "nodes")]
    nodelist: Option<String>,
    /// Columns by letter: "%.18i %j". Default: SQUEUE_FORMAT
    #[arg(short = 'o', long, allow_hyphen_values = true)]
    format: Option<String>,
    /// Columns by name: JobID:10,Name. Default: SQUEUE_FORMAT2
    #[arg(short = 'O', long = "Format", value_name = "FORMAT")]
    named_format: Option<String>,
    /// Letters of the columns to sort by. Default: P,t,-p
    #[arg(short = 'S', long, env = "SQUEUE_SORT", allow_hyphen_values = true)]
    sort: Option<String>,
    /// Show full states and time limits
    #[arg(short, long)]
    long: bool,
    /// Show the expected start of pending jobs
    #[arg(long)]
    start: bool,
    /// Show only ids and states
    #[arg(long)]
    only_job_state: bool,
    /// Print a line for each element of an array
    #[arg(short = 'r', long)]
    array: bool,
    /// Print no header
    #[arg(short = 'h', long)]
    noheader: bool,
    /// Keep sizes in MiB
    #[arg(long)]
    noconvert: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Repeat at this interval
    #[arg(short, long, value_name = "SECONDS")]
    iterate: Option<NonZeroU32>,
    #[arg(short = 'M', long, hide = true)]
    clusters: Option<String>,
    /// List running steps instead of jobs. You can name the steps: 12.0
    #[arg(short, long, num_args = 0..=1, default_missing_value = "")]
    steps: Option<String>,
    // These change nothing in one cluster without hidden partitions.
    #[arg(short = 'a', long = "all", hide = true, short_aliases = ['P', 'v'])]
    #[arg(aliases = ["hide", "local", "federation", "sibling", "priority", "verbose", "array-unique"])]
    _without_effect: bool,
}

impl Options {
    fn layout(&self) -> Layout<entry::Entry> {
        let presets = [(self.start, START), (self.long, LONG), (self.only_job_state, ONLY_STATE)];
        let preset = presets.into_iter().find_map(|(is_chosen, format)| is_chosen.then_some(format));
        let letters = |format: &str| Layout::of_letters(format, COLUMNS);
        let names = |format: &str| Layout::of_names(format, COLUMNS);
        let given = self.format.as_deref().map(letters).or_else(|| self.named_format.as_deref().map(names));
        given
            .or_else(|| preset.map(letters))
            .or_else(|| variable("SQUEUE_FORMAT").as_deref().map(letters))
            .or_else(|| variable("SQUEUE_FORMAT2").as_deref().map(names))
            .unwrap_or_else(|| letters(DEFAULT_FORMAT))
    }

    fn selection(&self, details: bool) -> Result<Selection, Failure> {
        let usual = if self.start { vec![State::Pending] } else { State::LIVE.to_vec() };
        let jobs = arguments::targets(&arguments::ids(&[self.jobs.as_slice(), &self.ids].concat())?);
        Ok(Selection {
            period: if jobs.is_empty() { Period::Recent } else { Period::Any },
            jobs,
            users: users::selected(&self.users, self.me),
            names: arguments::items(&self.names),
            labels: arguments::labels(&[
                ("partition", &self.partitions),
                ("account", &self.accounts),
                ("qos", &self.qos),
                ("reservation", &self.reservation),
            ]),
            hosts: arguments::hosts(self.nodelist.as_deref())?,
            states: arguments::states(&self.states)?.or((!self.json).then_some(usual)),
            expand: self.array || variable("SQUEUE_ARRAY").is_some(),
            details,
            steps: false,
        })
    }
}

/// Whether Slurm would no longer know these jobs. Scripts wait for a job until `squeue -j` fails.
async fn is_forgotten(client: &BatchClient, jobs: &[Target], listing: &Listing) -> Result<bool, Failure> {
    let recent = Selection { jobs: jobs.to_vec(), period: Period::Recent, ..Selection::default() };
    Ok(!listing.unknown.is_empty() || entry::listing(client, &recent).await?.rows.is_empty())
}

/// Lists jobs, and returns the exit code.
pub(crate) async fn squeue(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("squeue", arguments)?;
    if let Some(list) = &options.steps {
        let formats = (options.format.as_deref(), options.named_format.as_deref());
        let ids = arguments::ids(std::slice::from_ref(list))?;
        let listed = steps::running(options.selection(false)?, &ids, formats, !options.noheader).await;
        return print(&listed.map_err(|failure| failure.during(Call::LoadSteps))?).map(|()| 0);
    }
    let client = BatchClient::from_environment()?;
    let layout = options.layout();
    layout.invalid.iter().for_each(|name| eprintln!("squeue: error: Invalid job format specification: {name}"));
    let selection = options.selection(options.json || layout.columns().any(|(_, name, ..)| DETAILED.contains(name)))?;
    if !selection.hosts.is_empty() {
        let nodes = super::nodes::fetch(&client).await.map_err(|failure| failure.during(Call::LoadNodes))?;
        let is_unknown = |name: &&String| !nodes.iter().any(|node| super::nodes::is_named(node, name));
        if let Some(name) = selection.hosts.iter().find(is_unknown) {
            return Err(Failure::Other(format!("Invalid node name {name}")));
        }
    }
    let order = options.sort.as_deref().unwrap_or(if options.start { "S" } else { "P,t,-p" });
    loop {
        let listing = entry::listing(&client, &selection).await?;
        if selection.jobs.len() == 1
            && listing.rows.is_empty()
            && is_forgotten(&client, &selection.jobs, &listing).await?
        {
            return Err(plain_failure(format!("slurm_load_jobs error: {INVALID_JOB}")));
        }
        let jobs = entry::entries(listing, Units::of(options.noconvert));
        if options.json {
            return json::print("jobs", jobs.iter().map(json::job)).map(|()| 0);
        }
        if !options.noheader && (options.long || options.iterate.is_some()) {
            print(&date_line())?;
        }
        if !options.noheader && options.clusters.is_some() {
            print(&format!("CLUSTER: {CLUSTER}\n"))?;
        }
        print(&layout.render(layout::sorted(&jobs, order, COLUMNS, sort_number), !options.noheader))?;
        let Some(seconds) = options.iterate else { return Ok(0) };
        print("\n")?;
        tokio::time::sleep(Duration::from_secs(seconds.get().into())).await;
    }
}
