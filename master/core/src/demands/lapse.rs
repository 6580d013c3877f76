//! Ends earmarks that are not used or gain nothing, so that no demand can keep room idle for long.

use super::{
    Obstacle, PendingDemand,
    earmarks::{Earmark, EarmarkId, Priority, need_of},
    fair_shares::FairShares,
};
use crate::Master;
use proto_types::{FrameworkId, retry::Backoff};
use std::time::Duration;

/// How long a scheduler has to use room that is ready.
const USE_WITHIN: Duration = Duration::from_secs(3);
/// The same if tasks may have been stopped for the room.
const USE_FREED_WITHIN: Duration = Duration::from_secs(10);
/// How long such room waits for a scheduler that takes no offers.
const RETURN_WITHIN: Duration = Duration::from_secs(60);
/// A declined gang gets its offers again after this time. They may have lacked ports that were on offer to others.
const OFFER_AGAIN: Duration = Duration::from_secs(1);
/// How long a demand gets no earmarks after it has left ready room unused.
const PAUSE: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(600));
/// How long an earmark may gain nothing. Within the fair share, it doubles until it outlasts the tasks in the way.
const STALL_TIMEOUT: Backoff = Backoff::new(Duration::from_secs(15), Duration::from_secs(7 * 86_400));
/// The longest pause of all demands of a framework.
const FRAMEWORK_PAUSE_MAX: Duration = Duration::from_secs(30);

impl Master {
    pub(super) fn lapse_earmarks(&mut self, shares: &FairShares) {
        let (mut lapsed, mut declined) = (Vec::new(), Vec::new());
        for (framework, waiting) in self.demands.iter() {
            for group in waiting.groups() {
                if let Some(verdict) = self.judge(shares, framework, waiting, &group) {
                    lapsed.push((framework.clone(), waiting.demand.id.clone(), group, verdict));
                } else if waiting.demand.all_at_once && waiting.is_full() && self.was_declined(&group) {
                    declined.push(group);
                }
            }
        }
        declined.iter().for_each(|group| self.make_due(group));
        let mut paused = std::collections::BTreeSet::new();
        for (framework, id, group, verdict) in lapsed {
            // Earmarks that lapse together count once.
            if paused.insert((framework.clone(), id.clone())) {
                self.pause_demand(&framework, &id, &group, verdict);
            }
            self.avoid_agents(&framework, &id, &group, verdict.0);
            if verdict.0 == Obstacle::Unused { self.waste_earmark(group[0]) } else { self.remove_earmark(group[0]) }
        }
    }

    fn was_declined(&self, group: &[EarmarkId]) -> bool {
        let mut earmarks = group.iter().map(|id| &self.demands.earmarks[id]);
        earmarks.all(|earmark| earmark.offer.is_none() && self.now.monotonic.since(earmark.offered_at) >= OFFER_AGAIN)
    }

    /// Why the earmarks lapse, and for how long their demand then pauses. None if they stay.
    fn judge(
        &self,
        shares: &FairShares,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        group: &[EarmarkId],
    ) -> Option<(Obstacle, Duration)> {
        let (now, first, priority) = (self.now.monotonic, &self.demands.earmarks[&group[0]], group[0].priority);
        let idle = now.since(group.iter().map(|id| self.demands.earmarks[id].gained).max()?);
        let unused = (Obstacle::Unused, PAUSE.pause_after(waiting.refusals));
        match (first.ready_since, priority) {
            (Some(since), Priority::FairShare) => (now.since(since) >= USE_WITHIN).then_some(unused),
            // The room could not be offered yet, for example during a failover of its scheduler.
            (Some(since), _) if first.ignores_filters || self.awaits_scheduler(first) => {
                (now.since(since) >= RETURN_WITHIN).then_some(unused)
            }
            (Some(since), _) => (now.since(since) >= USE_FREED_WITHIN).then_some(unused),
            (None, _) if idle < STALL_TIMEOUT.pause_after(0) => None,
            (None, Priority::Replacement) => (!self.awaits_victims(group)).then_some(unused),
            (None, Priority::Guarantee) if self.awaits_victims(group) => None,
            (None, _) => {
                self.stall_pause(shares, framework, waiting, group, idle).map(|pause| (Obstacle::Stalled, pause))
            }
        }
    }

    /// Whether tasks were stopped for the room, and its scheduler may have crashed since.
    fn awaits_scheduler(&self, earmark: &Earmark) -> bool {
        let has_declined = earmark.offer.is_none()
            && self.demands.are_declared_by(&earmark.framework)
            && self.roles.active_slot(&earmark.role, &earmark.framework).is_some();
        (earmark.has_killed || !earmark.inherited.is_empty())
            && (!has_declined || self.now.monotonic < self.demands.lists[&earmark.framework].declare_by)
    }

    /// Whether a task on their agents has been told to stop, or will be.
    fn awaits_victims(&self, group: &[EarmarkId]) -> bool {
        let mut agents = group.iter().filter_map(|id| self.agents.get(&self.demands.earmarks[id].agent));
        let has_deadline = |key| self.demands.victims.get(key).is_some_and(Option::is_some);
        agents
            .any(|agent| self.charged_tasks(agent).any(|(key, task)| agent.is_stopping(key, task) || has_deadline(key)))
    }

    /// Earmarks that gain nothing move at once while there are agents to try. Afterwards, they wait for a known start, or
    /// leave the room to others for as long as they had it. None: they stay.
    fn stall_pause(
        &self,
        shares: &FairShares,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        group: &[EarmarkId],
        idle: Duration,
    ) -> Option<Duration> {
        let earmarks = || group.iter().map(|id| &self.demands.earmarks[id]);
        let is_guaranteed = group[0].priority == Priority::Guarantee;
        let is_within_share = self.roles.active_slot(&waiting.role, framework).is_some()
            && (is_guaranteed || shares.has_room_for(framework, &waiting.role, &need_of(earmarks())));
        let timeout = STALL_TIMEOUT.pause_after(if is_within_share { waiting.stalls } else { 0 });
        let has_tried_all = self.has_tried_all(waiting, group);
        let has_start =
            || self.latest_start(group).is_some_and(|start| has_tried_all || self.time_until(start) <= timeout);
        if idle < timeout || (is_within_share && !earmarks().any(|earmark| earmark.is_bounded) && has_start()) {
            return None;
        }
        let has_kept = earmarks().any(|earmark| !earmark.collected().is_empty());
        Some(if !is_guaranteed && has_kept && (has_tried_all || (waiting.demand.all_at_once && !is_within_share)) {
            timeout
        } else {
            Duration::ZERO
        })
    }

    /// Other agents are preferred, so an earmark only returns to an avoided one if there are none.
    fn has_tried_all(&self, waiting: &PendingDemand, group: &[EarmarkId]) -> bool {
        group
            .iter()
            .map(|id| &self.demands.earmarks[id])
            .any(|one| !one.is_full && waiting.avoided.contains(&one.agent))
    }

    fn pause_demand(
        &mut self,
        framework: &FrameworkId,
        id: &str,
        group: &[EarmarkId],
        (obstacle, pause): (Obstacle, Duration),
    ) {
        let has_tried_all = self.demands.get(framework, id).is_some_and(|waiting| self.has_tried_all(waiting, group));
        let Some(waiting) = self.demands.get_mut(framework, id) else { return };
        (waiting.obstacle, waiting.retry_at) = (Some(obstacle), self.now.monotonic + pause);
        match obstacle {
            Obstacle::Unused => (waiting.refusals, waiting.refused_at) = (waiting.refusals + 1, self.now.monotonic),
            _ => waiting.stalls += 1,
        }
        if has_tried_all {
            waiting.avoided.clear();
        }
    }

    fn avoid_agents(&mut self, framework: &FrameworkId, id: &str, group: &[EarmarkId], obstacle: Obstacle) {
        let failed = group
            .iter()
            .map(|id| &self.demands.earmarks[id])
            .filter(|one| obstacle == Obstacle::Unused || !one.is_full);
        let agents: Vec<_> = failed.map(|earmark| earmark.agent.clone()).collect();
        if let Some(waiting) = self.demands.get_mut(framework, id) {
            waiting.avoided.extend(agents);
        }
    }

    /// Removes an earmark that its framework has not used. If the framework has launched nothing meanwhile, it pauses
    /// for as long as it had the earmark. So new ids for the same demands gain nothing.
    pub(super) fn waste_earmark(&mut self, id: EarmarkId) {
        let Some(earmark) = self.demands.earmarks.get(&id) else { return };
        let (now, has_kept) = (
            self.now.monotonic,
            self.demands.group_of(id).iter().any(|id| !self.demands.earmarks[id].collected().is_empty()),
        );
        let has_replaced_nothing = id.priority == Priority::Replacement && {
            let group = self.demands.group_of(id);
            group.iter().all(|id| self.demands.earmarks[id].inherited.is_empty()) && !self.awaits_victims(&group)
        };
        if let Some(list) = self.demands.lists.get_mut(&earmark.framework)
            && list.last_launch < Some(earmark.made)
        {
            if has_kept {
                list.paused_until = list.paused_until.max(now + now.since(earmark.made).min(FRAMEWORK_PAUSE_MAX));
            }
            if has_kept && has_replaced_nothing {
                list.no_growth_until = list.paused_until;
            }
            if earmark.has_killed {
                list.no_kills_until = now + FRAMEWORK_PAUSE_MAX;
            }
        }
        self.remove_earmark(id);
    }
}
