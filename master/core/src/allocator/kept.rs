//! Offers resources that the planner has kept for a framework, either in an earmark or by reserving a whole
//! agent. The offer goes to that framework, or to another framework whose tasks will end before the resources
//! are needed (backfill).

use super::search::Candidate;
use crate::{
    Master,
    agents::Agent,
    demands::{
        earmark::{Earmark, EarmarkId, State},
        launches::KeptParts,
        placement::need_on,
        timing::{ANSWER_TIME, REPEAT_EVERY},
    },
};
use proto_types::{AgentId, FrameworkId, Resources, Role};

impl Master {
    pub(super) fn next_kept_offer(&self, id: &AgentId) -> Option<(Candidate, KeptParts)> {
        let agent = self
            .agents
            .get(id)
            .filter(|agent| !agent.kept.is_empty() || (agent.reserved_for.is_some() && !agent.free.is_empty()))?;
        let idle: Vec<_> = self
            .planner
            .earmarks()
            .on(id)
            .filter(|(_, earmark)| !earmark.kept.is_empty() && earmark.offer.is_none())
            .collect();
        let mut own: Vec<_> = idle.iter().copied().filter(|(_, earmark)| self.goes_to_owner(earmark)).collect();
        while let Some(&(_, first)) = own.first() {
            let has_same_owner = |earmark: &Earmark| earmark.framework == first.framework && earmark.role == first.role;
            let together: Vec<_> = own.extract_if(.., |(_, earmark)| has_same_owner(earmark)).collect();
            if let Some(offer) = self.offer_to_owner(agent, &together) {
                return Some(offer);
            }
        }
        self.planner
            .borrowers()
            .iter()
            .find_map(|(framework, demand)| self.backfill_offer(id, agent, &idle, framework, demand))
    }

    /// Whether the master should offer the earmark's resources to the earmark's framework now. A gang needs all its
    /// offers at once, so they are only repeated together, when the planner sets its earmarks to `Ready` again. An
    /// earmark that still lacks resources is only offered if its demand sets `offer_parts`.
    fn goes_to_owner(&self, earmark: &Earmark) -> bool {
        let Some(waiting) = self.planner.demand_of(earmark) else { return true };
        if earmark.is_ready() {
            return earmark.state == State::Ready || !waiting.demand.all_at_once;
        }
        waiting.demand.offer_parts && !waiting.withholds_parts && waiting.collected < waiting.earmarks.len()
    }

    fn offer_to_owner(&self, agent: &Agent, earmarks: &[(EarmarkId, &Earmark)]) -> Option<(Candidate, KeptParts)> {
        let Earmark { framework, role, .. } = earmarks[0].1;
        // The offer also includes the agent's free resources, because a task may need ports, or more resources than its
        // demand stated.
        let room = self.as_cluster().room(role);
        let mut resources = room
            .beside_guarantees(agent, role, self.as_cluster().usable_on(agent, &agent.free, framework, role))
            .shrunk_to(&room.limit);
        for (_, earmark) in earmarks {
            resources.add(&earmark.kept);
        }
        let is_newly_ready = earmarks.iter().any(|(_, earmark)| earmark.state == State::Ready);
        let candidate = self
            .kept_candidate(agent, framework, role, resources, is_newly_ready)
            .filter(|_| self.roles.is_within_limits(role))?;
        Some((candidate, KeptParts { earmarks: earmarks.iter().map(|(id, _)| *id).collect(), until: None }))
    }

    fn backfill_offer(
        &self,
        id: &AgentId,
        agent: &Agent,
        idle: &[(EarmarkId, &Earmark)],
        framework: &FrameworkId,
        demand: &str,
    ) -> Option<(Candidate, KeptParts)> {
        let waiting = self.planner.demand(framework, demand).filter(|waiting| {
            waiting.demand.admits(id, &agent.info) && self.budgets.closed_partition(framework, agent).is_none()
        })?;
        let role = &waiting.role;
        let time = waiting.demand.time_limit?.saturating_add(ANSWER_TIME);
        let can_lend = |(id, earmark): &&(EarmarkId, &Earmark)| {
            !waiting.earmarks.contains(id)
                // A framework can borrow from its own earmark. The two kinds of offers would then alternate for ever
                // without this wait, because declining one replaces the filter against the other.
                && (earmark.framework != *framework || self.now.monotonic.since(earmark.offered_at) >= REPEAT_EVERY)
                && self.planner.demand_of(earmark).is_none_or(|lender| !lender.delayed_by.contains(framework))
                && (self.roles.reclaimable(role).is_some() || self.roles.reclaimable(&earmark.role).is_none())
                && !earmark.is_ready()
                && earmark.start.is_some_and(|start| self.as_cluster().time_until(start) >= time)
        };
        let lenders: Vec<_> = idle.iter().filter(can_lend).collect();
        let period = self.planner.reserved_from(self.as_cluster(), id, framework);
        if period.is_some() && self.planner.delays_periods(framework) {
            return None;
        }
        let until = lenders
            .iter()
            .filter_map(|(_, earmark)| earmark.start)
            .chain(period)
            .min()
            .filter(|until| self.as_cluster().time_until(*until) >= time)?;
        let room = self.as_cluster().room(role);
        let need = need_on(&waiting.demand, id, agent);
        let mut resources =
            room.beside_guarantees(agent, role, self.as_cluster().usable_on(agent, &agent.free, framework, role));
        let fits_anyway = period.is_none() && need.fits_in(&resources.quantities());
        let own = idle.iter().filter(|(id, _)| waiting.earmarks.contains(id));
        let earmarks: Vec<_> = lenders.into_iter().chain(own).collect();
        for (_, earmark) in &earmarks {
            resources.add(&earmark.kept.usable_by(role));
        }
        let resources = resources.shrunk_to(&room.limit);
        if fits_anyway || !need.fits_in(&resources.quantities()) {
            return None;
        }
        let parts = KeptParts { earmarks: earmarks.iter().map(|(id, _)| *id).collect(), until: Some(until) };
        Some((self.kept_candidate(agent, framework, role, resources, false)?, parts))
    }

    fn kept_candidate(
        &self,
        agent: &Agent,
        id: &FrameworkId,
        role: &Role,
        resources: Resources,
        ignores_filter: bool,
    ) -> Option<Candidate> {
        let slot = self.roles.active_slot(role, id)?;
        let framework = self.frameworks.get(id)?;
        let is_wanted = !resources.is_empty()
            && agent.may_be_offered()
            && !agent.conditions.ignored_by.contains(id)
            && framework.has_credit()
            && framework.expiry.until().is_none()
            && framework
                .wants
                .constraints
                .get(role)
                .is_none_or(|wanted| wanted.admits_agent(&agent.info) && wanted.admits_amounts(&resources))
            && (ignores_filter || agent.filtered(id, role, &resources).is_none());
        is_wanted.then(|| Candidate { role: role.clone(), framework: id.clone(), slot, resources })
    }
}
