//! `sacctmgr add`, `modify` and `delete`.

use super::{
    grants,
    request::{Entity, Request, Verb},
};
use crate::{
    Failure,
    policy::{
        limits::{self, GROUP, PER_USER},
        partition::set_preempt_mode,
        setting::{Rejected, Setting, lookup},
    },
};
use batch_core::policy::{Limits, NORMAL_QOS, Policy, Time, User};

/// The account above all others in Slurm.
pub(super) const ROOT: &str = "root";

const ACCOUNT: [&str; 6] = ["Parent", "Description", "Fairshare", "Shares", "QOSLevel", "DefaultQOS"];
const USER: [&str; 5] = ["DefaultAccount", "DefaultQOS", "Fairshare", "Shares", "QOSLevel"];
const QOS: [&str; 4] = ["Priority", "Preempt", "PreemptMode", "GraceTime"];

/// Applies a request to one of its names.
type Edit = fn(&mut Policy, &Request, &str) -> Result<(), Failure>;

/// Whether a setting is only a text for people that the policy has no place for.
pub(super) fn is_ignored(entity: Entity, setting: &Setting) -> bool {
    let texts: &[&str] = if entity == Entity::Qos { &["Description"] } else { &["Organization"] };
    lookup(&setting.name, texts).is_some()
}

/// Edits the policy, and returns the lines that say what has changed.
pub(super) fn apply(policy: &mut Policy, request: &Request) -> Result<String, Failure> {
    let (noun, edit): (_, Edit) = match request.entity {
        Entity::Account => ("Account(s)", edit_account),
        Entity::User => ("User(s)", edit_user),
        Entity::Qos => ("QOS(s)", edit_qos),
        Entity::Cluster if request.verb == Verb::Add && request.settings.is_empty() => {
            return Ok(" There is one cluster already.\n".to_owned());
        }
        _ => return Err(Failure::Other("only accounts, users and QOS can be changed".to_owned())),
    };
    let mut names = request.names.clone();
    if names.is_empty() && request.verb != Verb::Add {
        let accounts = request.accounts.iter().filter_map(|name| policy.accounts.get(name));
        names.extend(accounts.flat_map(|account| account.users.iter().cloned()));
    }
    if names.is_empty() {
        return Err(Failure::Other(format!("name the {}", noun.to_ascii_lowercase())));
    }
    if request.verb == Verb::Modify && request.settings.is_empty() {
        return Err(Failure::Other("write the changes after `set`".to_owned()));
    }
    let unusable = grants::unusable_defaults(policy);
    names.iter().try_for_each(|name| edit(policy, request, name))?;
    if let Some(why) = grants::unusable_defaults(policy).difference(&unusable).next() {
        return Err(Failure::Other(format!("{why}; change DefaultQOS too")));
    }
    let verb = match request.verb {
        Verb::Add => "Adding",
        Verb::Delete => "Deleting",
        _ => "Modifying",
    };
    let mut lines = vec![format!(" {verb} {noun}")];
    lines.extend(names.iter().map(|name| format!("  {name}")));
    lines.extend((!request.settings.is_empty()).then(|| " Settings".to_owned()));
    lines.extend(request.settings.iter().map(|setting| format!("  {setting}")));
    lines.extend(request.settings.iter().flat_map(|setting| grants::open_anyway(policy, setting)));
    if request.verb == Verb::Delete && request.entity != Entity::Qos && !policy.require_account {
        lines
            .push(" Users without an account can still run jobs, because the policy lacks require_account.".to_owned());
    }
    Ok(lines.join("\n") + "\n")
}

/// Fails unless a thing is new for `add`, and exists for the other verbs.
fn check_presence(verb: Verb, exists: bool, thing: &str) -> Result<(), Failure> {
    match (verb, exists) {
        (Verb::Add, true) => Err(Failure::Other(format!("{thing} exists already. Nothing new added."))),
        (Verb::Modify | Verb::Delete, false) => Err(Failure::Other(format!("{thing} does not exist"))),
        _ => Ok(()),
    }
}

fn key(setting: &Setting, own: &[&'static str]) -> Result<&'static str, Rejected> {
    setting.key(&[own, &GROUP, &PER_USER].concat())
}

fn sets_default_qos(settings: &[Setting], own: &[&'static str]) -> bool {
    settings.iter().any(|setting| key(setting, own) == Ok("DefaultQOS"))
}

fn set_limit(group: &mut Limits, each: &mut Limits, key: &str, setting: &Setting) -> Result<(), Rejected> {
    limits::set(if GROUP.contains(&key) { group } else { each }, key, setting)
}

/// Slurm lets a `Max` setting replace a lower one of an account above. Here both would apply.
fn require_effect(policy: &Policy, account: Option<&str>, key: &str, setting: &Setting) -> Result<(), Rejected> {
    let mut given = Limits::default();
    limits::set(&mut given, key, setting)?;
    let inherited = limits::per_user_in(policy, account);
    if key.starts_with("Max") && given.or(inherited) != given.lowest(inherited) {
        let account = account.unwrap_or_default();
        return Err(setting.unsupported(format!("the lower limit in account {account} would still apply; raise that")));
    }
    Ok(())
}

fn edit_account(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    if name == ROOT && request.verb == Verb::Modify && !policy.accounts.contains_key(ROOT) {
        return Ok(request.settings.iter().try_for_each(|setting| grants::edit_root(policy, setting))?);
    }
    check_presence(request.verb, policy.accounts.contains_key(name), &format!("account {name}"))?;
    let mut account = policy.accounts.remove(name).unwrap_or_default();
    if request.verb == Verb::Delete {
        for qos in policy.qos.values_mut().filter(|qos| qos.allowed_accounts.iter().any(|one| one == name)) {
            qos.allowed_accounts.retain(|one| one != name);
            qos.needs_grant = true;
        }
        account.users.iter().for_each(|user| forget_account(policy, user, name));
        return Ok(());
    }
    let mut settings: Vec<&Setting> = request.settings.iter().collect();
    // Limits are compared with those of the new parent.
    settings.sort_by_key(|setting| key(setting, &ACCOUNT) != Ok("Parent"));
    for setting in settings {
        match key(setting, &ACCOUNT)? {
            "Parent" => {
                account.parent =
                    setting.optional_text()?.filter(|one| one != ROOT || policy.accounts.contains_key(ROOT));
            }
            "Description" => setting.text()?.clone_into(&mut account.description),
            "Fairshare" | "Shares" => account.shares = setting.limit()?,
            "QOSLevel" => grants::edit(policy, &mut account.qos, setting)?,
            "DefaultQOS" => account.default_qos = setting.optional_text()?,
            key => {
                require_effect(policy, account.parent.as_deref(), key, setting)?;
                set_limit(&mut account.limits, &mut account.per_user, key, setting)?;
            }
        }
    }
    let default = account.default_qos.clone().filter(|_| sets_default_qos(&request.settings, &ACCOUNT));
    policy.accounts.insert(name.to_owned(), account);
    if let Some(qos) = default.filter(|qos| !policy.allows_qos("", Some(name), qos)) {
        grants::add(&mut policy.accounts.entry(name.to_owned()).or_default().qos, &qos);
    }
    Ok(())
}

/// Updates the settings of a user who has left an account.
fn forget_account(policy: &mut Policy, user: &str, account: &str) {
    if policy.accounts_of(user).next().is_none() {
        policy.users.remove(user);
    } else if let Some(user) = policy.users.get_mut(user) {
        user.default_account.take_if(|name| name == account);
    }
}

fn edit_user(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    let own: Vec<String> = policy.accounts_of(name).map(str::to_owned).collect();
    if request.verb == Verb::Add {
        join_accounts(policy, request, name)?;
    } else {
        // Without accounts, every user may submit jobs and may get limits.
        let is_anybody = policy.accounts.is_empty() && request.verb == Verb::Modify;
        let exists = is_anybody || !own.is_empty() || policy.users.contains_key(name);
        check_presence(request.verb, exists, &format!("user {name}"))?;
        if !request.accounts.is_empty() && !own.iter().any(|account| request.accounts.contains(account)) {
            return Err(Failure::Other(format!("user {name} is not in account {}", request.accounts.join(","))));
        }
    }
    let is_selected = |account: &&String| request.accounts.is_empty() || request.accounts.contains(account);
    if request.verb == Verb::Delete {
        for account in own.iter().filter(is_selected) {
            policy.accounts.entry(account.clone()).or_default().users.retain(|user| user != name);
            forget_account(policy, name, account);
        }
        policy.users.retain(|user, _| user != name || !own.is_empty());
        return Ok(());
    }
    let other = own.iter().find(|one| !is_selected(one));
    set_user(policy, name, &request.settings, other.map(String::as_str))
}

/// Applies the settings of a user. `other` is an account of the user that the command leaves out.
fn set_user(policy: &mut Policy, name: &str, settings: &[Setting], other: Option<&str>) -> Result<(), Failure> {
    let mut user = policy.users.get(name).cloned().unwrap_or_default();
    for setting in settings {
        match (key(setting, &USER)?, other) {
            ("DefaultAccount", _) => user.default_account = setting.optional_text()?,
            (_, Some(other)) => {
                let remedy =
                    format!("it would also apply to {name} in account {other}; modify the user without Account=");
                return Err(setting.unsupported(remedy).into());
            }
            ("QOSLevel", _) => grants::edit(policy, &mut user.qos, setting)?,
            ("DefaultQOS", _) => user.default_qos = setting.optional_text()?,
            ("Fairshare" | "Shares", _) => user.shares = setting.limit()?,
            (key, _) => {
                policy.accounts_of(name).try_for_each(|account| require_effect(policy, Some(account), key, setting))?;
                limits::set(&mut user.limits, key, setting)?;
            }
        }
    }
    let default = user.default_qos.clone().filter(|_| sets_default_qos(settings, &USER));
    policy.users.insert(name.to_owned(), user);
    let lacks = |qos: &String| {
        let mut accounts = policy.accounts_of(name).map(Some).chain([policy.default_account(name)]);
        accounts.any(|account| !policy.allows_qos(name, account, qos))
    };
    if let Some(qos) = default.filter(lacks) {
        grants::add(&mut policy.users.entry(name.to_owned()).or_default().qos, &qos);
    }
    policy.users.retain(|one, user| one != name || *user != User::default());
    Ok(())
}

/// Adds a user to accounts. As in Slurm, the first account of a user stays the default.
fn join_accounts(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    let default = request.settings.iter().find(|setting| key(setting, &USER) == Ok("DefaultAccount"));
    let accounts: Vec<&String> = request.accounts.iter().chain(default.map(|setting| &setting.value)).collect();
    let Some(first) = accounts.first() else { return Err(Failure::Other(format!("user {name} needs Account=NAME"))) };
    let (default, mut is_new) = (policy.default_account(name).unwrap_or(first).to_owned(), false);
    for account in &accounts {
        let missing = || Failure::Other(format!("cannot add user {name}: account {account} does not exist"));
        let users = &mut policy.accounts.get_mut(*account).ok_or_else(missing)?.users;
        if !users.iter().any(|user| user == name) {
            users.push(name.to_owned());
            is_new = true;
        }
    }
    policy.users.entry(name.to_owned()).or_default().default_account = Some(default);
    check_presence(Verb::Add, !is_new, &format!("user {name} in account {first}"))
}

fn edit_qos(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    let is_implied = name == NORMAL_QOS && request.verb == Verb::Modify;
    check_presence(request.verb, is_implied || policy.qos.contains_key(name), &format!("QOS {name}"))?;
    let mut qos = policy.qos.remove(name).unwrap_or_default();
    if request.verb == Verb::Delete {
        policy.qos.values_mut().for_each(|other| other.preempts.retain(|one| one != name));
        let of_users = policy.users.values_mut().map(|user| (&mut user.qos, &mut user.default_qos));
        let of_accounts = policy.accounts.values_mut().map(|account| (&mut account.qos, &mut account.default_qos));
        for (grants, default) in of_users.chain(of_accounts) {
            grants.forget(name);
            default.take_if(|one| one == name);
        }
        return Ok(());
    }
    qos.needs_grant |= request.verb == Verb::Add && name != NORMAL_QOS;
    for setting in &request.settings {
        match key(setting, &QOS)? {
            "Priority" => qos.priority = setting.limit()?.unwrap_or(0),
            "Preempt" => setting.edit_list(&mut qos.preempts),
            "PreemptMode" if setting.has_value("off") => {
                return Err(setting.unsupported(format!("remove {name} from the Preempt lists of other QOS")).into());
            }
            "PreemptMode" if setting.has_value("cluster") => {
                qos.preemption.iter_mut().for_each(|preemption| preemption.mode = Default::default());
                // Without settings of its own, the QOS follows the job's partition.
                qos.preemption.take_if(|preemption| *preemption == Default::default());
            }
            "PreemptMode" => set_preempt_mode(&mut qos.preemption, setting)?,
            "GraceTime" => qos.preemption.get_or_insert_default().grace_time = grace_time(setting)?,
            key => set_limit(&mut qos.limits, &mut qos.per_user, key, setting)?,
        }
    }
    policy.qos.insert(name.to_owned(), qos);
    Ok(())
}

/// Here, a plain number means seconds.
fn grace_time(setting: &Setting) -> Result<Option<Time>, Rejected> {
    setting.number().map(|seconds| Some(Time(seconds))).or_else(|_| setting.time())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(policy: &mut Policy, lines: &str) -> Result<(), String> {
        for line in lines.lines() {
            let mut draft = policy.clone();
            let done = Request::read(&shlex::split(line).unwrap()).and_then(|request| apply(&mut draft, &request));
            done.map_err(|failure| failure.to_string())?;
            *policy = draft;
        }
        Ok(())
    }

    fn lab() -> Policy {
        let mut policy = Policy::default();
        let lines = "add account zoo,art parent=root\nadd user ann account=zoo\nadd user ann account=art\nadd qos high";
        run(&mut policy, lines).unwrap();
        policy
    }

    #[test]
    fn the_first_account_is_the_default_until_the_user_leaves_it() {
        let mut policy = lab();
        assert_eq!(policy.default_account("ann"), Some("zoo"));
        run(&mut policy, "delete user where name=ann account=zoo").unwrap();
        assert_eq!(policy.default_account("ann"), Some("art"));
        run(&mut policy, "delete account art").unwrap();
        assert!(policy.users.is_empty());
    }

    #[test]
    fn group_limits_and_limits_per_user_are_kept_apart() {
        let mut policy = lab();
        run(&mut policy, "modify account set grptres=cpu=8,gres/gpu=1 MaxJobs=2 MaxWall=90 where name=zoo").unwrap();
        run(&mut policy, "mod account zoo set GrpTRES=cpu=-1").unwrap();
        let zoo = &policy.accounts["zoo"];
        assert_eq!(zoo.limits, Limits { gpus: Some(1), max_time: Some(Time(5400)), ..Limits::default() });
        assert_eq!(zoo.per_user, Limits { running_jobs: Some(2), ..Limits::default() });
    }

    #[test]
    fn memory_and_the_size_of_one_job_can_be_limited() {
        let mut policy = lab();
        run(&mut policy, "modify qos high set GrpTRES=mem=2G MaxTRES=cpu=4,node=2 MaxTRESPU=mem=500").unwrap();
        run(&mut policy, "modify user ann set GrpMem=2000 MaxNodes=1 MaxTRESPerJob=mem=1G").unwrap();
        let (high, ann) = (&policy.qos["high"], &policy.users["ann"].limits);
        assert_eq!(high.limits, Limits { mem: Some(2048), max_cpus: Some(4), max_nodes: Some(2), ..Limits::default() });
        assert_eq!(high.per_user, Limits { mem: Some(500), ..Limits::default() });
        assert_eq!([limits::resources(ann), limits::resources_per_job(ann)], ["mem=2000M", "mem=1G,node=1"]);
    }

    #[test]
    fn a_qos_is_only_for_the_associations_that_were_granted_it() {
        let mut policy = lab();
        run(&mut policy, "add account cats parent=zoo\nadd user ben account=cats").unwrap();
        // Whether ben may use normal and high, and whether ann in art may use high.
        let steps = [
            ("modify qos high set priority=1", [true, false, false]),
            ("modify account zoo set qos+=high", [true, true, false]),
            ("modify account cats set qos=normal", [true, false, false]),
            ("modify user ben set qos=high", [false, true, false]),
            ("modify user ben set qos=\nmodify account cats set qos=", [true, true, false]),
            ("modify account zoo set qos-=high", [true, false, false]),
            ("modify user ben set defaultqos=high", [true, true, false]),
            ("modify account root set qos+=high\nmodify account zoo set qos+=high", [true, true, true]),
            ("modify account root set qos-=high\nmodify account art set defaultqos=high", [true, true, true]),
            ("delete qos high\nadd qos high", [true, false, false]),
        ];
        for (lines, expected) in steps {
            run(&mut policy, lines).unwrap();
            policy.check().unwrap();
            let asked = [("ben", "cats", "normal"), ("ben", "cats", "high"), ("ann", "art", "high")];
            assert_eq!(
                asked.map(|(user, account, qos)| policy.allows_qos(user, Some(account), qos)),
                expected,
                "{lines}"
            );
        }
    }

    #[test]
    fn changes_that_would_mean_something_else_are_refused() {
        let cases = [
            ("modify user ann account=zoo set maxjobs=1", "also apply to ann in account art"),
            ("modify qos high set grptres=node=2", "it counts cpu, mem, gres/gpu"),
            ("modify qos high set maxwall=0", "write -1 for no limit"),
            ("modify account zoo set maxjobs=1\nmodify user ann set maxjobs=2", "lower limit in account zoo"),
            ("modify account zoo set maxwall=5\nadd account cats maxwall=9 parent=zoo", "lower limit in account zoo"),
            ("modify user ann set defaultqos=high\nmodify user ann set qos=normal", "the default QOS high"),
            ("modify account root set maxjobs=1", "only takes QOS+="),
            ("add cluster real maxjobs=1", "only accounts, users and QOS"),
            ("modify account zoo maxjobs=1", "after `set`"),
            ("add user bob account=none", "user bob: account none"),
            ("add user ann account=zoo", "exists already"),
            ("delete user", "name the user"),
            ("delete user name= account=zoo", "does not exist"),
        ];
        for (line, wanted) in cases {
            let said = run(&mut lab(), line).unwrap_err();
            assert!(said.contains(wanted), "{line}: {said}");
        }
    }
}
