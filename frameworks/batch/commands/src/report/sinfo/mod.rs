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
    partitions::{self, Group},
};
use crate::{BatchClient, Failure, failure::print};
use batch_api::{listing::Node, slurm::CLUSTER};
use clap::Parser;
use columns::{COLUMNS, SIZES, SUMS};
use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU32,
    time::Duration,
};

/// The states that filters accept, with those that no agent has here.
const STATES: &str = "all,alloc,allocated,cloud,comp,completing,down,drain,drained,draining,drng,fail,future,idle,\
    maint,mix,mixed,no_respond,planned,power_down,powered_down,powering_down,powering_up,reboot,reserved,resv,unknown";

/// List the agents as Slurm's nodes. Filters take comma-separated lists
#[derive(Debug, Parser)]
struct Options {
    /// Only these agents
    #[arg(short, long)]
    nodes: Option<String>,
    /// Only these partitions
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
    // These change nothing in one cluster without hidden partitions.
    #[arg(short = 'a', long = "all", hide = true, short_alias = 'v')]
    #[arg(aliases = ["hide", "local", "federation", "noconvert", "verbose"])]
    _without_effect: bool,
}

impl Options {
    fn layout(&self, nodes: &[Node], partitions: &[Group]) -> Layout<Group> {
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
        let names = partitions.iter().map(|one| one.name.len() + usize::from(one.partition.default));
        let longest = names.fold("PARTITION".len(), usize::max);
        // The usual formats never cut the name of a partition.
        let fitted = format.replace("%9P", &format!("%{longest}P")).replace("%.9P", &format!("%.{longest}P"));
        Layout::of_letters(if self.format.is_some() { &format } else { &fitted }, COLUMNS)
    }

    fn select(&self, mut nodes: Vec<Node>) -> Result<Vec<Node>, Failure> {
        let hosts = arguments::hosts(self.nodes.as_deref())?;
        let states: Vec<String> = arguments::items(&self.states).iter().map(|word| word.to_ascii_lowercase()).collect();
        if let Some(word) = states.iter().find(|word| !STATES.split(',').any(|state| state == *word)) {
            return Err(Failure::Other(format!("Bad state string: \"{word}\"; valid states: {STATES}")));
        }
        nodes.retain(|node| {
            let is_down = !nodes::is_responding(node);
            let mut names = nodes::states(node)
                .into_iter()
                .chain(node.state.names())
                .chain(["all"])
                .chain(is_down.then_some("no_respond"));
            let is_hidden = if is_down { self.responding } else { self.dead };
            !is_hidden
                && (hosts.is_empty() || hosts.iter().any(|name| nodes::is_named(node, name)))
                && (states.is_empty() || names.any(|name| states.iter().any(|state| state == name)))
                && (!self.list_reasons || node.reason_text().is_some())
        });
        Ok(nodes)
    }

    /// Combines the agents whose lines would look the same.
    fn group(&self, partitions: &[Group], layout: &Layout<Group>) -> Vec<Group> {
        let names_partitions = layout.columns().any(|(letter, ..)| "PR".contains(*letter));
        let separates = |letter: char| !SUMS.contains(letter) && (self.exact || !SIZES.contains(letter));
        let mut groups: BTreeMap<Vec<String>, (usize, Group)> = BTreeMap::new();
        for (position, partition) in partitions.iter().enumerate() {
            // Slurm shows a partition even if none of its nodes match.
            let is_shown_empty = partition.nodes.is_empty() && names_partitions && !self.each;
            let singles = partition.nodes.iter().map(|node| vec![node.clone()]).chain(is_shown_empty.then(Vec::new));
            for one in singles.map(|nodes| partition.with(nodes)) {
                let columns = layout.columns().filter(|(letter, ..)| separates(*letter));
                let mut key: Vec<String> = columns.map(|(.., value)| value(&one)).collect();
                key.extend(
                    one.nodes.iter().filter(|_| self.each).flat_map(|node| [node.name.clone(), one.name.clone()]),
                );
                groups.entry(key).or_insert_with(|| (position, one.with(Vec::new()))).1.nodes.extend(one.nodes);
            }
        }
        let mut groups: Vec<(usize, Group)> = groups.into_values().collect();
        for (_, group) in &mut groups {
            group.nodes.sort_by_cached_key(|node| (nodes::order(&node.name), node.name.clone()));
            // Without a column for partitions, an agent in two of them comes twice.
            if !names_partitions && partitions.len() > 1 {
                group.nodes.dedup();
            }
        }
        groups.sort_by_cached_key(|(position, group)| {
            let first = group.nodes.first();
            let by_state = (!self.each).then(|| (*position, first.map(|node| node.state)));
            (by_state, first.map(|node| nodes::order(&node.name)), *position)
        });
        groups.into_iter().map(|(_, group)| group).collect()
    }

    /// The selected partitions with the selected agents. The list of reasons also has the agents without a partition.
    async fn fetch(&self, client: &BatchClient) -> Result<(Vec<Node>, Vec<Group>), Failure> {
        let mut nodes = nodes::fetch(client).await?;
        let wanted = arguments::items(&self.partitions);
        let mut groups = partitions::of(client.policy().await?.policy, &nodes);
        if !wanted.is_empty() {
            groups.retain(|group| wanted.contains(&group.name));
            let members: BTreeSet<&String> = groups.iter().flat_map(|one| &one.nodes).map(|node| &node.name).collect();
            nodes.retain(|node| members.contains(&node.name));
        } else if self.list_reasons {
            let others: Vec<Node> = nodes.iter().filter(|node| node.partitions.is_empty()).cloned().collect();
            groups.extend((!others.is_empty()).then(|| Group { nodes: others, ..Group::default() }));
        }
        for group in &mut groups {
            group.nodes = self.select(std::mem::take(&mut group.nodes))?;
        }
        Ok((self.select(nodes)?, groups))
    }
}

/// Lists agents, and returns the exit code.
pub(crate) async fn sinfo(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sinfo", arguments)?;
    let client = BatchClient::from_environment()?;
    loop {
        let (nodes, partitions) = options.fetch(&client).await?;
        if options.json {
            return json::print("nodes", nodes.iter().map(json::node)).map(|()| 0);
        }
        let layout = options.layout(&nodes, &partitions);
        layout.invalid.iter().for_each(|name| eprintln!("sinfo: error: Invalid node format specification: {name}"));
        if !options.noheader && (options.long || options.iterate.is_some()) {
            print(&date_line())?;
        }
        if !options.noheader && options.clusters.is_some() {
            print(&format!("CLUSTER: {CLUSTER}\n"))?;
        }
        let groups = options.group(&partitions, &layout);
        let order = options.sort.as_deref().unwrap_or_default();
        print(&layout.render(layout::sorted(&groups, order, COLUMNS, |_, _| None), !options.noheader))?;
        let Some(seconds) = options.iterate else { return Ok(0) };
        print("\n")?;
        tokio::time::sleep(Duration::from_secs(seconds.get().into())).await;
    }
}
