//! Tracks how many resources each account of a job policy holds.
//!
//! A job policy is the operator's rules for one batch framework. An account is a group of users who share limits. A
//! batch job counts towards the account that the job names. Any other task counts towards its owner's default account.
//! Only the master sees both kinds of tasks, so the master checks every launch against the accounts' limits.

use super::Booking;
use access::budget::{Budget, Budgets};
use proto_types::{
    FrameworkId, TaskInfo,
    resources::{Limits, Quantities},
};
use std::collections::{BTreeMap, BTreeSet};

/// Whether a user's task is a batch job or other work. This decides which account the task counts towards.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Work {
    /// A batch job. It counts towards `account`, but only in the policy of the batch framework that runs the job.
    ///
    /// That framework has already checked that the user may use the account.
    Job { framework: FrameworkId, account: Option<String> },
    /// A task that is not a batch job. Each batch framework has its own policy, and the task counts towards the user's
    /// default account in each of those policies.
    Other,
}

impl Work {
    pub(super) fn job(framework: &FrameworkId, task: &TaskInfo) -> Self {
        let account = task.options.job_details.as_ref().and_then(|job| job.account.clone());
        Self::Job { framework: framework.clone(), account }
    }
}

/// The resources that each user holds, by kind of work.
pub(super) type Holdings = BTreeMap<String, BTreeMap<Work, Quantities>>;

#[derive(Debug, Default)]
pub(super) struct JobAccounts {
    by_user: Holdings,
    /// The names of the frameworks that are services.
    names: BTreeMap<FrameworkId, String>,
    /// The sums of the accounts in each job policy. `totals[i]` belongs to `Accounts::policies[i]`.
    totals: Vec<Totals>,
    /// The accounts that have a limit and have released resources since `wake_relieved_users` last ran. The master may
    /// now offer more to the frameworks of the users in such an account.
    pub(super) relieved: BTreeSet<String>,
}

/// The resources that each account of one job policy holds. An account's sum includes its subaccounts.
#[derive(Debug)]
struct Totals {
    /// The name of the batch framework that has this policy.
    framework: String,
    by_account: BTreeMap<String, Quantities>,
}

/// A limit that an account puts on a user's work.
pub(super) struct AccountLimit<'a> {
    /// The account's name. This is `None` if the policy requires an account, and the user has no account.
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
        let limits = self.budget.amounts().collect::<Limits>();
        let room = self.room(&Quantities::default());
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
    /// Returns the account that the work counts towards in `policy`. `index` is the position of `policy` in
    /// the list of policies.
    fn account_of<'a>(&self, (index, policy): (usize, &'a Budgets), user: &str, work: &'a Work) -> Option<&'a str> {
        match work {
            Work::Job { framework, account } => {
                account.as_deref().filter(|_| self.names.get(framework) == Some(&self.totals[index].framework))
            }
            Work::Other => policy.default_account(user),
        }
    }

    pub(super) fn book(
        &mut self,
        policies: &[Budgets],
        (user, work): (&str, &Work),
        booking: Booking,
        amounts: &Quantities,
    ) {
        let own = self.by_user.entry(user.to_owned()).or_default();
        booking.apply(own.entry(work.clone()).or_default(), amounts);
        own.retain(|_, held| !held.is_empty());
        if own.is_empty() {
            self.by_user.remove(user);
        }
        for (index, policy) in policies.iter().enumerate() {
            for (name, budgets) in policy.ancestors(self.account_of((index, policy), user, work)) {
                booking.apply(self.totals[index].by_account.entry(name.clone()).or_default(), amounts);
                if booking == Booking::Subtract && !budgets.limits.is_unlimited() {
                    self.relieved.insert(name.clone());
                }
            }
        }
    }

    /// Replaces the job policies. `frameworks[i]` is the name of the framework that has `policies[i]`.
    pub(super) fn set_policies(&mut self, policies: &[Budgets], frameworks: Vec<String>) {
        self.totals =
            frameworks.into_iter().map(|framework| Totals { framework, by_account: BTreeMap::new() }).collect();
        self.recount(policies);
    }

    /// Records the name of a framework that is a service. `name` is `None` if the framework was removed or
    /// is not a service.
    pub(super) fn set_name(&mut self, policies: &[Budgets], id: &FrameworkId, name: Option<&String>) {
        if self.names.get(id) != name {
            self.names.remove(id);
            self.names.extend(name.map(|name| (id.clone(), name.clone())));
            self.recount(policies);
        }
    }

    fn recount(&mut self, policies: &[Budgets]) {
        for totals in &mut self.totals {
            totals.by_account.clear();
        }
        for (user, own) in std::mem::take(&mut self.by_user) {
            for (work, held) in &own {
                self.book(policies, (&user, work), Booking::Add, held);
            }
        }
    }

    /// Lists the account limits that apply to a user's work. `planned` has the earlier tasks of the current Accept,
    /// which count as already running.
    pub(super) fn limits_of<'a>(
        &self,
        policies: &'a [Budgets],
        (user, work): (&str, &Work),
        planned: &Holdings,
    ) -> Vec<AccountLimit<'a>> {
        let mut limits = Vec::new();
        for (index, policy) in policies.iter().enumerate() {
            let own = self.account_of((index, policy), user, work);
            if policy.requires_account && own.is_none() && *work == Work::Other {
                let budget = Budget([Some(0); 3]);
                let held = Quantities::default();
                limits.push(AccountLimit { account: None, is_per_user: true, budget, held });
            }
            for (name, budgets) in policy.ancestors(own) {
                let account = Some(name.as_str());
                let held_by = |holdings, user| self.held_in(holdings, (index, policy), name, user);
                if !budgets.limits.is_unlimited() {
                    let mut held = self.totals[index].by_account.get(name).cloned().unwrap_or_default();
                    for planned_user in planned.keys() {
                        held.join(&held_by(planned, planned_user.as_str()));
                    }
                    limits.push(AccountLimit { account, is_per_user: false, budget: budgets.limits, held });
                }
                if !budgets.per_user.is_unlimited() {
                    let held = held_by(&self.by_user, user).plus(&held_by(planned, user));
                    limits.push(AccountLimit { account, is_per_user: true, budget: budgets.per_user, held });
                }
            }
        }
        limits
    }

    /// Sums the resources that a user holds in an account and its subaccounts.
    fn held_in(&self, holdings: &Holdings, (index, policy): (usize, &Budgets), name: &str, user: &str) -> Quantities {
        let is_within =
            |work| policy.ancestors(self.account_of((index, policy), user, work)).any(|(above, _)| above == name);
        let own = holdings.get(user).into_iter().flatten().filter(|(work, _)| is_within(*work));
        own.fold(Quantities::default(), |sum, (_, held)| sum.plus(held))
    }
}
