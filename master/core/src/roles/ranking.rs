//! The order in which frameworks are served: a tree in which the members of each entry are sorted by share.

use proto_types::{FrameworkId, Role};
use std::collections::VecDeque;

/// A dominant share as a fixed-point fraction of the cluster, divided by the weight.
pub(super) type Share = u64;

/// The number of an entry. Numbers are small and are reused, so that a set of entries fits into a few words.
pub(crate) type Slot = u32;

/// The entry above the top-level roles.
pub(crate) const ROOT: Slot = 0;

/// How many activations are remembered. A reader that is further behind has to assume that everything was activated.
const ACTIVATIONS_MAX: usize = 4096;

/// What an entry stands for. Its order decides between equal shares.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Member {
    Root,
    /// The frameworks of exactly this role. They compete as one with the roles below, like Mesos's virtual leaf.
    FrameworksOf(Role),
    Role(Role),
    Framework(FrameworkId),
}

#[derive(Debug)]
struct Entry {
    parent: Slot,
    share: Share,
    member: Member,
    /// Whether it is an active framework or has one below it.
    active: bool,
    /// The active entries directly below, lowest share first.
    members: Vec<Slot>,
}

/// Roles and their frameworks in the order of their shares.
#[derive(Debug)]
pub(crate) struct Ranking {
    entries: Vec<Entry>,
    vacant: Vec<Slot>,
    /// The entries that were activated last, newest first.
    activated: VecDeque<Slot>,
    activations: u64,
}

impl Default for Ranking {
    fn default() -> Self {
        let mut ranking = Self { entries: Vec::new(), vacant: Vec::new(), activated: VecDeque::new(), activations: 0 };
        ranking.add(ROOT, Member::Root);
        ranking
    }
}

impl Ranking {
    pub(crate) fn member(&self, slot: Slot) -> &Member {
        &self.entry(slot).member
    }

    /// The active entries directly below, lowest share first.
    pub(crate) fn members(&self, slot: Slot) -> &[Slot] {
        &self.entry(slot).members
    }

    /// The entry and all above it, up to the root.
    pub(crate) fn lineage(&self, slot: Slot) -> impl Iterator<Item = Slot> {
        std::iter::successors(Some(slot), |slot| (*slot != ROOT).then(|| self.entry(*slot).parent))
    }

    pub(super) fn is_active(&self, slot: Slot) -> bool {
        self.entry(slot).active
    }

    /// How many entries were activated so far.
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
        let entry = Entry { parent, share: 0, member, active: false, members: Vec::new() };
        if let Some(slot) = self.vacant.pop() {
            *self.entry_mut(slot) = entry;
            return slot;
        }
        self.entries.push(entry);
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
        let Entry { parent, share, active, .. } = *self.entry(slot);
        if !active {
            let position = self.position(slot, share);
            self.entry_mut(parent).members.insert(position, slot);
            self.entry_mut(slot).active = true;
        }
        self.activate(parent);
    }

    /// Stops serving the framework.
    pub(super) fn deactivate(&mut self, slot: Slot) {
        let Entry { parent, share, active: true, .. } = *self.entry(slot) else { return };
        let position = self.position(slot, share);
        self.entry_mut(parent).members.remove(position);
        self.entry_mut(slot).active = false;
        if self.members(parent).is_empty() {
            self.deactivate(parent);
        }
    }

    pub(super) fn set_share(&mut self, slot: Slot, new: Share) {
        let Entry { parent, share, active, .. } = *self.entry(slot);
        if active && share != new && self.members(parent).len() > 1 {
            let (from, to) = (self.position(slot, share), self.position(slot, new));
            let members = &mut self.entry_mut(parent).members;
            if from < to {
                members[from..to].rotate_left(1);
            } else {
                members[to..=from].rotate_right(1);
            }
        }
        self.entry_mut(slot).share = new;
    }

    /// Where the entry belongs among the members of its parent if it has this share.
    fn position(&self, slot: Slot, share: Share) -> usize {
        let entry = self.entry(slot);
        self.members(entry.parent).partition_point(|other| {
            let other = self.entry(*other);
            other.share.cmp(&share).then_with(|| other.member.cmp(&entry.member)).is_lt()
        })
    }

    fn entry(&self, slot: Slot) -> &Entry {
        &self.entries[slot as usize]
    }

    fn entry_mut(&mut self, slot: Slot) -> &mut Entry {
        &mut self.entries[slot as usize]
    }
}
