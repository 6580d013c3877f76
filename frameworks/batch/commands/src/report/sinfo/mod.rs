//! `sinfo`.

mod columns;

use super::{
    arguments::{self, variable},
    format::{
        json,
        layout::{self, Layout},
        notation::date_line,
    },
    nodes,
};
use crate::{BatchClient, Failure, failure::print};
use batch_core::{
    listing::{Node, NodeState},
    slurm::{CLUSTER, PARTITION},
};
use clap::Parser;
use columns::{COLUMNS, SIZES, SUMS};
use std::{collections::BTreeMap, num::NonZeroU32, time::Duration};

/// The states that filters accept, with those that no agent has here.
const STATES: &str = "all,alloc,allocated,cloud,comp,completing,down,drain,drained,draining,drng,fail,future,idle,\
    maint,mix,mixed,no_respond,planned,power_down,powered_down,powering_down,powering_up,reboot,reserved,resv,unknown";

/// List the agents as Slurm's nodes. Filters take comma-separated lists
#[derive(Debug, Parser)]
struct Options {
    /// Only these agents
    #[arg(short, long)]
    nodes: Option<String>,
    /// Only these partitions. All agents are in the partition `main`
    #[arg(short, long, env = "SINFO_PARTITION")]
    partitions: Vec<String>,
    /// Only agents in these states: idle, mix, alloc, drain or down
    #[arg(short = 't', long)]
    states: Vec<String>,
    /// Only agents that do not respond
    #[arg(short, long)]
    dead: bool,
    /// Only agents that respond
    #[arg(short, long)]
    responding: bool,
    /// Show why agents take no jobs
    #[arg(short = 'R', long)]
    list_reasons: bool,
    /// Print a line for each agent
    #[arg(short = 'N', long = "Node")]
    each: bool,
    /// Combine agents in one line only if they have the same size
    #[arg(short, long)]
    exact: bool,
    /// Show more columns
    #[arg(short, long)]
    long: bool,
    /// Count the agents by state
    #[arg(short, long)]
    summarize: bool,
    /// Columns by letter: "%10N %c". Default: SINFO_FORMAT
    #[arg(short = 'o', long, allow_hyphen_values = true)]
    format: Option<String>,
    /// Columns by name: NodeList:10,CPUs
    #[arg(short = 'O', long = "Format", value_name = "FORMAT")]
    named_format: Option<String>,
    /// Letters of the columns to sort by
    #[arg(short = 'S', long, env = "SINFO_SORT", allow_hyphen_values = true)]
    sort: Option<String>,
    /// Print no header
    #[arg(short = 'h', long)]
    noheader: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Repeat at this interval
    #[arg(short, long, value_name = "SECONDS")]
    iterate: Option<NonZeroU32>,
    #[arg(short = 'M', long, hide = true)]
    clusters: Option<String>,
    // These change nothing in one cluster with one partition.
    #[arg(short = 'a', long = "all", hide = true, short_alias = 'v')]
    #[arg(aliases = ["hide", "local", "federation", "noconvert", "verbose"])]
    _without_effect: bool,
}

impl Options {
    fn layout(&self, nodes: &[Node]) -> Layout<Vec<Node>> {
        let width = nodes.iter().map(|node| node.name.len()).fold("NODELIST".len(), usize::max) + 1;
        let format = match (&self.format, &self.named_format, self.long) {
            (Some(format), ..) => format.clone(),
            (_, Some(format), _) => return Layout::of_names(format, COLUMNS),
            _ if self.summarize => "%9P %.5a %.10l %.16F %N".to_owned(),
            (.., true) if self.each => format!("%{width}N %.6D %.9P %.11T %4c %.8z %.6m %.8d %.6w %.8f %20E"),
            (.., false) if self.each => format!("%{width}N %.6D %.9P %6t"),
            (.., true) if self.list_reasons => "%20E %12U %19H %6t %N".to_owned(),
            (.., false) if self.list_reasons => "%20E %9u %19H %N".to_owned(),
            (.., true) => "%9P %.5a %.10l %.10s %.4r %.8h %.10g %.6D %.11T %N".to_owned(),
            (.., false) => variable("SINFO_FORMAT").unwrap_or_else(|| "%9P %.5a %.10l %.6D %.6t %N".to_owned()),
        };
        Layout::of_letters(&format, COLUMNS)
    }

    fn has_partition(&self) -> bool {
        self.partitions.is_empty() || arguments::items(&self.partitions).contains(PARTITION)
    }

    fn select(&self, mut nodes: Vec<Node>) -> Result<Vec<Node>, Failure> {
        let hosts = arguments::hosts(self.nodes.as_deref())?;
        let states: Vec<String> = arguments::items(&self.states).iter().map(|word| word.to_ascii_lowercase()).collect();
        if let Some(word) = states.iter().find(|word| !STATES.split(',').any(|state| state == *word)) {
            return Err(Failure::Other(format!("Bad state string: \"{word}\"; valid states: {STATES}")));
        }
        nodes.retain(|node| {
            let is_down = node.state == NodeState::Down;
            let mut names = nodes::states(node)
                .into_iter()
                .chain(node.state.names())
                .chain(["all"])
                .chain(is_down.then_some("no_respond"));
            let is_hidden = if is_down { self.responding } else { self.dead };
            self.has_partition()
                && !is_hidden
                && (hosts.is_empty() || hosts.iter().any(|name| nodes::is_named(node, name)))
                && (states.is_empty() || names.any(|name| states.iter().any(|state| state == name)))
                && (!self.list_reasons || node.state.reason().is_some())
        });
        Ok(nodes)
    }

    /// Combines the agents whose lines would look the same.
    fn group(&self, nodes: Vec<Node>, layout: &Layout<Vec<Node>>) -> Vec<Vec<Node>> {
        let single = nodes.into_iter().map(|node| vec![node]);
        if self.each {
            return single.collect();
        }
        let separates = |letter: char| !SUMS.contains(letter) && (self.exact || !SIZES.contains(letter));
        let mut groups: BTreeMap<Vec<String>, Vec<Node>> = BTreeMap::new();
        for one in single {
            let key =
                layout.columns().filter(|(letter, ..)| separates(*letter)).map(|(.., value)| value(&one)).collect();
            groups.entry(key).or_default().extend(one);
        }
        let mut groups: Vec<Vec<Node>> = groups.into_values().collect();
        groups.sort_by_cached_key(|group| group.first().map(|node| (node.state, nodes::order(&node.name))));
        // Slurm shows a partition even if none of its nodes match.
        if groups.is_empty() && self.has_partition() && layout.columns().any(|(letter, ..)| "PR".contains(*letter)) {
            groups.push(Vec::new());
        }
        groups
    }
}

/// Lists agents, and returns the exit code.
pub(crate) async fn sinfo(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sinfo", arguments)?;
    let client = BatchClient::from_environment()?;
    loop {
        let nodes = options.select(nodes::fetch(&client).await?)?;
        if options.json {
            return json::print("nodes", nodes.iter().map(json::node)).map(|()| 0);
        }
        let layout = options.layout(&nodes);
        layout.invalid.iter().for_each(|name| eprintln!("sinfo: error: Invalid node format specification: {name}"));
        if !options.noheader && (options.long || options.iterate.is_some()) {
            print(&date_line())?;
        }
        if !options.noheader && options.clusters.is_some() {
            print(&format!("CLUSTER: {CLUSTER}\n"))?;
        }
        let (groups, order) = (options.group(nodes, &layout), options.sort.as_deref().unwrap_or_default());
        print(&layout.render(layout::sorted(&groups, order, COLUMNS, |_, _| None), !options.noheader))?;
        let Some(seconds) = options.iterate else { return Ok(0) };
        print("\n")?;
        tokio::time::sleep(Duration::from_secs(seconds.get().into())).await;
    }
}
