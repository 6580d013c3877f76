//! What the accounts of job policies hold. A job counts for the account that it names, and other work for its owner's
//! default account. Only the master sees all of that at once, so it checks every launch against the limits.

use super::Booking;
use access::budget::{Budget, Budgets};
use proto_types::resources::{Limits, Quantities};
use std::collections::{BTreeMap, BTreeSet};

/// A user, and the account of their job. None stands for their other work.
pub(super) type Holder<'a> = (&'a str, Option<&'a str>);

/// Amounts by user, and by the account as in [`Holder`].
pub(super) type Holdings = BTreeMap<String, BTreeMap<Option<String>, Quantities>>;

#[derive(Debug, Default)]
pub(super) struct JobAccounts {
    by_user: Holdings,
    /// For each policy: what each account holds with those below it.
    totals: Vec<BTreeMap<String, Quantities>>,
    /// The accounts with a limit on all their users that hold less than before.
    pub(super) relieved: BTreeSet<String>,
}

/// A limit that an account puts on a user's work.
pub(super) struct AccountLimit<'a> {
    /// None: the user needs an account, and has none.
    account: Option<&'a str>,
    is_per_user: bool,
    pub(super) budget: Budget,
    held: Quantities,
}

impl AccountLimit<'_> {
    pub(super) fn room(&self, claimed: &Quantities) -> Limits {
        let left = self.budget.amounts().map(|(name, most)| {
            let taken = self.held.get(&name) + claimed.get(&name);
            (name, most.saturating_sub(taken))
        });
        left.collect()
    }

    pub(super) fn explain(&self, user: &str) -> String {
        let (limits, room) = (self.budget.amounts().collect::<Limits>(), self.room(&Quantities::default()));
        match self.account {
            None => format!("the job policy requires an account, and {user} is in none"),
            Some(name) if self.is_per_user => {
                format!("{user} may hold {limits} in the account {name}, and has {room} of that left")
            }
            Some(name) => format!("the account {name} of {user} may hold {limits}, and has {room} of that left"),
        }
    }
}

impl JobAccounts {
    pub(super) fn book(
        &mut self,
        policies: &[Budgets],
        (user, account): Holder<'_>,
        booking: Booking,
        amounts: &Quantities,
    ) {
        let (own, key) = (self.by_user.entry(user.to_owned()).or_default(), account.map(str::to_owned));
        booking.apply(own.entry(key).or_default(), amounts);
        own.retain(|_, held| !held.is_empty());
        if own.is_empty() {
            self.by_user.remove(user);
        }
        for (policy, totals) in policies.iter().zip(&mut self.totals) {
            for (name, one) in policy.ancestors(account.or_else(|| policy.default_account(user))) {
                booking.apply(totals.entry(name.clone()).or_default(), amounts);
                if booking == Booking::Subtract && !one.limits.is_unlimited() {
                    self.relieved.insert(name.clone());
                }
            }
        }
    }

    /// Counts everything again, because the accounts or their users have changed.
    pub(super) fn recount(&mut self, policies: &[Budgets]) {
        self.totals = vec![BTreeMap::new(); policies.len()];
        for (user, own) in std::mem::take(&mut self.by_user) {
            own.iter().for_each(|(account, held)| self.book(policies, (&user, account.as_deref()), Booking::Add, held));
        }
    }

    /// The limits on a holder's work. What an Accept has `planned` counts as held.
    pub(super) fn limits_of<'a>(
        &self,
        policies: &'a [Budgets],
        (user, account): Holder<'_>,
        planned: &Holdings,
    ) -> Vec<AccountLimit<'a>> {
        let mut limits = Vec::new();
        for (policy, totals) in policies.iter().zip(&self.totals) {
            let own = account.or_else(|| policy.default_account(user));
            if policy.requires_account && own.is_none() {
                let (budget, held) = (Budget([Some(0); 3]), Quantities::default());
                limits.push(AccountLimit { account: None, is_per_user: true, budget, held });
            }
            for (name, one) in policy.ancestors(own) {
                let account = Some(name.as_str());
                if !one.limits.is_unlimited() {
                    let mut held = totals.get(name).cloned().unwrap_or_default();
                    planned.keys().for_each(|user| held.join(&held_in(planned, policy, name, user)));
                    limits.push(AccountLimit { account, is_per_user: false, budget: one.limits, held });
                }
                if !one.per_user.is_unlimited() {
                    let held = held_in(&self.by_user, policy, name, user).plus(&held_in(planned, policy, name, user));
                    limits.push(AccountLimit { account, is_per_user: true, budget: one.per_user, held });
                }
            }
        }
        limits
    }
}

/// What a user holds in an account and in those below it.
fn held_in(holdings: &Holdings, policy: &Budgets, name: &str, user: &str) -> Quantities {
    let is_within = |account: Option<&str>| {
        policy.ancestors(account.or_else(|| policy.default_account(user))).any(|(above, _)| above == name)
    };
    let own = holdings.get(user).into_iter().flatten().filter(|(account, _)| is_within(account.as_deref()));
    own.fold(Quantities::default(), |sum, (_, held)| sum.plus(held))
}
