//! The columns of `sinfo`. A line stands for a group of agents.

use crate::{
    SLURM_VERSION,
    report::{
        format::{
            layout::{Column, NO_LETTER},
            notation::{moment, or_null},
        },
        nodes::{features, free_cpus, gres, gres_used, host_list},
    },
};
use batch_core::{
    listing::{Node, NodeState},
    slurm::{CLUSTER, PARTITION},
};

/// The letters of the columns that add up a group.
pub(super) const SUMS: &str = "ACDFN";

/// The letters of the columns that only separate groups with `--exact`.
pub(super) const SIZES: &str = "cdemzX";

/// All columns, in the order of `%all`. Like Slurm without a configured topology, they count each cpu as a socket.
pub(super) const COLUMNS: &[Column<Vec<Node>>] = &[
    ('a', "Available", "AVAIL", |_| "up".to_owned()),
    ('b', "features_act", "ACTIVE_FEATURES", |group| shared(group, |node| or_null(&features(node)))),
    ('c', "CPUs", "CPUS", |group| least(group, |node| node.total.cpus)),
    ('d', "Disk", "TMP_DISK", |group| least(group, |node| node.disk)),
    ('e', "FreeMem", "FREE_MEM", |group| least(group, |node| node.total.mem.saturating_sub(node.used.mem))),
    ('f', "Features", "AVAIL_FEATURES", |group| shared(group, |node| or_null(&features(node)))),
    ('g', "Groups", "GROUPS", |_| "all".to_owned()),
    ('h', "OverSubscribe", "OVERSUBSCRIBE", |_| "NO".to_owned()),
    ('l', "Time", "TIMELIMIT", |_| "infinite".to_owned()),
    ('m', "Memory", "MEMORY", |group| least(group, |node| node.total.mem)),
    ('n', "NodeHost", "HOSTNAMES", |group| host_list(group)),
    ('o', "NodeAddr", "NODE_ADDR", |group| host_list(group)),
    ('p', "PriorityTier", "PRIO_TIER", |_| "1".to_owned()),
    ('r', "Root", "ROOT", |_| "no".to_owned()),
    ('s', "Size", "JOB_SIZE", |_| "1-infinite".to_owned()),
    ('t', "StateCompact", "STATE", |group| shared(group, |node| state(node, 1))),
    ('u', "User", "USER", |_| "Unknown".to_owned()),
    ('v', "Version", "VERSION", |_| SLURM_VERSION.to_owned()),
    ('w', "Weight", "WEIGHT", |_| "1".to_owned()),
    ('z', "SocketCoreThread", "S:C:T", |group| least(group, |node| node.total.cpus) + ":1:1"),
    ('A', "NodeAI", "NODES(A/I)", |group| node_counts(group)[..2].join("/")),
    ('B', "MaxCPUsPerNode", "MAX_CPUS_PER_NODE", |_| "UNLIMITED".to_owned()),
    ('C', "CPUsState", "CPUS(A/I/O/T)", |group| cpu_counts(group)),
    ('D', "Nodes", "NODES", |group| group.len().to_string()),
    ('E', "Reason", "REASON", |group| shared(group, |node| node.state.reason().unwrap_or("none").to_owned())),
    ('F', "NodeAIOT", "NODES(A/I/O/T)", |group| node_counts(group).join("/")),
    ('G', "Gres", "GRES", |group| shared(group, |node| or_null(&gres(node)))),
    ('H', "TimeStamp", "TIMESTAMP", |group| shared(group, down_since)),
    ('I', "PriorityJobFactor", "PRIO_JOB_FACTOR", |_| "1".to_owned()),
    ('L', "DefaultTime", "DEFAULTTIME", |_| "n/a".to_owned()),
    ('M', "PreemptMode", "PREEMPT_MODE", |_| "OFF".to_owned()),
    ('N', "NodeList", "NODELIST", |group| host_list(group)),
    ('O', "CPUsLoad", "CPU_LOAD", |_| "N/A".to_owned()),
    ('P', "Partition", "PARTITION", |_| format!("{PARTITION}*")),
    ('R', "PartitionName", "PARTITION", |_| PARTITION.to_owned()),
    ('S', "AllocNodes", "ALLOCNODES", |_| "all".to_owned()),
    ('T', "StateLong", "STATE", |group| shared(group, |node| state(node, 0))),
    ('U', "UserLong", "USER", |_| "Unknown".to_owned()),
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

/// A value that all agents of the group have.
fn shared(group: &[Node], value: fn(&Node) -> String) -> String {
    group.first().map_or_else(|| "n/a".to_owned(), value)
}

/// The lowest value, with a plus if some agents have more.
fn least(group: &[Node], value: fn(&Node) -> u64) -> String {
    let least = group.iter().map(value).min().unwrap_or(0);
    format!("{least}{}", if group.iter().any(|node| value(node) > least) { "+" } else { "" })
}

/// One of the state's names, with a star if the agent does not respond.
fn state(node: &Node, name: usize) -> String {
    format!("{}{}", node.state.names()[name], if node.state == NodeState::Down { "*" } else { "" })
}

fn down_since(node: &Node) -> String {
    moment((node.state == NodeState::Down).then_some(node.since_ms), "Unknown")
}

/// The numbers of allocated, idle, other and all agents.
fn node_counts(group: &[Node]) -> [String; 4] {
    let count = |states: &[NodeState]| group.iter().filter(|node| states.contains(&node.state)).count();
    let (idle, other) = (count(&[NodeState::Idle]), count(&[NodeState::Down, NodeState::Drained]));
    [group.len() - idle - other, idle, other, group.len()].map(|count| count.to_string())
}

/// The numbers of allocated, idle, other and all cpus.
fn cpu_counts(group: &[Node]) -> String {
    let sum = |value: fn(&Node) -> u64| group.iter().map(value).sum::<u64>();
    let (used, idle, total) = (sum(|node| node.used.cpus), sum(free_cpus), sum(|node| node.total.cpus));
    format!("{used}/{idle}/{}/{total}", total.saturating_sub(used + idle))
}
