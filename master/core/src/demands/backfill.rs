//! When a demand can start at the latest. Tasks that end before then may use the room that is kept for it.

use super::{
    Obstacle,
    earmarks::{EarmarkId, Priority, State, need_of},
};
use crate::{
    Master,
    offers::{
        accept::reject,
        plan::{FieldPath, Step},
    },
    tasks::Task,
};
use proto_types::{
    AgentId, FrameworkId, Rejection, RejectionKind, TaskInfo, TaskKey, resources::Quantities, time::Wall, wording::span,
};
use std::time::Duration;

/// Each agent's kept room is tried for this many demands, the shortest first.
const TIMED_MAX: usize = 32;

impl Master {
    pub(super) fn plan_backfill(&mut self) {
        let now = self.now;
        self.demands.period_starts.retain(|_, start| *start > now.wall);
        let has_periods = !self.demands.period_starts.is_empty();
        self.demands.delaying_periods.retain(|_| has_periods);
        let waiting = self.demands.iter().filter(|(_, one)| {
            one.demand.time_limit.is_some()
                && one.is_overdue(now.monotonic)
                && (one.can_use_room() || (has_periods && one.obstacle == Some(Obstacle::NoAgents)))
                && !one.demand.all_at_once
        });
        let mut timed: Vec<_> =
            waiting.filter_map(|(id, one)| Some((one.demand.time_limit?, id, &one.demand.id))).collect();
        if timed.is_empty() && self.demands.timed.is_empty() {
            return;
        }
        timed.sort_unstable_by_key(|(time, framework, id)| (*framework, *time, *id));
        // Each framework's shortest demand goes before anybody's second.
        let mut turns: Vec<_> =
            timed.chunk_by(|a, b| a.1 == b.1).flat_map(|own| own.iter().copied().enumerate()).collect();
        turns.sort_unstable();
        self.demands.timed =
            turns.into_iter().take(TIMED_MAX).map(|(_, (_, framework, id))| (framework.clone(), id.clone())).collect();
        self.demands.to_offer.extend(self.demands.period_starts.keys().cloned());
        for group in self.demands.iter().flat_map(|(_, waiting)| waiting.groups()).collect::<Vec<_>>() {
            let may_lend = !self.demands.timed.is_empty()
                && group.iter().any(|id| !self.demands.earmarks[id].collected().is_empty())
                && group[0].priority > Priority::Guarantee;
            let start = may_lend.then(|| self.latest_start(&group)).flatten();
            group.iter().for_each(|id| self.demands.earmarks[id].start = start);
        }
    }

    /// When all these earmarks are full at the latest. None if they wait for a task without a known end.
    pub(crate) fn latest_start(&self, group: &[EarmarkId]) -> Option<Wall> {
        group.iter().try_fold(self.now.wall, |latest, id| Some(latest.max(self.full_at(*id)?)))
    }

    /// What the earmark lacks if the earlier ones on its agent fill first.
    pub(super) fn lack_of(&self, id: EarmarkId) -> Option<Quantities> {
        let earmark = &self.demands.earmarks[&id];
        let agent = self.agents.get(&earmark.agent)?;
        let earlier = self.earmarks_on(&earmark.agent).take_while(|(other, _)| *other <= id);
        let mut lack = earmark.relevant(&need_of(earlier.map(|(_, one)| one)));
        lack.subtract(&agent.keepable(&agent.unused, &earmark.role));
        Some(lack)
    }

    fn full_at(&self, id: EarmarkId) -> Option<Wall> {
        let earmark = &self.demands.earmarks[&id];
        let (agent, mut lack) = (self.agents.get(&earmark.agent)?, self.lack_of(id)?);
        if lack.is_empty() || earmark.state >= State::Full {
            return Some(self.now.wall);
        }
        let mut ends: Vec<_> =
            self.charged_tasks(agent).filter_map(|(key, task)| Some((self.latest_end(key, task)?, task))).collect();
        ends.sort_by_key(|(end, _)| *end);
        ends.into_iter().find_map(|(end, task)| {
            lack.subtract(&agent.keepable(&task.resources(), &earmark.role));
            lack.is_empty().then_some(end)
        })
    }

    /// The task started no later than its latest update.
    pub(crate) fn latest_end(&self, key: &TaskKey, task: &Task) -> Option<Wall> {
        let after = |start: Wall, time: Duration| {
            Wall(start.0.saturating_add(u64::try_from(time.as_millis()).unwrap_or(u64::MAX)))
        };
        match self.demands.reclaimed.get(key).copied().or_else(|| *self.demands.victims.get(key)?) {
            Some(kill) => Some(after(self.now.wall, kill.since(self.now.monotonic))),
            None if task.keep_place().is_some() => None,
            None => Some(after(task.latest.timestamp, task.info.as_ref()?.max_completion_time?)),
        }
    }

    pub(crate) fn time_until(&self, time: Wall) -> Duration {
        Duration::from_millis(time.0.saturating_sub(self.now.wall.0))
    }

    /// When another framework's period begins on the agent. None if the agent is not reserved yet.
    pub(crate) fn reserved_from(&self, agent: &AgentId, framework: &FrameworkId) -> Option<Wall> {
        let (owner, _) = self.agents.get(agent)?.reserved_for.as_ref()?;
        (owner != framework).then(|| self.demands.period_starts.get(agent).copied().unwrap_or(self.now.wall))
    }

    /// A framework could otherwise take lent room with a short limit and keep it, again and again.
    pub(crate) fn note_longer_time_limit(&mut self, framework: &FrameworkId, agent: &AgentId) {
        self.demands.delaying_periods.extend(self.reserved_from(agent, framework).map(|_| framework.clone()));
        let others = self.earmarks_on(agent).map(|(_, one)| one).filter(|one| one.framework != *framework);
        let delayed = others.filter_map(|one| Some((one.framework.clone(), one.purpose.demand()?.to_owned())));
        for (owner, id) in delayed.collect::<Vec<_>>() {
            self.demands.get_mut(&owner, &id).into_iter().for_each(|one| _ = one.delayed_by.insert(framework.clone()));
        }
    }

    /// Refuses a task that could still run when the demand for which its room is kept can start.
    pub(crate) fn check_backfill(
        &self,
        framework: &FrameworkId,
        at: FieldPath<'_>,
        step: &Step,
        task: &TaskInfo,
    ) -> Result<(), Rejection> {
        let offers = self.earmarks_on(&step.agent).filter_map(|(_, earmark)| earmark.offer.as_ref());
        let lent = offers.filter(|offer| step.offers.contains(&offer.id)).filter_map(|offer| offer.until);
        let Some(until) = lent.chain(self.reserved_from(&step.agent, framework)).min() else {
            return Ok(());
        };
        let left = self.time_until(until);
        if task.successor_of().is_none() && task.max_completion_time.is_some_and(|time| time <= left) {
            return Ok(());
        }
        let message =
            format!("the room is kept for other work, so the task must start now and end within {}", span(left));
        Err(reject(RejectionKind::Conflict, format!("{at}.max_completion_time_ms"), message))
    }
}
