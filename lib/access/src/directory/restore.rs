//! Keeps the ids that were given out after a backup, so that a restore passes nobody's work or files to somebody else.

use super::{
    Addition, Change, Directory, OwnerRecord, Refusal,
    removal::{id, principal},
};
use crate::{Owner, name_of};
use std::{
    collections::{BTreeMap, BTreeSet},
    iter::successors,
};

impl Directory {
    /// The changes with which this restored directory keeps the user ids and Unix ids of `later`, which it replaces.
    #[must_use]
    pub fn keep_ids_of(&self, later: &Self) -> Vec<Change> {
        let mut records: BTreeMap<String, OwnerRecord> = BTreeMap::new();
        let restored = |key: &str| self.owners.get(key).cloned().unwrap_or_default();
        for (number, key) in later.numbers.iter().filter(|(number, _)| !self.numbers.contains_key(*number)) {
            let record = records.entry(key.clone()).or_insert_with(|| restored(key));
            let is_current = later.owners.get(key).is_some_and(|later| later.number == Some(*number));
            if is_current && record.number.is_none() {
                record.number = Some(*number);
            } else {
                record.former_numbers.push(*number);
            }
        }
        let ids = later.user_names().into_iter().flat_map(|name| later.ids_of(name));
        for id in ids.filter(|id| !self.is_settled(id)) {
            let is_removed = later.removed(&id).is_some();
            // A login node's Unix user has no account that a restore could lose.
            if !is_removed && !later.is_present(&id) && !later.is_marked_lost(&id) {
                continue;
            }
            let record = records.entry(principal(&id)).or_insert_with_key(|key| restored(key));
            record.is_removed = is_removed;
            record.is_lost = !is_removed;
            record.successor = later.successors_of(&id).find(|other| self.is_present(other)).map(str::to_owned);
        }
        records.into_iter().map(|(key, record)| Addition::Owner(key, record).into()).collect()
    }

    /// The ids of the users whom a restore has lost, and whose names are not in use again.
    #[must_use]
    pub fn lost_users(&self) -> Vec<String> {
        self.user_names().into_iter().filter_map(|name| self.lost_id(name)).collect()
    }

    /// The id that the next user of this name would get, if it belongs to a user whom a restore has lost.
    pub(super) fn lost_id(&self, name: &str) -> Option<String> {
        let id = self.present_id(name);
        (self.is_marked_lost(&id) && !self.accounts.contains_key(name)).then_some(id)
    }

    fn is_marked_lost(&self, id: &str) -> bool {
        self.owners.get(&principal(id)).is_some_and(|record| record.is_lost)
    }

    /// Only the operator knows whether a new user is the lost user of the same name.
    pub(super) fn refuse_lost_name(&self, name: &str) -> Result<(), Refusal> {
        if self.lost_id(name).is_none() {
            return Ok(());
        }
        Err(Refusal::Conflict(format!(
            "a user {name} was lost when a backup was restored, and may have left jobs and files. To give them back to \
             the same person, run `proffer user add {name} --restore`. For another person, first run `proffer user \
             remove {name}`"
        )))
    }

    /// The names of all present, removed and lost users.
    fn user_names(&self) -> BTreeSet<&str> {
        let recorded = self.owners.keys().filter_map(|key| Owner::user(key)).map(name_of);
        self.accounts.keys().map(String::as_str).chain(recorded).collect()
    }

    /// The ids of all users who have had this name, the earliest first.
    fn ids_of(&self, name: &str) -> Vec<String> {
        let is_known = |id: &String| self.is_settled(id) || self.owners.contains_key(&principal(id));
        (1..).map(|number| id(name, number)).take_while(is_known).collect()
    }

    /// The ids of the users to whom the work of this removed user has passed, the earliest first.
    fn successors_of(&self, id: &str) -> impl Iterator<Item = &str> {
        let next = move |id: &str| self.removed(id)?.successor.as_deref();
        successors(next(id), move |id| next(id))
    }

    /// Whether the id belongs to a present or a removed user.
    fn is_settled(&self, id: &str) -> bool {
        self.removed(id).is_some() || self.is_present(id)
    }

    /// Whether the id belongs to a user with an account.
    fn is_present(&self, id: &str) -> bool {
        let name = name_of(id);
        self.accounts.contains_key(name) && self.present_id(name) == id
    }
}
