//! Chooses the tasks that have to end for earmarks: the fewest and youngest, and none unless the whole demand then fits.

use super::{
    earmarks::{Earmark, EarmarkId, Priority, State, need_of},
    fair_shares::FairShares,
    timing::{UPDATE_TIME, USE_WITHIN},
};
use crate::{Master, agents::Agent, roles::ancestors, tasks::Task};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, ResourceName, Resources, Role, Scalar, TaskKey, link::AgentExecutor,
    resources::Quantities,
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A custom executor on its agent.
pub(super) type ExecutorKey = (AgentId, FrameworkId, ExecutorId);

#[derive(Default)]
pub(super) struct Victims {
    /// Each with the time that it gets if the master may kill it.
    pub(super) tasks: BTreeMap<TaskKey, Option<Duration>>,
    /// Their own resources are needed. Their tasks are victims too.
    pub(super) executors: BTreeSet<ExecutorKey>,
}

struct Victim<'a> {
    key: &'a TaskKey,
    task: &'a Task,
    amounts: Quantities,
    /// None: it is only asked.
    grace: Option<Duration>,
}

/// What ending tasks use, for each framework in a role, and for each role with those below it.
#[derive(Default)]
pub(super) struct Losses<'a> {
    by_member: BTreeMap<(&'a FrameworkId, &'a Role), Quantities>,
    by_role: BTreeMap<Role, Quantities>,
}

impl<'a> Losses<'a> {
    pub(super) fn count(&mut self, id: &'a FrameworkId, task: &'a Task, change: fn(&mut Quantities, &Resources)) {
        self.count_in(id, &task.role, &task.resources(), change);
    }

    fn count_in(
        &mut self,
        id: &'a FrameworkId,
        role: &'a Role,
        used: &Resources,
        change: fn(&mut Quantities, &Resources),
    ) {
        change(self.by_member.entry((id, role)).or_default(), used);
        ancestors(role).for_each(|role| change(self.by_role.entry(role).or_default(), used));
    }

    pub(super) fn of_member(&self, id: &FrameworkId, role: &Role) -> Quantities {
        self.by_member.get(&(id, role)).cloned().unwrap_or_default()
    }

    pub(super) fn of_role(&self, role: &Role) -> Quantities {
        self.by_role.get(role).cloned().unwrap_or_default()
    }
}

struct VictimSearch<'a> {
    master: &'a Master,
    shares: &'a FairShares,
    /// Whether any scheduler releases tasks on request.
    may_ask: bool,
    chosen: BTreeMap<&'a TaskKey, Victim<'a>>,
    executors: Vec<(&'a AgentId, &'a AgentExecutor)>,
    /// What the chosen and the reclaimed tasks use.
    losses: Losses<'a>,
    /// What the earmarks so far need on each agent.
    claimed: BTreeMap<&'a AgentId, Quantities>,
}

impl Master {
    pub(super) fn choose_victims(&self, shares: &FairShares) -> Victims {
        let mut search = VictimSearch {
            master: self,
            shares,
            may_ask: self.demands.has_pools(),
            chosen: BTreeMap::new(),
            executors: Vec::new(),
            losses: Losses::default(),
            claimed: BTreeMap::new(),
        };
        for (key, task) in self.demands.reclaimed.keys().filter_map(|key| Some((key, self.frameworks.task(key)?))) {
            search.losses.count(&key.framework, task, Quantities::add);
        }
        for (agent, framework, id) in &self.demands.reclaimed_executors {
            if let Some(one) =
                self.agents.get(agent).and_then(|agent| agent.executors.get(&(framework.clone(), id.clone())))
            {
                search.losses.count_in(&one.framework, &one.role, &one.info.resources, Quantities::add);
                search.executors.push((agent, one));
            }
        }
        let places = self.demands.lists.values().flat_map(|list| &list.places).map(|id| vec![*id]);
        let mut groups: Vec<Vec<EarmarkId>> =
            self.demands.iter().flat_map(|(_, waiting)| waiting.groups()).chain(places).collect();
        groups.sort_unstable();
        groups.iter().for_each(|group| search.serve(group));
        let key_of =
            |(agent, one): (&AgentId, &AgentExecutor)| (agent.clone(), one.framework.clone(), one.info.id.clone());
        Victims {
            tasks: search.chosen.into_iter().map(|(key, victim)| (key.clone(), victim.grace)).collect(),
            executors: search.executors.into_iter().map(key_of).collect(),
        }
    }

    /// Whether `role` and the roles above it keep their guarantees if each gives its `lost` amounts to the role `taker`.
    pub(super) fn keeps_guarantees(
        &self,
        shares: &FairShares,
        role: &Role,
        taker: &Role,
        lost: impl Fn(&Role) -> Quantities,
    ) -> bool {
        ancestors(role).take_while(|above| !taker.is_within(above)).all(|above| {
            let used = shares.used_by(&above);
            let left = used.minus(&lost(&above));
            let guarantee = self.roles.get(&above).map(|node| &node.guarantee).filter(|all| !all.is_empty());
            guarantee.is_none_or(|guarantee| {
                // A role that has borrowed cpus is not protected by the memory that it leaves unused.
                let mut met = guarantee.iter().filter(|(name, amount)| used.get(name) >= *amount).peekable();
                met.peek().is_some() && met.all(|(name, amount)| left.get(name) >= *amount)
            })
        })
    }
}

impl<'a> VictimSearch<'a> {
    fn serve(&mut self, group: &[EarmarkId]) {
        let master = self.master;
        let earmarks = || group.iter().map(|id| &master.demands.earmarks[id]);
        earmarks().for_each(|earmark| self.claimed.entry(&earmark.agent).or_default().join(&earmark.need));
        let (first, priority) = (&master.demands.earmarks[&group[0]], group[0].priority);
        let is_awaited = master.roles.active_slot(&first.role, &first.framework).is_some();
        if priority < Priority::Guarantee || !is_awaited {
            return;
        }
        let need = need_of(earmarks());
        let guarantee = master.guaranteeing_role(&first.role, &need, |role| self.shares.used_by(role).plus(&need));
        let is_paused = master.now.monotonic < master.demands.lists[&first.framework].paused_until;
        let guarantee = guarantee.filter(|_| priority == Priority::Guarantee && !is_paused);
        let is_due = match guarantee {
            // The demand may have been served elsewhere.
            Some(_) => master.now.monotonic.since(first.made) >= UPDATE_TIME,
            None => self.may_ask,
        };
        if !is_due {
            return;
        }
        let (mut added, executors) = (Vec::new(), self.executors.len());
        if !earmarks()
            .all(|earmark| earmark.state >= State::Full || self.make_room(earmark, guarantee.as_ref(), &mut added))
        {
            added.into_iter().for_each(|key| self.spare(key));
            for (_, one) in self.executors.drain(executors..) {
                self.losses.count_in(&one.framework, &one.role, &one.info.resources, Quantities::subtract);
            }
        }
    }

    /// Chooses victims for one earmark, and lists them in `added`. Returns whether they are enough.
    fn make_room(&mut self, earmark: &'a Earmark, guarantee: Option<&Role>, added: &mut Vec<&'a TaskKey>) -> bool {
        let Some(agent) = self.master.agents.get(&earmark.agent) else { return false };
        let (lack, mut candidates) = self.candidates(earmark, agent, guarantee);
        if guarantee.is_some_and(|role| !self.is_covered(&lack, role)) {
            return self.make_room(earmark, None, added);
        }
        candidates.sort_by_cached_key(|victim| {
            let is_asked = self.master.demands.victims.contains_key(victim.key);
            let is_killed = !self.master.demands.releases_tasks(&victim.key.framework);
            (!is_asked, is_killed, Reverse(coverage(&victim.amounts, &lack)), Reverse(victim.task.latest.timestamp))
        });
        let (mut freed, first) = (Quantities::default(), added.len());
        for victim in candidates {
            if coverage(&victim.amounts, &lack.minus(&freed)) > 0
                && self.may_lose(&victim, earmark, guarantee.is_some())
            {
                freed.join(&victim.amounts);
                added.push(victim.key);
                self.losses.count(&victim.key.framework, victim.task, Quantities::add);
                self.chosen.insert(victim.key, victim);
            }
        }
        if let Some(role) = guarantee {
            freed.join(&self.choose_executors(earmark, agent, role, &lack.minus(&freed)));
        }
        for key in &added[first..] {
            let without = freed.minus(&self.chosen[key].amounts);
            if lack.fits_in(&without) && !self.loses_executor(key, self.chosen[key].task) {
                freed = without;
                self.spare(key);
            }
        }
        for (key, task) in self.master.charged_tasks(agent).take_while(|_| guarantee.is_some()) {
            if self.loses_executor(key, task) && !self.chosen.contains_key(key) && !agent.is_stopping(key, task) {
                let grace = self.master.roles.reclaimable(&task.role);
                added.push(key);
                self.losses.count(&key.framework, task, Quantities::add);
                self.chosen.insert(key, Victim { key, task, amounts: Quantities::default(), grace });
            }
        }
        lack.fits_in(&freed)
    }

    /// Chooses executors of reclaimable roles for what all tasks leave lacking, and returns what they free.
    fn choose_executors(
        &mut self,
        earmark: &'a Earmark,
        agent: &'a Agent,
        guarantee: &Role,
        lack: &Quantities,
    ) -> Quantities {
        let (master, mut freed) = (self.master, Quantities::default());
        let amounts = |one: &AgentExecutor| agent.keepable(&one.info.resources, &earmark.role).quantities();
        let mut candidates: Vec<_> = agent.executors.values().collect();
        candidates.retain(|one| !one.role.is_within(guarantee) && master.roles.reclaimable(&one.role).is_some());
        candidates.retain(|one| {
            !master.cannot_shut_down_executors(&earmark.agent) && !self.executors.contains(&(&earmark.agent, one))
        });
        candidates.sort_by_cached_key(|one| Reverse(coverage(&amounts(one), lack)));
        for one in candidates {
            if coverage(&amounts(one), &lack.minus(&freed)) > 0 && self.may_lose_executor(agent, one, earmark) {
                freed.join(&amounts(one));
                self.losses.count_in(&one.framework, &one.role, &one.info.resources, Quantities::add);
                self.executors.push((&earmark.agent, one));
            }
        }
        freed
    }

    /// Its tasks end with it, so they must all be in its role, which keeps its guarantee.
    fn may_lose_executor(&self, agent: &Agent, executor: &AgentExecutor, earmark: &Earmark) -> bool {
        let mut lost = executor.info.resources.quantities();
        for (key, task) in self.master.charged_tasks(agent) {
            if (&key.framework, &task.executor) != (&executor.framework, &executor.info.id) {
                continue;
            }
            if task.role != executor.role {
                return false;
            }
            if !self.chosen.contains_key(key) && !agent.is_stopping(key, task) {
                lost.add(&task.resources());
            }
        }
        let lost_by = |above: &Role| self.losses.of_role(above).plus(&lost);
        self.master.keeps_guarantees(self.shares, &executor.role, &earmark.role, lost_by)
    }

    fn loses_executor(&self, key: &TaskKey, task: &Task) -> bool {
        let mut chosen = self.executors.iter();
        chosen
            .any(|(agent, one)| (*agent, &one.framework, &one.info.id) == (&task.agent, &key.framework, &task.executor))
    }

    /// Every task needs some CPUs, memory and disk. Other resources are only taken back if the guarantee names them.
    fn is_covered(&self, lack: &Quantities, role: &Role) -> bool {
        lack.iter().all(|(name, _)| {
            matches!(name, ResourceName::Cpus | ResourceName::Mem | ResourceName::Disk)
                || self.master.roles.get(role).is_some_and(|node| node.guarantee.get(name) > Scalar::ZERO)
        })
    }

    /// What the earmark still lacks when the tasks that are ending have ended, and the tasks that could end for it.
    fn candidates(
        &self,
        earmark: &Earmark,
        agent: &'a Agent,
        guarantee: Option<&Role>,
    ) -> (Quantities, Vec<Victim<'a>>) {
        let master = self.master;
        let (mut lack, mut candidates) = (earmark.relevant(&self.claimed[&earmark.agent]), Vec::new());
        lack.join(&earmark.relevant(&master.unlent_on(agent, &earmark.role)));
        lack.subtract(&agent.keepable(&agent.unused, &earmark.role));
        for (_, one) in self.executors.iter().filter(|(agent, _)| **agent == earmark.agent) {
            lack.subtract(&agent.keepable(&one.info.resources, &earmark.role));
        }
        for (key, task) in master.charged_tasks(agent) {
            let amounts = agent.keepable(&task.resources(), &earmark.role).quantities();
            let grace =
                guarantee.filter(|role| !task.role.is_within(role)).and_then(|_| master.roles.reclaimable(&task.role));
            let may_ask = key.framework != earmark.framework
                && task.keep_place().is_none()
                && master.demands.releases_tasks(&key.framework);
            if self.chosen.contains_key(key) || agent.is_stopping(key, task) {
                lack = lack.minus(&amounts);
            } else if grace.is_some() || may_ask {
                candidates.push(Victim { key, task, amounts, grace });
            }
        }
        (lack, candidates)
    }

    /// Nobody falls below their guarantee. Only a guarantee, or a framework that has nothing or stays within its fair
    /// share, takes somebody below theirs: otherwise two frameworks would pass the odd task back and forth.
    fn may_lose(&self, victim: &Victim<'_>, earmark: &Earmark, is_for_guarantee: bool) -> bool {
        let (framework, role) = (&victim.key.framework, &victim.task.role);
        let lost = self.losses.of_member(framework, role).plus(&victim.amounts);
        let lost_by = |above: &Role| self.losses.of_role(above).plus(&victim.amounts);
        self.master.keeps_guarantees(self.shares, role, &earmark.role, lost_by)
            && (is_for_guarantee
                || (self.shares.is_above(framework, role, &victim.amounts)
                    && (self.shares.can_spare(framework, role, &lost) || self.has_turn(earmark, victim, &lost))))
    }

    /// Whether the earmark may take the victim's framework below its share. That framework could ask a pool for the room
    /// back, so pools take turns, each with the time to use its worker.
    fn has_turn(&self, earmark: &Earmark, victim: &Victim<'_>, lost: &Quantities) -> bool {
        let master = self.master;
        let has_nothing = master.frameworks.get(&earmark.framework).is_some_and(|one| one.active_tasks == 0);
        let keeps_a_task = master.frameworks.get(&victim.key.framework).is_some_and(|one| !one.used.fits_in(lost));
        (has_nothing || self.shares.covers_claims(earmark))
            && (keeps_a_task
                || !master.demands.releases_tasks(&earmark.framework)
                || master.age_of(victim.task) >= USE_WITHIN)
    }

    fn spare(&mut self, key: &TaskKey) {
        if let Some(victim) = self.chosen.remove(key) {
            self.losses.count(&victim.key.framework, victim.task, Quantities::subtract);
        }
    }
}

/// How much of the lack the amounts cover, in thousandths for each of its names.
pub(super) fn coverage(amounts: &Quantities, lack: &Quantities) -> u64 {
    lack.iter()
        .map(|(name, lacking)| amounts.get(name).min(*lacking).milli().saturating_mul(1000).div_ceil(lacking.milli()))
        .sum()
}
