//! Which QOS the jobs of a user in an account may use.

use super::{Account, NORMAL_QOS, Policy, check::listed, is_default};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Changes the QOS that an account or a user inherits, as `QOS=`, `QOS+=` and `QOS-=` of `sacctmgr` do.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct QosGrants {
    /// These replace the inherited ones.
    #[serde(skip_serializing_if = "is_default")]
    pub only: Option<Vec<String>>,
    /// These are allowed too.
    #[serde(skip_serializing_if = "is_default")]
    pub add: Vec<String>,
    /// These are not allowed.
    #[serde(skip_serializing_if = "is_default")]
    pub remove: Vec<String>,
}

impl QosGrants {
    /// Whether a QOS is allowed. None: that is inherited.
    fn allows(&self, qos: &str) -> Option<bool> {
        let has = |list: &[String]| list.iter().any(|name| name == qos);
        if has(&self.remove) {
            Some(false)
        } else if has(&self.add) {
            Some(true)
        } else {
            self.only.as_deref().map(has)
        }
    }

    pub(super) fn lists(&self) -> impl Iterator<Item = &[String]> {
        self.only.iter().chain([&self.add, &self.remove]).map(Vec::as_slice)
    }

    /// Takes a QOS out of all lists.
    pub fn forget(&mut self, qos: &str) {
        for list in self.only.iter_mut().chain([&mut self.add, &mut self.remove]) {
            list.retain(|name| name != qos);
        }
    }
}

impl Policy {
    /// Whether the jobs of a user in an account may use a QOS. The nearest grant decides, and without one the QOS does.
    #[must_use]
    pub fn allows_qos(&self, user: &str, account: Option<&str>, name: &str) -> bool {
        self.grants(user, account).find_map(|grants| grants.allows(name)).unwrap_or_else(|| {
            self.qos.get(name).is_none_or(|qos| {
                let is_open = !qos.needs_grant && qos.allowed_accounts.is_empty();
                is_open || self.lists_account(&qos.allowed_accounts, account)
            })
        })
    }

    /// The `default_qos` of a user, or else of the nearest account that has one.
    #[must_use]
    pub fn default_qos<'a>(&'a self, user: &str, account: Option<&'a str>) -> Option<&'a str> {
        let own = self.users.get(user).and_then(|user| user.default_qos.as_deref());
        own.or_else(|| self.account_and_above(account).find_map(|account| account.default_qos.as_deref()))
    }

    /// The QOS of a job that names none. As in Slurm, a list of one QOS is also a default.
    pub fn usual_qos<'a>(&'a self, user: &str, account: Option<&'a str>) -> &'a str {
        let only = || match self.grants(user, account).find_map(|grants| grants.only.as_deref())? {
            [one] => Some(one.as_str()),
            _ => None,
        };
        self.default_qos(user, account).or_else(only).unwrap_or(NORMAL_QOS)
    }

    /// Why a job may not use a QOS.
    pub fn qos_refusal(&self, user: &str, account: Option<&str>, name: &str) -> Option<String> {
        if self.allows_qos(user, account, name) {
            return None;
        }
        let own = account.map_or("no account".to_owned(), |name| format!("the account {name}"));
        let allowed = self.qos.get(name).map(|qos| &qos.allowed_accounts).filter(|list| !list.is_empty());
        Some(match allowed.filter(|list| !self.lists_account(list, account)) {
            Some(list) => format!("the QOS {name} is only for {}, and the job has {own}", listed(list)),
            None => format!("the QOS {name} is not granted to {user} with {own}"),
        })
    }

    /// The grants that apply, the nearest first.
    fn grants<'a>(&'a self, user: &str, account: Option<&'a str>) -> impl Iterator<Item = &'a QosGrants> + use<'a> {
        let own = self.users.get(user).map(|user| &user.qos);
        own.into_iter().chain(self.account_and_above(account).map(|account| &account.qos))
    }

    /// The settings of an account, and then of those above it.
    pub fn account_and_above<'a>(&'a self, account: Option<&'a str>) -> impl Iterator<Item = &'a Account> {
        account.into_iter().flat_map(|name| self.ancestors(name)).filter_map(|name| self.accounts.get(name))
    }
}
