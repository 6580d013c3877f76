//! The order in which frameworks get offers. It is a tree in which the members of each entry are sorted by share.
//!
//! Among equal shares, the member that has waited longest for a launch comes first. With any fixed order, the last
//! framework would starve where there is room for fewer tasks than there are frameworks.

use super::{members::Members, shares::ByScope, slots::Slot};
use proto_types::{FrameworkId, Role};
use std::collections::VecDeque;

/// A dominant share as a fixed-point fraction of the cluster, divided by the weight.
pub(super) type Share = u64;

pub(crate) const ROOT: Slot = 0;

/// The ranking remembers this many activations. A reader that is further behind must assume that every entry was
/// activated.
const ACTIVATIONS_MAX: usize = 4096;

/// The kind of an entry in the ranking.
#[derive(Debug, Clone)]
pub(crate) enum Member {
    Root,
    /// The frameworks of exactly this role. They compete as one member with the subroles, like Mesos's virtual leaf.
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

/// The part of an entry that decides its position. No two entries have the same key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Key {
    share: Share,
    /// The event number of the entry's last launch, or of its addition if it has not launched anything.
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
    /// Whether the entry is an active framework, or has one below it.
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
    /// The entries that were activated last, newest first.
    activated: VecDeque<Slot>,
    activations: u64,
    /// Counts additions and launches.
    events: u64,
}

/// The rankings for room with and without GPUs. Both have the same entries, so recorded refusals are valid for both.
#[derive(Debug, Default)]
pub(super) struct Rankings {
    pub(super) without_gpus: Ranking,
    /// This is `None` until GPUs affect a share, so that clusters without GPUs sort only once.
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

    /// Lists the active owners and frameworks below the entry of a role's frameworks.
    pub(crate) fn owners_and_frameworks(&self, slot: Slot) -> impl Iterator<Item = Slot> {
        self.members(slot).order().iter().flat_map(|below| self.members(*below).order().iter().chain([below])).copied()
    }

    pub(super) fn parent(&self, slot: Slot) -> Slot {
        self.entry(slot).parent
    }

    /// Moves the entry, and leaves it inactive.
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

    /// Lists the entries of all activations after the first `seen`. It returns `None` if some are forgotten.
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

    /// Activates the entry and its ancestors. An active entry is recorded again, because it may want other offers now.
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

    /// Moves the entry and its ancestors behind the members with equal shares.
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
            // If the key grows, `to` still counts the entry itself.
            self.entry_mut(parent).members.shift(from, to - usize::from(from < to));
        }
        self.keys[slot as usize] = new;
    }

    /// Returns the position among its parent's members that the entry would have with this key.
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
