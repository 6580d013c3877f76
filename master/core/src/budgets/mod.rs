//! One budget for each user, across all frameworks.
//!
//! Tasks and executors count, offers and kept room do not. An Accept cannot exceed a budget. A user's own frameworks are
//! not even offered more, so they simply wait.

pub(crate) mod usage;

use crate::{
    Master,
    frameworks::Framework,
    offers::plan::{FieldPath, Plan},
};
use access::{Owner, budget::Budgets};
use proto_types::{
    AgentId, FrameworkId, Principal, Rejection, RejectionKind, ReservationInfo, Resources, TaskInfo,
    demand::Demand,
    resources::{Limits, Quantities},
    scheduling::Refusal,
    time::Wall,
};
use std::collections::{BTreeMap, BTreeSet};
use usage::Meter;

#[derive(Debug, Default)]
pub(crate) struct Accounts {
    policies: Vec<Budgets>,
    /// By [`Owner::payer`].
    accounts: BTreeMap<String, Account>,
    /// What each framework of a user holds, and who that user is.
    frameworks: BTreeMap<FrameworkId, (String, Quantities)>,
    /// The users who have a budget, and hold less than before.
    relieved: BTreeSet<String>,
    pub(crate) meter: Meter,
}

#[derive(Debug, Default)]
struct Account {
    /// All that the owner holds.
    held: Quantities,
    /// The frameworks that have subscribed as this user.
    frameworks: BTreeSet<FrameworkId>,
}

/// Whether resources are taken or given back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Booking {
    Add,
    Subtract,
}

impl Booking {
    pub(crate) fn apply(self, amounts: &mut Quantities, change: &Quantities) {
        match self {
            Self::Add => amounts.join(change),
            Self::Subtract => *amounts = amounts.minus(change),
        }
    }
}

impl Accounts {
    fn book(&mut self, payer: &str, is_job: bool, booking: Booking, amounts: &Quantities, now: Wall) {
        let account = match self.accounts.get_mut(payer) {
            Some(account) => account,
            None => self.accounts.entry(payer.to_owned()).or_default(),
        };
        booking.apply(&mut account.held, amounts);
        if booking == Booking::Subtract && !account.frameworks.is_empty() && !self.limits_of(payer).is_empty() {
            self.relieved.insert(payer.to_owned());
        }
        // The batch framework bills its jobs itself, by their agents' times.
        if !is_job {
            self.meter.book(payer, booking, amounts, now);
        }
    }

    /// Books a task that a service runs for an owner.
    pub(crate) fn book_task(&mut self, task: &TaskInfo, booking: Booking, now: Wall) {
        if let Some(owner) = Owner::recorded(&task.options) {
            self.book(&owner.payer(), task.job_id().is_some(), booking, &task.resources.quantities(), now);
        }
    }

    /// Books tasks or an executor, if their framework is a user's.
    pub(crate) fn book_framework(&mut self, id: &FrameworkId, resources: &Resources, booking: Booking, now: Wall) {
        let Some((user, held)) = self.frameworks.get_mut(id) else { return };
        let (user, amounts) = (user.clone(), resources.quantities());
        booking.apply(held, &amounts);
        self.book(&user, false, booking, &amounts, now);
    }

    /// Notes who owns a framework from now on, and moves what it holds to them.
    pub(crate) fn set_owner(&mut self, id: &FrameworkId, framework: Option<&Framework>, now: Wall) {
        let new = framework.and_then(|framework| Some((framework.principal.user()?, &framework.used)));
        if self.frameworks.get(id).map(|(user, _)| user.as_str()) == new.map(|(user, _)| user) {
            return;
        }
        if let Some((user, held)) = self.frameworks.remove(id) {
            self.book(&user, false, Booking::Subtract, &held, now);
            self.accounts.entry(user).or_default().frameworks.remove(id);
        }
        if let Some((user, held)) = new {
            self.book(user, false, Booking::Add, held, now);
            self.accounts.entry(user.to_owned()).or_default().frameworks.insert(id.clone());
            self.frameworks.insert(id.clone(), (user.to_owned(), held.clone()));
        }
    }

    fn limits_of(&self, user: &str) -> Limits {
        Budgets::limits_of(&self.policies, user)
    }

    /// How much more a user may hold besides `claimed`.
    pub(crate) fn room_of(&self, user: &str, claimed: &Quantities) -> Limits {
        let limits = self.limits_of(user);
        let held = |name| self.accounts.get(user).map(|account| account.held.get(name)).unwrap_or_default();
        let left =
            limits.iter().map(|(name, most)| (name.clone(), most.saturating_sub(held(name) + claimed.get(name))));
        left.collect()
    }

    /// How much more a framework may be offered. Only those of users are limited: a service works for many.
    pub(crate) fn room_for_offers(&self, framework: &Framework) -> Limits {
        let user = framework.principal.user().filter(|_| !self.policies.is_empty());
        user.map(|user| self.room_of(user, &framework.offered)).unwrap_or_default()
    }

    /// Whether these amounts for a demand would exceed the budget of its owner.
    pub(crate) fn is_exceeded(&self, by: &Principal, demand: &Demand, amounts: &Quantities) -> bool {
        let user = by.user().or(demand.owner.as_deref().filter(|_| by.is_service()));
        !self.policies.is_empty() && user.is_some_and(|user| !self.room_of(user, &Quantities::default()).admit(amounts))
    }

    /// A user's budget and its use, as a sentence.
    pub(crate) fn explain(&self, user: &str) -> String {
        let (limits, room) = (self.limits_of(user), self.room_of(user, &Quantities::default()));
        format!("{user} may hold {limits} in all frameworks together, and has {room} of that left")
    }
}

impl Master {
    /// Replaces all budgets. The shell stores them, and sets them again in each term.
    pub fn set_budgets(&mut self, policies: Vec<Budgets>) {
        self.budgets.policies = policies;
        self.budgets.relieved.extend(self.budgets.frameworks.values().map(|(user, _)| user.clone()));
    }

    /// Has the next round look at the frameworks of users who have more room.
    pub(crate) fn wake_relieved_users(&mut self) {
        for user in std::mem::take(&mut self.budgets.relieved) {
            let frameworks = self.budgets.accounts.get(&user).map(|account| account.frameworks.clone());
            for id in frameworks.into_iter().flatten() {
                if self.frameworks.get(&id).is_some_and(Framework::is_connected) {
                    self.activate(&id);
                }
            }
        }
    }

    /// Checks that a user's frameworks reserve no more than the user's budget, because reservations keep others out.
    pub(crate) fn check_reserved_budget(
        &self,
        framework: Option<&FrameworkId>,
        (agent, new): (&AgentId, &ReservationInfo),
    ) -> Result<(), Refusal> {
        let principal = framework.and_then(|id| self.frameworks.get(id)).map(|framework| &framework.principal);
        let limits = principal
            .and_then(proto_types::Principal::user)
            .map(|user| self.budgets.limits_of(user))
            .unwrap_or_default();
        if limits.is_empty() {
            return Ok(());
        }
        let mut sum = new.needs().quantities();
        for (id, other) in self.agents.iter() {
            let own = other.reservations.values().filter(|one| Some(&one.by) == principal);
            own.filter(|one| (id, &one.info.id) != (agent, &new.id))
                .for_each(|one| sum.join(&one.info.needs().quantities()));
        }
        let message = format!("your reservations would have {sum}, but your budget is {limits}");
        if limits.admit(&sum) {
            Ok(())
        } else {
            Err(Refusal::Invalid { field: "reservation.resources".to_owned(), message })
        }
    }

    /// Checks that a task's owner has room for `need`. Returns the user to whom the plan has to add it.
    pub(crate) fn check_budget<'a>(
        &'a self,
        plan: &Plan,
        at: FieldPath<'_>,
        (id, task): (&FrameworkId, &'a TaskInfo),
        need: &Resources,
    ) -> Result<Option<&'a str>, Rejection> {
        let framework = self.frameworks.get(id).filter(|_| !self.budgets.policies.is_empty());
        let principal = framework.map(|framework| &framework.principal).filter(|principal| principal.is_verified());
        let Some(Owner::User(user)) = principal.and_then(|by| Owner::of_task(by.as_str(), &task.options)) else {
            return Ok(None);
        };
        let room = self.budgets.room_of(user, plan.by_user.get(user).unwrap_or(&Quantities::default()));
        let need = need.quantities();
        if room.admit(&need) {
            return Ok(Some(user));
        }
        let message = format!("needs {need}, but {}", self.budgets.explain(user));
        Err(Rejection { kind: RejectionKind::Conflict, field: format!("{at}.resources"), message, free: None })
    }
}
