//! Converts demands and requests to release tasks.

use super::constraints::{groups, groups_to_wire};
use crate::{
    convert::{
        DESCRIPTION_BYTES_MAX, Invalid,
        agent::drain::unavailability,
        field_path::{FieldPath, list, optional},
        resources::{quantities, quantities_to_wire},
        text::{check_size, filled, id, ids, millis, or_empty, role, texts, to_millis},
    },
    v1,
};
use proto_types::{
    AgentId, Resources,
    demand::{DEMAND_ID_BYTES_MAX, DEMANDS_MAX, Demand, GANG_TASKS_MAX, ReleaseRequest, SetDemands},
    resources::Quantities,
};
use std::collections::BTreeSet;

pub(crate) fn set_demands(wire: v1::SetDemandsRequest, at: &FieldPath<'_>) -> Result<SetDemands, Invalid> {
    let at = at.field("demands");
    let count = wire.demands.len();
    if count > DEMANDS_MAX {
        return Err(at.invalid(format_args!("has {count} entries; send only the {DEMANDS_MAX} most important ones")));
    }
    check_size(&wire, DESCRIPTION_BYTES_MAX, &at)?;
    let demands = list(wire.demands, &at, demand)?;
    let mut seen = BTreeSet::new();
    if let Some(index) = demands.iter().position(|demand| !seen.insert(&demand.id)) {
        return Err(at.index(index).field("id").invalid(format_args!("{} appears twice", demands[index].id)));
    }
    Ok(SetDemands { version: wire.version, demands, releases_tasks: wire.releases_tasks })
}

pub(crate) fn demand(wire: v1::Demand, at: &FieldPath<'_>) -> Result<Demand, Invalid> {
    let mut demand = Demand::new(filled(wire.id, &at.field("id"))?, &Resources::default(), wire.count as usize);
    demand.role = (!wire.role.is_empty()).then(|| role(&wire.role, &at.field("role"))).transpose()?;
    demand.resources = quantities(wire.resources, &at.field("resources"))?;
    demand.resources_by_agent =
        list(wire.resources_by_agent, &at.field("resources_by_agent"), agent_amounts)?.into_iter().collect();
    demand.constraints = groups(wire.constraints, &at.field("constraints"))?;
    demand.agents = ids(wire.agent_ids, &at.field("agent_ids"))?.into_iter().collect();
    demand.excluded_agents = ids(wire.excluded_agent_ids, &at.field("excluded_agent_ids"))?.into_iter().collect();
    demand.per_agent = wire.per_agent;
    demand.all_at_once = wire.all_at_once;
    demand.whole_agents = wire.whole_agents;
    demand.replaces = ids(wire.replaces_task_ids, &at.field("replaces_task_ids"))?;
    demand.time_limit = wire.time_limit_ms.map(millis);
    demand.period = optional(wire.period, &at.field("period"), unavailability)?;
    demand.hosts = Some(wire.hosts).filter(|hosts| !hosts.is_empty());
    demand.offer_parts = wire.offer_parts;
    demand.delayed = wire.delayed;
    demand.service = wire.service;
    demand.owner = Some(wire.owner).filter(|owner| !owner.is_empty());
    check(&demand, at).map(|()| demand)
}

fn agent_amounts(wire: v1::AgentAmounts, at: &FieldPath<'_>) -> Result<(AgentId, Quantities), Invalid> {
    let amounts = quantities(wire.resources, &at.field("resources"))?;
    if amounts.is_empty() {
        return Err(at.field("resources").missing());
    }
    Ok((id(&wire.agent_id, &at.field("agent_id"))?, amounts))
}

fn agent_amounts_to_wire((agent, amounts): (&AgentId, &Quantities)) -> v1::AgentAmounts {
    v1::AgentAmounts { agent_id: agent.to_string(), resources: quantities_to_wire(amounts) }
}

fn check(demand: &Demand, at: &FieldPath<'_>) -> Result<(), Invalid> {
    if demand.id.len() > DEMAND_ID_BYTES_MAX || demand.id.contains(char::is_control) {
        return Err(at.field("id").invalid(format_args!("must be one line of at most {DEMAND_ID_BYTES_MAX} bytes")));
    }
    if demand.resources.is_empty() && demand.count > 0 && !demand.whole_agents && demand.period.is_none() {
        return Err(at.field("resources").invalid("must not be empty; request at least some cpus or mem"));
    }
    if !demand.resources_by_agent.is_empty() && !demand.all_at_once {
        return Err(at.field("resources_by_agent").invalid("needs all_at_once; use one demand for each size"));
    }
    if demand.hosts.is_some() && demand.period.is_none() {
        return Err(at.field("hosts").invalid("needs a period; use constraints or agent_ids"));
    }
    if demand.per_agent == Some(0) {
        return Err(at.field("per_agent").invalid("must be at least 1; leave it out for no limit"));
    }
    if demand.all_at_once && demand.count > GANG_TASKS_MAX {
        return Err(at.field("count").invalid(format_args!("must be at most {GANG_TASKS_MAX} with all_at_once")));
    }
    Ok(())
}

impl From<&Demand> for v1::Demand {
    fn from(demand: &Demand) -> Self {
        Self {
            id: demand.id.clone(),
            role: or_empty(demand.role.as_ref()),
            resources: quantities_to_wire(&demand.resources),
            resources_by_agent: demand.resources_by_agent.iter().map(agent_amounts_to_wire).collect(),
            count: demand.count,
            constraints: groups_to_wire(demand.constraints.clone()),
            agent_ids: texts(&demand.agents),
            excluded_agent_ids: texts(&demand.excluded_agents),
            per_agent: demand.per_agent,
            all_at_once: demand.all_at_once,
            whole_agents: demand.whole_agents,
            replaces_task_ids: texts(&demand.replaces),
            time_limit_ms: demand.time_limit.map(to_millis),
            period: demand.period.map(Into::into),
            hosts: demand.hosts.clone().unwrap_or_default(),
            offer_parts: demand.offer_parts,
            delayed: demand.delayed,
            service: demand.service,
            owner: demand.owner.clone().unwrap_or_default(),
        }
    }
}

pub(crate) fn release_request(wire: v1::ReleaseRequest, at: &FieldPath<'_>) -> Result<ReleaseRequest, Invalid> {
    Ok(ReleaseRequest::new(id(&wire.task_id, &at.field("task_id"))?, wire.within_ms.map(millis)))
}

impl From<&ReleaseRequest> for v1::ReleaseRequest {
    fn from(request: &ReleaseRequest) -> Self {
        Self { task_id: request.task.to_string(), within_ms: request.within.map(to_millis) }
    }
}
