//! The account above all others. The policy only has it once it gets users or settings.

use super::grants;
use crate::policy::setting::{Operator, Rejected, Setting, lookup};
use batch_api::policy::{Account, Policy};

pub(super) const ROOT: &str = "root";

/// Adds the account, unless it exists, and puts the top accounts below it.
pub(super) fn create(policy: &mut Policy) {
    if !policy.accounts.contains_key(ROOT) {
        policy.accounts.values_mut().for_each(|account| _ = account.parent.get_or_insert_with(|| ROOT.to_owned()));
        policy.accounts.insert(ROOT.to_owned(), Account::default());
    }
}

/// Applies the settings that need no such account, and returns the others.
pub(super) fn set_without_account<'a>(
    policy: &mut Policy,
    settings: &'a [Setting],
) -> Result<Vec<&'a Setting>, Rejected> {
    let mut others = Vec::new();
    for setting in settings {
        match lookup(&setting.name, &["QOSLevel", "Fairshare", "Shares"]) {
            _ if policy.accounts.contains_key(ROOT) => others.push(setting),
            Some("QOSLevel") if setting.operator != Operator::Set => grants::open_or_close(policy, setting)?,
            // It has all shares anyway.
            Some("Fairshare" | "Shares") => {}
            _ => others.push(setting),
        }
    }
    Ok(others)
}
