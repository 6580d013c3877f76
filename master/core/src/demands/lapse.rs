//! Ends an earmark if its scheduler does not use the kept resources by a deadline. The earmark's demand then gets no
//! new earmark for a while.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, Priority, State},
    pending::{Obstacle, PendingDemand},
    timing::{PAUSE, REPEAT_EVERY, RETURN_WITHIN, USE_WITHIN},
};
use crate::state::cluster::Cluster;
use proto_types::{FrameworkId, time::Monotonic};

/// Leaving kept resources unused counts this many times in `PendingDemand::refusals` if the master had killed tasks to
/// free them. With this value, the demand's second pause already has the maximum length.
const WEIGHT_OF_KILLS: u32 = 6;

impl Planner {
    /// The earmarks that wait for a scheduler to launch a task, or to stop a task that it replaces. For a gang, the
    /// list has only the first earmark, which represents the whole gang.
    pub(super) fn earmarks_with_deadlines(&self) -> Vec<EarmarkId> {
        let mut ids = Vec::new();
        for (id, earmark) in self.earmarks.iter() {
            if (earmark.is_ready() || id.priority == Priority::Replacement)
                && let Some(waiting) = self.demand_of(earmark)
                && (!waiting.demand.all_at_once || waiting.earmarks.first() == Some(&id))
            {
                ids.push(id);
            }
        }
        ids
    }

    /// Ends the earmark if its deadline has passed. If the earmark belongs to a gang, the gang's other
    /// earmarks end too.
    pub(super) fn lapse(&mut self, cluster: Cluster<'_>, id: EarmarkId) -> Vec<ClusterChange> {
        let now = cluster.now.monotonic;
        let group = self.group_of(id);
        let first = &self.earmarks[id];
        let mut changes = Vec::new();
        if !first.is_ready() && self.awaits_victims(cluster, &group) {
            self.earmarks[id].deadline = now + USE_WITHIN;
        } else if self.is_past_deadline(first, now) {
            let at = first.offered_at + cluster.config.offer_timeout;
            let offers = self.earmarks.in_group(&group).filter_map(|earmark| earmark.offer.as_ref());
            let expiries: Vec<_> =
                offers.map(|offer| ClusterChange::ExpireOffer { offer: offer.id.clone(), at }).collect();
            self.pause_demand(&group, now);
            self.waste_earmark(id, now, &mut changes);
            changes.extend(expiries);
        } else if self.is_declined_gang(&group, now) {
            // The scheduler may have declined because the ports that it needs were on offer to other frameworks. So the
            // master offers the gang's resources again.
            for member in group {
                self.earmarks[member].state = State::Ready;
            }
        }
        changes
    }

    fn is_past_deadline(&self, earmark: &Earmark, now: Monotonic) -> bool {
        if self.awaits_scheduler(earmark, now) {
            now >= earmark.deadline + RETURN_WITHIN
        } else {
            now >= earmark.deadline
        }
    }

    /// Whether the scheduler gets more time to use the earmark, because it is disconnected or has just reconnected. If
    /// tasks were stopped for the earmark, the scheduler also gets more time while it has not answered the offer.
    fn awaits_scheduler(&self, earmark: &Earmark, now: Monotonic) -> bool {
        let list = &self.lists[&earmark.framework];
        let is_silent = earmark.offer.is_some() && (earmark.has_killed || !earmark.inherited.is_empty());
        list.seen < now || now < list.declare_by || is_silent
    }

    fn is_declined_gang(&self, group: &[EarmarkId], now: Monotonic) -> bool {
        let first = &self.earmarks[group[0]];
        let is_declined = |earmark: &Earmark| earmark.offer.is_none() && now.since(earmark.offered_at) >= REPEAT_EVERY;
        first.state == State::Offered
            && self.demand_of(first).is_some_and(|waiting| waiting.demand.all_at_once)
            && self.earmarks.in_group(group).all(is_declined)
    }

    /// Pauses the demand of these earmarks, so that it gets no new earmarks for a while. From the second pause on, the
    /// pause lasts at least as long as the demand has held the resources.
    fn pause_demand(&mut self, group: &[EarmarkId], now: Monotonic) {
        let first = &self.earmarks[group[0]];
        let list = self.lists.get_mut(&first.framework);
        let Some(waiting) = list.and_then(|list| list.waiting.get_mut(first.purpose.demand()?)) else {
            debug_assert!(false, "only the earmarks of demands have deadlines");
            return;
        };
        waiting.avoided.extend(self.earmarks.in_group(group).map(|earmark| earmark.agent.clone()));
        // If more of the demand's earmarks expire during the pause, the pause does not get longer.
        if waiting.obstacle == Some(Obstacle::Unused) {
            return;
        }
        let held = now.since(waiting.right.take().map_or(first.made, |right| right.since));
        let mut pause = PAUSE.pause_after(waiting.refusals);
        if waiting.refusals > 0 {
            pause = pause.max(held);
        }
        waiting.obstacle = Some(Obstacle::Unused);
        waiting.retry_at = now + pause;
        waiting.refusals += if first.has_killed { WEIGHT_OF_KILLS } else { 1 };
    }

    /// Removes an earmark that its framework has not used. If the framework has launched nothing since the earmark was
    /// made, all of the framework's demands pause briefly. If only one demand paused, a framework could block others by
    /// repeating that demand under a new id.
    pub(super) fn waste_earmark(&mut self, id: EarmarkId, now: Monotonic, changes: &mut Vec<ClusterChange>) {
        // The earmark may already be gone, because removing a gang's first earmark removes the gang's other
        // earmarks too.
        if self.earmarks.get(id).is_none() {
            return;
        }
        self.begin_turn(id, now);
        let earmark = &self.earmarks[id];
        let has_kept = self.earmarks.in_group(&self.group_of(id)).any(|member| !member.collected().is_empty());
        if let Some(list) = self.lists.get_mut(&earmark.framework)
            && list.last_launch < Some(earmark.made)
            && (has_kept || earmark.has_killed)
        {
            let held = if earmark.has_killed { USE_WITHIN } else { now.since(earmark.made) };
            list.paused_until = list.paused_until.max(now + held.min(USE_WITHIN));
        }
        self.remove_earmark(id, changes);
    }

    /// When the demand can get an earmark again.
    pub(crate) fn end_of_pause(&self, framework: &FrameworkId, waiting: &PendingDemand) -> Monotonic {
        waiting.retry_at.max(self.lists[framework].paused_until)
    }

    #[cfg(test)]
    pub(crate) fn pause_framework(&mut self, framework: &FrameworkId, until: Monotonic) {
        self.lists.entry(framework.clone()).or_default().paused_until = until;
    }
}
