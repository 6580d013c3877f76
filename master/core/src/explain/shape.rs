//! Explains whether and where a task of a given size would fit.

use super::{Audience, count, count_of, explanation, format_asked, line, list_faults};
use crate::{Master, agents::Agent, effect::AgentState};
use proto_types::{
    FrameworkId, ResourceName, Resources, Role, Scalar,
    resources::{Quantities, Ranges},
    scheduling::{Explanation, ReasonLine, Refusal},
};

struct Need<'a> {
    resources: &'a Resources,
    amounts: Quantities,
    ports: Ranges,
    /// The needed resources that belong to a reservation or a volume.
    reserved: Resources,
}

impl Need<'_> {
    fn fits(&self, have: &Resources) -> bool {
        self.amounts.iter().all(|(name, amount)| have.scalar(name) >= *amount)
            && have.ports().contains(&self.ports)
            && have.contains(&self.reserved)
    }

    /// Tells the user how much of the needed resources the largest agent has.
    fn compare(&self, largest: &Quantities, free: &str) -> String {
        if self.amounts.is_empty() {
            return format!("no agent has all of these ports {free}");
        }
        format!("the largest has {} {free}", format_asked(&self.amounts, largest))
    }
}

impl Master {
    pub(super) fn explain_shape(
        &self,
        id: &FrameworkId,
        resources: &Resources,
        role: Option<&Role>,
        audience: &Audience,
    ) -> Result<Explanation, Refusal> {
        if let Some(message) = resources.mistaken() {
            return Err(Refusal::Invalid { field: "shape.resources".to_owned(), message });
        }
        let missing = || Refusal::NotFound(format!("there is no framework {id}"));
        let framework = self.frameworks.get(id).ok_or_else(missing)?;
        let role = role.or(framework.info.roles.first()).ok_or_else(missing)?;
        if resources.is_empty() {
            let message = "must not be empty; request at least some cpus or mem".to_owned();
            return Err(Refusal::Invalid { field: "shape.resources".to_owned(), message });
        }
        let reserved = resources.iter().filter(|resource| resource.kind.reservation.is_some()).cloned().collect();
        let need = Need { resources, amounts: resources.quantities(), ports: resources.ports(), reserved };
        let mut reasons = vec![self.explain_fit(id, role, &need)];
        if reasons[0].code != "limit" && !self.roles.headroom(role).admit(&need.amounts) {
            let headroom = self.roles.headroom(role);
            reasons.push(line("limit", format!("the limits of role {role} allow only {headroom} more"), 0));
        }
        let is_full = reasons[0].code == "insufficient";
        let is_alike = |pending: &crate::demands::pending::PendingDemand| {
            pending.role == *role
                && pending.demand.resources == need.amounts
                && (is_full || !pending.earmarks.is_empty())
        };
        reasons.extend(self.explain_demands(id, audience, is_alike).into_iter().take(1));
        self.explain_role_of(id, framework, role, audience, &mut reasons);
        Ok(explanation(reasons))
    }

    /// Says on how many agents `need` is free now. If the framework may not use those resources, this also says why.
    /// Returns `None` if no agent has enough free resources.
    fn explain_free(&self, id: &FrameworkId, role: &Role, need: &Need<'_>) -> Option<ReasonLine> {
        let wanted = need.resources;
        let room = self.as_cluster().room(role);
        let fitting = |free: &dyn Fn(&Agent) -> Resources| {
            let has_enough = |(_, agent): &(_, &Agent)| {
                let mut available = free(agent);
                let offers = agent.offers.iter().filter_map(|offer| self.offers.get(offer));
                for offer in offers.filter(|offer| offer.framework == *id) {
                    available.add(&offer.resources);
                }
                agent.may_be_offered() && need.fits(&available)
            };
            count(self.agents.iter().filter(has_enough))
        };
        let usable = |agent: &Agent| self.as_cluster().usable_on(agent, &agent.free, id, role);
        let open =
            |agent: &Agent| if self.as_cluster().may_use(agent, id) { usable(agent) } else { Resources::default() };
        let beside_guarantees = |agent: &Agent| room.beside_guarantees(agent, role, open(agent));
        let allowed = fitting(&|agent| beside_guarantees(agent).shrunk_to(&room.limit));
        let beyond_limit = if allowed == 0 { fitting(&beside_guarantees) } else { 0 };
        if beyond_limit > 0 {
            let agents = count_of(beyond_limit);
            let message =
                format!("{wanted} are free on {agents}, but the limit of role {role} allows only {} more", room.limit);
            return Some(line("limit", message, beyond_limit));
        }
        if allowed > 0 && self.budgets.forbids(id, &need.amounts) {
            return Some(line(
                "budget",
                format!("{wanted} are free on {}, but exceed a limit", count_of(allowed)),
                allowed,
            ));
        }
        if allowed > 0 {
            return Some(line("fits", format!("{wanted} fit on {} now", count_of(allowed)), allowed));
        }
        let (agents, code, rule) = match (fitting(&open), fitting(&usable)) {
            (0, 0) => return None,
            (0, agents) if self.agents.iter().any(|(_, agent)| self.budgets.closed_partition(id, agent).is_some()) => {
                (agents, "closed", "the job policy closes that room to this user, or another framework has reserved it")
            }
            (0, agents) => (
                agents,
                "reserved",
                "another framework has reserved that room, or a condition of the agent keeps this one away",
            ),
            (agents, _) => (agents, "guaranteed", "that room is kept for the guarantees of other roles"),
        };
        Some(line(code, format!("{wanted} are free on {}, but {rule}", count_of(agents)), agents))
    }

    fn explain_fit(&self, id: &FrameworkId, role: &Role, need: &Need<'_>) -> ReasonLine {
        let wanted = need.resources;
        let active = || self.agents.iter().map(|(_, agent)| agent).filter(|agent| agent.may_be_offered());
        let active_count = count(active());
        if let Some(reason) = self.explain_free(id, role, need) {
            return reason;
        }
        let large_enough = |agent: &&Agent| need.fits(&self.as_cluster().usable_on(agent, &agent.total, id, role));
        if active().any(|agent| large_enough(&agent)) {
            let free = need.compare(&self.largest_free(id, role, &need.amounts), "free");
            let is_left =
                |agent: &&Agent| need.amounts.fits_in(&agent.total.quantities().minus(&agent.services.on_every_agent));
            let outlook = match count(active().filter(large_enough).filter(is_left)) {
                0 => "the apps that run on every agent leave too little for it".to_owned(),
                agents => format!("{} would have room without other tasks and offers", count_of(agents)),
            };
            return line("insufficient", format!("needs {wanted} on one agent, but {free}; {outlook}"), active_count);
        }
        let reserved = count(active().filter(|agent| need.fits(&agent.total)));
        let of_others = match reserved {
            0 => String::new(),
            _ => format!(
                "; {} would have room, but the resources are reserved for other roles or schedulers",
                count_of(reserved)
            ),
        };
        let absent = self.agents.iter().map(|(_, agent)| agent);
        let absent = absent.filter(|agent| agent.state != AgentState::Gone && !agent.may_be_offered());
        let absent: Vec<&Agent> = absent.filter(large_enough).collect();
        let away = count(absent.iter());
        if away > 0 {
            let causes = list_faults(absent.into_iter()).map(|faults| format!(" ({faults})")).unwrap_or_default();
            let message = format!(
                "needs {wanted} on one agent; {} would have room if not disconnected, broken, drained or deactivated{causes}{of_others}",
                count_of(away)
            );
            return line("away", message, away);
        }
        if reserved > 0 {
            return line("reserved", format!("needs {wanted} on one agent{of_others}"), active_count);
        }
        if active_count == 0 {
            return line("no_agents", format!("needs {wanted} on one agent, and no agent is connected"), 0);
        }
        let largest = self.largest(&need.amounts, |agent| self.as_cluster().usable_on(agent, &agent.total, id, role));
        let message = if !active().any(|agent| agent.total.contains(&need.reserved)) {
            format!("needs {wanted} on one agent, but no agent has {}; reserve it first", need.reserved)
        } else if need.amounts.is_empty() {
            format!("needs {wanted} on one agent, but no agent has all of these ports; it will never run here")
        } else {
            let largest = format_asked(&need.amounts, &largest);
            let which = if active_count == 1 {
                "the only active agent".to_owned()
            } else {
                format!("the largest of {active_count} agents")
            };
            format!("needs {wanted} on one agent, but {which} has {largest} in total; it will never run here")
        };
        line("impossible", message, active_count)
    }

    pub(super) fn largest_free(&self, id: &FrameworkId, role: &Role, need: &Quantities) -> Quantities {
        self.largest(need, |agent| self.as_cluster().usable_on(agent, &agent.free, id, role))
    }

    /// Finds the agent that comes closest to covering `need`. Returns how much that agent has of each needed resource.
    fn largest(&self, need: &Quantities, of: impl Fn(&Agent) -> Resources) -> Quantities {
        let connected = self.agents.iter().filter(|(_, agent)| agent.may_be_offered());
        let amounts = connected.map(|(_, agent)| of(agent).quantities());
        let cover = |have: &Quantities| {
            let part = |(name, amount): &(ResourceName, Scalar)| {
                have.get(name).milli().saturating_mul(1000).checked_div(amount.milli()).unwrap_or(1000).min(1000)
            };
            need.iter().map(part).min().unwrap_or(0)
        };
        let best = amounts.max_by_key(cover).unwrap_or_default();
        need.iter().map(|(name, _)| (name.clone(), best.get(name))).collect()
    }
}
