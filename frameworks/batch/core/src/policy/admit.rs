//! Checks a job against the policy, and fills in its defaults. The first words of each refusal are Slurm's.

use crate::{Batch, Job, Refused, View, commands::invalid, scheduler::size::Size};
use batch_api::{
    Spec,
    policy::{KILL_WAIT_SECONDS, NORMAL_QOS, Partition, Policy, Time, listed, missing},
    slurm::{Memory, PARTITION},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

const WRONG_ACCOUNT: &str = "Invalid account or account/partition combination specified";

impl Batch {
    /// Admits a new job.
    pub(crate) fn admit(&self, user: &str, spec: &mut Spec) -> Result<(), Refused> {
        self.view.complete(user, spec, self.now.wall.0)?;
        require_time(&self.view.policy, user, spec)?;
        self.view.require_size(user, spec)?;
        self.check_waiting_limit(user, spec)
    }

    /// Admits the new description of a job. What stays as it was is not checked, because the policy may have changed.
    /// With `only_waiting`, a longer time limit is not meant for the elements that run.
    pub(crate) fn admit_change(&self, job: &Job, spec: &mut Spec, only_waiting: bool) -> Result<(), Refused> {
        let view = &self.view;
        let user = job.user.as_str();
        let before = &*job.spec;
        let is_moved = spec.names() != before.names() || spec.licenses != before.licenses;
        if is_moved {
            view.complete(user, spec, self.now.wall.0)?;
            self.check_waiting_move(job, spec)?;
        }
        if is_moved || Size::least(spec) != Size::least(before) {
            view.require_size(user, spec)?;
        }
        // Only operators can give a running job more time, and they may exceed the maximum.
        let has_new_limit =
            spec.time_limit_seconds != before.time_limit_seconds && (job.tally.active == 0 || only_waiting);
        if is_moved || has_new_limit { require_time(&view.policy, user, spec) } else { Ok(()) }
    }
}

impl View {
    /// Checks the names in a job, and gives it the defaults of the policy.
    pub(crate) fn complete(&self, user: &str, spec: &mut Spec, now_ms: u64) -> Result<(), Refused> {
        let policy = &*self.policy;
        choose_account(policy, user, spec)?;
        self.choose_partitions(spec)?;
        choose_qos(policy, user, spec)?;
        choose_reservation(policy, user, spec, now_ms)?;
        choose_licenses(policy, spec)?;
        add_defaults(policy, user, spec);
        Ok(())
    }

    fn choose_partitions(&self, spec: &mut Spec) -> Result<(), Refused> {
        if !self.has_partitions() {
            return Ok(());
        }
        let policy = &*self.policy;
        let mut asked: Vec<&str> = spec.partitions().collect();
        if asked.is_empty() && !policy.partitions.is_empty() {
            asked.push(policy.default_partition().ok_or_else(|| {
                let names = listed(self.partition_names());
                invalid("partition", format!("No partition specified or system default partition: choose from {names}"))
            })?);
        }
        let known = self.partition_names();
        let mut chosen = Vec::new();
        let mut refusal = None;
        for name in asked {
            let name = spelling(name, &known).ok_or_else(|| {
                let why = missing("partition", name, &known);
                invalid("partition", format!("Invalid partition name specified: {why}"))
            })?;
            // As in Slurm, one partition that takes the job is enough.
            match require_partition(policy, name, spec.account()) {
                Ok(()) if chosen.contains(&name) => {}
                Ok(()) => chosen.push(name),
                Err(refused) => refusal = refusal.or(Some(refused)),
            }
        }
        if chosen.is_empty() {
            return refusal.map_or(Ok(()), Err);
        }
        chosen.sort_by_key(|name| Reverse(policy.partitions.get(*name).map_or(0, |partition| partition.priority)));
        spec.set_name("partition", chosen.join(","));
        Ok(())
    }

    /// Warns if a job gets less time after SIGTERM than it has asked for, unless that is the default of `sbatch`.
    #[must_use]
    pub fn shortened_grace(&self, spec: &Spec) -> Option<String> {
        let most = self.policy.max_kill_grace_seconds();
        let is_longer = spec.kill_grace_seconds? > most.max(KILL_WAIT_SECONDS);
        is_longer.then(|| format!("--kill-grace is shortened to the policy's max_kill_grace of {}", Time(most)))
    }

    /// Names the options of a job that mean nothing, because the cluster has nothing of their kind.
    #[must_use]
    pub fn unused_options(&self, spec: &Spec) -> Option<String> {
        let policy = &*self.policy;
        let options = [
            ("partition", !self.has_partitions() && spec.partition().is_some_and(|name| name != PARTITION)),
            ("qos", policy.qos.is_empty() && spec.qos().is_some_and(|name| name != NORMAL_QOS)),
            ("reservation", policy.reservations.is_empty() && spec.reservation().is_some()),
            ("licenses", policy.licenses.is_empty() && !spec.licenses.is_empty()),
            ("mail-type", !self.sends_mail && spec.mail.is_some()),
        ];
        let unused: Vec<&str> = options.into_iter().filter(|(_, is_so)| *is_so).map(|(name, _)| name).collect();
        (!unused.is_empty()).then(|| format!("these options have no effect here: --{}", unused.join(", --")))
    }
}

/// Says so if a user needs an account, and has none.
pub(crate) fn missing_account(policy: &Policy, user: &str) -> Option<String> {
    (policy.require_account && policy.default_account(user).is_none())
        .then(|| format!("the policy requires an account, and {user} is in none; ask an operator for one"))
}

fn choose_account(policy: &Policy, user: &str, spec: &mut Spec) -> Result<(), Refused> {
    let refuse = |why: String| invalid("account", format!("{WRONG_ACCOUNT}: {why}"));
    if let Some(why) = missing_account(policy, user) {
        return Err(refuse(why));
    }
    if policy.accounts.is_empty() {
        return Ok(());
    }
    let Some(asked) = spec.account().or_else(|| policy.default_account(user)) else { return Ok(()) };
    let (name, account) =
        find(&policy.accounts, asked).ok_or_else(|| refuse(missing("account", asked, policy.accounts.keys())))?;
    if !account.users.iter().any(|member| member == user) {
        let own = listed(policy.accounts_of(user));
        return Err(refuse(format!("{user} is not a user of the account {name}; the user's accounts: {own}")));
    }
    spec.set_name("account", name.clone());
    Ok(())
}

fn require_partition(policy: &Policy, name: &str, account: Option<&str>) -> Result<(), Refused> {
    let Some(partition) = policy.partitions.get(name) else { return Ok(()) };
    if !partition.state.accepts_jobs() {
        let why = format!("Required partition not available (inactive or drain): {name} accepts no jobs");
        return Err(invalid("partition", why));
    }
    let why = account_refusal(policy, &partition.allowed_accounts, account);
    why.map_or(Ok(()), |why| Err(invalid("partition", format!("{WRONG_ACCOUNT}: the partition {name} {why}"))))
}

/// Why a list of allowed accounts keeps a job out.
fn account_refusal(policy: &Policy, allowed: &[String], account: Option<&str>) -> Option<String> {
    (!allowed.is_empty() && !policy.lists_account(allowed, account)).then(|| {
        let own = account.map_or("no account".to_owned(), |name| format!("the account {name}"));
        format!("is only for {}, and the job has {own}", listed(allowed))
    })
}

fn choose_qos(policy: &Policy, user: &str, spec: &mut Spec) -> Result<(), Refused> {
    if policy.qos.is_empty() {
        return Ok(());
    }
    let refuse = |why: String| invalid("qos", format!("Invalid qos specification: {why}"));
    let asked = spec.qos().unwrap_or_else(|| policy.usual_qos(user, spec.account()));
    let name = match find(&policy.qos, asked) {
        Some((name, _)) => name.as_str(),
        None if asked.eq_ignore_ascii_case(NORMAL_QOS) => NORMAL_QOS,
        None => return Err(refuse(missing("QOS", asked, policy.qos.keys()))),
    };
    if let Some(why) = policy.qos_refusal(user, spec.account(), name) {
        return Err(refuse(why));
    }
    spec.set_name("qos", name.to_owned());
    Ok(())
}

fn choose_reservation(policy: &Policy, user: &str, spec: &mut Spec, now_ms: u64) -> Result<(), Refused> {
    let Some(asked) = spec.reservation().filter(|_| !policy.reservations.is_empty()) else { return Ok(()) };
    let refuse = |why: String| invalid("reservation", format!("Requested reservation is invalid: {why}"));
    let (name, reservation) = find(&policy.reservations, asked)
        .ok_or_else(|| refuse(missing("reservation", asked, policy.reservations.keys())))?;
    if reservation.end.0 <= now_ms {
        return Err(refuse(format!("{name} ended at {}", reservation.end)));
    }
    if !policy.may_use(reservation, user, spec.account()) {
        let owners = listed(reservation.users.iter().chain(&reservation.accounts));
        let why = format!("Access denied to requested reservation: {name} is for {owners}, and not for {user}");
        return Err(invalid("reservation", why));
    }
    spec.set_name("reservation", name.clone());
    Ok(())
}

fn choose_licenses(policy: &Policy, spec: &mut Spec) -> Result<(), Refused> {
    if policy.licenses.is_empty() {
        return Ok(());
    }
    let refuse = |why: String| invalid("licenses", format!("Invalid license specification: {why}"));
    for (asked, count) in std::mem::take(&mut spec.licenses) {
        let (name, total) =
            find(&policy.licenses, &asked).ok_or_else(|| refuse(missing("licence", &asked, policy.licenses.keys())))?;
        let sum = spec.licenses.entry(name.clone()).or_default();
        *sum = sum.saturating_add(count);
        if *sum > *total {
            return Err(refuse(format!("the job asks for {sum} of {name}, and the cluster has {total}")));
        }
    }
    Ok(())
}

fn add_defaults(policy: &Policy, user: &str, spec: &mut Spec) {
    let partitions: Vec<&Partition> = spec.partitions().filter_map(|name| policy.partitions.get(name)).collect();
    if spec.time_limit_seconds.is_none() {
        // The shortest lets the job run in each of its partitions.
        let defaults = partitions.iter().filter_map(|one| one.default_time.or_else(|| one.longest_time()));
        spec.time_limit_seconds = defaults.chain(policy.max_time(user, spec)).min().map(|time| time.0);
    }
    let per_cpu = partitions.iter().find_map(|partition| partition.default_mem_per_cpu);
    if let Some(per_cpu) = per_cpu.filter(|_| spec.slurm.as_ref().is_some_and(|one| one.memory == Memory::Share)) {
        spec.set_memory(Memory::PerTask, per_cpu as f64 * spec.cpus);
    }
}

fn require_time(policy: &Policy, user: &str, spec: &Spec) -> Result<(), Refused> {
    let asked = spec.time_limit_seconds.map(Time);
    let exceeded = policy.max_times(user, spec).filter(|(most, ..)| asked.is_none_or(|asked| asked > *most)).min();
    let Some((most, kind, name)) = exceeded else { return Ok(()) };
    let asked = asked.map_or("unlimited time".to_owned(), |asked| asked.to_string());
    let why = format!("the job asks for {asked}, and the {kind} {name} allows {most}");
    Err(invalid("time_limit_seconds", format!("Requested time limit is invalid: {why}")))
}

/// An entry by its name in any letter case.
fn find<'a, T>(entries: &'a BTreeMap<String, T>, name: &str) -> Option<(&'a String, &'a T)> {
    entries.get_key_value(name).or_else(|| entries.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)))
}

/// The known name that is meant, in any letter case.
fn spelling<'a>(name: &str, known: &BTreeSet<&'a str>) -> Option<&'a str> {
    known.get(name).or_else(|| known.iter().find(|known| known.eq_ignore_ascii_case(name))).copied()
}
