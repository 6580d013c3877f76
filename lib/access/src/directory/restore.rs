//! Keeps the ids that were given out after a backup, so that a restore passes nobody's work or files to somebody else.

use super::{
    Addition, Change, Directory, OwnerRecord, Refusal,
    removal::{id, principal},
};
use crate::{Owner, name_of};
use std::collections::{BTreeMap, BTreeSet};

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
        for name in later.user_names() {
            let ids = later.ids_of(name);
            for id in ids.iter().filter(|id| !self.is_settled(id)) {
                let record = records.entry(principal(id)).or_insert_with_key(|key| restored(key));
                // Only the last holder of a name can return. The earlier ones were removed.
                record.is_lost = ids.last() == Some(id);
                record.is_removed = !record.is_lost;
            }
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
        let is_lost = self.owners.get(&principal(&id)).is_some_and(|record| record.is_lost);
        (is_lost && !self.accounts.contains_key(name)).then_some(id)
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

    /// Whether the id belongs to a present or a removed user.
    fn is_settled(&self, id: &str) -> bool {
        let name = name_of(id);
        self.removed(id).is_some() || self.accounts.contains_key(name) && self.present_id(name) == id
    }
}
