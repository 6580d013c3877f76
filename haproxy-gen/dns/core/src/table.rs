//! The names of a zone, with the records that each owner has for them.

use super::{Name, Record};
use haproxy_gen_core::source::AppId;
use imbl::OrdMap;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::discriminant,
    sync::Arc,
};

/// Whose records they are. If several kinds have records of one name, those of the first kind count.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owner {
    Server,
    Masters,
    Agents,
    App(AppId),
    Schedulers,
    /// An app in a group, by its name in one label.
    Plain(AppId),
    Shortened(AppId),
    /// An app, by the names of its stable addresses.
    Stable(AppId),
    /// The frameworks that users have started.
    UserSchedulers,
    /// The tasks that have one name in such a framework, as in `cache-0.cache`.
    Discovered(Arc<str>),
    /// The records of an earlier run, until their sources answer.
    Saved(super::Origin),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Entry {
    Records(Vec<Record>),
    /// Records with the number of machines that have each. One machine changes no long list.
    Counted(OrdMap<Record, i32>),
    /// The shared name of an app with this number. Each task keeps its own part, so that one task changes no long list.
    Shared(AppId, usize),
}

/// The entries of one name, sorted by owner. Most names have one.
pub(crate) type Owners = Arc<[(Owner, Entry)]>;

/// All names. Copies share their unchanged parts.
#[derive(Debug, Clone, Default)]
pub(crate) struct Table {
    pub(crate) entries: OrdMap<Name, Owners>,
    /// The names that each owner got from [`Table::replace`], and the names with the ports of agents.
    pub(crate) names: OrdMap<Owner, Arc<BTreeSet<Name>>>,
}

impl Table {
    /// Replaces the names that an owner got from an earlier call. Returns whether anything changed.
    pub(crate) fn replace(&mut self, owner: Owner, entries: BTreeMap<Name, Entry>) -> bool {
        let before = self.names.remove(&owner).unwrap_or_default();
        let names: BTreeSet<Name> = entries.keys().cloned().collect();
        let mut changed = false;
        for name in before.difference(&names) {
            self.remove(&owner, name);
            changed = true;
        }
        for (name, entry) in entries {
            changed |= self.insert(&owner, &name, entry);
        }
        if !names.is_empty() {
            self.names.insert(owner, Arc::new(names));
        }
        changed
    }

    /// Sets an owner's entry of a name. Returns whether it changed.
    pub(crate) fn insert(&mut self, owner: &Owner, name: &Name, entry: Entry) -> bool {
        let own: Owners = Arc::new([(owner.clone(), entry)]);
        let Some(before) = self.entries.insert(name.clone(), Arc::clone(&own)) else { return true };
        self.restore_others(owner, name, &before, &own);
        !before.contains(&own[0])
    }

    /// Changes the number of an owner's machines that have a record. Returns whether the record is new or gone.
    pub(crate) fn count(&mut self, owner: &Owner, name: &Name, record: &Record, change: i32) -> bool {
        let entry = self.entries.get(name).and_then(|owners| owners.iter().find(|(other, _)| other == owner));
        let mut counts = if let Some((_, Entry::Counted(counts))) = entry { counts.clone() } else { OrdMap::new() };
        let count = counts.get(record).unwrap_or(&0) + change;
        let before = if count > 0 { counts.insert(record.clone(), count) } else { counts.remove(record) };
        if counts.is_empty() {
            self.remove(owner, name);
        } else {
            self.insert(owner, name, Entry::Counted(counts));
        }
        before.is_some() != (count > 0)
    }

    pub(crate) fn remove(&mut self, owner: &Owner, name: &Name) {
        if let Some(before) = self.entries.remove(name) {
            self.restore_others(owner, name, &before, &[]);
        }
    }

    /// Puts the entries of a name's other owners back, together with `own`.
    fn restore_others(&mut self, owner: &Owner, name: &Name, before: &Owners, own: &[(Owner, Entry)]) {
        let mut owners: Vec<_> = before.iter().filter(|(other, _)| other != owner).cloned().collect();
        if !owners.is_empty() {
            owners.extend_from_slice(own);
            owners.sort_by(|left, right| left.0.cmp(&right.0));
            self.entries.insert(name.clone(), owners.into());
        }
    }
}

/// The entries of a name that count.
pub(crate) fn counting(owners: &Owners) -> impl Iterator<Item = &Entry> {
    let first = owners.first().map(|(owner, _)| owner);
    // A shortened name that several apps would share leads to none of them.
    let is_ambiguous = matches!(first, Some(Owner::Shortened(_))) && owners.len() > 1;
    let kind = first.map(discriminant).filter(|_| !is_ambiguous);
    owners.iter().take_while(move |(owner, _)| Some(discriminant(owner)) == kind).map(|(_, entry)| entry)
}
