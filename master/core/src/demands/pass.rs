//! The pass over all demands, once per tick: it ends earmarks that are of no use, and makes new ones in fair order.

use super::{
    Obstacle, PendingDemand, Right,
    earmarks::{EarmarkId, Priority, State, need_of},
    fair_shares::FairShares,
    placement::{Choice, EARMARKS_MAX, Occupancy, Search},
    timing::UPDATE_TIME,
};
use crate::{Master, config::TICK, roles::ancestors, state::collections::Map};
use proto_types::{AgentId, FrameworkId, Role, Scalar, resources::Quantities};
use std::time::Duration;

/// A pass makes no more earmarks after it has looked at this many agents and tasks.
const STEPS_MAX: usize = 20_000;
/// A search that finds nothing is repeated after this time for each of its steps, so that others get their turn.
const RETRY_PER_STEP: Duration = Duration::from_millis(2);

pub(super) struct Pass {
    pub(super) shares: FairShares,
    pub(super) occupancy: Map<AgentId, Occupancy>,
    pub(super) cursor: usize,
    pub(super) steps: usize,
}

impl Master {
    pub(crate) fn review_demands(&mut self) {
        if self.now.monotonic < self.demands.next_pass {
            return;
        }
        self.demands.next_pass = self.now.monotonic + TICK / 2;
        self.keep_room();
        self.forget_unrepeated_demands();
        if std::mem::take(&mut self.demands.have_roles_changed) {
            let all = self.demands.lists.values_mut().flat_map(|list| list.waiting.values_mut());
            all.for_each(|waiting| waiting.retry_at = self.now.monotonic);
        }
        if self.demands.next_period_change.is_some_and(|change| change <= self.now.wall) {
            self.apply_periods();
        }
        self.review_undeclared();
        self.place_guarantees();
        let busy = self.demands.lists.iter().filter(|(_, list)| !list.waiting.is_empty() || !list.places.is_empty());
        for framework in busy.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.review_places(&framework);
            self.earmark_replacements(&framework);
        }
        let is_contested = self.demands.iter().next().is_some()
            || (self.demands.has_pools() && self.demands.undeclared.values().any(|one| one.may_wait));
        let shares = if is_contested { FairShares::new(self) } else { FairShares::default() };
        self.roles.weigh_services(&shares.weights);
        let mut pass = Pass { shares, occupancy: Map::default(), cursor: self.demands.cursor, steps: 0 };
        self.remove_earmarks(self.newly_guaranteed(&pass.shares));
        self.earmark_in_fair_order(&mut pass);
        self.move_earmarks(&mut pass);
        self.demands.cursor = pass.cursor;
        self.show_old_tasks(&pass);
        self.withhold_parts(&pass.shares);
        self.rescind_unanswered(&pass.shares);
        self.keep_room();
        self.review_trials(&pass.shares);
        self.ask_for_room(&pass.shares);
        self.lapse_earmarks();
        self.plan_backfill();
        self.show_waits(&pass.shares);
        self.retry_earmarks();
    }

    /// The earmarks for a fair share whose role has fallen below its guarantee since. They are made again with its rights.
    fn newly_guaranteed(&self, shares: &FairShares) -> Vec<EarmarkId> {
        let is_guaranteed = |group: &Vec<EarmarkId>| {
            let (first, need) =
                (&self.demands.earmarks[&group[0]], need_of(group.iter().map(|id| &self.demands.earmarks[id])));
            !first.is_ready()
                && self
                    .guaranteeing_role(&first.role, &need, |role| shares.guarantee_used_by(role).plus(&need))
                    .is_some()
        };
        let groups =
            self.demands.iter().take_while(|_| self.roles.has_guarantees()).flat_map(|(_, waiting)| waiting.groups());
        groups
            .filter(|group| group[0].priority > Priority::Guarantee)
            .filter(is_guaranteed)
            .map(|group| group[0])
            .collect()
    }

    /// Offers of parts bypass the ranking, so a framework that launches other tasks only gets them within its share.
    fn withhold_parts(&mut self, shares: &FairShares) {
        for (framework, list) in &mut self.demands.lists {
            for waiting in list.waiting.values_mut().filter(|one| one.demand.offer_parts) {
                let earmarks = || waiting.earmarks.iter().map(|id| &self.demands.earmarks[id]);
                let collected = || earmarks().fold(Quantities::default(), |sum, one| sum.plus(&one.collected()));
                waiting.withholds_parts = waiting.earmarks.first().is_some_and(|id| id.priority > Priority::Guarantee)
                    && shares.has_competition()
                    && earmarks().any(|earmark| list.last_launch > Some(earmark.made))
                    && !shares.has_room_for(framework, &waiting.role, &collected());
            }
        }
    }

    /// Each framework's first demand goes before anybody's second.
    fn earmark_in_fair_order(&mut self, pass: &mut Pass) {
        let (now, has_competition) = (self.now.monotonic, pass.shares.has_competition());
        let mut turns = Vec::new();
        for (framework, list) in &self.demands.lists {
            let is_due = |(_, one): &(usize, &PendingDemand)| {
                one.missing() > 0
                    && one.earmarks.len() < EARMARKS_MAX as usize
                    && one.is_overdue(now)
                    && one.retry_at <= now
                    && (has_competition || now.since(one.progressed) >= UPDATE_TIME)
                    && self.roles.active_slot(&one.role, framework).is_some()
            };
            for (turn, (index, waiting)) in list.waiting.values().enumerate().filter(is_due).enumerate() {
                turns.push((turn, pass.shares.rank(framework, &waiting.role), waiting.since, framework.clone(), index));
            }
        }
        turns.sort_unstable();
        for (.., framework, index) in turns {
            if pass.steps < STEPS_MAX {
                self.serve(pass, &framework, index);
            }
        }
    }

    fn serve(&mut self, pass: &mut Pass, framework: &FrameworkId, index: usize) {
        let (waiting, steps) = (&self.demands.lists[framework].waiting[index], pass.steps);
        let id = waiting.demand.id.clone();
        let plan = self.plan_earmarks(pass, framework, waiting);
        let Some(waiting) = self.demands.get_mut(framework, &id) else { return };
        waiting.obstacle = plan.as_ref().err().copied().filter(|_| waiting.earmarks.is_empty());
        match plan {
            Ok((priority, choices)) => {
                waiting.right.get_or_insert(Right::new(self.now.monotonic));
                pass.shares.claim(framework, waiting, &total(&choices), priority);
                self.earmark(framework, &id, priority, choices);
            }
            Err(_) => {
                if let Some(right) = waiting.right.as_mut().filter(|_| waiting.earmarks.is_empty()) {
                    *right = Right::new(self.now.monotonic);
                }
                waiting.retry_at = self.now.monotonic + RETRY_PER_STEP * (pass.steps - steps) as u32;
            }
        }
    }

    fn plan_earmarks(
        &self,
        pass: &mut Pass,
        framework: &FrameworkId,
        waiting: &PendingDemand,
    ) -> Result<(Priority, Vec<Choice>), Obstacle> {
        let demand = &waiting.demand;
        if demand.all_at_once || demand.whole_agents {
            return self.plan_as_one(pass, framework, waiting);
        }
        let after = |earlier: u32| {
            self.priority(&pass.shares, framework, waiting, &demand.resources.times(earlier), &demand.resources)
        };
        let (first, most) = (after(0), waiting.missing().min(EARMARKS_MAX - waiting.earmarks.len() as u32));
        let (priority, tasks) = match first {
            // A demand that had no agents does not count in the fair shares, so it has to find one first.
            Err(Obstacle::FairShare | Obstacle::Turn) if waiting.obstacle == Some(Obstacle::NoAgents) => {
                (Priority::FairShare, 1)
            }
            _ => (first?, (1..most).find(|earlier| after(*earlier) != first).unwrap_or(most)),
        };
        let choices = self.choose_agents(pass, &Search { framework, waiting, priority, comparison: None }, tasks)?;
        if choices.is_empty() { Err(Obstacle::NoAgents) } else { Ok((first?, choices)) }
    }

    /// Plans a gang, or one whole agent. Their rights are only known once the agents are.
    fn plan_as_one(
        &self,
        pass: &mut Pass,
        framework: &FrameworkId,
        waiting: &PendingDemand,
    ) -> Result<(Priority, Vec<Choice>), Obstacle> {
        let demand = &waiting.demand;
        let (none, tasks) = (Quantities::default(), if demand.all_at_once { demand.count } else { 1 });
        let expected = match self.priority(&pass.shares, framework, waiting, &none, &demand.resources.times(tasks)) {
            Err(Obstacle::FairShare | Obstacle::Turn) => Priority::FairShare,
            expected => expected?,
        };
        let search = Search { framework, waiting, priority: expected, comparison: None };
        let choices = self.choose_agents(pass, &search, tasks)?;
        match self.priority(&pass.shares, framework, waiting, &none, &total(&choices)) {
            _ if choices.is_empty() => Err(Obstacle::NoAgents),
            // Ordinary offers may never come together, so a gang gets free room beyond its share too.
            Err(Obstacle::FairShare | Obstacle::Turn)
                if demand.all_at_once && choices.iter().all(|choice| choice.is_free) =>
            {
                Ok((Priority::FairShare, choices))
            }
            priority => Ok((priority?, choices)),
        }
    }

    /// The framework's right to earmark `need` after `earlier`.
    fn priority(
        &self,
        shares: &FairShares,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        earlier: &Quantities,
        need: &Quantities,
    ) -> Result<Priority, Obstacle> {
        let (role, list) = (&waiting.role, &self.demands.lists[framework]);
        let is_first = earlier.is_empty() && waiting.earmarks.is_empty();
        let after = |role: &Role| shares.used_and_claimed_by(role).plus(earlier).plus(need);
        if ancestors(role).any(|above| {
            self.roles.get(&above).is_some_and(|node| !node.limit.is_empty() && !node.limit.admit(&after(&above)))
        }) {
            Err(Obstacle::Limit)
        } else if self
            .frameworks
            .get(framework)
            .is_some_and(|found| self.budgets.is_exceeded(&found.principal, &waiting.demand, &earlier.plus(need)))
        {
            Err(Obstacle::Budget)
        } else if self
            .guaranteeing_role(role, need, |role| shares.guarantee_used_by(role).plus(earlier).plus(need))
            .is_some()
        {
            Ok(Priority::Guarantee)
        } else if self.roles.has_guarantees()
            && !need.fits_in(&self.roles.capacity().minus(&self.roles.withheld_from(role)))
            && need.fits_in(&self.roles.capacity())
        {
            Err(Obstacle::Guarantees)
        } else if self.now.monotonic < list.paused_until {
            Err(Obstacle::Unused)
        } else if self.yields_turn(shares, framework, waiting) {
            Err(Obstacle::Turn)
        } else if shares.may_earmark(framework, waiting, earlier, need) {
            Ok(if waiting.demand.service { Priority::Service } else { Priority::FairShare })
        } else if is_first && (waiting.right.is_some() || list.has_passed_over(waiting)) {
            Ok(Priority::FairShare)
        } else {
            Err(Obstacle::FairShare)
        }
    }

    /// The role, or the nearest one above it, whose guarantee covers `need` if it then has the amounts of `after`.
    pub(crate) fn guaranteeing_role(
        &self,
        role: &Role,
        need: &Quantities,
        after: impl Fn(&Role) -> Quantities,
    ) -> Option<Role> {
        ancestors(role).find(|above| {
            let named = self.roles.get(above).into_iter().flat_map(|node| node.guarantee.iter());
            let mut needed = named.filter(|(name, _)| need.get(name) > Scalar::ZERO).peekable();
            needed.peek().is_some() && needed.all(|(name, guaranteed)| after(above).get(name) <= *guaranteed)
        })
    }

    /// Filters, credit, limits and guarantees change without a change of the earmark's agent.
    fn retry_earmarks(&mut self) {
        for earmark in self.demands.earmarks.values() {
            self.agents.to_keep.extend((earmark.state == State::Bounded).then(|| earmark.agent.clone()));
            let may_go = !earmark.kept.is_empty() && (earmark.state >= State::Full || earmark.start.is_some());
            self.demands.to_offer.extend(may_go.then(|| earmark.agent.clone()));
        }
        let all = self.demands.lists.values().flat_map(|list| list.waiting.values());
        let parts = all.filter(|one| one.demand.offer_parts).flat_map(|one| &one.earmarks);
        let parts = parts.map(|id| &self.demands.earmarks[id]).filter(|earmark| !earmark.kept.is_empty());
        self.demands.to_offer.extend(parts.map(|earmark| earmark.agent.clone()));
    }
}

fn total(choices: &[Choice]) -> Quantities {
    choices.iter().fold(Quantities::default(), |sum, choice| sum.plus(&choice.need.times(choice.tasks)))
}
