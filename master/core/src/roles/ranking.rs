//! The order in which frameworks get offers. The ranking is a tree in which the children (members) of each entry are
//! sorted by share.
//!
//! Among members with equal shares, the member that has waited longest for a launch comes first. With a fixed order,
//! the last framework would starve in a cluster that can run fewer tasks than there are frameworks.

use super::{members::Members, shares::ByScope, slots::Slot};
use proto_types::{FrameworkId, Role};
use std::collections::VecDeque;

/// An entry's dominant share, divided by the entry's weight. The dominant share is the largest fraction that the entry
/// holds of any resource. `WHOLE` stands for the fraction 1.
pub(super) type Share = u64;

pub(crate) const ROOT: Slot = 0;

/// How many of the latest calls of `activate` the ranking remembers for `activated_since`. A caller that has fallen
/// further behind must assume that every entry was activated.
const ACTIVATIONS_MAX: usize = 4096;

/// The kind of an entry in the ranking.
#[derive(Debug, Clone)]
pub(crate) enum Member {
    Root,
    /// Groups the frameworks that are in this role itself, and not in a subrole. The whole group competes with the
    /// subroles as if it were one more subrole. Mesos calls this a virtual leaf.
    FrameworksOf(Role),
    Role,
    Framework(FrameworkId),
    /// The frameworks that one user has started in a role.
    Owner(Box<str>),
}

impl Member {
    pub(crate) fn owner(&self) -> Option<&str> {
        if let Self::Owner(name) = self { Some(name) } else { None }
    }
}

/// The sort key of an entry. No two entries have the same key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Key {
    share: Share,
    /// Breaks ties between equal shares, in favour of the entry that has waited longest. This is the value of the
    /// counter `Ranking::events` at the entry's last launch, or else when the entry was added.
    waits_since: u64,
}

impl Key {
    fn number(self) -> u128 {
        u128::from(self.share) << u64::BITS | u128::from(self.waits_since)
    }
}

#[derive(Debug, Clone)]
struct Entry {
    parent: Slot,
    member: Member,
    /// Whether the entry is a framework that wants offers, or has such a framework below it.
    active: bool,
    /// The active entries directly below, lowest share first.
    members: Members,
}

/// Roles and their frameworks in the order of their shares.
#[derive(Debug, Clone)]
pub(crate) struct Ranking {
    entries: Vec<Entry>,
    /// The keys are stored apart from their entries, so that a binary search reads little memory.
    keys: Vec<Key>,
    vacant: Vec<Slot>,
    /// The most recently activated entries, newest first.
    activated: VecDeque<Slot>,
    activations: u64,
    /// A counter that increases whenever an entry is added or launches a task.
    events: u64,
}

/// Two rankings: one for offers without GPUs, and one for offers with GPUs.
///
/// Each entry has the same slot in both rankings. The allocator keeps sets of slots that it must skip, and can
/// therefore use the same sets with both.
#[derive(Debug, Default)]
pub(super) struct Rankings {
    pub(super) without_gpus: Ranking,
    /// This is `None` until GPUs affect some entry's share. Until then, both rankings would be equal, so a cluster
    /// without GPUs maintains only one.
    pub(super) with_gpus: Option<Ranking>,
}

impl Rankings {
    pub(super) fn change<T>(&mut self, change: impl Fn(&mut Ranking) -> T) -> T {
        if let Some(ranking) = &mut self.with_gpus {
            change(ranking);
        }
        change(&mut self.without_gpus)
    }

    #[inline]
    pub(super) fn set_shares(&mut self, slot: Slot, [without, with]: ByScope<Share>) {
        if with != without || self.with_gpus.is_some() {
            self.with_gpus.get_or_insert_with(|| self.without_gpus.clone()).set_share(slot, with);
        }
        self.without_gpus.set_share(slot, without);
    }
}

impl Default for Ranking {
    fn default() -> Self {
        let mut ranking = Self {
            entries: Vec::new(),
            keys: Vec::new(),
            vacant: Vec::new(),
            activated: VecDeque::new(),
            activations: 0,
            events: 0,
        };
        ranking.add(ROOT, Member::Root);
        ranking
    }
}

impl Ranking {
    pub(crate) fn member(&self, slot: Slot) -> &Member {
        &self.entry(slot).member
    }

    pub(crate) fn members(&self, slot: Slot) -> &Members {
        &self.entry(slot).members
    }

    /// Lists the entry and its ancestors, up to the root.
    pub(crate) fn ancestors(&self, slot: Slot) -> impl Iterator<Item = Slot> {
        std::iter::successors(Some(slot), |slot| (*slot != ROOT).then(|| self.entry(*slot).parent))
    }

    /// Lists the active users and frameworks below `slot`, which must be a `Member::FrameworksOf` entry.
    pub(crate) fn owners_and_frameworks(&self, slot: Slot) -> impl Iterator<Item = Slot> {
        self.members(slot).order().iter().flat_map(|below| self.members(*below).order().iter().chain([below])).copied()
    }

    pub(super) fn parent(&self, slot: Slot) -> Slot {
        self.entry(slot).parent
    }

    /// Gives the entry a new parent. The entry is inactive afterwards.
    pub(super) fn set_parent(&mut self, slot: Slot, parent: Slot) {
        self.deactivate(slot);
        self.entry_mut(slot).parent = parent;
    }

    pub(super) fn is_active(&self, slot: Slot) -> bool {
        self.entry(slot).active
    }

    pub(crate) fn activations(&self) -> u64 {
        self.activations
    }

    /// Lists the entries that were activated since the counter `activations` had the value `seen`.
    ///
    /// Returns `None` if more than `ACTIVATIONS_MAX` activations have happened since then.
    pub(crate) fn activated_since(&self, seen: u64) -> Option<impl Iterator<Item = Slot>> {
        let count = usize::try_from(self.activations - seen).ok().filter(|count| *count <= self.activated.len())?;
        Some(self.activated.range(..count).copied())
    }

    /// Adds an inactive entry with a share of zero.
    pub(super) fn add(&mut self, parent: Slot, member: Member) -> Slot {
        let key = Key { share: 0, waits_since: self.next_event() };
        let entry = Entry { parent, member, active: false, members: Members::default() };
        if let Some(slot) = self.vacant.pop() {
            *self.entry_mut(slot) = entry;
            self.keys[slot as usize] = key;
            return slot;
        }
        self.entries.push(entry);
        self.keys.push(key);
        (self.entries.len() - 1) as Slot
    }

    /// Removes an inactive entry that has no entries below it.
    pub(super) fn remove(&mut self, slot: Slot) {
        self.vacant.push(slot);
    }

    /// Makes the entry and its ancestors active, so that they can get offers.
    ///
    /// The list `activated` tells the allocator which entries to look at again. An entry that is already active is
    /// listed too, because its framework may now want offers that it did not want earlier.
    pub(super) fn activate(&mut self, slot: Slot) {
        self.activated.truncate(ACTIVATIONS_MAX - 1);
        self.activated.push_front(slot);
        self.activations += 1;
        if slot == ROOT {
            return;
        }
        let Entry { parent, active, .. } = *self.entry(slot);
        if !active {
            let position = self.position(slot, self.key(slot));
            self.entry_mut(parent).members.insert(position, slot);
            self.entry_mut(slot).active = true;
        }
        self.activate(parent);
    }

    pub(super) fn deactivate(&mut self, slot: Slot) {
        let Entry { parent, active: true, .. } = *self.entry(slot) else { return };
        let position = self.position(slot, self.key(slot));
        self.entry_mut(parent).members.remove(position);
        self.entry_mut(slot).active = false;
        if self.members(parent).order().is_empty() {
            self.deactivate(parent);
        }
    }

    /// Records a launch. The entry and each of its ancestors move behind their siblings that have the same share.
    pub(super) fn note_launch(&mut self, slot: Slot) {
        if slot != ROOT {
            let waits_since = self.next_event();
            self.set_key(slot, Key { waits_since, ..self.key(slot) });
            self.note_launch(self.parent(slot));
        }
    }

    #[cfg(test)]
    pub(crate) fn waits_since(&self, slot: Slot) -> u64 {
        self.key(slot).waits_since
    }

    fn next_event(&mut self) -> u64 {
        self.events += 1;
        self.events
    }

    fn set_share(&mut self, slot: Slot, share: Share) {
        self.set_key(slot, Key { share, ..self.key(slot) });
    }

    fn set_key(&mut self, slot: Slot, new: Key) {
        let Entry { parent, active, .. } = *self.entry(slot);
        let key = self.key(slot);
        if active && key != new && self.members(parent).order().len() > 1 {
            let from = self.position(slot, key);
            let to = self.position(slot, new);
            // `to` was computed with the entry still in its old position. So `to` is one too high if the entry moves
            // towards the end of the list.
            self.entry_mut(parent).members.shift(from, to - usize::from(from < to));
        }
        self.keys[slot as usize] = new;
    }

    /// Returns the position that the entry would have among its siblings if it had this key.
    fn position(&self, slot: Slot, key: Key) -> usize {
        let members = self.members(self.parent(slot)).order();
        let key = key.number();
        members.partition_point(|other| self.key(*other).number() < key)
    }

    fn key(&self, slot: Slot) -> Key {
        self.keys[slot as usize]
    }

    fn entry(&self, slot: Slot) -> &Entry {
        &self.entries[slot as usize]
    }

    fn entry_mut(&mut self, slot: Slot) -> &mut Entry {
        &mut self.entries[slot as usize]
    }
}
