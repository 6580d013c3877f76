//! Chooses the running tasks (victims) that must end to free resources for earmarks. The search prefers few victims,
//! and young ones. It only chooses victims if they free enough for a waiting task, or for a whole gang, to start.

use super::{
    Planner,
    earmark::{Earmark, EarmarkId, Priority, State, need_of},
    fair_shares::FairShares,
    guarantees::unlent_on,
    priority::guaranteeing_role,
    timing::{UPDATE_TIME, USE_WITHIN},
};
use crate::{
    agents::Agent,
    roles::{Roles, ancestors},
    state::cluster::Cluster,
    tasks::Task,
};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, ResourceName, Resources, Role, Scalar, TaskKey, link::AgentExecutor,
    resources::Quantities,
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Identifies a custom executor on one agent.
pub(crate) type ExecutorKey = (AgentId, FrameworkId, ExecutorId);

#[derive(Default)]
pub(super) struct Victims {
    /// The tasks that must end. The value is the task's grace period, or `None` if the master may not kill the task.
    pub(super) tasks: BTreeMap<TaskKey, Option<Duration>>,
    /// The executors that must end because an earmark needs the executor's own resources. `tasks` includes the tasks of
    /// these executors.
    pub(super) executors: BTreeSet<ExecutorKey>,
}

struct Victim<'a> {
    key: &'a TaskKey,
    task: &'a Task,
    amounts: Quantities,
    /// The grace period for the kill. If this is `None`, the master only asks the scheduler to end the task.
    grace: Option<Duration>,
}

/// The resources of the tasks that are about to end. There is one sum for each framework in each role, and one sum for
/// each role including the roles below it.
#[derive(Default)]
pub(super) struct Losses<'a> {
    by_member: BTreeMap<(&'a FrameworkId, &'a Role), Quantities>,
    by_role: BTreeMap<Role, Quantities>,
}

impl<'a> Losses<'a> {
    pub(super) fn add(&mut self, id: &'a FrameworkId, role: &'a Role, used: &Resources) {
        self.by_member.entry((id, role)).or_default().add(used);
        for above in ancestors(role) {
            self.by_role.entry(above).or_default().add(used);
        }
    }

    fn subtract(&mut self, id: &'a FrameworkId, role: &'a Role, used: &Resources) {
        self.by_member.entry((id, role)).or_default().subtract(used);
        for above in ancestors(role) {
            self.by_role.entry(above).or_default().subtract(used);
        }
    }

    pub(super) fn of_member(&self, id: &FrameworkId, role: &Role) -> Quantities {
        self.by_member.get(&(id, role)).cloned().unwrap_or_default()
    }

    pub(super) fn of_role(&self, role: &Role) -> Quantities {
        self.by_role.get(role).cloned().unwrap_or_default()
    }
}

struct VictimSearch<'a> {
    planner: &'a Planner,
    cluster: Cluster<'a>,
    shares: &'a FairShares,
    /// Whether any scheduler ends tasks on request.
    may_ask: bool,
    chosen: BTreeMap<&'a TaskKey, Victim<'a>>,
    executors: Vec<(&'a AgentId, &'a AgentExecutor)>,
    /// The resources of the tasks that this search has chosen, and of the tasks that the master is already killing.
    losses: Losses<'a>,
    /// For each agent, the resources needed by the earmarks that the search has handled so far.
    claimed: BTreeMap<&'a AgentId, Quantities>,
}

impl Planner {
    /// Chooses the tasks that must end for each earmark, in the order in which the earmarks get free resources.
    pub(super) fn choose_victims(&self, cluster: Cluster<'_>, shares: &FairShares) -> Victims {
        let mut search = VictimSearch::new(self, cluster, shares);
        let places = self.lists.values().flat_map(|list| &list.places).map(|id| vec![*id]);
        let mut groups: Vec<_> = self.demands().flat_map(|(_, waiting)| waiting.groups()).chain(places).collect();
        groups.sort_unstable();
        for group in &groups {
            search.serve(group);
        }
        let mut victims = Victims::default();
        for (key, victim) in search.chosen {
            victims.tasks.insert(key.clone(), victim.grace);
        }
        for (agent, executor) in search.executors {
            victims.executors.insert((agent.clone(), executor.framework.clone(), executor.info.id.clone()));
        }
        victims
    }
}

/// Whether `role` and the roles above it still have their guarantees after losing resources to the role `taker`. `lost`
/// returns how much each role loses.
pub(super) fn keeps_guarantees(
    roles: &Roles,
    shares: &FairShares,
    role: &Role,
    taker: &Role,
    lost: impl Fn(&Role) -> Quantities,
) -> bool {
    for above in ancestors(role).take_while(|above| !taker.is_within(above)) {
        let Some(guarantee) = roles.get(&above).map(|node| &node.guarantee).filter(|amounts| !amounts.is_empty())
        else {
            continue;
        };
        let used = shares.used_by(&above);
        let left = used.minus(&lost(&above));
        // This only checks the kinds of resources of which the role uses at least its guarantee. For example, a
        // role that uses more CPUs than it is guaranteed can lose the extra CPUs, even if it uses less memory than
        // it is guaranteed.
        let met: Vec<_> = guarantee.iter().filter(|(name, amount)| used.get(name) >= *amount).collect();
        if met.is_empty() || met.iter().any(|(name, amount)| left.get(name) < *amount) {
            return false;
        }
    }
    true
}

impl<'a> VictimSearch<'a> {
    /// The search begins with the tasks and executors that have already been told to end.
    fn new(planner: &'a Planner, cluster: Cluster<'a>, shares: &'a FairShares) -> Self {
        let mut losses = Losses::default();
        for key in planner.reclaimed.keys() {
            if let Some(task) = cluster.frameworks.task(key) {
                losses.add(&key.framework, &task.role, &task.resources());
            }
        }
        let mut executors = Vec::new();
        for (agent, framework, id) in &planner.reclaimed_executors {
            let key = (framework.clone(), id.clone());
            if let Some(executor) = cluster.agents.get(agent).and_then(|agent| agent.executors.get(&key)) {
                losses.add(&executor.framework, &executor.role, &executor.info.resources);
                executors.push((agent, executor));
            }
        }
        let may_ask = planner.has_pools();
        Self { planner, cluster, shares, may_ask, chosen: BTreeMap::new(), executors, losses, claimed: BTreeMap::new() }
    }

    /// Chooses tasks to end for a group of earmarks. Chooses none unless every earmark of the group then
    /// has enough resources.
    fn serve(&mut self, group: &[EarmarkId]) {
        let earmarks = &self.planner.earmarks;
        for &id in group {
            self.claimed.entry(&earmarks[id].agent).or_default().join(&earmarks[id].need);
        }
        let first = &earmarks[group[0]];
        let is_awaited = self.cluster.roles.active_slot(&first.role, &first.framework).is_some();
        if group[0].priority < Priority::Guarantee || !is_awaited {
            return;
        }
        let guarantee = self.guarantee_of(group);
        let is_due = match guarantee {
            // The task that the demand asks for may already have started on another agent. Killing other tasks for it
            // would then be needless. So the scheduler first gets time to update its demand.
            Some(_) => self.cluster.now.monotonic.since(first.made) >= UPDATE_TIME,
            None => self.may_ask,
        };
        if !is_due {
            return;
        }
        let mut added = Vec::new();
        let executors_before = self.executors.len();
        for &id in group {
            if earmarks[id].state < State::Full && !self.make_room(&earmarks[id], guarantee.as_ref(), &mut added) {
                return self.spare_all(added, executors_before);
            }
        }
    }

    /// Returns the role whose guarantee allows the master to kill tasks for this group of earmarks.
    fn guarantee_of(&self, group: &[EarmarkId]) -> Option<Role> {
        let first = &self.planner.earmarks[group[0]];
        let is_paused = self.cluster.now.monotonic < self.planner.lists[&first.framework].paused_until;
        if group[0].priority != Priority::Guarantee || is_paused {
            return None;
        }
        let need = need_of(self.planner.earmarks.in_group(group));
        guaranteeing_role(self.cluster.roles, &first.role, &need, |role| self.shares.used_by(role).plus(&need))
    }

    /// Chooses tasks to end for one earmark, and appends them to `added`. Returns whether those tasks free
    /// enough resources.
    fn make_room(&mut self, earmark: &'a Earmark, guarantee: Option<&Role>, added: &mut Vec<&'a TaskKey>) -> bool {
        let Some(agent) = self.cluster.agents.get(&earmark.agent) else {
            debug_assert!(false, "an earmark ends before its agent is forgotten");
            return false;
        };
        let lack = self.lack_of(earmark, agent);
        let guarantee = guarantee.filter(|role| self.may_reclaim(&lack, role));
        let first = added.len();
        let mut freed = Quantities::default();
        for victim in self.candidates(earmark, agent, guarantee, &lack) {
            if coverage(&victim.amounts, &lack.minus(&freed)) > 0
                && self.may_lose(&victim, earmark, guarantee.is_some())
            {
                freed.join(&victim.amounts);
                added.push(victim.key);
                self.choose(victim);
            }
        }
        if let Some(role) = guarantee {
            freed.join(&self.choose_executors(earmark, agent, role, &lack.minus(&freed)));
        }
        // A large task that was chosen later can make it unnecessary to end a task that was chosen earlier.
        for key in &added[first..] {
            let without = freed.minus(&self.chosen[key].amounts);
            if lack.fits_in(&without) && !self.loses_executor(key, self.chosen[key].task) {
                freed = without;
                self.spare(key);
            }
        }
        if guarantee.is_some() {
            self.choose_tasks_of_executors(agent, added);
        }
        lack.fits_in(&freed)
    }

    /// Chooses the tasks of the chosen executors too. Those tasks end with their executor, so they get the same warning
    /// as other chosen tasks.
    fn choose_tasks_of_executors(&mut self, agent: &'a Agent, added: &mut Vec<&'a TaskKey>) {
        for (key, task) in self.cluster.charged_tasks(agent) {
            if self.loses_executor(key, task) && !self.is_ending(agent, key, task) {
                let grace = self.cluster.roles.reclaimable(&task.role);
                added.push(key);
                self.choose(Victim { key, task, amounts: Quantities::default(), grace });
            }
        }
    }

    /// Chooses executors of reclaimable roles to end, if the chosen tasks do not free enough. Returns the resources
    /// that those executors free.
    fn choose_executors(
        &mut self,
        earmark: &'a Earmark,
        agent: &'a Agent,
        guarantee: &Role,
        lack: &Quantities,
    ) -> Quantities {
        let mut freed = Quantities::default();
        if self.cluster.cannot_shut_down_executors(&earmark.agent) {
            return freed;
        }
        let mut candidates = Vec::new();
        for executor in agent.executors.values() {
            let is_reclaimable = self.cluster.roles.reclaimable(&executor.role).is_some();
            let is_chosen = self.executors.contains(&(&earmark.agent, executor));
            if is_reclaimable && !is_chosen && !executor.role.is_within(guarantee) {
                candidates.push((executor, agent.keepable(&executor.info.resources, &earmark.role).quantities()));
            }
        }
        candidates.sort_by_cached_key(|(_, amounts)| Reverse(coverage(amounts, lack)));
        for (executor, amounts) in candidates {
            if coverage(&amounts, &lack.minus(&freed)) > 0 && self.may_lose_executor(agent, executor, earmark) {
                freed.join(&amounts);
                self.losses.add(&executor.framework, &executor.role, &executor.info.resources);
                self.executors.push((&earmark.agent, executor));
            }
        }
        freed
    }

    /// Whether the master may end the executor. The executor's tasks end with it. So all of those tasks must be in the
    /// executor's role, and that role must keep its guarantee.
    fn may_lose_executor(&self, agent: &Agent, executor: &AgentExecutor, earmark: &Earmark) -> bool {
        let mut lost = executor.info.resources.quantities();
        for (key, task) in self.cluster.charged_tasks(agent) {
            if key.framework != executor.framework || task.executor != executor.info.id {
                continue;
            }
            if task.role != executor.role {
                return false;
            }
            if !self.is_ending(agent, key, task) {
                lost.add(&task.resources());
            }
        }
        let lost_by = |above: &Role| self.losses.of_role(above).plus(&lost);
        keeps_guarantees(self.cluster.roles, self.shares, &executor.role, &earmark.role, lost_by)
    }

    fn loses_executor(&self, key: &TaskKey, task: &Task) -> bool {
        self.executors.iter().any(|(agent, executor)| {
            **agent == task.agent && executor.framework == key.framework && executor.info.id == task.executor
        })
    }

    fn is_ending(&self, agent: &Agent, key: &TaskKey, task: &Task) -> bool {
        self.chosen.contains_key(key) || agent.is_stopping(key, task)
    }

    /// Whether the master may kill tasks to free `lack`. CPUs, memory and disk always qualify, because every task needs
    /// them. Any other resource qualifies only if the role's guarantee includes it.
    fn may_reclaim(&self, lack: &Quantities, role: &Role) -> bool {
        lack.iter().all(|(name, _)| {
            matches!(name, ResourceName::Cpus | ResourceName::Mem | ResourceName::Disk)
                || self.cluster.roles.get(role).is_some_and(|node| node.guarantee.get(name) > Scalar::ZERO)
        })
    }

    /// The resources that the earmark will still lack after all stopping or chosen tasks and executors have ended.
    fn lack_of(&self, earmark: &Earmark, agent: &Agent) -> Quantities {
        let mut lack = earmark.relevant(&self.claimed[&earmark.agent]);
        lack.join(&earmark.relevant(&unlent_on(self.cluster, agent, &earmark.role)));
        lack.subtract(&agent.keepable(&agent.unused, &earmark.role));
        for (_, executor) in self.executors.iter().filter(|(agent, _)| **agent == earmark.agent) {
            lack.subtract(&agent.keepable(&executor.info.resources, &earmark.role));
        }
        for (key, task) in self.cluster.charged_tasks(agent) {
            if self.is_ending(agent, key, task) {
                lack.subtract(&agent.keepable(&task.resources(), &earmark.role));
            }
        }
        lack
    }

    /// Returns the tasks that could end for the earmark, best first. In order of importance, the search prefers tasks
    /// that an earlier pass has already asked to end, tasks that need no kill, tasks that cover most of `lack`, and
    /// young tasks.
    fn candidates(
        &self,
        earmark: &Earmark,
        agent: &'a Agent,
        guarantee: Option<&Role>,
        lack: &Quantities,
    ) -> Vec<Victim<'a>> {
        let mut candidates = Vec::new();
        for (key, task) in self.cluster.charged_tasks(agent) {
            let may_kill = guarantee.is_some_and(|role| !task.role.is_within(role));
            let grace = if may_kill { self.cluster.roles.reclaimable(&task.role) } else { None };
            let may_ask = key.framework != earmark.framework
                && task.keep_place().is_none()
                && self.planner.releases_tasks(&key.framework);
            if (grace.is_some() || may_ask) && !self.is_ending(agent, key, task) {
                let amounts = agent.keepable(&task.resources(), &earmark.role).quantities();
                candidates.push(Victim { key, task, amounts, grace });
            }
        }
        candidates.sort_by_cached_key(|victim| {
            let is_asked = self.planner.victims.contains_key(victim.key);
            let is_killed = !self.planner.releases_tasks(&victim.key.framework);
            (!is_asked, is_killed, Reverse(coverage(&victim.amounts, lack)), Reverse(victim.task.latest.timestamp))
        });
        candidates
    }

    /// Whether the task `victim` may end for the earmark. The victim's role must keep its guarantee. Unless the earmark
    /// is for a guarantee, the victim's framework must also be above its fair share. That framework must not fall below
    /// its share either, except as `may_go_below_share` allows.
    fn may_lose(&self, victim: &Victim<'_>, earmark: &Earmark, is_for_guarantee: bool) -> bool {
        let framework = &victim.key.framework;
        let role = &victim.task.role;
        let lost_by = |above: &Role| self.losses.of_role(above).plus(&victim.amounts);
        if !keeps_guarantees(self.cluster.roles, self.shares, role, &earmark.role, lost_by) {
            return false;
        }
        if is_for_guarantee {
            return true;
        }
        let lost = self.losses.of_member(framework, role).plus(&victim.amounts);
        self.shares.is_above(framework, role, &victim.amounts)
            && (self.shares.can_spare(framework, role, &lost) || self.may_go_below_share(earmark, victim, &lost))
    }

    /// Whether the earmark may push the victim's framework below its fair share. The earmark's framework must have no
    /// tasks, or stay within its own fair share. Otherwise, two frameworks could take one task's resources from each
    /// other for ever.
    ///
    /// For the same reason, a pool (a framework that ends tasks on request) only loses its last task to another pool
    /// after that task has run for a while.
    fn may_go_below_share(&self, earmark: &Earmark, victim: &Victim<'_>, lost: &Quantities) -> bool {
        let frameworks = self.cluster.frameworks;
        let has_nothing = frameworks.get(&earmark.framework).is_some_and(|taker| taker.active_tasks == 0);
        let keeps_a_task = frameworks.get(&victim.key.framework).is_some_and(|giver| !giver.used.fits_in(lost));
        (has_nothing || self.shares.covers_claims(earmark))
            && (keeps_a_task
                || !self.planner.releases_tasks(&earmark.framework)
                || self.cluster.age_of(victim.task) >= USE_WITHIN)
    }

    fn choose(&mut self, victim: Victim<'a>) {
        self.losses.add(&victim.key.framework, &victim.task.role, &victim.task.resources());
        self.chosen.insert(victim.key, victim);
    }

    fn spare(&mut self, key: &TaskKey) {
        if let Some(victim) = self.chosen.remove(key) {
            self.losses.subtract(&victim.key.framework, &victim.task.role, &victim.task.resources());
        }
    }

    /// Undoes the choice of `tasks`, and of the executors from the index `first_executor` on.
    fn spare_all(&mut self, tasks: Vec<&TaskKey>, first_executor: usize) {
        for key in tasks {
            self.spare(key);
        }
        for (_, executor) in self.executors.drain(first_executor..) {
            self.losses.subtract(&executor.framework, &executor.role, &executor.info.resources);
        }
    }
}

/// Rates how much of `lack` the `amounts` cover. Each kind of resource in `lack` contributes between 0 and
/// 1,000 points.
pub(super) fn coverage(amounts: &Quantities, lack: &Quantities) -> u64 {
    lack.iter()
        .map(|(name, lacking)| amounts.get(name).min(*lacking).milli().saturating_mul(1000).div_ceil(lacking.milli()))
        .sum()
}
