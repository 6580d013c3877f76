//! Login nodes, which vouch for their Unix users. Those need no entry in the directory.

use super::{Account, AccountChange, Directory, Refusal, StoredToken, require_administrator, users::is_unix_user};
use crate::{Identity, Kind, Limits, NOBODY, OWNER, Permission, Permissions, name_of};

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
        if !is_unix_user(name) || name == NOBODY || name == OWNER {
            return Err(Refusal::Unauthenticated(format!("a login node cannot log in {name:?}; run `proffer login`")));
        }
        if self.lost_id(name).is_some() {
            return Err(Refusal::Unauthenticated(format!(
                "a user {name} was lost when a backup was restored, and may have left jobs and files. If that was you, \
                 ask an operator for `proffer user add {name} --restore --unix-user {name}`. Otherwise ask for `proffer \
                 user remove {name}`, and then `proffer user add {name} --unix-user {name}`"
            )));
        }
        if self.is_name_retired(name) {
            return Err(Refusal::Unauthenticated(format!(
                "the user {name} was removed from this cluster; an operator can undo that with `proffer user add {name} \
                 --restore --unix-user {name} --may PERMISSIONS`"
            )));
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
    pub fn identify_owner(&self, id: &str, now_ms: u64) -> Result<Identity, Refusal> {
        if self.responsible_for(id)? != id {
            return Err(Refusal::Removed(format!("the user {id} was removed")));
        }
        let name = name_of(id);
        if self.present_id(name) != id {
            return Err(Refusal::Unauthenticated(format!("there is no user {id}")));
        }
        if let Some(account) = self.accounts.get(name) {
            return Ok(self.identity(Kind::User, name, account));
        }
        let node = self.strictest_login_node(now_ms);
        self.identify_unix_user(node.ok_or_else(|| Refusal::Unauthenticated(format!("there is no user {name}")))?, name)
    }

    /// The identity against which a user's stored work is checked: their own, or that of whoever has got the work. The
    /// work was allowed once, so a user without an account keeps what any login node grants.
    pub fn identify_responsible(&self, id: &str, now_ms: u64) -> Result<Identity, Refusal> {
        let mut identity = self.identify_owner(self.responsible_for(id)?, now_ms)?;
        if !self.accounts.contains_key(identity.name()) {
            let granted = self.login_nodes(now_ms).flat_map(|node| node.account.permissions.iter());
            identity.permissions = granted.cloned().collect();
        }
        Ok(identity)
    }

    pub(super) fn strictest_login_node(&self, now_ms: u64) -> Option<&StoredToken> {
        self.login_nodes(now_ms).min_by_key(|node| node.account.permissions.iter().count())
    }

    fn login_nodes(&self, now_ms: u64) -> impl Iterator<Item = &StoredToken> {
        self.tokens.values().filter(move |token| token.is_of_login_node() && !token.is_expired(now_ms))
    }
}
