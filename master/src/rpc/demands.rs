//! Asks the core why tasks wait for room, or would wait. Only for callers with `view`.

use super::invalid;
use crate::{driver::handle::Handle, read_model::Snapshot};
use master_core::{Audience, DemandExplanation, DemandQuery, OperatorCall, OperatorReply};
use proffer_proto::{
    convert::{check_request, demand_from_wire},
    v1,
};
use proto_types::{AgentId, FrameworkId, Principal, TaskKey, demand::Demand};
use tonic::Status;

/// A dry run explains this many sizes of tasks, because the core looks at all agents for each.
const EXPLAINED_MAX: usize = 8;

pub(super) async fn explain(
    handle: &Handle,
    request: v1::ExplainDemandRequest,
) -> Result<v1::DemandExplanation, Status> {
    check_request(&request, "planned")?;
    let id = FrameworkId::new(request.framework_id).map_err(|why| invalid("framework_id", why))?;
    let query = match request.planned {
        _ if !request.demand_id.is_empty() => DemandQuery::Waiting(request.demand_id),
        Some(planned) if planned.period.is_some() => {
            return Err(invalid("planned.period", "a dry run reserves no agents"));
        }
        Some(planned) => DemandQuery::Planned(Box::new(demand_from_wire(planned, "planned")?)),
        None => return Err(invalid("demand_id", "name a demand, or describe one in the field planned")),
    };
    let audience = if request.name_others { Audience::Viewer } else { Audience::UserOf(id.clone()) };
    let DemandExplanation { needs, room, is_held_by_others, is_withheld, latest_start } =
        ask(handle, id, query, audience).await?;
    let latest_start_ms = latest_start.map(|start| start.0);
    Ok(v1::DemandExplanation { needs, room, held_by_others: is_held_by_others, withheld: is_withheld, latest_start_ms })
}

/// For the tasks without a place, adds who holds the room on the remaining agents.
pub(crate) async fn explain_moves(handle: &Handle, without: &[AgentId], moves: &mut [v1::Move]) -> Result<(), Status> {
    let snapshot = handle.model()?.snapshot();
    let mut groups: Vec<((FrameworkId, Demand), Vec<&mut v1::Move>)> = Vec::new();
    // Tasks without a place come first. Equal tasks with a place compete for the same room.
    for one in moves {
        let Some(size) = size_of_task(&snapshot, one) else { continue };
        match groups.iter().position(|(known, _)| *known == size) {
            Some(index) => groups[index].1.push(one),
            None if one.to.is_none() && groups.len() < EXPLAINED_MAX => groups.push((size, vec![one])),
            None => {}
        }
    }
    for ((id, mut demand), equal) in groups {
        demand.count = u32::try_from(equal.len()).unwrap_or(u32::MAX);
        demand.excluded_agents = without.iter().cloned().collect();
        // The framework may be gone by now.
        let Ok(why) = ask(handle, id, DemandQuery::Planned(Box::new(demand)), Audience::Viewer).await else { continue };
        for one in equal.into_iter().filter(|one| one.to.is_none() && !why.room.is_empty()) {
            one.reason = format!("{}; {}", one.reason, why.room);
        }
    }
    Ok(())
}

fn size_of_task(snapshot: &Snapshot, one: &v1::Move) -> Option<(FrameworkId, Demand)> {
    let named = one.task.as_ref()?;
    let key = TaskKey { framework: named.framework_id.parse().ok()?, task: named.id.parse().ok()? };
    let task = snapshot.tasks.get(&key)?;
    let mut demand = Demand::new("", &task.info.as_ref()?.resources, 1);
    demand.role = Some(task.role.clone());
    Some((key.framework, demand))
}

async fn ask(
    handle: &Handle,
    id: FrameworkId,
    query: DemandQuery,
    audience: Audience,
) -> Result<DemandExplanation, Status> {
    match handle.operate(Principal::anonymous(), OperatorCall::ExplainDemand(id, query, audience)).await? {
        OperatorReply::Demand(explanation) => Ok(explanation),
        _ => Err(Status::internal("internal error: unexpected answer about a demand")),
    }
}
