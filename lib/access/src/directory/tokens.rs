//! Creating, checking and withdrawing tokens.

use super::{
    ANY_UNIX_USER, Account, AccountChange, Change, Directory, Machine, Refusal, Revocation, Settings, StoredToken,
    check_name, login_nodes::account_of_login_node, require_administrator, users::require_manager,
};
use crate::{Identity, Kind, Limits, Permission, Permissions, token::Token};

/// So many digits of its hash are a token's id.
const ID_DIGITS: usize = 12;

/// The most tokens of one user, who can create them without anybody's leave.
const TOKENS_PER_USER_MAX: usize = 100;

/// The most withdrawn tokens whose users are remembered.
const WITHDRAWN_MAX: usize = 500;

/// How long an expired token stays, so that its holder is told why it is refused. In milliseconds.
const EXPIRED_KEPT_MS: u64 = 30 * 24 * 3600 * 1000;

const LABEL_CHARACTERS_MAX: usize = 100;

/// A token's use is stored at most this often, because each one costs a write. In milliseconds.
const USE_INTERVAL_MS: u64 = 3600 * 1000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewToken {
    /// The SHA-256 of its secret, in hexadecimal.
    pub hash: String,
    pub kind: Kind,
    /// The user, or a name for the machines that join with it.
    pub name: String,
    /// For services: what they may do. Without permissions, they may run anybody's work.
    pub account: AccountChange,
    /// When it expires, in milliseconds since 1970. None: never.
    pub expires_ms: Option<u64>,
    /// How many machines may join with it. None: any number.
    pub uses: Option<u32>,
    pub label: String,
}

/// The id of the token with this hash. It may be shown to everybody.
#[must_use]
pub fn token_id(hash: &str) -> &str {
    hash.get(..ID_DIGITS).unwrap_or(hash)
}

impl StoredToken {
    pub(super) fn is_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|expires| expires <= now_ms)
    }
}

impl Directory {
    /// Creates a token, and forgets those that expired long ago.
    ///
    /// # Errors
    /// The request is wrong, or the token would allow something that the caller may not do.
    pub fn create_token(&self, caller: &Identity, new: NewToken, now_ms: u64) -> Result<Vec<Change>, Refusal> {
        if new.label.chars().count() > LABEL_CHARACTERS_MAX || new.label.contains(char::is_control) {
            return Err(Refusal::Invalid(format!(
                "label: write one line of at most {LABEL_CHARACTERS_MAX} characters"
            )));
        }
        let (new, account) = match self.removed_id(&new.name).filter(|_| new.kind == Kind::User) {
            Some(id) => self.leftovers_token(caller, &id, new, now_ms)?,
            None => self.account_for(caller, &new, now_ms).map(|account| (new, account))?,
        };
        let NewToken { hash, kind, name, expires_ms, uses: uses_left, label, .. } = new;
        let id = token_id(&hash).to_owned();
        let creator = caller.principal.to_string();
        let token = StoredToken {
            hash,
            kind,
            name,
            account,
            creator,
            created_ms: now_ms,
            expires_ms,
            uses_left,
            label,
            last_used_ms: None,
        };
        Ok(self.forgotten_tokens(now_ms).chain([Change::Token(id, Some(token))]).collect())
    }

    fn account_for(&self, caller: &Identity, new: &NewToken, now_ms: u64) -> Result<Account, Refusal> {
        let invalid = |why: &str| Err(Refusal::Invalid(why.to_owned()));
        if new.kind == Kind::User && new.name == ANY_UNIX_USER && new.uses.is_none() {
            return account_of_login_node(caller, &new.account);
        }
        if new.kind != Kind::Service && new.account != AccountChange::default() {
            return invalid(
                "only the tokens of services and login nodes have their own permissions; change a user's permissions with `proffer user \
                 change`",
            );
        }
        if !new.name.is_empty() {
            check_name(&new.name)?;
        }
        match new.kind {
            Kind::Agent => caller.require(&Permission::Operate)?,
            Kind::Master => require_administrator(caller)?,
            Kind::Service => {
                let mut account = new.account.applied_to(&Account::default())?;
                if account.permissions == Permissions::default() {
                    account.permissions = Permissions::of_service();
                }
                // Users' commands show their tokens to such a service.
                if account.permissions.include_a_framework() {
                    require_administrator(caller)?;
                }
                return require_manager(caller, &account).map(|()| account);
            }
            Kind::User if new.uses.is_some() => return invalid("a user token cannot have a limited number of uses"),
            Kind::User => self.check_user_token(caller, &new.name, now_ms)?,
            Kind::Anonymous | Kind::Task => return invalid("a token is for an agent, a master, a service or a user"),
        }
        Ok(Account::usual_for(new.kind))
    }

    fn check_user_token(&self, caller: &Identity, user: &str, now_ms: u64) -> Result<(), Refusal> {
        // Otherwise a token that expires would yield one that does not.
        let is_lasting = || {
            self.tokens_of(user).next().is_some() && self.tokens_of(user).all(|(_, token)| token.expires_ms.is_none())
        };
        if !(self.is_user(caller, user) && is_lasting()) {
            self.managed(caller, user)?;
        }
        if self.tokens_of(user).filter(|(_, token)| !token.is_expired(now_ms)).count() >= TOKENS_PER_USER_MAX {
            return Err(Refusal::Invalid(format!("{user} has {TOKENS_PER_USER_MAX} tokens; withdraw some first")));
        }
        Ok(())
    }

    /// The tokens of machines stay, so that they can be withdrawn.
    fn forgotten_tokens(&self, now_ms: u64) -> impl Iterator<Item = Change> {
        let working = self.machines.values().filter(|machine| machine.revoked.is_none());
        let used: std::collections::BTreeSet<&String> = working.map(|machine| &machine.token).collect();
        let long_ago = now_ms.saturating_sub(EXPIRED_KEPT_MS);
        let old = self.tokens.iter().filter(move |(id, token)| token.is_expired(long_ago) && !used.contains(id));
        old.map(|(id, _)| Change::Token(id.clone(), None))
    }

    /// The change that records a use of the token with this id. None: a recent use is recorded, or the token is gone.
    #[must_use]
    pub fn use_of_token(&self, id: &str, now_ms: u64) -> Option<Change> {
        let token = self.tokens.get(id)?;
        let is_recorded = token.last_used_ms.is_some_and(|last| last.abs_diff(now_ms) < USE_INTERVAL_MS);
        (!is_recorded)
            .then(|| Change::Token(id.to_owned(), Some(StoredToken { last_used_ms: Some(now_ms), ..token.clone() })))
    }

    pub fn tokens_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = (&'a String, &'a StoredToken)> {
        self.tokens.iter().filter(move |(_, token)| token.kind == Kind::User && token.name == user)
    }

    /// Withdraws a token by its id, and revokes the certificates of all machines that joined with it. Or revokes those
    /// of one machine, by its principal.
    ///
    /// # Errors
    /// There is no such token or machine, or the caller could not have created the token.
    pub fn withdraw(&self, caller: &Identity, id: &str) -> Result<Vec<Change>, Refusal> {
        let revoke = |(principal, machine): (&String, &Machine)| machine.revoke(principal, Revocation::Withdrawn);
        let token = self.tokens.get(id);
        let is_own = |token: &StoredToken| token.kind == Kind::User && self.is_user(caller, &token.name);
        if !token.is_some_and(is_own) {
            caller.require(&Permission::Operate)?;
        }
        if let Some(machine) = self.machines.get_key_value(id) {
            require_manager(caller, &machine.1.account)?;
            return Ok(vec![revoke(machine)]);
        }
        let unknown =
            || Refusal::NotFound("there is no such token or machine; `proffer token list` shows all".to_owned());
        match token.ok_or_else(unknown)? {
            token if is_own(token) => {}
            token if token.kind == Kind::User && self.accounts.contains_key(&token.name) => {
                self.managed(caller, &token.name)?;
            }
            token => require_manager(caller, &token.account)?,
        }
        let removal = [Change::Token(id.to_owned(), None)].into_iter().chain(self.remember(token));
        Ok(self.machines_of(id).map(revoke).chain(removal).collect())
    }

    /// The change that remembers whose these tokens were. None: no user had one of them.
    pub(super) fn remember<'a>(&self, tokens: impl IntoIterator<Item = &'a StoredToken>) -> Option<Change> {
        let of_users = tokens.into_iter().filter(|token| token.kind == Kind::User);
        let mut withdrawn: Vec<_> = of_users.map(|token| (token.hash.clone(), token.name.clone())).collect();
        let settings = self.settings.as_ref().filter(|_| !withdrawn.is_empty())?;
        withdrawn.extend(settings.withdrawn.iter().cloned());
        withdrawn.truncate(WITHDRAWN_MAX);
        Some(Change::Settings(Settings { withdrawn, ..settings.clone() }))
    }

    /// The user to whom the token with this hash was given, also if it has expired or was withdrawn.
    #[must_use]
    pub fn holder(&self, hash: &str) -> Option<&str> {
        let stored = self.tokens.get(token_id(hash)).filter(|token| token.hash == hash && token.kind == Kind::User);
        let withdrawn = || self.settings.as_ref()?.withdrawn.iter().find(|(known, _)| known == hash);
        stored.map(|token| token.name.as_str()).or_else(|| withdrawn().map(|(_, user)| user.as_str()))
    }

    /// Closes a token: no more machines can join with it, but those that have joined stay. A token with machines stays
    /// listed, so that it can still be withdrawn.
    ///
    /// # Errors
    /// There is no such token, or the caller could not withdraw it.
    pub fn close_token(&self, caller: &Identity, id: &str, now_ms: u64) -> Result<Vec<Change>, Refusal> {
        let withdrawal = self.withdraw(caller, id)?;
        let no_token =
            || Refusal::Invalid(format!("{id} is a machine; only a token can be closed and keep its machines"));
        let token = self.tokens.get(id).ok_or_else(no_token)?;
        if self.machines_of(id).next().is_none() {
            return Ok(withdrawal);
        }
        // Without uses, it also stays closed for a master whose clock is behind.
        let expires_ms = Some(token.expires_ms.map_or(now_ms, |expires| expires.min(now_ms)));
        Ok(vec![Change::Token(id.to_owned(), Some(StoredToken { expires_ms, uses_left: Some(0), ..token.clone() }))])
    }

    /// The machines that joined with a token and are not revoked, with their principals.
    pub fn machines_of<'a>(&'a self, token: &'a str) -> impl Iterator<Item = (&'a String, &'a Machine)> {
        self.machines.iter().filter(move |(_, machine)| machine.token == token && machine.revoked.is_none())
    }

    /// The user who holds a token, and when the token expires. `hash` is the SHA-256 of its secret.
    ///
    /// # Errors
    /// The token is not valid, or is one for joining.
    pub fn identify_user(&self, token: &Token, hash: &str, now_ms: u64) -> Result<(Identity, Option<u64>), Refusal> {
        let stored = self.valid_token(token, hash, now_ms)?;
        if stored.is_of_login_node() {
            return Err(Refusal::Unauthenticated(
                "this token only works in the file of `proffer login-node`".to_owned(),
            ));
        }
        if let Some(identity) = self.identify_leftovers(stored, now_ms) {
            return Ok((identity?, stored.expires_ms));
        }
        let account = self.accounts.get(&stored.name).filter(|_| stored.kind == Kind::User).ok_or_else(|| {
            Refusal::Unauthenticated(format!(
                "this token only lets a new {} join, with --join; people and programs get their tokens from \
                 `proffer user add`",
                stored.kind
            ))
        })?;
        Ok((self.identity(Kind::User, &stored.name, account), stored.expires_ms))
    }

    pub(super) fn valid_token(&self, token: &Token, hash: &str, now_ms: u64) -> Result<&StoredToken, Refusal> {
        let refused = |why: &str| Err(Refusal::Unauthenticated(why.to_owned()));
        match self.tokens.get(token_id(hash)).filter(|stored| stored.hash == hash) {
            None if !token.fingerprints.iter().any(|fingerprint| self.is_known_authority(fingerprint)) => {
                refused("the token belongs to another cluster; check the address, or ask for a token of this cluster")
            }
            None => refused("the token was withdrawn, or never existed; ask an operator for a new one"),
            Some(stored) if stored.is_expired(now_ms) => {
                refused("the token has expired; ask an operator for a new one")
            }
            Some(stored) if stored.uses_left == Some(0) => {
                refused("the token has no uses left; ask an operator for a new one")
            }
            Some(stored) => Ok(stored),
        }
    }
}

impl Account {
    /// What a machine of this kind may do if its token says nothing else.
    pub(super) fn usual_for(kind: Kind) -> Self {
        match kind {
            Kind::Master => Self { permissions: Permissions::all(), ..Self::default() },
            Kind::Service => Self { permissions: Permissions::of_service(), ..Self::default() },
            Kind::Agent => Self { limits: Limits::OF_AGENT, ..Self::default() },
            Kind::Anonymous | Kind::User | Kind::Task => Self::default(),
        }
    }
}
