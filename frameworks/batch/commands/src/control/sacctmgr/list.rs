//! `sacctmgr list`.

use super::{
    request::{Entity, Request},
    root::ROOT,
};
use crate::{
    Failure,
    policy::{
        limits::{per_user_in, resources, resources_per_job},
        partition::preempt_mode_name,
        setting::{items, lookup},
    },
    report::format::{
        notation::clock,
        table::{Field, Style},
    },
};
use batch_api::{
    policy::{AdminLevel, Limits, NORMAL_QOS, Policy, Qos},
    slurm::CLUSTER,
};
use std::collections::BTreeSet;

/// One line of any list.
#[derive(Debug, Clone, Default)]
struct Row {
    /// The name of a QOS.
    name: String,
    account: String,
    user: String,
    parent: String,
    description: String,
    shares: Option<u32>,
    admin_level: Option<AdminLevel>,
    default_account: String,
    default_qos: String,
    /// The QOS that the account or the user may use.
    granted: String,
    group: Limits,
    each: Limits,
    qos: Option<Qos>,
}

/// The names in `format=`, each with its heading, width and value. Abbreviations match in this order.
const FIELDS: &[(&str, Field<Row>)] = &[
    ("Account Acct", ("Account", 10, |row| row.account.clone())),
    ("AdminLevel", ("Admin", 9, |row| row.admin_level.map_or_else(|| "None".to_owned(), |level| format!("{level:?}")))),
    ("Cluster", ("Cluster", 10, |_| CLUSTER.to_owned())),
    ("DefaultAccount", ("Def Acct", 10, |row| row.default_account.clone())),
    ("DefaultQOS", ("Def QOS", 9, |row| row.default_qos.clone())),
    ("Description", ("Descr", 20, |row| row.description.clone())),
    ("Fairshare Shares", ("Share", 9, |row| count(row.shares))),
    ("Flags", ("Flags", 20, |row| of_qos(row, |qos| if qos.deny_on_limit { "DenyOnLimit" } else { "" }.to_owned()))),
    ("GraceTime", ("GraceTime", 10, |row| of_qos(row, grace_time))),
    ("GrpCPUs", ("GrpCPUs", 8, |row| count(row.group.cpus))),
    ("GrpJobs", ("GrpJobs", 7, |row| count(row.group.running_jobs))),
    ("GrpMemory", ("GrpMem", 7, |row| count(row.group.mem))),
    ("GrpSubmitJobs", ("GrpSubmit", 9, |row| count(row.group.waiting_jobs))),
    ("GrpTRES", ("GrpTRES", 13, |row| resources(&row.group))),
    ("MaxJobs", ("MaxJobs", 7, |row| count(row.each.running_jobs))),
    ("MaxJobsPerUser MaxJobsPU", ("MaxJobsPU", 9, |row| count(row.each.running_jobs))),
    ("MaxSubmitJobs", ("MaxSubmit", 9, |row| count(row.each.waiting_jobs))),
    ("MaxSubmitJobsPerUser MaxSubmitJobsPU MaxSubmitPU", ("MaxSubmitPU", 11, |row| count(row.each.waiting_jobs))),
    ("MaxTRESPerUser MaxTRESPU", ("MaxTRESPU", 13, |row| resources(&row.each))),
    (
        "MaxWallDurationPerJob",
        ("MaxWall", 11, |row| per_job(row).max_time.map(|time| clock(time.0)).unwrap_or_default()),
    ),
    ("MaxCPUs MaxCPUsPerJob", ("MaxCPUs", 8, |row| count(per_job(row).max_cpus))),
    ("MaxNodes MaxNodesPerJob", ("MaxNodes", 8, |row| count(per_job(row).max_nodes))),
    ("MaxTRES MaxTRESPerJob", ("MaxTRES", 13, |row| resources_per_job(&per_job(row)))),
    ("Name", ("Name", 10, |row| row.name.clone())),
    ("Organization", ("Org", 20, |_| String::new())),
    ("ParentName", ("ParentName", 10, |row| row.parent.clone())),
    ("Preempt", ("Preempt", 10, |row| of_qos(row, |qos| qos.preempts.join(",")))),
    ("PreemptMode", ("PreemptMode", 11, |row| of_qos(row, preempt_mode))),
    ("Priority", ("Priority", 10, |row| of_qos(row, |qos| qos.priority.to_string()))),
    ("QOSLevel", ("QOS", 20, |row| row.granted.clone())),
    ("User", ("User", 10, |row| row.user.clone())),
    ("UsageFactor", ("UsageFactor", 11, |row| of_qos(row, |_| "1.000000".to_owned()))),
];

/// Slurm's fields that the policy has no value for.
const EMPTY: [&str; 10] = [
    "Partition",
    "GrpNodes",
    "GrpTRESMins",
    "GrpTRESRunMins",
    "GrpWall",
    "MaxTRESMins",
    "MaxTRESPerNode",
    "MinTRESPerJob",
    "Coordinators",
    "Comment",
];

const ASSOCIATION: &str = "Share,GrpJobs,GrpTRES,GrpSubmit,MaxJobs,MaxTRESPU,MaxSubmit,MaxWall,QOS,DefaultQOS,MaxTRES";

fn count(value: Option<u32>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

fn of_qos(row: &Row, value: fn(&Qos) -> String) -> String {
    row.qos.as_ref().map(value).unwrap_or_default()
}

fn grace_time(qos: &Qos) -> String {
    clock(qos.preemption.as_ref().and_then(|one| one.grace_time).map_or(0, |time| time.0))
}

pub(super) fn preempt_mode(qos: &Qos) -> String {
    qos.preemption.as_ref().map_or("cluster", |one| preempt_mode_name(Some(one))).to_ascii_lowercase()
}

/// The limits on one job.
fn per_job(row: &Row) -> Limits {
    row.group.lowest(row.each)
}

/// The QOS that a user may use in an account. An empty name stands for the account itself.
fn granted(policy: &Policy, user: &str, account: Option<&str>) -> String {
    let names: BTreeSet<&str> = qos_names(policy).filter(|qos| policy.allows_qos(user, account, qos)).collect();
    Vec::from_iter(names).join(",")
}

pub(super) fn render(policy: &Policy, request: &Request, style: &Style) -> Result<String, Failure> {
    let (usual, rows) = match (request.entity, request.has_associations) {
        (Entity::Cluster, _) => ("Cluster".to_owned(), vec![Row::default()]),
        (Entity::Qos, _) => {
            let limits = "GrpTRES,GrpJobs,GrpSubmit,MaxWall,MaxTRESPU,MaxJobsPU,MaxSubmitPU,MaxTRES";
            (format!("Name,Priority,GraceTime,Preempt,PreemptMode,{limits}"), qos(policy, &request.names))
        }
        (Entity::Association, _) => (format!("Cluster,Account,User,{ASSOCIATION}"), associations(policy, request)),
        (Entity::Account, true) => {
            (format!("Account,Descr,Org,Cluster,ParentName,User,{ASSOCIATION}"), associations(policy, request))
        }
        (Entity::Account, false) => {
            let mut rows = associations(policy, request);
            rows.dedup_by(|next, one| next.account == one.account);
            ("Account,Descr,Org".to_owned(), rows)
        }
        (Entity::User, true) => {
            (format!("User,DefaultAccount,Admin,Cluster,Account,{ASSOCIATION}"), users(policy, request))
        }
        (Entity::User, false) => {
            let mut rows = users(policy, request);
            rows.dedup_by(|next, one| next.user == one.user);
            ("User,DefaultAccount,Admin".to_owned(), rows)
        }
    };
    let format = if request.format.is_empty() { usual } else { request.format.join(",") };
    let fields = items(&format).map(|word| field(word, request.is_tree)).collect::<Result<_, _>>()?;
    Ok(style.of_fields(fields).render(rows))
}

fn field(word: &str, is_tree: bool) -> Result<Field<Row>, Failure> {
    let (start, width) = word.split_once('%').unwrap_or((word, ""));
    let names: Vec<&str> = FIELDS.iter().flat_map(|(names, _)| names.split(' ')).chain(EMPTY).collect();
    let name = lookup(start, &names).ok_or_else(|| Failure::Other(format!("Unknown field '{start:.100}'")))?;
    let known = FIELDS.iter().find(|(names, _)| names.split(' ').any(|one| one == name));
    let empty: Field<Row> = (name, name.len().max(10) as i16, |_| String::new());
    let (heading, usual, value) = known.map_or(empty, |(_, field)| *field);
    Ok((heading, width.parse().unwrap_or(if is_tree && heading == "Account" { -20 } else { usual }), value))
}

fn is_among(wanted: &BTreeSet<String>, name: &str) -> bool {
    wanted.is_empty() || wanted.contains(name)
}

fn qos(policy: &Policy, names: &BTreeSet<String>) -> Vec<Row> {
    let row = |name: &str| {
        let qos = policy.qos.get(name).cloned().unwrap_or_default();
        Row { name: name.to_owned(), group: qos.limits, each: qos.per_user, qos: Some(qos), ..Row::default() }
    };
    qos_names(policy).filter(|name| is_among(names, name)).map(row).collect()
}

fn qos_names(policy: &Policy) -> impl Iterator<Item = &str> {
    std::iter::once(NORMAL_QOS).chain(policy.qos.keys().map(String::as_str).filter(|name| *name != NORMAL_QOS))
}

/// The selected accounts in the order of their tree, each followed by its users.
fn associations(policy: &Policy, request: &Request) -> Vec<Row> {
    let mut accounts: BTreeSet<String> = request.accounts.iter().cloned().collect();
    let users = if request.entity == Entity::User { &request.names } else { &request.users };
    if request.entity != Entity::User {
        accounts.extend(request.names.iter().cloned());
    }
    let mut selected: Vec<_> = policy.accounts.iter().filter(|(name, _)| is_among(&accounts, name)).collect();
    selected.sort_by_cached_key(|(name, _)| Vec::from_iter(Vec::from_iter(policy.ancestors(name)).into_iter().rev()));
    let mut rows = Vec::new();
    for (name, account) in selected {
        let depth = if request.is_tree { policy.ancestors(name).count() } else { 0 };
        let own = Row {
            account: " ".repeat(depth) + name,
            parent: account.parent.as_deref().unwrap_or(if name == ROOT { "" } else { ROOT }).to_owned(),
            description: account.description.clone(),
            shares: Some(account.shares.unwrap_or(1)),
            default_qos: policy.default_qos("", Some(name)).unwrap_or_default().to_owned(),
            granted: granted(policy, "", Some(name)),
            group: account.limits,
            each: account.per_user,
            ..Row::default()
        };
        rows.extend(users.is_empty().then(|| own.clone()));
        let members = BTreeSet::from_iter(account.users.iter().filter(|user| is_among(users, user)));
        rows.extend(members.into_iter().map(|user| member(policy, user, Some(name), own.clone())));
    }
    rows
}

/// The row of a user, with the lowest limits that apply to the user in an account.
fn member(policy: &Policy, name: &str, account: Option<&str>, row: Row) -> Row {
    let user = policy.users.get(name).cloned().unwrap_or_default();
    let each = policy.user_limits(name).lowest(per_user_in(policy, account));
    Row {
        user: name.to_owned(),
        parent: String::new(),
        shares: Some(user.shares.unwrap_or(1)),
        admin_level: user.admin_level,
        default_account: policy.default_account(name).unwrap_or_default().to_owned(),
        default_qos: policy.default_qos(name, account).unwrap_or_default().to_owned(),
        granted: granted(policy, name, account),
        group: user.limits,
        each,
        ..row
    }
}

/// The selected users in each of their accounts, and those who only have settings.
fn users(policy: &Policy, request: &Request) -> Vec<Row> {
    let mut rows = associations(policy, request);
    rows.retain(|row| !row.user.is_empty());
    let others = policy.users.keys().filter(|name| request.accounts.is_empty() && is_among(&request.names, name));
    let others = others.filter(|name| policy.accounts_of(name).next().is_none());
    rows.extend(others.map(|name| member(policy, name, None, Row::default())));
    rows.sort_by(|one, other| one.user.cmp(&other.user));
    rows
}
