//! Counts a store's bytes by owner, and decides whether more may be stored.

use imbl::OrdMap;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::bytes,
};
use std::cmp::Reverse;

/// An owner may use up to this multiple of the space that stays free. So the largest owner is refused first, and a
/// single owner can use three quarters of the budget.
const FREE_FACTOR: u64 = 3;

/// The most owners that a problem names.
const NAMED_MAX: usize = 3;

/// The bytes that each owner has in a store. Cloning it is cheap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoreUsage {
    budget: u64,
    total: u64,
    /// The bytes of each owner. Objects without an owner count under the empty name.
    owners: OrdMap<String, u64>,
    /// Since when more than half of the budget is used.
    half_full_since: Option<Wall>,
}

/// The refusal of new work, with its numbers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StoreFull(String);

impl StoreUsage {
    #[must_use]
    pub fn new(budget: u64) -> Self {
        Self { budget, ..Self::default() }
    }

    #[must_use]
    pub const fn budget(&self) -> u64 {
        self.budget
    }

    #[must_use]
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// Records that one of an owner's objects has changed its size.
    pub fn change(&mut self, owner: &str, before: u64, after: u64, now: Wall) {
        if before == after {
            return;
        }
        self.total = (self.total + after).saturating_sub(before);
        match (self.used_by(owner) + after).saturating_sub(before) {
            0 => self.owners.remove(owner),
            own => self.owners.insert(owner.to_owned(), own),
        };
        self.half_full_since = (self.total > self.budget / 2).then(|| self.half_full_since.unwrap_or(now));
    }

    /// Checks that an owner may store `more` additional bytes.
    pub fn admit(&self, owner: &str, more: u64) -> Result<(), StoreFull> {
        let own = self.used_by(owner);
        let free = self.budget.saturating_sub(self.total);
        if own + more <= free.saturating_sub(more).saturating_mul(FREE_FACTOR) {
            return Ok(());
        }
        let left = free.saturating_mul(FREE_FACTOR).saturating_sub(own) / (FREE_FACTOR + 1);
        let [more, left, total, budget, own] = [more, left, self.total, self.budget, own].map(bytes);
        let share = if owner.is_empty() { String::new() } else { format!(", {own} of them by {owner}") };
        Err(StoreFull(format!(
            "this needs {more} in the cluster's store, but only {left} more are allowed: {total} of {budget} are used{share}"
        )))
    }

    /// The problem to show once more than half of the budget is used. `what` names the stored objects, in the plural.
    #[must_use]
    pub fn problem(&self, what: &str, remedy: impl FnOnce(&str) -> String) -> Option<Problem> {
        let since = self.half_full_since?;
        let mut largest: Vec<_> = self.owners.iter().filter(|(owner, _)| !owner.is_empty()).collect();
        largest.sort_by_key(|(_, used)| Reverse(**used));
        let percent = |used: u64| used.saturating_mul(100) / self.budget.max(1);
        let named = largest.iter().take(NAMED_MAX).map(|(owner, used)| format!("{owner} ({} %)", percent(**used)));
        let named = named.collect::<Vec<_>>().join(", ");
        let named = if named.is_empty() { named } else { format!(" The largest: {named}.") };
        Some(Problem {
            kind: ProblemKind::Storage,
            severity: if percent(self.total) >= 90 { Severity::Critical } else { Severity::Warning },
            since,
            subjects: Vec::new(),
            title: format!("The store of {what} is {} % full", percent(self.total)),
            reason: format!(
                "Its budget is {} (--store-mib). From 75 % on, new {what} are refused, first those of whoever has most. \
                 Running tasks are not affected.{named}",
                bytes(self.budget),
            ),
            remedy: remedy(largest.first().map_or("", |(owner, _)| owner)),
        })
    }

    fn used_by(&self, owner: &str) -> u64 {
        self.owners.get(owner).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(usage: &mut StoreUsage, owner: &str) -> u64 {
        while usage.admit(owner, 1).is_ok() {
            usage.change(owner, 0, 1, Wall(7));
        }
        usage.used_by(owner)
    }

    #[test]
    fn the_largest_owner_is_refused_first_and_the_store_never_fills() {
        let mut usage = StoreUsage::new(1000);
        assert_eq!(["ann", "bob", "eve", "ann"].map(|owner| fill(&mut usage, owner)), [750, 187, 47, 750]);
        let why = "this needs 20 B in the cluster's store, but only 12 B more are allowed: 984 B of 1000 B are used, 0 B of them by joe";
        assert_eq!(usage.admit("joe", 20).unwrap_err().to_string(), why);
        assert_eq!(usage.admit("joe", 12), Ok(()));
    }

    #[test]
    fn the_warning_comes_before_the_first_refusal_and_ends_with_its_cause() {
        let mut usage = StoreUsage::new(1000);
        usage.change("ann", 0, 501, Wall(7));
        let problem = usage.problem("jobs", str::to_owned).unwrap();
        assert_eq!((problem.since, problem.remedy.as_str(), usage.admit("ann", 1)), (Wall(7), "ann", Ok(())));
        usage.change("ann", 501, 0, Wall(8));
        assert_eq!(usage, StoreUsage::new(1000));
    }
}
