//! Removed users. Each keeps their id, so a new user with the same name inherits nothing.

use super::{Account, Change, Directory, NewToken, OwnerRecord, Refusal, StoredToken, check_name};
use crate::{Identity, Kind, Limits, Owner, Permission, name_of, owner::REUSE_MARK};

/// How long a token for the containers and volumes of a removed user is valid at most, in milliseconds.
const LEFTOVERS_VALID_MS: u64 = 24 * 3600 * 1000;

pub(super) fn principal(id: &str) -> String {
    Kind::User.join(id)
}

/// The id of the `number`th user with this name.
pub(super) fn id(name: &str, number: u32) -> String {
    if number == 1 { name.to_owned() } else { format!("{name}{REUSE_MARK}{number}") }
}

impl Directory {
    pub(super) fn removed(&self, id: &str) -> Option<&OwnerRecord> {
        self.owners.get(&principal(id)).filter(|record| record.is_removed)
    }

    fn removed_ids<'a>(&'a self, name: &'a str) -> impl Iterator<Item = String> + 'a {
        (1..).map(move |number| id(name, number)).take_while(|id| self.removed(id).is_some())
    }

    /// The id of the user who has this name, or who gets it next.
    pub(super) fn present_id(&self, name: &str) -> String {
        id(name, self.removed_ids(name).count() as u32 + 1)
    }

    /// Whether a user of this name was removed, and nobody has got the name since.
    pub(super) fn is_name_retired(&self, name: &str) -> bool {
        !self.accounts.contains_key(name) && self.removed(name).is_some()
    }

    /// The user for whom the work of this id runs now: that user, or whoever has got their work.
    ///
    /// # Errors
    /// The user was removed, and nobody has got their work.
    pub fn responsible_for<'a>(&'a self, mut id: &'a str) -> Result<&'a str, Refusal> {
        // A successor is never a removed user when they are chosen, so this ends.
        while let Some(record) = self.removed(id) {
            id = record.successor.as_deref().ok_or_else(|| Refusal::Removed(format!("the user {id} was removed")))?;
        }
        Ok(id)
    }

    /// The id that `user` means to [`Self::remove_user`]: the present or lost holder of a name, or else the last one.
    #[must_use]
    pub fn id_to_remove(&self, user: &str) -> String {
        match user.split_once(REUSE_MARK) {
            Some((name, "1")) => name.to_owned(),
            Some(_) => user.to_owned(),
            None if self.accounts.contains_key(user) || self.lost_id(user).is_some() => self.present_id(user),
            None => self.removed_ids(user).last().unwrap_or_else(|| user.to_owned()),
        }
    }

    /// Removes a user with their tokens, unless that is done already, and gives their work to `successor`.
    ///
    /// # Errors
    /// There is no such user, the caller lacks one of the users' permissions, or no administrator would be left.
    pub fn remove_user(&self, caller: &Identity, user: &str, successor: Option<&str>) -> Result<Vec<Change>, Refusal> {
        caller.require(&Permission::Operate)?;
        let id = self.id_to_remove(user);
        let mut changes = if self.removed(&id).is_some() { Vec::new() } else { self.remove_account(caller, &id)? };
        let successor = successor.map(|name| self.managed(caller, name).map(|_| self.present_id(name))).transpose()?;
        if successor.as_ref() == Some(&id) {
            return Err(Refusal::Invalid(format!("{id} cannot get their own work; name another user")));
        }
        // First, so that no failure leaves the name free for the same id.
        let mark = |record: &mut OwnerRecord| {
            record.is_removed = true;
            record.successor = successor.or(record.successor.take());
        };
        changes.insert(0, self.change_owner(&principal(&id), mark));
        Ok(changes)
    }

    /// Marks a name without an account as removed. Releases before 0.4 kept no record of a removal.
    ///
    /// # Errors
    /// The caller is no operator.
    pub fn mark_as_removed(&self, caller: &Identity, name: &str) -> Result<Vec<Change>, Refusal> {
        caller.require(&Permission::Operate)?;
        let is_unknown = check_name(name).is_ok() && !self.accounts.contains_key(name) && self.removed(name).is_none();
        Ok(Vec::from_iter(is_unknown.then(|| self.change_owner(&principal(name), |record| record.is_removed = true))))
    }

    fn remove_account(&self, caller: &Identity, id: &str) -> Result<Vec<Change>, Refusal> {
        let name = name_of(id);
        if self.lost_id(name).is_some_and(|lost| lost == id) {
            return Ok(Vec::new());
        }
        let has_login_node = || self.tokens.values().any(|token| token.is_of_login_node());
        if !self.accounts.contains_key(id) && check_name(id).is_ok() && has_login_node() {
            return Ok(Vec::new());
        }
        self.managed(caller, if self.present_id(name) == id { name } else { id })?;
        self.keep_an_administrator(name)?;
        let tokens = self.tokens_of(name).map(|(id, _)| Change::Token(id.clone(), None));
        let remembered = self.remember(self.tokens_of(name).map(|(_, token)| token));
        Ok(tokens.chain([Change::Account(name.to_owned(), None)]).chain(remembered).collect())
    }

    /// The id of the removed user whom `user` means. None: it means a present user, or nobody.
    pub(super) fn removed_id(&self, user: &str) -> Option<String> {
        Some(self.id_to_remove(user)).filter(|id| self.removed(id).is_some())
    }

    /// Checks that the caller is an operator, or has got the work of this removed user.
    fn require_leftovers(&self, caller: &Identity, id: &str) -> Result<(), Refusal> {
        if Owner::user(caller.principal.as_str()).is_none_or(|own| self.responsible_for(id) != Ok(own)) {
            caller.require(&Permission::Operate)?;
        }
        Ok(caller.require(&Permission::Docker)?)
    }

    /// Turns a request into one for a token that only reaches a removed user's containers, networks and volumes.
    pub(super) fn leftovers_token(
        &self,
        caller: &Identity,
        id: &str,
        new: NewToken,
        now_ms: u64,
    ) -> Result<(NewToken, Account), Refusal> {
        self.require_leftovers(caller, id)?;
        // No present user has a name with this mark.
        let name = if id.contains(REUSE_MARK) { id.to_owned() } else { format!("{id}{REUSE_MARK}1") };
        let expires_ms = Some(new.expires_ms.unwrap_or(u64::MAX).min(now_ms + LEFTOVERS_VALID_MS));
        let permissions = [Permission::Docker].into_iter().collect();
        Ok((
            NewToken { name, expires_ms, uses: None, ..new },
            Account { permissions, unix_user: None, limits: Limits::USUAL },
        ))
    }

    /// The identity of such a token, while its creator could still create it. None: it is another kind of token.
    pub(super) fn identify_leftovers(&self, token: &StoredToken, now_ms: u64) -> Option<Result<Identity, Refusal>> {
        let id =
            self.removed_id(&token.name).filter(|_| token.kind == Kind::User && token.name.contains(REUSE_MARK))?;
        let creator = Owner::user(&token.creator).map(|creator| self.identify_owner(creator, now_ms));
        let allowed = creator.map_or(Ok(()), |creator| self.require_leftovers(&creator?, &id));
        let permissions = token.account.permissions.clone();
        let limits = token.account.limits;
        let refused =
            |why: Refusal| Refusal::Unauthenticated(format!("the token's creator may no longer use it: {why}"));
        Some(
            allowed
                .map(|()| Identity { permissions, limits, is_for_leftovers: true, ..Identity::new(Kind::User, &id) })
                .map_err(refused),
        )
    }

    /// Gives the id of the lost or last removed user of this name back, to the user who is added with these changes.
    ///
    /// # Errors
    /// No user of this name was lost or removed.
    pub fn restore_user(&self, name: &str) -> Result<Change, Refusal> {
        let id = self.lost_id(name).or_else(|| self.removed_ids(name).last());
        let id = id.ok_or_else(|| Refusal::NotFound(format!("no user {name:?} was removed; leave out --restore")))?;
        Ok(self.change_owner(&principal(&id), |record| {
            record.is_removed = false;
            record.is_lost = false;
            record.successor = None;
        }))
    }
}
