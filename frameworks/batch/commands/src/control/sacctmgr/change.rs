//! `sacctmgr add`, `modify` and `delete`.

use super::{
    grants,
    request::{Entity, Request, Verb},
    root::{self, ROOT},
};
use crate::{
    Failure,
    policy::{
        limits::{self, GROUP, PER_USER},
        partition::set_preempt_mode,
        setting::{Operator, Rejected, Setting, items, lookup},
    },
};
use batch_api::policy::{AdminLevel, Limits, NORMAL_QOS, Policy, Qos, Time, User};

const ACCOUNT: [&str; 6] = ["Parent", "Description", "Fairshare", "Shares", "QOSLevel", "DefaultQOS"];
const USER: [&str; 6] = ["DefaultAccount", "DefaultQOS", "Fairshare", "Shares", "QOSLevel", "AdminLevel"];
const QOS: [&str; 5] = ["Priority", "Preempt", "PreemptMode", "GraceTime", "Flags"];

/// Applies a request to one of its names.
type Edit = fn(&mut Policy, &Request, &str) -> Result<(), Failure>;

/// Edits the policy, and returns the lines that say what has changed.
pub(super) fn apply(policy: &mut Policy, request: &Request) -> Result<String, Failure> {
    let (noun, edit): (_, Edit) = match request.entity {
        Entity::Account => ("Account(s)", edit_account),
        Entity::User => ("User(s)", edit_user),
        Entity::Qos => ("QOS(s)", edit_qos),
        Entity::Cluster if request.verb == Verb::Add && request.settings.is_empty() => {
            return Ok(" There is one cluster already.\n".to_owned());
        }
        Entity::Cluster if request.verb != Verb::Delete => {
            ("Cluster(s)", |policy, request, _| edit_root(policy, request))
        }
        _ => return Err(Failure::Other("only accounts, users and QOS can be changed".to_owned())),
    };
    let mut names = request.names.clone();
    if names.is_empty() && request.verb != Verb::Add {
        let means_all = request.accounts.is_empty() && (request.verb, request.entity) == (Verb::Modify, Entity::User);
        let accounts = policy.accounts.iter().filter(|(name, _)| means_all || request.accounts.contains(name));
        names.extend(accounts.flat_map(|(_, account)| account.users.iter().cloned()));
    }
    if names.is_empty() {
        return Err(Failure::Other(format!("name the {}", noun.to_ascii_lowercase())));
    }
    keeping_defaults_usable(policy, |policy| names.iter().try_for_each(|name| edit(policy, request, name)))?;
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

/// Makes changes, and fails if they take a default QOS away from a user.
pub(super) fn keeping_defaults_usable(
    policy: &mut Policy,
    change: impl FnOnce(&mut Policy) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let before = grants::unusable_defaults(policy);
    change(policy)?;
    let after = grants::unusable_defaults(policy);
    after.difference(&before).next().map_or(Ok(()), |why| Err(Failure::Other(format!("{why}; change DefaultQOS too"))))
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

/// The settings of the cluster are those of the account root.
pub(super) fn edit_root(policy: &mut Policy, request: &Request) -> Result<(), Failure> {
    let settings: Vec<Setting> = root::set_without_account(policy, &request.settings)?.into_iter().cloned().collect();
    if settings.is_empty() {
        return Ok(());
    }
    root::create(policy);
    edit_named_account(policy, &Request { settings, ..Request::new(Verb::Modify, Entity::Account) }, ROOT)
}

pub(super) fn edit_account(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    if name == ROOT && request.verb != Verb::Delete {
        return edit_root(policy, request);
    }
    edit_named_account(policy, request, name)
}

fn edit_named_account(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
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
    if request.verb == Verb::Add && policy.accounts.contains_key(ROOT) {
        account.parent = Some(ROOT.to_owned());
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
            "Fairshare" | "Shares" => account.shares = setting.limit()?.filter(|shares| *shares != 1),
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

pub(super) fn edit_user(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    let own: Vec<String> = policy.accounts_of(name).map(str::to_owned).collect();
    if request.verb == Verb::Add {
        join_accounts(policy, request, name)?;
    } else {
        // Without accounts, every user may submit jobs and may get limits.
        let is_anybody = (policy.accounts.is_empty() || name == ROOT) && request.verb == Verb::Modify;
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
        let before = user.clone();
        match key(setting, &USER)? {
            "DefaultAccount" => user.default_account = setting.optional_text()?,
            "AdminLevel" => user.admin_level = admin_level(setting)?,
            "QOSLevel" => grants::edit(policy, &mut user.qos, setting)?,
            "DefaultQOS" => user.default_qos = setting.optional_text()?,
            "Fairshare" | "Shares" => user.shares = setting.limit()?.filter(|shares| *shares != 1),
            key => {
                policy.accounts_of(name).try_for_each(|account| require_effect(policy, Some(account), key, setting))?;
                limits::set(&mut user.limits, key, setting)?;
            }
        }
        // In Slurm too, these two belong to the user and not to an association.
        let expected = User { default_account: user.default_account.clone(), admin_level: user.admin_level, ..before };
        if let Some(other) = other.filter(|_| user != expected) {
            let remedy = format!("it would also apply to {name} in account {other}; modify the user without Account=");
            return Err(setting.unsupported(remedy).into());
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

fn admin_level(setting: &Setting) -> Result<Option<AdminLevel>, Rejected> {
    match lookup(setting.text()?, &["None", "Operator", "Administrator", "SuperUser"]) {
        Some("None") => Ok(None),
        Some("Operator") => Ok(Some(AdminLevel::Operator)),
        Some(_) => Ok(Some(AdminLevel::Administrator)),
        None => Err(setting.invalid("write None, Operator or Admin")),
    }
}

/// Adds a user to accounts. As in Slurm, the first account of a user stays the default.
fn join_accounts(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
    let default = request.settings.iter().find(|setting| key(setting, &USER) == Ok("DefaultAccount"));
    let accounts: Vec<&String> = request.accounts.iter().chain(default.map(|setting| &setting.value)).collect();
    let Some(first) = accounts.first() else { return Err(Failure::Other(format!("user {name} needs Account=NAME"))) };
    let default = policy.default_account(name).unwrap_or(first).to_owned();
    let mut is_new = false;
    for account in &accounts {
        if *account == ROOT {
            root::create(policy);
        }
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

pub(super) fn edit_qos(policy: &mut Policy, request: &Request, name: &str) -> Result<(), Failure> {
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
            "Flags" => set_flags(&mut qos, setting)?,
            key => set_limit(&mut qos.limits, &mut qos.per_user, key, setting)?,
        }
    }
    policy.qos.insert(name.to_owned(), qos);
    Ok(())
}

fn set_flags(qos: &mut Qos, setting: &Setting) -> Result<(), Rejected> {
    let flags: Vec<&str> = items(&setting.value).filter(|_| !setting.is_unlimited()).collect();
    if flags.iter().any(|flag| lookup(flag, &["DenyOnLimit"]).is_none()) {
        return Err(setting.unsupported("the only flag is DenyOnLimit"));
    }
    match setting.operator {
        Operator::Set => qos.deny_on_limit = !flags.is_empty(),
        Operator::Add => qos.deny_on_limit |= !flags.is_empty(),
        Operator::Remove => qos.deny_on_limit &= flags.is_empty(),
    }
    Ok(())
}

/// Here, a plain number means seconds.
fn grace_time(setting: &Setting) -> Result<Option<Time>, Rejected> {
    setting.number().map(|seconds| Some(Time(seconds))).or_else(|_| setting.time())
}
