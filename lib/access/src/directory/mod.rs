//! The users, tokens, machines, certificate authorities, Unix ids, budgets and secrets of a cluster.
//!
//! Each command checks what the caller may do and answers with changes. The master stores them, and only then applies
//! them.

mod additions;
mod authorities;
mod login_nodes;
mod machines;
mod records;
mod removal;
mod restore;
pub mod secrets;
#[cfg(test)]
mod tests;
mod tokens;
mod unix_ids;
mod users;

pub use additions::{Addition, OwnerRecord};
pub use login_nodes::ANY_UNIX_USER;
pub use machines::{Admission, CertificateRequester, Certified};
pub use records::{Account, Authority, Change, Machine, Revocation, Settings, StoredToken};
pub use tokens::{NewToken, token_id};
pub use unix_ids::{TaskUsers, UidRange, UnixUser};
pub use users::AccountChange;

use crate::{Forbidden, Identity, Kind, NOBODY, OWNER, Permissions, budget::Budgets};
use imbl::OrdMap;

/// So many administrators are named in a refusal.
const ADMINISTRATORS_NAMED: usize = 3;

/// Everything that decides who may do what. Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Directory {
    /// What concerns the whole cluster. None: the cluster has no certificate authority yet.
    pub settings: Option<Settings>,
    pub accounts: OrdMap<String, Account>,
    pub tokens: OrdMap<String, StoredToken>,
    pub machines: OrdMap<String, Machine>,
    pub task_users: TaskUsers,
    /// By a user's principal or a group's path.
    pub owners: OrdMap<String, OwnerRecord>,
    /// By the name of the framework whose policy states them.
    pub budgets: OrdMap<String, Budgets>,
    pub secrets: secrets::Secrets,
    administrators: Vec<String>,
    /// The keys of `owners` by their Unix ids.
    numbers: OrdMap<u32, String>,
    /// How many accounts and tokens have `deploy` for each path.
    granted_paths: OrdMap<String, usize>,
}

/// Why a command is not carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The credential is not accepted.
    #[error("{0}")]
    Unauthenticated(String),
    /// The certificate was revoked because its agent is gone.
    #[error("{0}")]
    Gone(String),
    /// The user for whom a server acts was removed.
    #[error("{0}")]
    Removed(String),
    /// Other work needs things as they are.
    #[error("{0}")]
    Conflict(String),
    /// A permission is missing.
    #[error(transparent)]
    Forbidden(#[from] Forbidden),
    /// The request is wrong, or does not fit the present state.
    #[error("{0}")]
    Invalid(String),
    /// There is no such user, token or machine.
    #[error("{0}")]
    NotFound(String),
}

impl Directory {
    /// Takes in a change that was stored.
    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Settings(settings) => self.settings = Some(settings),
            Change::Addition(addition) => self.apply_addition(addition),
            Change::Token(id, token) => {
                let before = self.tokens.get(&id).map(|old| old.account.clone());
                self.count_granted_paths(before.as_ref(), token.as_ref().map(|new| &new.account));
                set(&mut self.tokens, id, token);
            }
            Change::Machine(principal, machine) => set(&mut self.machines, principal, machine),
            Change::Account(name, account) => {
                self.administrators.retain(|other| *other != name);
                if account.as_ref().is_some_and(|account| account.permissions.are_all()) {
                    self.administrators.push(name.clone());
                }
                self.count_granted_paths(self.accounts.get(&name).cloned().as_ref(), account.as_ref());
                set(&mut self.accounts, name, account);
            }
        }
    }

    /// Whether programs on a server's own machine need no credential.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.settings.as_ref().is_none_or(|settings| settings.is_open)
    }

    #[must_use]
    pub fn user(&self, name: &str) -> Option<Identity> {
        Some(self.identity(Kind::User, name, self.accounts.get(name)?))
    }

    /// Whether the caller is the user who has this name now.
    #[must_use]
    pub fn is_user(&self, caller: &Identity, name: &str) -> bool {
        caller.kind == Kind::User && caller.name() == name && caller.id() == self.present_id(name)
    }

    #[must_use]
    pub fn first_administrator(&self) -> Option<&str> {
        self.administrators.first().map(String::as_str)
    }

    fn identity(&self, kind: Kind, name: &str, account: &Account) -> Identity {
        let is_user = kind == Kind::User;
        let separates_users = self.task_users.is_separate;
        let usual_user = if is_user && separates_users { OWNER } else { NOBODY };
        let id = if is_user { self.present_id(name) } else { name.to_owned() };
        Identity {
            permissions: account.permissions.clone(),
            unix_user: Some(account.unix_user.clone().unwrap_or_else(|| usual_user.to_owned())),
            separates_users,
            limits: account.limits,
            administrators: self.administrators.iter().take(ADMINISTRATORS_NAMED).cloned().collect(),
            ..Identity::new(kind, &id)
        }
    }
}

fn set<K: Ord + Clone, T: Clone>(map: &mut OrdMap<K, T>, key: K, value: Option<T>) {
    match value {
        Some(value) => drop(map.insert(key, value)),
        None => drop(map.remove(&key)),
    }
}

/// Checks that the caller may do everything.
fn require_administrator(caller: &Identity) -> Result<(), Refusal> {
    if caller.permissions.are_all() { Ok(()) } else { Err(caller.lacks(&Permissions::all()).into()) }
}

/// Checks a name of a user or a service. It stands in commands, principals and labels.
pub fn check_name(name: &str) -> Result<(), Refusal> {
    let is_allowed = |letter: u8| letter.is_ascii_alphanumeric() || b"._-@".contains(&letter);
    let begins_well = name.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_');
    if begins_well && name.len() <= 64 && name.bytes().all(is_allowed) && name != Kind::Anonymous.name() {
        return Ok(());
    }
    let rule = "a name must have 1 to 64 letters, digits or the characters ._-@, begin with a letter or digit, and \
         not be \"anonymous\"";
    Err(Refusal::Invalid(rule.to_owned()))
}
