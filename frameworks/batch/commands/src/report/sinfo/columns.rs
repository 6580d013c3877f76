//! The columns of `sinfo`. A line stands for a group of agents.

use crate::{
    SLURM_VERSION,
    policy::partition::{preempt_mode_name, state_name},
    report::{
        format::{
            layout::{Column, NO_LETTER},
            notation::{moment, or_null, short_clock},
        },
        nodes::{features, free_cpus, gres, gres_used, host_list, is_responding},
        partitions::Group,
    },
};
use batch_api::{
    listing::{Node, NodeState},
    policy::Time,
    slurm::CLUSTER,
};

/// The letters of the columns that add up a group.
pub(super) const SUMS: &str = "ACDFN";

/// The letters of the columns that only separate groups with `--exact`.
pub(super) const SIZES: &str = "cdemzX";

/// All columns, in the order of `%all`. Like Slurm without a configured topology, they count each cpu as a socket.
pub(super) const COLUMNS: &[Column<Group>] = &[
    ('a', "Available", "AVAIL", |group| state_name(&group.partition).to_ascii_lowercase().replace("inactive", "inact")),
    ('b', "features_act", "ACTIVE_FEATURES", |group| shared(group, |node| or_null(&features(node)))),
    ('c', "CPUs", "CPUS", |group| least(group, |node| node.total.cpus)),
    ('d', "Disk", "TMP_DISK", |group| least(group, |node| node.disk)),
    ('e', "FreeMem", "FREE_MEM", |group| least(group, |node| node.total.mem.saturating_sub(node.used.mem))),
    ('f', "Features", "AVAIL_FEATURES", |group| shared(group, |node| or_null(&features(node)))),
    ('g', "Groups", "GROUPS", |_| "all".to_owned()),
    ('h', "OverSubscribe", "OVERSUBSCRIBE", |_| "NO".to_owned()),
    ('l', "Time", "TIMELIMIT", |group| time(group.partition.longest_time(), "infinite")),
    ('m', "Memory", "MEMORY", |group| least(group, |node| node.total.mem)),
    ('n', "NodeHost", "HOSTNAMES", |group| host_list(&group.nodes)),
    ('o', "NodeAddr", "NODE_ADDR", |group| host_list(&group.nodes)),
    ('p', "PriorityTier", "PRIO_TIER", |group| group.partition.priority.to_string()),
    ('r', "Root", "ROOT", |_| "no".to_owned()),
    ('s', "Size", "JOB_SIZE", |_| "1-infinite".to_owned()),
    ('t', "StateCompact", "STATE", |group| shared(group, |node| state(node, 1))),
    ('u', "User", "USER", |group| shared(group, reason_user)),
    ('v', "Version", "VERSION", |_| SLURM_VERSION.to_owned()),
    ('w', "Weight", "WEIGHT", |_| "1".to_owned()),
    ('z', "SocketCoreThread", "S:C:T", |group| least(group, |node| node.total.cpus) + ":1:1"),
    ('A', "NodeAI", "NODES(A/I)", |group| node_counts(group)[..2].join("/")),
    ('B', "MaxCPUsPerNode", "MAX_CPUS_PER_NODE", |_| "UNLIMITED".to_owned()),
    ('C', "CPUsState", "CPUS(A/I/O/T)", |group| cpu_counts(group)),
    ('D', "Nodes", "NODES", |group| group.nodes.len().to_string()),
    ('E', "Reason", "REASON", |group| shared(group, |node| node.reason_text().unwrap_or("none").to_owned())),
    ('F', "NodeAIOT", "NODES(A/I/O/T)", |group| node_counts(group).join("/")),
    ('G', "Gres", "GRES", |group| shared(group, |node| or_null(&gres(node)))),
    ('H', "TimeStamp", "TIMESTAMP", |group| shared(group, down_since)),
    ('I', "PriorityJobFactor", "PRIO_JOB_FACTOR", |_| "1".to_owned()),
    ('L', "DefaultTime", "DEFAULTTIME", |group| time(group.partition.default_time, "n/a")),
    ('M', "PreemptMode", "PREEMPT_MODE", |group| preempt_mode_name(group.partition.preemption.as_ref()).to_owned()),
    ('N', "NodeList", "NODELIST", |group| host_list(&group.nodes)),
    ('O', "CPUsLoad", "CPU_LOAD", loads),
    ('P', "Partition", "PARTITION", |group| group.name.clone() + if group.partition.default { "*" } else { "" }),
    ('R', "PartitionName", "PARTITION", |group| group.name.clone()),
    ('S', "AllocNodes", "ALLOCNODES", |_| "all".to_owned()),
    ('T', "StateLong", "STATE", |group| shared(group, |node| state(node, 0))),
    ('U', "UserLong", "USER", |group| shared(group, reason_user)),
    ('V', "Cluster", "CLUSTER", |_| CLUSTER.to_owned()),
    ('X', "Sockets", "SOCKETS", |group| least(group, |node| node.total.cpus)),
    ('Y', "Cores", "CORES", |_| "1".to_owned()),
    ('Z', "Threads", "THREADS", |_| "1".to_owned()),
    (NO_LETTER, "AllocMem", "ALLOCMEM", |group| least(group, |node| node.used.mem)),
    (NO_LETTER, "Comment", "COMMENT", |_| "(null)".to_owned()),
    (NO_LETTER, "Extra", "EXTRA", |_| "(null)".to_owned()),
    (NO_LETTER, "GresUsed", "GRES_USED", |group| shared(group, |node| or_null(&gres_used(node)))),
    (NO_LETTER, "Port", "PORT", |_| "0".to_owned()),
    (NO_LETTER, "StateComplete", "STATECOMPLETE", |group| {
        shared(group, |node| crate::report::nodes::states(node).join("+"))
    }),
];

fn time(time: Option<Time>, missing: &str) -> String {
    time.map_or_else(|| missing.to_owned(), |time| short_clock(time.0))
}

/// A value that all agents of the group have.
fn shared(group: &Group, value: fn(&Node) -> String) -> String {
    group.nodes.first().map_or_else(|| "n/a".to_owned(), value)
}

/// The lowest and the highest load of the agents.
fn loads(group: &Group) -> String {
    let known = || group.nodes.iter().filter(|node| node.load_milli.is_some());
    let ends = [known().min_by_key(|node| node.load_milli), known().max_by_key(|node| node.load_milli)];
    match ends.map(|node| node.map_or_else(|| "N/A".to_owned(), crate::report::nodes::load)) {
        [least, most] if least == most => least,
        [least, most] => format!("{least}-{most}"),
    }
}

/// The lowest value, with a plus if some agents have more.
fn least(group: &Group, value: fn(&Node) -> u64) -> String {
    let least = group.nodes.iter().map(value).min().unwrap_or(0);
    format!("{least}{}", if group.nodes.iter().any(|node| value(node) > least) { "+" } else { "" })
}

/// One of the state's names, with a star if the agent does not respond.
fn state(node: &Node, name: usize) -> String {
    format!("{}{}", node.state.names()[name], if is_responding(node) { "" } else { "*" })
}

fn down_since(node: &Node) -> String {
    let lost = (node.state == NodeState::Down).then_some(node.since_ms);
    moment(node.reason.as_ref().map(|reason| reason.since_ms).or(lost), "Unknown")
}

/// The user who took the agent out of service.
fn reason_user(node: &Node) -> String {
    node.reason.as_ref().map_or("Unknown", |reason| &reason.user).to_owned()
}

/// The numbers of allocated, idle, other and all agents.
fn node_counts(group: &Group) -> [String; 4] {
    let count = |states: &[NodeState]| group.nodes.iter().filter(|node| states.contains(&node.state)).count();
    let idle = count(&[NodeState::Idle]);
    let other = count(&[NodeState::Down, NodeState::Drained]);
    [group.nodes.len() - idle - other, idle, other, group.nodes.len()].map(|count| count.to_string())
}

/// The numbers of allocated, idle, other and all cpus.
fn cpu_counts(group: &Group) -> String {
    let sum = |value: fn(&Node) -> u64| group.nodes.iter().map(value).sum::<u64>();
    let used = sum(|node| node.used.cpus);
    let idle = sum(free_cpus);
    let total = sum(|node| node.total.cpus);
    format!("{used}/{idle}/{}/{total}", total.saturating_sub(used + idle))
}
