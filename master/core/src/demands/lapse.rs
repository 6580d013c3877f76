//! Ends earmarks that their scheduler does not use. There is one deadline for that, and the penalty is a pause.

use super::{
    Obstacle,
    earmarks::{Earmark, EarmarkId, Priority, State},
    timing::{PAUSE, REPEAT_EVERY, RETURN_WITHIN, USE_WITHIN},
};
use crate::Master;

/// Unused room counts this often if tasks were killed for it, so that the second pause is the longest.
const WEIGHT_OF_KILLS: u32 = 6;

impl Master {
    pub(super) fn lapse_earmarks(&mut self) {
        let now = self.now.monotonic;
        let has_deadline = |(id, one): &(&EarmarkId, &Earmark)| {
            (one.is_ready() || id.priority == Priority::Replacement)
                && self
                    .demands
                    .demand_of(one)
                    .is_some_and(|of| !of.demand.all_at_once || of.earmarks.first() == Some(*id))
        };
        for id in self.demands.earmarks.iter().filter(has_deadline).map(|(id, _)| *id).collect::<Vec<_>>() {
            let (group, first) = (self.demands.group_of(id), &self.demands.earmarks[&id]);
            let is_declined = |one: &Earmark| one.offer.is_none() && now.since(one.offered_at) >= REPEAT_EVERY;
            if !first.is_ready() && self.awaits_victims(&group) {
                self.demands.earmarks[&id].deadline = now + USE_WITHIN;
            } else if now >= first.deadline && (!self.awaits_scheduler(first) || now >= first.deadline + RETURN_WITHIN)
            {
                let expires = first.offered_at + self.config.offer_timeout;
                let offers = group.iter().filter_map(|id| Some(self.demands.earmarks[id].offer.as_ref()?.id.clone()));
                let unanswered: Vec<_> = offers.collect();
                self.pause_demand(&group);
                self.waste_earmark(id);
                unanswered.iter().for_each(|offer| self.on_offer_expired(offer, expires));
            } else if first.state == State::Offered
                && self.demands.demand_of(first).is_some_and(|waiting| waiting.demand.all_at_once)
                && group.iter().all(|id| is_declined(&self.demands.earmarks[id]))
            {
                // The gang's offers may have lacked ports that were on offer to others.
                group.iter().for_each(|id| self.demands.earmarks[id].state = State::Ready);
            }
        }
    }

    /// Whether the scheduler is away or has just come back. Where tasks were stopped, silence counts as that too.
    fn awaits_scheduler(&self, earmark: &Earmark) -> bool {
        let (now, list) = (self.now.monotonic, &self.demands.lists[&earmark.framework]);
        let is_silent = earmark.offer.is_some() && (earmark.has_killed || !earmark.inherited.is_empty());
        list.seen < now || now < list.declare_by || is_silent
    }

    /// Whether a task or executor on their agents has been told to stop, or will be.
    pub(super) fn awaits_victims(&self, group: &[EarmarkId]) -> bool {
        let is_theirs = |agent: &proto_types::AgentId| group.iter().any(|id| self.demands.earmarks[id].agent == *agent);
        if self.demands.reclaimed_executors.iter().any(|(agent, ..)| is_theirs(agent)) {
            return true;
        }
        let mut agents = group.iter().filter_map(|id| self.agents.get(&self.demands.earmarks[id].agent));
        let has_deadline = |key| self.demands.victims.get(key).is_some_and(Option::is_some);
        agents
            .any(|agent| self.charged_tasks(agent).any(|(key, task)| agent.is_stopping(key, task) || has_deadline(key)))
    }

    /// From the second time on, others get the room for at least as long as the demand had it.
    fn pause_demand(&mut self, group: &[EarmarkId]) {
        let (now, first) = (self.now.monotonic, &self.demands.earmarks[&group[0]]);
        let list = self.demands.lists.get_mut(&first.framework);
        let Some(waiting) = list.and_then(|list| list.waiting.get_mut(first.purpose.demand()?)) else { return };
        waiting.avoided.extend(group.iter().map(|id| self.demands.earmarks[id].agent.clone()));
        // Earmarks that lapse during the pause count with the first.
        if waiting.obstacle != Some(Obstacle::Unused) {
            let held = now.since(waiting.right.take().map_or(first.made, |right| right.since));
            let pause = PAUSE.pause_after(waiting.refusals).max(held * waiting.refusals.min(1));
            (waiting.obstacle, waiting.retry_at) = (Some(Obstacle::Unused), now + pause);
            waiting.refusals += if first.has_killed { WEIGHT_OF_KILLS } else { 1 };
        }
    }

    /// Removes an earmark that its framework has not used. If the framework has launched nothing meanwhile, all its
    /// demands pause briefly. So neither new ids nor further demands keep others from launching.
    pub(super) fn waste_earmark(&mut self, id: EarmarkId) {
        self.begin_turn(id);
        let Some(earmark) = self.demands.earmarks.get(&id) else { return };
        let has_kept = self.demands.group_of(id).iter().any(|id| !self.demands.earmarks[id].collected().is_empty());
        if let Some(list) = self.demands.lists.get_mut(&earmark.framework)
            && list.last_launch < Some(earmark.made)
            && (has_kept || earmark.has_killed)
        {
            let held = if earmark.has_killed { USE_WITHIN } else { self.now.monotonic.since(earmark.made) };
            list.paused_until = list.paused_until.max(self.now.monotonic + held.min(USE_WITHIN));
        }
        self.remove_earmark(id);
    }
}
