//! `sacctmgr dump`, which writes the accounts, users and QOS in Slurm's format.

use super::{list::preempt_mode, root::ROOT};
use crate::{
    policy::limits::{per_user_in, resources, resources_per_job},
    report::format::notation::clock,
};
use batch_api::{
    policy::{Account, Limits, NORMAL_QOS, Policy, Qos, QosGrants},
    slurm::CLUSTER,
};
use std::{collections::BTreeMap, fmt::Display};

/// One line, such as `Account - 'lab':Fairshare=3`.
struct Line(String);

impl Line {
    fn new(kind: &str, name: &str) -> Self {
        Self(format!("{kind} - {}", quoted(name)))
    }

    /// Adds a setting, unless its value is missing or empty.
    fn with(mut self, name: &str, value: Option<impl Display>) -> Self {
        if let Some(value) = value.map(|value| value.to_string()).filter(|value| !value.is_empty()) {
            let is_plain = value.chars().all(|one| one.is_ascii_digit());
            self.0 = format!("{}:{name}={}", self.0, if is_plain { value } else { quoted(&value) });
        }
        self
    }

    /// `each` has the limits for each user, and `group` those for all jobs together. A load refuses limits that
    /// are higher than those `above`, which apply anyway.
    fn with_limits(self, group: Limits, each: Limits, above: Limits) -> Self {
        let per_job = group.lowest(each).capped_by(above);
        let each = each.capped_by(above);
        self.with("GrpJobs", group.running_jobs)
            .with("GrpSubmitJobs", group.waiting_jobs)
            .with("GrpTRES", Some(resources(&group)))
            .with("MaxJobs", each.running_jobs)
            .with("MaxSubmitJobs", each.waiting_jobs)
            .with("MaxTRESPerUser", Some(resources(&each)))
            .with("MaxTRESPerJob", Some(resources_per_job(&per_job)))
            .with("MaxWallDurationPerJob", per_job.max_time.map(|time| clock(time.0)))
    }

    fn with_grants(self, grants: &QosGrants, default: Option<&String>) -> Self {
        let signed = |sign, names: &[String]| Vec::from_iter(names.iter().map(|name| format!("{sign}{name}")));
        let changes = [signed('+', &grants.add), signed('-', &grants.remove)].concat();
        // An empty list would mean the inherited one.
        let allows_none = grants.only.as_ref().is_some_and(Vec::is_empty);
        self.with(
            "QOS",
            grants.only.as_ref().map(|names| if allows_none { NORMAL_QOS.to_owned() } else { names.join(",") }),
        )
        .with("QOS", allows_none.then(|| format!("-{NORMAL_QOS}")))
        .with("QOS", Some(changes.join(",")))
        .with("DefaultQOS", default)
    }
}

/// The format has no escapes, so a text cannot have both kinds of quotes.
fn quoted(text: &str) -> String {
    if text.contains('\'') { format!("\"{}\"", text.replace('"', "'")) } else { format!("'{text}'") }
}

pub(super) fn text(policy: &Policy) -> String {
    let mut lines = Vec::from_iter(policy.qos.iter().map(|(name, one)| qos(name, one)));
    let mut root = policy.accounts.get(ROOT).cloned().unwrap_or_default();
    // A QOS is closed when it is loaded.
    let is_open = |name: &&String| *name != NORMAL_QOS && policy.allows_qos("", None, name);
    let open = policy.qos.keys().filter(is_open).filter(|name| policy.allows_qos("", Some(ROOT), name));
    root.qos.add.extend(Vec::from_iter(open.cloned()));
    lines.push(account(policy, Line::new("Cluster", CLUSTER), ROOT, &root));
    let mut children: BTreeMap<&str, Vec<(&String, &Account)>> = BTreeMap::new();
    for (name, one) in policy.accounts.iter().filter(|(name, _)| *name != ROOT) {
        children.entry(one.parent.as_deref().unwrap_or(ROOT)).or_default().push((name, one));
    }
    let mut parents = vec![(ROOT, &root)];
    while let Some((parent, Account { users, .. })) = parents.pop() {
        lines.push(Line::new("Parent", parent));
        lines.extend(users.iter().map(|name| user(policy, name)));
        for (name, one) in children.remove(parent).unwrap_or_default() {
            lines.push(account(policy, Line::new("Account", name), name, one));
            parents.push((name, one));
        }
    }
    lines.into_iter().map(|line| line.0 + "\n").collect()
}

/// The users whom a dump leaves out, because they have settings but no account.
pub(super) fn left_out(policy: &Policy) -> impl Iterator<Item = &String> {
    policy.users.keys().filter(|name| policy.accounts_of(name).next().is_none())
}

fn qos(name: &str, qos: &Qos) -> Line {
    let preemption = qos.preemption.as_ref();
    Line::new("QOS", name)
        .with("Priority", Some(qos.priority))
        .with("Flags", qos.deny_on_limit.then_some("DenyOnLimit"))
        .with("Preempt", Some(qos.preempts.join(",")))
        .with("PreemptMode", preemption.map(|_| preempt_mode(qos)))
        .with("GraceTime", preemption.and_then(|one| one.grace_time).map(|time| time.0))
        .with_limits(qos.limits, qos.per_user, Limits::default())
}

fn account(policy: &Policy, line: Line, name: &str, account: &Account) -> Line {
    let mut grants = account.qos.clone();
    let allowed = policy.qos.iter().filter(|(_, qos)| qos.allowed_accounts.iter().any(|one| one == name));
    grants.add.extend(allowed.map(|(qos, _)| qos).filter(|qos| policy.allows_qos("", Some(name), qos)).cloned());
    line.with("Description", Some(&account.description))
        .with("Fairshare", account.shares)
        .with_limits(account.limits, account.per_user, per_user_in(policy, account.parent.as_deref()))
        .with_grants(&grants, account.default_qos.as_ref())
}

fn user(policy: &Policy, name: &str) -> Line {
    let user = policy.users.get(name).cloned().unwrap_or_default();
    let above = policy.accounts_of(name).map(|account| per_user_in(policy, Some(account)));
    Line::new("User", name)
        .with("DefaultAccount", policy.default_account(name))
        .with("AdminLevel", user.admin_level.map(|level| format!("{level:?}")))
        .with("Fairshare", user.shares)
        .with_limits(user.limits, Limits::default(), above.fold(Limits::default(), Limits::lowest))
        .with_grants(&user.qos, user.default_qos.as_ref())
}
