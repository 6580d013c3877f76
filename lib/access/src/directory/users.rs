//! Adding and changing users.

use super::{Account, Addition, Change, Directory, Refusal, Settings, TaskUsers, check_name};
use crate::{Identity, Limits, OWNER, Permission, Permissions};

/// The most permissions of one account. Each check looks at all of them.
const PERMISSIONS_MAX: usize = 256;

/// What is changed about an account. What is none stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountChange {
    pub granted: Permissions,
    pub denied: Permissions,
    /// The Unix user of its tasks that name none.
    pub unix_user: Option<String>,
    pub calls: Option<u64>,
    pub frameworks: Option<u64>,
    pub streams: Option<u64>,
    pub bytes: Option<u64>,
}

impl AccountChange {
    /// The account after the change.
    pub(super) fn applied_to(&self, account: &Account) -> Result<Account, Refusal> {
        let permissions = account.permissions.without(&self.denied);
        if let Some(kept) = self.denied.iter().find(|denied| permissions.include(denied)) {
            let why =
                format!("{kept} is part of a wider permission in {permissions}; remove the wider permission instead");
            return Err(Refusal::Invalid(why));
        }
        let permissions = permissions.with(&self.granted);
        if permissions.iter().count() > PERMISSIONS_MAX {
            return Err(Refusal::Invalid(format!("an account can have at most {PERMISSIONS_MAX} permissions")));
        }
        if let Some(user) = self.unix_user.as_ref().filter(|user| !is_unix_user(user)) {
            return Err(Refusal::Invalid(format!(
                "{user:?} cannot be the default Unix user of tasks, which must be a single user other than root; to \
                 let tasks ask for root, grant run-as:root"
            )));
        }
        let old = account.limits;
        let limits = Limits {
            calls: self.calls.unwrap_or(old.calls),
            frameworks: self.frameworks.unwrap_or(old.frameworks),
            streams: self.streams.unwrap_or(old.streams),
            bytes: self.bytes.unwrap_or(old.bytes),
        };
        let is_denied = |user: &String| self.denied.include(&Permission::RunAs(user.clone()));
        let unix_user = self.unix_user.clone().or_else(|| account.unix_user.clone().filter(|user| !is_denied(user)));
        Ok(Account { permissions, unix_user: unix_user.filter(|user| user != OWNER), limits })
    }
}

pub(super) fn is_unix_user(user: &str) -> bool {
    check_name(user).is_ok() && user != "root" && user.parse::<u32>() != Ok(0)
}

/// Checks that the caller may manage an account. Nobody gets more through another account than they have themselves.
pub(super) fn require_manager(caller: &Identity, account: &Account) -> Result<(), Refusal> {
    let own = account.permissions.iter().cloned().chain(account.unix_user.clone().map(Permission::RunAs));
    Ok(caller.require_all(&own.chain([Permission::Operate]).collect())?)
}

impl Directory {
    /// Adds a user. From then on, programs on a server's own machine need a credential too. The first user makes
    /// it a new secured cluster, whose owners get their own Unix ids.
    ///
    /// # Errors
    /// The name is wrong, taken or that of a lost user, or the caller lacks one of the user's permissions.
    pub fn add_user(&self, caller: &Identity, name: &str, change: &AccountChange) -> Result<Vec<Change>, Refusal> {
        check_name(name)?;
        let account = change.applied_to(&Account { limits: Limits::USUAL, ..Account::default() })?;
        require_manager(caller, &account)?;
        if let Some(taken) = self.accounts.keys().find(|other| other.eq_ignore_ascii_case(name)) {
            return Err(Refusal::Invalid(format!(
                "the user {taken} exists already; use `proffer user change {taken}`, or `proffer token create user {taken}` \
                 for a new token"
            )));
        }
        self.refuse_lost_name(name)?;
        let open = self.settings.as_ref().filter(|settings| settings.is_open);
        let closed = open.map(|settings| Change::Settings(Settings { is_open: false, ..settings.clone() }));
        let separated = open.map(|_| Addition::TaskUsers(TaskUsers { is_separate: true, ..self.task_users }).into());
        Ok(separated.into_iter().chain(closed).chain([Change::Account(name.to_owned(), Some(account))]).collect())
    }

    /// Changes a user. A change that links an unlisted name to its own Unix user starts from what login nodes grant.
    ///
    /// # Errors
    /// There is no such user, the caller lacks one of their permissions, or no administrator would be left.
    pub fn change_user(
        &self,
        caller: &Identity,
        name: &str,
        change: &AccountChange,
        now_ms: u64,
    ) -> Result<Vec<Change>, Refusal> {
        let is_unlisted = !self.accounts.contains_key(name) && change.unix_user.as_deref() == Some(name);
        if let Some(node) = self.strictest_login_node(now_ms).filter(|_| is_unlisted && !self.is_name_retired(name)) {
            let Account { permissions, limits, .. } = change.applied_to(&node.account)?;
            let Limits { calls, frameworks, streams, bytes } = limits;
            let [calls, frameworks, streams, bytes] = [calls, frameworks, streams, bytes].map(Some);
            let whole = AccountChange { granted: permissions, calls, frameworks, streams, bytes, ..change.clone() };
            return self.add_user(caller, name, &whole);
        }
        let old = self.managed(caller, name)?;
        let account = change.applied_to(old)?;
        require_manager(caller, &account)?;
        if !account.permissions.are_all() {
            self.keep_an_administrator(name)?;
        }
        Ok(vec![Change::Account(name.to_owned(), Some(account))])
    }

    /// The account of a user whom the caller may manage.
    pub(super) fn managed(&self, caller: &Identity, name: &str) -> Result<&Account, Refusal> {
        caller.require(&Permission::Operate)?;
        let unknown = || Refusal::NotFound(format!("there is no user {name:?}; `proffer user list` shows all"));
        let account = self.accounts.get(name).ok_or_else(unknown)?;
        require_manager(caller, account)?;
        Ok(account)
    }

    pub(super) fn keep_an_administrator(&self, leaving: &str) -> Result<(), Refusal> {
        if self.administrators != [leaving] {
            return Ok(());
        }
        Err(Refusal::Invalid(format!(
            "{leaving} is the last administrator; add another one first: proffer user add NAME --may administrator"
        )))
    }
}
