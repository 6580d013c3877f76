//! The lines of a partition, a reservation and a licence in `scontrol show`.

use crate::{
    BatchClient, Failure,
    policy::{
        partition::{preempt_mode_name, state_name},
        setting::items,
    },
    report::{
        entry,
        format::notation::{Units, clock, limit, moment, or_null},
        nodes,
        partitions::Group,
    },
};
use batch_api::{
    listing::{Amounts, Node, Selection, State},
    policy::{ALL_AGENTS, Reservation, lists_host},
};
use std::collections::BTreeMap;

pub(super) fn partition(Group { name, partition, nodes }: &Group) -> Vec<String> {
    let total: Amounts = nodes.iter().map(|node| node.total).sum();
    let memory = partition.default_mem_per_cpu.or_else(|| nodes::default_memory(nodes));
    let memory = memory.map_or_else(|| "DefMemPerNode=UNLIMITED".to_owned(), |mem| format!("DefMemPerCPU={mem}"));
    let accounts = &partition.allowed_accounts;
    let accounts = if accounts.is_empty() { "ALL".to_owned() } else { accounts.join(",") };
    let default_time = partition.default_time.map_or_else(|| "NONE".to_owned(), |time| clock(time.0));
    let max_time = limit(partition.longest_time().map(|time| time.0), clock);
    let max_nodes = partition.limits.lowest(partition.per_user).max_nodes;
    let max_nodes = limit(max_nodes.map(u64::from), |nodes| nodes.to_string());
    let preemption = partition.preemption.as_ref();
    let state = state_name(partition);
    let grace = preemption.and_then(|one| one.grace_time).map_or(0, |time| time.0);
    vec![
        format!("PartitionName={name}"),
        format!("AllowGroups=ALL AllowAccounts={accounts} AllowQos=ALL"),
        format!("AllocNodes=ALL Default={} QoS=N/A", if partition.default { "YES" } else { "NO" }),
        format!("DefaultTime={default_time} DisableRootJobs=NO ExclusiveUser=NO GraceTime={grace} Hidden=NO"),
        format!("MaxNodes={max_nodes} MaxTime={max_time} MinNodes=0 LLN=NO MaxCPUsPerNode=UNLIMITED"),
        format!("Nodes={}", or_null(&nodes::host_list(nodes))),
        format!("PriorityJobFactor=1 PriorityTier={} RootOnly=NO ReqResv=NO OverSubscribe=NO", partition.priority),
        format!("OverTimeLimit=NONE PreemptMode={}", preempt_mode_name(preemption)),
        format!("State={state} TotalCPUs={} TotalNodes={} SelectTypeParameters=NONE", total.cpus, nodes.len()),
        "JobDefaults=(null)".to_owned(),
        format!("{memory} MaxMemPerNode=UNLIMITED"),
        format!("TRES={}", Units::Exact.tres(total, nodes.len() as u64, true).join(",")),
    ]
}

pub(super) fn reservation(name: &str, one: &Reservation, nodes: &[Node]) -> Vec<String> {
    let nodes: Vec<Node> = nodes.iter().filter(|node| lists_host(&one.agents, &node.name)).cloned().collect();
    let cpus: u64 = nodes.iter().map(|node| node.total.cpus).sum();
    let [start, end] = [one.start.0, one.end.0].map(|at| moment(Some(at), "Unknown"));
    let duration = clock(one.end.0.saturating_sub(one.start.0) / 1000);
    let hosts = if one.agents.eq_ignore_ascii_case(ALL_AGENTS) { nodes::host_list(&nodes) } else { one.agents.clone() };
    let [users, accounts] = [&one.users, &one.accounts].map(|names| or_null(&names.join(",")));
    let flags = if one.maintenance { "MAINT,SPEC_NODES" } else { "SPEC_NODES" };
    let state = if is_active(one) { "ACTIVE" } else { "INACTIVE" };
    vec![
        format!("ReservationName={name} StartTime={start} EndTime={end} Duration={duration}"),
        format!(
            "Nodes={hosts} NodeCnt={} CoreCnt={cpus} Features=(null) PartitionName=(null) Flags={flags}",
            nodes.len()
        ),
        format!("TRES=cpu={cpus}"),
        format!(
            "Users={users} Groups=(null) Accounts={accounts} Licenses=(null) State={state} BurstBuffer=(null) Watts=n/a"
        ),
        "MaxStartDelay=(null)".to_owned(),
    ]
}

fn is_active(one: &Reservation) -> bool {
    (one.start.0..one.end.0).contains(&jiff::Timestamp::now().as_millisecond().unsigned_abs())
}

/// How many of each licence the jobs hold.
pub(super) async fn licenses_in_use(client: &BatchClient) -> Result<BTreeMap<String, u32>, Failure> {
    let states = Some(State::LIVE.into_iter().filter(|state| *state != State::Pending).collect());
    let mut used = BTreeMap::new();
    for job in entry::fetch(client, &Selection { states, ..Selection::default() }).await? {
        for item in items(job.label("licenses")) {
            let (name, count) = item.split_once(':').unwrap_or((item, "1"));
            let sum: &mut u32 = used.entry(name.to_owned()).or_default();
            *sum = sum.saturating_add(count.parse().unwrap_or(1));
        }
    }
    Ok(used)
}

pub(super) fn license(name: &str, total: u32, used: u32) -> Vec<String> {
    let free = total.saturating_sub(used);
    vec![format!("LicenseName={name}"), format!("Total={total} Used={used} Free={free} Reserved=0 Remote=no")]
}
