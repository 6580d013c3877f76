//! Login nodes, which vouch for their Unix users. Those need no entry in the directory.

use super::{Account, AccountChange, Directory, Refusal, StoredToken, require_administrator, users::is_unix_user};
use crate::{Identity, Kind, Limits, NOBODY, Permission, Permissions};

/// A login node's token is stored as one of a user with this name, which no user can have. Earlier versions can read it.
pub const ANY_UNIX_USER: &str = "*";

impl StoredToken {
    #[must_use]
    pub fn is_of_login_node(&self) -> bool {
        self.kind == Kind::User && self.name == ANY_UNIX_USER
    }
}

/// What the Unix users of a new login node may do.
pub(super) fn account_of_login_node(caller: &Identity, change: &AccountChange) -> Result<Account, Refusal> {
    // The node can act as every user who has their own Unix user, also as an administrator.
    require_administrator(caller)?;
    let mut account = change.applied_to(&Account { limits: Limits::USUAL, ..Account::default() })?;
    let reaches_others = |permission: &Permission| matches!(permission, Permission::RunAs(_) | Permission::Privileged);
    if account.unix_user.is_some() || account.permissions.iter().any(reaches_others) {
        return Err(Refusal::Invalid(
            "the users of a login node act as themselves; leave out --unix-user, run-as and privileged".to_owned(),
        ));
    }
    if account.permissions == Permissions::default() {
        account.permissions = [Permission::View, Permission::Jobs].into_iter().collect();
    }
    Ok(account)
}

impl Directory {
    /// The token of a login node by its id, if it is valid.
    pub fn login_node(&self, id: &str, now_ms: u64) -> Result<&StoredToken, Refusal> {
        let valid = self.tokens.get(id).filter(|token| token.is_of_login_node() && !token.is_expired(now_ms));
        valid.ok_or_else(|| {
            Refusal::Unauthenticated(
                "the login node's token has expired, was withdrawn, or is of another kind; an administrator creates one \
                 with `proffer token create login-node`"
                    .to_owned(),
            )
        })
    }

    /// A Unix user for whom this login node vouches.
    pub fn identify_unix_user(&self, node: &StoredToken, name: &str) -> Result<Identity, Refusal> {
        if !is_unix_user(name) || name == NOBODY {
            return Err(Refusal::Unauthenticated(format!("a login node cannot log in {name:?}; run `proffer login`")));
        }
        let unlisted = Account { unix_user: Some(name.to_owned()), ..node.account.clone() };
        let account = self.accounts.get(name).unwrap_or(&unlisted);
        // The same name alone must not make a Unix user the cluster's `admin`.
        if account.unix_user != unlisted.unix_user {
            return Err(Refusal::Unauthenticated(format!(
                "the cluster's user {name} is not linked to the Unix user {name}; run `proffer login`, or ask an operator \
                 for `proffer user change {name} --unix-user {name}`"
            )));
        }
        Ok(self.identity(Kind::User, name, account))
    }

    /// The current identity of a user for whom a server acts. A user without an account may have come from any login
    /// node, and gets the permissions of the node that has the fewest.
    pub fn identify_owner(&self, name: &str, now_ms: u64) -> Result<Identity, Refusal> {
        if let Some(account) = self.accounts.get(name) {
            return Ok(self.identity(Kind::User, name, account));
        }
        let nodes = self.tokens.values().filter(|token| token.is_of_login_node() && !token.is_expired(now_ms));
        let node = nodes.min_by_key(|node| node.account.permissions.iter().count());
        self.identify_unix_user(node.ok_or_else(|| Refusal::Unauthenticated(format!("there is no user {name}")))?, name)
    }
}
