//! Moves kept room into offers, and ends the earmarks that launches have used.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, KeptOffer, Priority, State, need_of},
    timing::ANSWER_TIME,
};
use crate::{offers::plan::Step, state::cluster::Cluster};
use proto_types::{
    AgentId, FrameworkId, Resources, TaskInfo,
    demand::{KeptRoom, OfferDetails},
    time::{Monotonic, Wall},
};
use std::collections::BTreeSet;

/// The earmarks whose room goes into an offer.
pub(crate) struct KeptParts {
    pub(crate) earmarks: Vec<EarmarkId>,
    /// If the room is lent for backfill, the tasks must have ended by then.
    pub(crate) until: Option<Wall>,
}

impl Planner {
    pub(crate) fn has_room_to_offer(&self) -> bool {
        !self.to_offer.is_empty()
    }

    /// The agents whose kept room the allocator should try to offer now.
    pub(crate) fn take_agents_to_offer(&mut self) -> BTreeSet<AgentId> {
        std::mem::take(&mut self.to_offer)
    }

    pub(super) fn offer_room_on(&mut self, agent: &AgentId) {
        self.to_offer.insert(agent.clone());
    }

    /// The framework takes offers again, so the next round looks at its kept room.
    pub(crate) fn offer_room_of(&mut self, framework: &FrameworkId) {
        for id in self.earmarks_of(framework) {
            let earmark = &self.earmarks[id];
            if !earmark.kept.is_empty() {
                self.to_offer.insert(earmark.agent.clone());
            }
        }
    }

    /// Moves kept room into an offer of these resources.
    pub(crate) fn hand_out(
        &mut self,
        cluster: Cluster<'_>,
        parts: KeptParts,
        resources: &Resources,
        details: &mut OfferDetails,
    ) -> Vec<ClusterChange> {
        details.time_limit = parts.until.map(|until| cluster.time_until(until).saturating_sub(ANSWER_TIME));
        let is_lent = parts.until.is_some();
        let mut changes = Vec::new();
        let mut left = resources.clone();
        for id in parts.earmarks {
            let earmark = &mut self.earmarks[id];
            let is_ready = !is_lent && earmark.is_ready();
            let offered = earmark.kept.common(&left);
            let rest = earmark.kept.minus(&left);
            left.saturating_subtract(&offered);
            let amounts = offered.quantities();
            if !is_lent {
                details.kept.push(KeptRoom::new(earmark.purpose.clone(), amounts.clone()));
            }
            earmark.offer = Some(KeptOffer { id: details.offer.clone(), amounts, is_ready, until: parts.until });
            earmark.offered_at = cluster.now.monotonic;
            if is_ready {
                earmark.state = State::Offered;
            }
            self.set_kept(id, rest, &mut changes);
        }
        changes
    }

    /// The framework has launched or reserved something, so it has a reason to withdraw a demand.
    pub(crate) fn note_use_of_room(&mut self, framework: &FrameworkId, now: Monotonic) {
        if let Some(list) = self.lists.get_mut(framework) {
            list.last_launch = Some(now);
        }
    }

    /// Ends the earmarks that the launches of this step use.
    pub(crate) fn use_earmarks(&mut self, framework: &FrameworkId, step: &Step, now: Monotonic) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        let Some(first_launch) = step.launches.first() else { return changes };
        self.note_use_of_room(framework, now);
        self.launched += step.launches.iter().map(|launch| launch.tasks.len() as u64).sum::<u64>();
        let launched = self.launched;
        if let Some(task) = first_launch.tasks.first() {
            self.note_start_of(framework, task, now);
        }
        for id in self.used_earmarks(step) {
            // The other earmarks of a gang have ended with its first one.
            let Some(earmark) = self.earmarks.get(id) else { continue };
            let purpose = earmark.purpose.clone();
            self.begin_turn(id, now);
            self.remove_earmark(id, &mut changes);
            if let Some(waiting) = purpose.demand().and_then(|demand| self.demand_mut(framework, demand)) {
                waiting.note_start(now, launched);
                // The new wait gives the scheduler time to lower the count.
                waiting.since = now;
                waiting.refusals = 0;
                waiting.avoided.clear();
                waiting.delayed_by.clear();
            }
        }
        changes
    }

    /// Records that a task of the demand has started. The demand's count does not show that, because a queue can refill
    /// at once.
    fn note_start_of(&mut self, framework: &FrameworkId, task: &TaskInfo, now: Monotonic) {
        let Some(list) = self.lists.get_mut(framework) else { return };
        let served = match &task.options.demand_id {
            Some(id) => list.waiting.get_mut(id),
            None => list.waiting.values_mut().next().filter(|first| first.can_start_in(&task.resources.quantities())),
        };
        if let Some(waiting) = served {
            waiting.note_start(now, self.launched);
        }
    }

    /// A task uses an earmark of the demand that it names. Otherwise, an earmark counts as used if a task has its size,
    /// or if its room is gone.
    fn used_earmarks(&self, step: &Step) -> Vec<EarmarkId> {
        let is_in_step = |offer: &KeptOffer| offer.is_ready && step.offers.contains(&offer.id);
        let mut offered: Vec<_> = self
            .earmarks
            .on(&step.agent)
            .filter(|(_, earmark)| earmark.offer.as_ref().is_some_and(is_in_step))
            .collect();
        let mut used = Vec::new();
        if offered.is_empty() {
            return used;
        }
        let mut left = step.left.quantities();
        if need_of(offered.iter().map(|(_, earmark)| *earmark)).fits_in(&left) {
            // All kept room still fits, so the tasks may have used only the offer's free resources. The places stay,
            // because one that is no longer needed soon ends by itself.
            offered.retain(|(id, _)| id.priority != Priority::Place);
        }
        let mut are_all_named = true;
        for launch in &step.launches {
            let counted = if launch.group { 1 } else { launch.tasks.len() };
            for task in launch.tasks.iter().take(counted).filter(|task| task.successor_of().is_none()) {
                let served = offered.iter().position(|(_, earmark)| serves(earmark, task));
                // A task that names a demand without an earmark may have taken kept room. That earmark must end too, or
                // it would collect room for ever.
                are_all_named &= task.options.demand_id.is_some() && served.is_some();
                if let Some(index) = served {
                    used.push(offered.remove(index).0);
                }
            }
        }
        for (id, earmark) in offered {
            if earmark.need.fits_in(&left) {
                left = left.minus(&earmark.need);
            } else if !are_all_named || id.priority == Priority::Place {
                used.push(id);
            }
        }
        used
    }
}

fn serves(earmark: &Earmark, task: &TaskInfo) -> bool {
    match (task.options.demand_id.as_deref(), earmark.purpose.demand()) {
        (Some(named), Some(demand)) => named == demand,
        _ => earmark.need == task.resources.quantities(),
    }
}
