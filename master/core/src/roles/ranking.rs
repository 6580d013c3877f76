//! The order in which frameworks are served: a tree in which the members of each entry are sorted by share.

use super::{members::Members, shares::ByScope, slots::Slot};
use proto_types::{FrameworkId, Role};
use std::collections::VecDeque;

/// A dominant share as a fixed-point fraction of the cluster, divided by the weight.
pub(super) type Share = u64;

pub(crate) const ROOT: Slot = 0;

/// How many activations are remembered. A reader that is further behind has to assume that everything was activated.
const ACTIVATIONS_MAX: usize = 4096;

/// What an entry stands for. Its order decides between equal shares.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Member {
    Root,
    /// The frameworks of exactly this role. They compete as one with the roles below, like Mesos's virtual leaf.
    FrameworksOf(Role),
    Role(Role),
    Framework(FrameworkId),
    /// The frameworks that one user has started in a role.
    Owner(Box<str>),
}

impl Member {
    pub(crate) fn owner(&self) -> Option<&str> {
        if let Self::Owner(name) = self { Some(name) } else { None }
    }

    /// A number that orders like the members of one entry, unless it is equal.
    fn sort_prefix(&self) -> u64 {
        let name = match self {
            Self::Root | Self::FrameworksOf(_) => "",
            Self::Role(role) => role.as_str(),
            Self::Framework(id) => id.as_str(),
            Self::Owner(_) => return u64::MAX,
        };
        u64::from_be_bytes(std::array::from_fn(|index| name.as_bytes().get(index).copied().unwrap_or(0)))
    }
}

/// The part of an entry that nearly always decides its position.
#[derive(Debug, Clone, Copy)]
struct Key {
    share: Share,
    sort_prefix: u64,
}

impl Key {
    fn number(self) -> u128 {
        u128::from(self.share) << u64::BITS | u128::from(self.sort_prefix)
    }
}

#[derive(Debug, Clone)]
struct Entry {
    parent: Slot,
    member: Member,
    /// Whether it is an active framework or has one below it.
    active: bool,
    /// The active entries directly below, lowest share first.
    members: Members,
}

/// Roles and their frameworks in the order of their shares.
#[derive(Debug, Clone)]
pub(crate) struct Ranking {
    entries: Vec<Entry>,
    /// The keys stand apart from their entries, so that a binary search reads little memory.
    keys: Vec<Key>,
    vacant: Vec<Slot>,
    /// The entries that were activated last, newest first.
    activated: VecDeque<Slot>,
    activations: u64,
}

/// The ranking for each scope. Both have the same entries, so refusals hold for both.
#[derive(Debug, Default)]
pub(super) struct Rankings {
    pub(super) without_gpus: Ranking,
    /// None until GPUs make a difference, so that other clusters sort only once.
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

    /// The entry and all above it, up to the root.
    pub(crate) fn ancestors(&self, slot: Slot) -> impl Iterator<Item = Slot> {
        std::iter::successors(Some(slot), |slot| (*slot != ROOT).then(|| self.entry(*slot).parent))
    }

    /// The active owners and frameworks below the entry of a role's frameworks.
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

    /// The entries that were activated after the first `seen`. None if some of them are forgotten.
    pub(crate) fn activated_since(&self, seen: u64) -> Option<impl Iterator<Item = Slot>> {
        let count = usize::try_from(self.activations - seen).ok().filter(|count| *count <= self.activated.len())?;
        Some(self.activated.range(..count).copied())
    }

    /// Adds an inactive entry with a share of zero.
    pub(super) fn add(&mut self, parent: Slot, member: Member) -> Slot {
        let key = Key { share: 0, sort_prefix: member.sort_prefix() };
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

    /// Serves the framework. This counts as an activation even if it is active: it may want other offers now.
    pub(super) fn activate(&mut self, slot: Slot) {
        self.activated.truncate(ACTIVATIONS_MAX - 1);
        self.activated.push_front(slot);
        self.activations += 1;
        if slot == ROOT {
            return;
        }
        let Entry { parent, active, .. } = *self.entry(slot);
        if !active {
            let position = self.position(slot, self.share(slot));
            self.entry_mut(parent).members.insert(position, slot);
            self.entry_mut(slot).active = true;
        }
        self.activate(parent);
    }

    pub(super) fn deactivate(&mut self, slot: Slot) {
        let Entry { parent, active: true, .. } = *self.entry(slot) else { return };
        let position = self.position(slot, self.share(slot));
        self.entry_mut(parent).members.remove(position);
        self.entry_mut(slot).active = false;
        if self.members(parent).order().is_empty() {
            self.deactivate(parent);
        }
    }

    fn set_share(&mut self, slot: Slot, new: Share) {
        let Entry { parent, active, .. } = *self.entry(slot);
        let share = self.share(slot);
        if active && share != new && self.members(parent).order().len() > 1 {
            let (from, to) = (self.position(slot, share), self.position(slot, new));
            // The entry itself is among those before `to` if its share grows.
            self.entry_mut(parent).members.shift(from, to - usize::from(from < to));
        }
        self.keys[slot as usize].share = new;
    }

    /// Where the entry belongs among the members of its parent if it has this share.
    fn position(&self, slot: Slot, share: Share) -> usize {
        let entry = self.entry(slot);
        let key = Key { share, ..self.keys[slot as usize] }.number();
        let members = self.members(entry.parent).order();
        let first = members.partition_point(|other| self.keys[*other as usize].number() < key);
        let is_before =
            |other: &Slot| self.keys[*other as usize].number() == key && self.entry(*other).member < entry.member;
        match &members[first..] {
            rest @ [next, ..] if is_before(next) => first + rest.partition_point(is_before),
            _ => first,
        }
    }

    fn share(&self, slot: Slot) -> Share {
        self.keys[slot as usize].share
    }

    fn entry(&self, slot: Slot) -> &Entry {
        &self.entries[slot as usize]
    }

    fn entry_mut(&mut self, slot: Slot) -> &mut Entry {
        &mut self.entries[slot as usize]
    }
}
