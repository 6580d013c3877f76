//! Finds mistakes and contradictions in a policy.

use super::{ALL_AGENTS, Limits, NORMAL_QOS, Partition, Policy, Preemption, Reservation, Time};
use crate::slurm::hostlist;
use std::collections::{BTreeMap, BTreeSet};

/// The longest name of a partition, account, QOS, licence or reservation, in bytes.
pub const NAME_BYTES_MAX: usize = 64;

/// The largest policy, in bytes of JSON.
const BYTES_MAX: usize = 1 << 20;

/// The most levels of accounts.
const DEPTH_MAX: usize = 16;

/// The most partitions, the most QOS and the most reservations.
pub const ENTRIES_MAX: usize = 500;

/// The most hosts in all host lists together.
pub const HOSTS_MAX: usize = 500_000;

/// What is wrong with a policy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct InvalidPolicy {
    /// Where it is, such as `partitions.gpu.max_time`.
    pub field: String,
    pub message: String,
}

type Checked<T = ()> = Result<T, InvalidPolicy>;

fn wrong<T>(field: impl Into<String>, message: impl Into<String>) -> Checked<T> {
    Err(InvalidPolicy { field: field.into(), message: message.into() })
}

impl Policy {
    /// Finds out what is wrong.
    ///
    /// # Errors
    /// The first thing that is.
    pub fn check(&self) -> Checked {
        self.check_sizes()?;
        self.check_names()?;
        check_limits("per_user", &self.per_user)?;
        self.check_accounts()?;
        self.check_users()?;
        self.check_qos()?;
        let mut hosts_left = HOSTS_MAX;
        for (name, partition) in &self.partitions {
            self.check_partition(name, partition, &mut hosts_left)?;
        }
        self.check_reservations(&mut hosts_left)
    }

    fn check_sizes(&self) -> Checked {
        let bytes = serde_json::to_vec(self).map_or(usize::MAX, |json| json.len());
        if bytes > BYTES_MAX {
            return wrong("policy", format!("it has {bytes} bytes as JSON, and the limit is {BYTES_MAX}"));
        }
        let counts =
            [("partitions", self.partitions.len()), ("qos", self.qos.len()), ("reservations", self.reservations.len())];
        match counts.into_iter().find(|(_, count)| *count > ENTRIES_MAX) {
            Some((field, count)) => wrong(field, format!("there are {count}, and the limit is {ENTRIES_MAX}")),
            None => Ok(()),
        }
    }

    fn check_names(&self) -> Checked {
        let kinds: [(&str, Vec<&String>); 5] = [
            ("partitions", self.partitions.keys().collect()),
            ("accounts", self.accounts.keys().collect()),
            ("qos", self.qos.keys().collect()),
            ("licenses", self.licenses.keys().collect()),
            ("reservations", self.reservations.keys().collect()),
        ];
        for (field, names) in kinds {
            let mut seen = BTreeMap::new();
            for name in names {
                let is_plain = name.chars().all(|c| c.is_alphanumeric() || "_-.@+".contains(c));
                if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
                    let rule = format!("use 1 to {NAME_BYTES_MAX} letters, digits and _-.@+");
                    return wrong(field, format!("\"{:.100}\" is not a valid name; {rule}", name.escape_debug()));
                }
                if let Some(other) = seen.insert(name.to_lowercase(), name) {
                    return wrong(field, format!("{other} and {name} only differ in letter case"));
                }
            }
        }
        check_user_names("users", self.users.keys())
    }

    fn check_accounts(&self) -> Checked {
        for (name, account) in &self.accounts {
            let at = |field| format!("accounts.{name}.{field}");
            self.require_accounts(&at("parent"), account.parent.as_slice())?;
            let above: Vec<&str> = self.ancestors(name).skip(1).take(DEPTH_MAX).collect();
            if let Some(end) = above.iter().position(|other| other == name) {
                return wrong(at("parent"), format!("{name} is below {}", above[..=end].join(", which is below ")));
            }
            if above.iter().collect::<BTreeSet<_>>().len() == DEPTH_MAX {
                return wrong(at("parent"), format!("accounts can have at most {DEPTH_MAX} levels"));
            }
            if account.description.contains(char::is_control) {
                return wrong(at("description"), "must be one line without control characters");
            }
            account.qos.lists().try_for_each(|names| self.require_qos(&at("qos"), names))?;
            self.require_qos(&at("default_qos"), account.default_qos.as_slice())?;
            check_shares(&at("shares"), account.shares)?;
            check_user_names(&at("users"), account.users.iter())?;
            check_limits(&at("limits"), &account.limits)?;
            check_limits(&at("per_user"), &account.per_user)?;
        }
        Ok(())
    }

    fn check_users(&self) -> Checked {
        for (name, user) in &self.users {
            let at = |field| format!("users.{name}.{field}");
            self.require_accounts(&at("default_account"), user.default_account.as_slice())?;
            if let Some(account) = user.default_account.as_ref().filter(|one| !self.accounts[*one].users.contains(name))
            {
                return wrong(at("default_account"), format!("accounts.{account}.users does not have {name}"));
            }
            self.require_qos(&at("default_qos"), user.default_qos.as_slice())?;
            user.qos.lists().try_for_each(|names| self.require_qos(&at("qos"), names))?;
            check_shares(&at("shares"), user.shares)?;
            check_limits(&at("limits"), &user.limits)?;
        }
        Ok(())
    }

    fn check_qos(&self) -> Checked {
        for (name, qos) in &self.qos {
            let at = |field| format!("qos.{name}.{field}");
            self.require_qos(&at("preempts"), &qos.preempts)?;
            self.require_accounts(&at("allowed_accounts"), &qos.allowed_accounts)?;
            check_preemption(&at("preemption"), qos.preemption.as_ref())?;
            check_limits(&at("limits"), &qos.limits)?;
            check_limits(&at("per_user"), &qos.per_user)?;
        }
        // What is left after removing those that preempt nothing that is left leads into a cycle.
        let mut left: BTreeSet<&String> = self.qos.keys().collect();
        let victim = |name: &String, left: &BTreeSet<&String>| {
            self.qos[name].preempts.iter().find(|victim| left.contains(victim))
        };
        loop {
            let before = left.clone();
            left.retain(|name| victim(name, &before).is_some());
            if left.len() == before.len() {
                break;
            }
        }
        let mut path = std::iter::successors(left.first().copied(), |name| victim(name, &left)).skip(left.len());
        let Some(first) = path.next() else { return Ok(()) };
        let cycle: Vec<&str> = path.take_while(|name| *name != first).chain([first]).map(String::as_str).collect();
        wrong(format!("qos.{first}.preempts"), format!("{first} preempts {}", cycle.join(", which preempts ")))
    }

    fn check_partition(&self, name: &str, partition: &Partition, hosts_left: &mut usize) -> Checked {
        let at = |field| format!("partitions.{name}.{field}");
        if let Some(other) = self.default_partition().filter(|other| partition.default && *other != name) {
            return wrong(at("default"), format!("{other} and {name} are both the default; choose one"));
        }
        if let Some(list) = &partition.agents {
            hosts(&at("agents"), list, hosts_left)?;
        }
        check_time(&at("default_time"), partition.default_time)?;
        check_time(&at("max_time"), partition.max_time)?;
        if let Some((default, most)) = partition.default_time.zip(partition.longest_time()).filter(|(a, b)| a > b) {
            return wrong(at("default_time"), format!("{default} is longer than the partition's max_time of {most}"));
        }
        if partition.default_mem_per_cpu == Some(0) {
            return wrong(at("default_mem_per_cpu"), "must be at least 1");
        }
        self.require_accounts(&at("allowed_accounts"), &partition.allowed_accounts)?;
        check_preemption(&at("preemption"), partition.preemption.as_ref())?;
        check_limits(&at("limits"), &partition.limits)?;
        check_limits(&at("per_user"), &partition.per_user)
    }

    fn check_reservations(&self, hosts_left: &mut usize) -> Checked {
        let mut by_start: Vec<(&String, &Reservation)> = self.reservations.iter().collect();
        by_start.sort_by_key(|(_, reservation)| reservation.start);
        let is_for_all = |reservation: &Reservation| reservation.agents.eq_ignore_ascii_case(ALL_AGENTS);
        // By the host's name without its domain: the full names, and the positions of the reservations that have them.
        let mut taken: BTreeMap<String, Vec<(String, usize)>> = BTreeMap::new();
        for (position, (name, reservation)) in by_start.iter().enumerate() {
            let at = |field| format!("reservations.{name}.{field}");
            let Reservation { start, end, .. } = reservation;
            if end <= start {
                return wrong(at("end"), format!("{end} is not after the start, {start}"));
            }
            if reservation.users.is_empty() && reservation.accounts.is_empty() {
                return wrong(at("users"), "name the users or the accounts that may use the reservation");
            }
            check_user_names(&at("users"), reservation.users.iter())?;
            self.require_accounts(&at("accounts"), &reservation.accounts)?;
            if reservation.maintenance {
                hosts(&at("agents"), &reservation.agents, hosts_left)?;
                continue;
            }
            let is_open = |earlier: usize| by_start[earlier].1.end > *start && !by_start[earlier].1.maintenance;
            let overlap = |earlier: usize, place: &str| {
                let other = by_start[earlier].0;
                let until = by_start[earlier].1.end.min(*end);
                wrong(at("agents"), format!("{name} overlaps with {other} on {place} from {start} to {until}"))
            };
            let has_all = |earlier: usize| is_for_all(reservation) || is_for_all(by_start[earlier].1);
            if let Some(earlier) = (0..position).find(|earlier| is_open(*earlier) && has_all(*earlier)) {
                let fewer = if is_for_all(reservation) { by_start[earlier].1 } else { *reservation };
                return overlap(earlier, &fewer.agents);
            }
            for host in hosts(&at("agents"), &reservation.agents, hosts_left)? {
                let holders = taken.entry(without_domain(&host)).or_default();
                holders.retain(|(_, earlier)| is_open(*earlier));
                let is_same =
                    |other: &str| hostlist::matches_host(other, &host) || hostlist::matches_host(&host, other);
                if let Some((_, earlier)) = holders.iter().find(|(other, one)| *one != position && is_same(other)) {
                    return overlap(*earlier, &host);
                }
                if holders.last().is_none_or(|(other, _)| *other != host) && holders.len() < ENTRIES_MAX {
                    holders.push((host, position));
                }
            }
        }
        Ok(())
    }

    fn require_accounts(&self, field: &str, names: &[String]) -> Checked {
        match names.iter().find(|name| !self.accounts.contains_key(*name)) {
            Some(name) => wrong(field, missing("account", name, self.accounts.keys())),
            None => Ok(()),
        }
    }

    fn require_qos(&self, field: &str, names: &[String]) -> Checked {
        match names.iter().find(|name| *name != NORMAL_QOS && !self.qos.contains_key(*name)) {
            Some(name) => wrong(field, missing("QOS", name, self.qos.keys())),
            None => Ok(()),
        }
    }
}

/// Says that something does not exist, and what does.
pub fn missing(kind: &str, name: &str, known: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    format!("there is no {kind} \"{:.100}\"; the cluster has {}", name.escape_debug(), listed(known))
}

/// The first few of some names.
pub fn listed(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    const SHOWN_MAX: usize = 20;
    let mut names = names.into_iter();
    let shown: Vec<String> = names.by_ref().take(SHOWN_MAX).map(|name| name.as_ref().to_owned()).collect();
    match (shown.len(), names.count()) {
        (0, _) => "none".to_owned(),
        (_, 0) => shown.join(", "),
        (_, more) => format!("{} and {more} more", shown.join(", ")),
    }
}

fn without_domain(host: &str) -> String {
    let short = host.split('.').next().filter(|short| hostlist::matches_host(short, host));
    short.unwrap_or(host).to_ascii_lowercase()
}

fn hosts(field: &str, list: &str, left: &mut usize) -> Checked<Vec<String>> {
    let hosts = hostlist::expand(list).or_else(|invalid| wrong(field, invalid.to_string()))?;
    if hosts.is_empty() || list.contains(|c: char| c.is_control() && !c.is_whitespace()) {
        return wrong(field, "write hostnames such as n[1-8],big, or ALL");
    }
    let Some(rest) = left.checked_sub(hosts.len()) else {
        return wrong(field, format!("all host lists together can have at most {HOSTS_MAX} hosts"));
    };
    *left = rest;
    Ok(hosts)
}

fn check_user_names<'a>(field: &str, mut names: impl Iterator<Item = &'a String>) -> Checked {
    let is_odd = |c: char| c.is_control() || ",|/".contains(c);
    match names.find(|name| !(1..=128).contains(&name.len()) || name.contains(is_odd) || name.trim() != *name) {
        Some(name) => wrong(field, format!("\"{:.200}\" is not the name of one user", name.escape_debug())),
        None => Ok(()),
    }
}

fn check_shares(field: &str, shares: Option<u32>) -> Checked {
    if shares == Some(0) { wrong(field, "must be at least 1") } else { Ok(()) }
}

fn check_time(field: &str, time: Option<Time>) -> Checked {
    if time == Some(Time(0)) { wrong(field, "must not be 0; leave it out for no limit") } else { Ok(()) }
}

fn check_limits(field: &str, limits: &Limits) -> Checked {
    check_time(&format!("{field}.max_time"), limits.max_time)
}

fn check_preemption(field: &str, preemption: Option<&Preemption>) -> Checked {
    match preemption.filter(|preemption| preemption.signal_number().is_none()) {
        Some(_) => wrong(format!("{field}.signal"), "write TERM, INT, HUP, USR1 or USR2"),
        None => Ok(()),
    }
}
