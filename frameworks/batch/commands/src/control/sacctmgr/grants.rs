//! The settings `QOS` and `DefaultQOS` of accounts and users.

use crate::policy::setting::{Operator, Rejected, Setting, items};
use batch_api::policy::{NORMAL_QOS, Policy, QosGrants};
use std::collections::BTreeSet;

/// Applies `QOS=`, `QOS+=` or `QOS-=`. An empty list means the inherited one.
pub(super) fn edit(policy: &mut Policy, grants: &mut QosGrants, setting: &Setting) -> Result<(), Rejected> {
    if setting.operator == Operator::Set && setting.optional_text()?.is_none() {
        *grants = QosGrants::default();
        return Ok(());
    }
    let names = names(policy, setting)?;
    for name in &names {
        // A policy without any QOS would accept every name.
        policy.qos.entry(name.clone()).or_default();
        grants.forget(name);
    }
    match (setting.operator, &mut grants.only) {
        (Operator::Set, _) => *grants = QosGrants { only: Some(names), ..QosGrants::default() },
        (Operator::Add, Some(only)) => only.extend(names),
        (Operator::Add, None) => grants.add.extend(names),
        (Operator::Remove, Some(_)) => {}
        (Operator::Remove, None) => grants.remove.extend(names),
    }
    Ok(())
}

/// Applies `QOS+=` or `QOS-=` to everybody.
pub(super) fn open_or_close(policy: &mut Policy, setting: &Setting) -> Result<(), Rejected> {
    for name in names(policy, setting)? {
        let qos = policy.qos.entry(name).or_default();
        qos.needs_grant = setting.operator == Operator::Remove;
        qos.allowed_accounts.retain(|_| setting.operator == Operator::Remove);
    }
    Ok(())
}

/// Turns `QOS=+a,-b` into `QOS+=a` and `QOS-=b`. Other settings stay as they are.
pub(super) fn without_signs(setting: Setting) -> Vec<Setting> {
    let is_signed =
        setting.key(&["QOSLevel"]).is_ok() && setting.value.starts_with(['+', '-']) && !setting.is_unlimited();
    if !is_signed {
        return vec![setting];
    }
    let mut operator = Operator::Add;
    let one = |item: &str| {
        if item.starts_with(['+', '-']) {
            operator = if item.starts_with('+') { Operator::Add } else { Operator::Remove };
        }
        Setting { name: setting.name.clone(), operator, value: item.trim_start_matches(['+', '-']).to_owned() }
    };
    items(&setting.value).map(one).collect()
}

/// The QOS in a setting, which must exist.
fn names(policy: &Policy, setting: &Setting) -> Result<Vec<String>, Rejected> {
    let names: BTreeSet<&str> = items(&setting.value).collect();
    match names.iter().find(|name| **name != NORMAL_QOS && !policy.qos.contains_key(**name)) {
        Some(unknown) => Err(setting.invalid(format!("QOS {unknown} does not exist"))),
        None => Ok(names.into_iter().map(str::to_owned).collect()),
    }
}

/// A note for each QOS that a setting grants although everybody has it.
pub(super) fn open_anyway(policy: &Policy, setting: &Setting) -> Vec<String> {
    let grants = setting.key(&["QOSLevel"]).is_ok() && setting.operator != Operator::Remove;
    let is_open =
        |name: &&str| *name != NORMAL_QOS && policy.qos.contains_key(*name) && policy.allows_qos("", None, name);
    let note = |name| format!(" QOS {name} is open to all. To close it: sacctmgr modify account root set QOS-={name}");
    items(&setting.value).filter(|_| grants).filter(is_open).map(note).collect()
}

/// Grants a default QOS.
pub(super) fn add(grants: &mut QosGrants, name: &str) {
    grants.forget(name);
    grants.only.as_mut().unwrap_or(&mut grants.add).push(name.to_owned());
}

/// Describes each user in an account who may not use their default QOS there.
pub(super) fn unusable_defaults(policy: &Policy) -> BTreeSet<String> {
    let members = policy.accounts.iter().flat_map(|(name, account)| account.users.iter().map(move |user| (name, user)));
    let unusable = members.filter_map(|(account, user)| {
        let qos = policy.default_qos(user, Some(account)).filter(|qos| !policy.allows_qos(user, Some(account), qos))?;
        Some(format!("{user} in account {account} could not use the default QOS {qos}"))
    });
    unusable.collect()
}
