//! Moves the resources that earmarks have kept into offers, and ends an earmark when a launch has used it.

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

/// The earmarks whose kept resources go into one offer.
pub(crate) struct KeptParts {
    pub(crate) earmarks: Vec<EarmarkId>,
    /// If the offer lends the resources to other tasks (backfill), those tasks must end by this time.
    pub(crate) until: Option<Wall>,
}

impl Planner {
    pub(crate) fn has_room_to_offer(&self) -> bool {
        !self.to_offer.is_empty()
    }

    /// Removes and returns the agents whose earmarked resources the allocator should try to offer now.
    pub(crate) fn take_agents_to_offer(&mut self) -> BTreeSet<AgentId> {
        std::mem::take(&mut self.to_offer)
    }

    pub(super) fn offer_room_on(&mut self, agent: &AgentId) {
        self.to_offer.insert(agent.clone());
    }

    /// Makes the next allocation round try to offer the resources that are kept for this framework. The master calls
    /// this when the framework takes offers again.
    pub(crate) fn offer_room_of(&mut self, framework: &FrameworkId) {
        for id in self.earmarks_of(framework) {
            let earmark = &self.earmarks[id];
            if !earmark.kept.is_empty() {
                self.to_offer.insert(earmark.agent.clone());
            }
        }
    }

    /// Moves the resources that the earmarks in `parts` have kept into a new offer. `resources` is the whole offer.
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

    /// Records that the framework has launched a task or reserved resources. If the framework now withdraws a demand,
    /// the planner assumes that the demand was served, and does not pause the framework.
    pub(crate) fn note_use_of_room(&mut self, framework: &FrameworkId, now: Monotonic) {
        if let Some(list) = self.lists.get_mut(framework) {
            list.last_launch = Some(now);
        }
    }

    /// Ends the earmarks that the launches in `step` use. A step handles the accepted offers of one agent.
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
            // The earmark may already be gone, because removing a gang's first earmark removes the gang's
            // other earmarks too.
            let Some(earmark) = self.earmarks.get(id) else { continue };
            let purpose = earmark.purpose.clone();
            self.begin_turn(id, now);
            self.remove_earmark(id, &mut changes);
            if let Some(waiting) = purpose.demand().and_then(|demand| self.demand_mut(framework, demand)) {
                waiting.note_start(now, launched);
                // The demand's count still includes the started task. Resetting `since` gives the scheduler time to
                // lower the count before the planner makes another earmark.
                waiting.since = now;
                waiting.refusals = 0;
                waiting.avoided.clear();
                waiting.delayed_by.clear();
            }
        }
        changes
    }

    /// Records the start of a task in the demand that the task belongs to. The planner cannot rely on the demand's
    /// count to show a start, because new tasks can join the scheduler's queue at the same time.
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

    /// Returns the earmarks that the step's launches use. A task that names a demand uses an earmark of
    /// that demand. Otherwise, an earmark counts as used if a task has the earmark's size, or if the tasks
    /// have taken the earmark's resources.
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
            // The rest of the offer still covers all earmarks, so the tasks may have used only free resources. The
            // earmarks for ended tasks (places) therefore stay. If a place is no longer needed, it soon expires anyway.
            offered.retain(|(id, _)| id.priority != Priority::Place);
        }
        let mut are_all_named = true;
        for launch in &step.launches {
            let counted = if launch.group { 1 } else { launch.tasks.len() };
            for task in launch.tasks.iter().take(counted).filter(|task| task.successor_of().is_none()) {
                let served = offered.iter().position(|(_, earmark)| serves(earmark, task));
                // A task can name a demand that has no earmark, and still take the resources of another demand's
                // earmark. The other demand's earmark must then end too, or it would collect resources for ever.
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
