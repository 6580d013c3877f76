//! Enforces the job policy for all frameworks.
//!
//! The policy sets each user's budget, which is the most that the user may hold at a time. It also sets the limits of
//! each account, and says which partitions (groups of agents) a user must not use.
//!
//! The resources of tasks and executors count towards a budget. Resources that are only offered, or kept for waiting
//! tasks, do not count. The master rejects a launch that would exceed a budget. It also offers a user's own frameworks
//! no more than the budget allows. So those frameworks wait for offers instead of having launches rejected.

mod job_accounts;
pub(crate) mod usage;

use crate::{
    Master,
    agents::Agent,
    frameworks::Framework,
    offers::plan::{FieldPath, Plan},
    state::cluster::Cluster,
};
use access::{Owner, budget::Budgets};
use job_accounts::{AccountLimit, Holdings, JobAccounts, Work};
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
    /// The resources that each owner holds. The key is the result of [`Owner::payer`].
    accounts: BTreeMap<String, Account>,
    /// For each framework that a user has started, the user's name and the resources that the framework holds.
    frameworks: BTreeMap<FrameworkId, (String, Quantities)>,
    /// The users who have a budget and have released resources since `wake_relieved_users` last ran. The master may now
    /// offer more to these users' frameworks.
    relieved: BTreeSet<String>,
    job_accounts: JobAccounts,
    pub(crate) meter: Meter,
}

#[derive(Debug, Default)]
struct Account {
    /// All resources that the owner holds.
    held: Quantities,
    /// The frameworks that have subscribed as this user.
    frameworks: BTreeSet<FrameworkId>,
}

/// The user whose limits apply to a task, and the task's kind of work.
#[derive(Debug)]
pub(crate) struct Payer<'a> {
    user: &'a str,
    work: Work,
}

/// The resources of the tasks that the master has already planned in the current Accept. They count towards the limits
/// like running tasks.
#[derive(Debug, Clone, Default)]
pub(crate) struct PlannedUse(Holdings);

impl PlannedUse {
    pub(crate) fn add(&mut self, payer: Payer<'_>, need: &Resources) {
        self.0.entry(payer.user.to_owned()).or_default().entry(payer.work).or_default().add(need);
    }

    fn of(&self, user: &str) -> Quantities {
        self.0
            .get(user)
            .into_iter()
            .flat_map(BTreeMap::values)
            .fold(Quantities::default(), |sum, amounts| sum.plus(amounts))
    }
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
        if booking == Booking::Subtract && !account.frameworks.is_empty() && self.may_be_limited(payer) {
            self.relieved.insert(payer.to_owned());
        }
        // The meter skips batch jobs, because the batch framework bills them itself, using the times that
        // the agents report.
        if !is_job {
            self.meter.book(payer, booking, amounts, now);
        }
    }

    /// Adds or subtracts the resources of a task that a service runs on behalf of an owner.
    pub(crate) fn book_task(&mut self, service: &FrameworkId, task: &TaskInfo, booking: Booking, now: Wall) {
        let Some(owner) = Owner::recorded(&task.options) else { return };
        let is_job = task.job_id().is_some();
        let amounts = task.resources.quantities();
        self.book(&owner.payer(), is_job, booking, &amounts, now);
        let Owner::User(user) = owner else { return };
        let work = if is_job { Work::job(service, task) } else { Work::Other };
        self.job_accounts.book(&self.policies, (user, &work), booking, &amounts);
    }

    fn book_own_work(&mut self, user: &str, booking: Booking, amounts: &Quantities, now: Wall) {
        self.book(user, false, booking, amounts, now);
        self.job_accounts.book(&self.policies, (user, &Work::Other), booking, amounts);
    }

    /// Adds or subtracts the resources of a framework's tasks or executor. Does nothing unless a user owns
    /// the framework.
    pub(crate) fn book_framework(&mut self, id: &FrameworkId, resources: &Resources, booking: Booking, now: Wall) {
        let Some((user, held)) = self.frameworks.get_mut(id) else { return };
        let user = user.clone();
        let amounts = resources.quantities();
        booking.apply(held, &amounts);
        self.book_own_work(&user, booking, &amounts, now);
    }

    /// Records a framework's new owner, and moves the framework's resources to that owner's account.
    pub(crate) fn set_owner(&mut self, id: &FrameworkId, framework: Option<&Framework>, now: Wall) {
        let service = framework.filter(|framework| framework.principal.is_service());
        self.job_accounts.set_name(&self.policies, id, service.map(|service| &service.info.name));
        let new = framework.and_then(|framework| Some((framework.principal.user()?, &framework.used)));
        if self.frameworks.get(id).map(|(user, _)| user.as_str()) == new.map(|(user, _)| user) {
            return;
        }
        if let Some((user, held)) = self.frameworks.remove(id) {
            self.book_own_work(&user, Booking::Subtract, &held, now);
            self.accounts.entry(user).or_default().frameworks.remove(id);
        }
        if let Some((user, held)) = new {
            self.book_own_work(user, Booking::Add, held, now);
            self.accounts.entry(user.to_owned()).or_default().frameworks.insert(id.clone());
            self.frameworks.insert(id.clone(), (user.to_owned(), held.clone()));
        }
    }

    fn limits_of(&self, user: &str) -> Limits {
        Budgets::limits_of(&self.policies, user)
    }

    fn may_be_limited(&self, user: &str) -> bool {
        !self.limits_of(user).is_empty() || self.policies.iter().any(|policy| policy.default_account(user).is_some())
    }

    /// Computes how much more a user's budget allows, if the resources `claimed` also count as used.
    fn room_of(&self, user: &str, claimed: &Quantities) -> Limits {
        let limits = self.limits_of(user);
        let held = |name| self.accounts.get(user).map(|account| account.held.get(name)).unwrap_or_default();
        let left =
            limits.iter().map(|(name, most)| (name.clone(), most.saturating_sub(held(name) + claimed.get(name))));
        left.collect()
    }

    /// Computes how much more a user may have for tasks that are not batch jobs. The user's budget and the limits of
    /// the user's default account both apply. The resources `claimed` count as used.
    fn room_for_other_work(&self, user: &str, claimed: &Quantities) -> Limits {
        let mut room = self.room_of(user, claimed);
        for limit in self.limits_on_other_work(user) {
            for (name, left) in limit.room(claimed).iter() {
                room.tighten(name, *left);
            }
        }
        room
    }

    fn limits_on_other_work(&self, user: &str) -> Vec<AccountLimit<'_>> {
        self.job_accounts.limits_of(&self.policies, (user, &Work::Other), &Holdings::new())
    }

    /// Whether the payer's limits allow the additional resources `need`. The earlier tasks of the same Accept
    /// (`planned`) count as running.
    fn admits(&self, Payer { user, work }: &Payer<'_>, planned: &PlannedUse, need: &Quantities) -> bool {
        let of_accounts = self.job_accounts.limits_of(&self.policies, (user, work), &planned.0);
        self.room_of(user, &planned.of(user)).admit(need)
            && of_accounts.iter().all(|limit| limit.room(&Quantities::default()).admit(need))
    }

    /// Returns the name of the agent's partition (group of agents) if the job policy forbids the framework's user to
    /// use that partition.
    pub(crate) fn closed_partition(&self, framework: &FrameworkId, agent: &Agent) -> Option<&str> {
        let policies =
            Some(&self.policies).filter(|policies| policies.iter().any(|policy| !policy.partitions.is_empty()))?;
        Budgets::closed_partition(policies, &self.frameworks.get(framework)?.0, &agent.info)
    }

    /// Computes how much more the master may offer a framework. Only a framework that a user owns has such a limit,
    /// because a service works for many users.
    pub(crate) fn room_for_offers(&self, framework: &Framework) -> Limits {
        let user = framework.principal.user().filter(|_| !self.policies.is_empty());
        user.map(|user| self.room_for_other_work(user, &framework.offered)).unwrap_or_default()
    }

    /// Whether these amounts would exceed the budget of the user who owns the framework.
    pub(crate) fn forbids(&self, framework: &FrameworkId, amounts: &Quantities) -> bool {
        let room = |(user, _): &(String, _)| self.room_for_other_work(user, &Quantities::default());
        self.frameworks.get(framework).is_some_and(|owner| !room(owner).admit(amounts))
    }

    /// Whether giving `amounts` to the demand would exceed the budget of the user who owns the demand.
    pub(crate) fn is_exceeded(&self, by: &Principal, demand: &Demand, amounts: &Quantities) -> bool {
        let none = Quantities::default();
        let room = match (by.user(), &demand.owner) {
            _ if self.policies.is_empty() => return false,
            (Some(user), _) => self.room_for_other_work(user, &none),
            (None, Some(owner)) if by.is_service() => self.room_of(owner, &none),
            (None, _) => return false,
        };
        !room.admit(amounts)
    }

    /// Describes the limits on a user's tasks that are not batch jobs, and how much each limit still allows.
    pub(crate) fn explain(&self, user: &str) -> String {
        self.explain_for(&Payer { user, work: Work::Other })
    }

    fn explain_for(&self, Payer { user, work }: &Payer<'_>) -> String {
        let limits = self.limits_of(user);
        let room = self.room_of(user, &Quantities::default());
        let own = (!limits.is_empty())
            .then(|| format!("{user} may hold {limits} in all frameworks together, and has {room} of that left"));
        let of_accounts = self.job_accounts.limits_of(&self.policies, (user, work), &Holdings::new());
        own.into_iter().chain(of_accounts.iter().map(|limit| limit.explain(user))).collect::<Vec<_>>().join("; ")
    }
}

/// Builds the rejection message for a task on an agent in a partition that the user may not use.
fn closed_to(partition: &str, user: &str) -> String {
    format!("the agent is in the partition {partition}, which the job policy closes to {user}")
}

impl Cluster<'_> {
    /// Whether the framework may use resources of the agent.
    pub(crate) fn may_use(self, agent: &Agent, framework: &FrameworkId) -> bool {
        agent.is_open_to(framework) && self.budgets.closed_partition(framework, agent).is_none()
    }
}

impl Master {
    /// Replaces all job policies. Each policy is paired with the name of its batch framework. The shell (the server
    /// around this core) stores the policies, and calls this again in each term.
    pub fn set_budgets(&mut self, by_framework: Vec<(String, Budgets)>) {
        let (frameworks, policies): (_, Vec<_>) = by_framework.into_iter().unzip();
        self.budgets.job_accounts.set_policies(&policies, frameworks);
        self.budgets.policies = policies;
        self.budgets.relieved.extend(self.budgets.frameworks.values().map(|(user, _)| user.clone()));
    }

    /// Finds the users who may now hold more resources, under their budgets and account limits. The next allocation
    /// round considers their frameworks again.
    pub(crate) fn wake_relieved_users(&mut self) {
        let Accounts { policies, frameworks, relieved, job_accounts, .. } = &mut self.budgets;
        let accounts = std::mem::take(&mut job_accounts.relieved);
        let is_relieved = |user: &&String| {
            let mut own = policies.iter().flat_map(|policy| policy.ancestors(policy.default_account(user)));
            own.any(|(name, _)| accounts.contains(name))
        };
        let users = frameworks.values().take_while(|_| !accounts.is_empty()).map(|(user, _)| user);
        relieved.extend(users.filter(is_relieved).cloned());
        for user in std::mem::take(&mut self.budgets.relieved) {
            let frameworks = self.budgets.accounts.get(&user).map(|account| account.frameworks.clone());
            for id in frameworks.into_iter().flatten() {
                if self.frameworks.get(&id).is_some_and(Framework::is_connected) {
                    self.activate(&id);
                }
            }
        }
    }

    /// Checks that the reservations of a user's frameworks stay within the user's budget. Reservations count because
    /// other users cannot use the reserved resources.
    pub(crate) fn check_reserved_budget(
        &self,
        framework: Option<&FrameworkId>,
        (agent, new): (&AgentId, &ReservationInfo),
    ) -> Result<(), Refusal> {
        let principal = framework.and_then(|id| self.frameworks.get(id)).map(|framework| &framework.principal);
        let Some(user) = principal.and_then(Principal::user) else { return Ok(()) };
        let policies = &self.budgets.policies;
        if let Some(closed) =
            self.agents.get(agent).and_then(|agent| Budgets::closed_partition(policies, user, &agent.info))
        {
            return Err(Refusal::Invalid { field: "agent_id".to_owned(), message: closed_to(closed, user) });
        }
        let mut limits = self.budgets.limits_of(user);
        for limit in self.budgets.limits_on_other_work(user) {
            for (name, most) in limit.budget.amounts() {
                limits.tighten(&name, most);
            }
        }
        if limits.is_empty() {
            return Ok(());
        }
        let mut sum = new.needs().quantities();
        for (id, other) in self.agents.iter() {
            for reserved in other.reservations.values() {
                let is_replaced = id == agent && reserved.info.id == new.id;
                if Some(&reserved.by) == principal && !is_replaced {
                    sum.join(&reserved.info.needs().quantities());
                }
            }
        }
        let message = format!("your reservations would have {sum}, but your budget is {limits}");
        if limits.admit(&sum) {
            Ok(())
        } else {
            Err(Refusal::Invalid { field: "reservation.resources".to_owned(), message })
        }
    }

    /// Checks that the job policy allows the task's owner to use the resources `need` on the agent.
    ///
    /// Returns the user whose budget the task uses, so that the caller can add `need` to that user's planned use.
    /// Returns `None` if the cluster has no job policy, or if no user owns the task.
    pub(crate) fn check_budget<'a>(
        &'a self,
        plan: &Plan,
        at: FieldPath<'_>,
        (id, task): (&FrameworkId, &'a TaskInfo),
        (agent, need): (&AgentId, &Resources),
    ) -> Result<Option<Payer<'a>>, Rejection> {
        let framework = self.frameworks.get(id).filter(|_| !self.budgets.policies.is_empty());
        let principal = framework.map(|framework| &framework.principal).filter(|principal| principal.is_verified());
        let Some(Owner::User(user)) = principal.and_then(|by| Owner::of_task(by.as_str(), &task.options)) else {
            return Ok(None);
        };
        let need = need.quantities();
        let is_job = task.job_id().is_some() && principal.is_some_and(Principal::is_service);
        let payer = Payer { user, work: if is_job { Work::job(id, task) } else { Work::Other } };
        // The master skips the partition check for batch jobs, because the batch framework makes that check itself.
        let agent = self.agents.get(agent).filter(|_| !is_job);
        let message = match agent.and_then(|agent| Budgets::closed_partition(&self.budgets.policies, user, &agent.info))
        {
            Some(partition) => closed_to(partition, user),
            None if self.budgets.admits(&payer, &plan.budget_use, &need) => return Ok(Some(payer)),
            None => format!("needs {need}, but {}", self.budgets.explain_for(&payer)),
        };
        Err(Rejection { kind: RejectionKind::Conflict, field: format!("{at}.resources"), message, free: None })
    }
}
