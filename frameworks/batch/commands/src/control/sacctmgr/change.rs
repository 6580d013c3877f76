//! `sacctmgr add`, `modify` and `delete`.

use super::request::{Entity, Request, Verb};
use crate::{
    Failure,
    policy::{
        limits::{self, GROUP, PER_USER},
        partition::set_preempt_mode,
        setting::{Operator, Rejected, Setting, items, lookup},
    },
};
use batch_core::policy::{Limits, NORMAL_QOS, Policy, Time, User};
use std::collections::BTreeSet;

/// The account above all others in Slurm.
pub(super) const ROOT: &str = "root";

const ACCOUNT: [&str; 5] = ["Parent", "Description", "Fairshare", "Shares", "QOS"];
const USER: [&str; 4] = ["DefaultAccount", "DefaultQOS", "Fairshare", "Shares"];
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
        Entity::Cluster if request.verb == Verb::Add => return Ok(" There is one cluster already.\n".to_owned()),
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
    names.iter().try_for_each(|name| edit(policy, request, name))?;
    let verb = match request.verb {
        Verb::Add => "Adding",
        Verb::Delete => "Deleting",
        _ => "Modifying",
    };
    let mut lines = vec![format!(" {verb} {noun}")];
    lines.extend(names.iter().map(|name| format!("  {name}")));
    lines.extend((!request.settings.is_empty()).then(|| " Settings".to_owned()));
    lines.extend(request.settings.iter().map(|setting| format!("  {setting}")));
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

fn set_limit(group: &mut Limits, each: &mut Limits, key: &str, setting: &Setting) -> Result<(), Rejected> {
    limits::set(if GROUP.contains(&key) { group } else { each }, key, setting)
}

fn edit_account(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    check_presence(request.verb, policy.accounts.contains_key(name), &format!("account {name}"))?;
    let mut account = policy.accounts.remove(name).unwrap_or_default();
    if request.verb == Verb::Delete {
        // An emptied list would allow all. The framework refuses the dangling name instead.
        let shared = policy.qos.values_mut().filter(|qos| qos.allowed_accounts.len() > 1);
        shared.for_each(|qos| qos.allowed_accounts.retain(|one| one != name));
        account.users.iter().for_each(|user| forget_account(policy, user, name));
        return Ok(());
    }
    for setting in &request.settings {
        match key(setting, &ACCOUNT)? {
            "Parent" => {
                account.parent =
                    setting.optional_text()?.filter(|one| one != ROOT || policy.accounts.contains_key(ROOT));
            }
            "Description" => setting.text()?.clone_into(&mut account.description),
            "Fairshare" | "Shares" => account.shares = setting.limit()?,
            "QOS" => grant(policy, name, setting)?,
            key => set_limit(&mut account.limits, &mut account.per_user, key, setting)?,
        }
    }
    policy.accounts.insert(name.to_owned(), account);
    Ok(())
}

/// Sets the QOS that an account may use. The policy stores this the other way round.
fn grant(policy: &mut Policy, account: &str, setting: &Setting) -> Result<(), Rejected> {
    let named: BTreeSet<&str> = items(&setting.value).collect();
    if let Some(unknown) = named.iter().find(|name| **name != NORMAL_QOS && !policy.qos.contains_key(**name)) {
        return Err(setting.invalid(format!("QOS {unknown} does not exist")));
    }
    let stays_open =
        |name: &str| setting.invalid(format!("QOS {name} would be open to all; grant it to another account first"));
    if setting.operator == Operator::Remove && named.contains(NORMAL_QOS) && !policy.qos.contains_key(NORMAL_QOS) {
        return Err(stays_open(NORMAL_QOS));
    }
    for (name, qos) in &mut policy.qos {
        let (allowed, is_named) = (&mut qos.allowed_accounts, named.contains(name.as_str()));
        let is_listed = allowed.iter().any(|one| one == account);
        match (setting.operator, is_named) {
            // Naming one account would take the usual QOS from all others.
            (Operator::Set | Operator::Add, true) if is_listed || (name == NORMAL_QOS && allowed.is_empty()) => {}
            (Operator::Set | Operator::Add, true) => allowed.push(account.to_owned()),
            (Operator::Set, false) if !is_listed => {}
            (Operator::Set, false) | (Operator::Remove, true) => {
                allowed.retain(|one| one != account);
                if allowed.is_empty() {
                    return Err(stays_open(name));
                }
            }
            (Operator::Add | Operator::Remove, false) => {}
        }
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
    let (other, user) = (own.iter().find(|one| !is_selected(one)), policy.users.entry(name.to_owned()).or_default());
    for setting in &request.settings {
        if lookup(&setting.name, &["QOSLevel"]).is_some() {
            return Err(setting.unsupported("grant the QOS to the user's account").into());
        }
        match (key(setting, &USER)?, other) {
            ("DefaultAccount", _) => user.default_account = setting.optional_text()?,
            (_, Some(other)) => {
                let remedy =
                    format!("it would also apply to {name} in account {other}; modify the user without Account=");
                return Err(setting.unsupported(remedy).into());
            }
            ("DefaultQOS", _) => user.default_qos = setting.optional_text()?,
            ("Fairshare" | "Shares", _) => user.shares = setting.limit()?,
            (key, _) => limits::set(&mut user.limits, key, setting)?,
        }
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
        policy.users.values_mut().for_each(|user| drop(user.default_qos.take_if(|one| one == name)));
        return Ok(());
    }
    for setting in &request.settings {
        match key(setting, &QOS)? {
            "Priority" => qos.priority = setting.limit()?.unwrap_or(0),
            "Preempt" => setting.edit_list(&mut qos.preempts),
            "PreemptMode" if setting.has_value("off") => {
                return Err(setting.unsupported(format!("remove {name} from the Preempt lists of other QOS")).into());
            }
            "PreemptMode" if setting.has_value("cluster") => {
                qos.preemption.get_or_insert_default().mode = Default::default()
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
    fn a_qos_never_opens_or_closes_by_accident() {
        let mut policy = lab();
        run(&mut policy, "modify qos normal set priority=1\nmodify account zoo set qos=normal,high").unwrap();
        assert!(policy.qos["normal"].allowed_accounts.is_empty());
        assert!(run(&mut policy, "modify account zoo set qos-=high").unwrap_err().contains("open to all"));
        run(&mut policy, "modify account art set qos+=high\nmodify account zoo set qos=normal").unwrap();
        assert_eq!(policy.qos["high"].allowed_accounts, ["art"]);
    }

    #[test]
    fn changes_that_would_mean_something_else_are_refused() {
        let cases = [
            ("modify user ann account=zoo set maxjobs=1", "also apply to ann in account art"),
            ("modify qos high set maxtres=cpu=2", "MaxTRESPerUser"),
            ("modify qos high set grptres=mem=2G", "cpu and gres/gpu"),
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
