//! Dry runs on a snapshot of the read model.

use super::{demands, invalid};
use crate::{driver::handle::Handle, read_model::Snapshot, shared::Shared};
use master_core::dry_run::{self, Cluster, Move, Proposal, SimulatedCluster};
use proffer_proto::{
    convert::{limits_to_wire, resources_from_wire, resources_to_wire, status},
    v1::{
        self,
        dry_run_service_server::{DryRunService, DryRunServiceServer},
    },
};
use proto_types::{AgentId, Resources, Role, TaskKey, scheduling::Refusal, subject::Subject};
use std::{collections::BTreeSet, fmt::Display, str::FromStr, sync::Arc};
use tokio::{sync::Semaphore, task::spawn_blocking};
use tonic::{Request, Response, Status, service::Routes};

/// The largest request: proposals for about 100,000 tasks.
const REQUEST_BYTES_MAX: usize = 32 << 20;

/// The most dry runs at a time. The embedded store writes on the same threads.
const RUNNING_MAX: usize = 2;

struct DryRunHandler {
    handle: Arc<Handle>,
    turns: Arc<Semaphore>,
}

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    let turns = Arc::new(Semaphore::new(RUNNING_MAX));
    let service = DryRunServiceServer::new(DryRunHandler { handle: Arc::clone(&shared.handle), turns });
    routes.add_service(service.max_decoding_message_size(REQUEST_BYTES_MAX))
}

/// Estimates from resources alone where the tasks of some agents would find room. Only for callers with `view`.
pub(crate) fn without(snapshot: &Snapshot, agents: &[AgentId]) -> Result<v1::DryRun, Status> {
    simulate(snapshot, agents, Vec::new())
}

#[tonic::async_trait]
impl DryRunService for DryRunHandler {
    async fn dry_run_without(
        &self,
        request: Request<v1::DryRunWithoutRequest>,
    ) -> Result<Response<v1::DryRun>, Status> {
        let v1::DryRunWithoutRequest { agent_ids, proposals } = request.into_inner();
        if agent_ids.is_empty() {
            return Err(invalid("agent_ids", "name at least one agent"));
        }
        let agents: Vec<AgentId> = parse_all(&agent_ids, "agent_ids")?;
        let removed = agents.clone();
        let compute = move |snapshot: &Snapshot| {
            if proposals.is_empty() {
                return without(snapshot, &agents);
            }
            simulate(snapshot, &agents, proposals.into_iter().map(proposal).collect::<Result<_, _>>()?)
        };
        let mut answer = self.answer(compute).await?;
        demands::explain_moves(&self.handle, &removed, &mut answer.get_mut().moves).await?;
        Ok(answer)
    }

    async fn explain_demand(
        &self,
        request: Request<v1::ExplainDemandRequest>,
    ) -> Result<Response<v1::DemandExplanation>, Status> {
        demands::explain(&self.handle, request.into_inner()).await.map(Response::new)
    }

    async fn list_free_resources(
        &self,
        request: Request<v1::ListFreeResourcesRequest>,
    ) -> Result<Response<v1::ListFreeResourcesResponse>, Status> {
        let request = request.into_inner();
        self.answer(move |snapshot| {
            let without = parse_all(&request.without_agent_ids, "without_agent_ids")?;
            let roles = request.roles.iter().map(|role| Role::new(role).map_err(|why| invalid("roles", why)));
            free_resources(snapshot, &without, &roles.collect::<Result<Vec<_>, _>>()?)
        })
        .await
    }
}

impl DryRunHandler {
    /// Computes an answer on a thread of its own, because it reads the whole cluster.
    async fn answer<T: Send + 'static>(
        &self,
        compute: impl FnOnce(&Snapshot) -> Result<T, Status> + Send + 'static,
    ) -> Result<Response<T>, Status> {
        let turn = Arc::clone(&self.turns).acquire_owned().await;
        let snapshot = self.handle.model()?.snapshot();
        let answer = spawn_blocking(move || {
            // The computation goes on when the caller hangs up.
            let _turn = turn;
            compute(&snapshot)
        })
        .await;
        answer.map_err(|error| Status::internal(format!("the dry run failed: {error}")))?.map(Response::new)
    }
}

fn simulate(
    snapshot: &Snapshot,
    agents: &[AgentId],
    proposals: Vec<(TaskKey, Proposal)>,
) -> Result<v1::DryRun, Status> {
    let moves = dry_run::without(cluster(snapshot), &known(snapshot, agents)?, proposals);
    Ok(v1::DryRun { moves: moves.into_iter().filter_map(|one| move_to_wire(snapshot, one)).collect() })
}

fn free_resources(
    snapshot: &Snapshot,
    without: &[AgentId],
    roles: &[Role],
) -> Result<v1::ListFreeResourcesResponse, Status> {
    let imagined = SimulatedCluster::new(cluster(snapshot), &known(snapshot, without)?);
    let vacancy = |(id, free): (&AgentId, &Resources)| {
        let agent = snapshot.agents.get(id)?;
        Some(v1::FreeResources {
            agent_id: id.to_string(),
            agent: Some((&*agent.info).into()),
            free: resources_to_wire(free),
            unavailability: agent.unavailability.map(Into::into),
        })
    };
    let headroom =
        |role: &Role| v1::Headroom { role: role.to_string(), most: limits_to_wire(&imagined.headroom(role)) };
    let demands = snapshot.frameworks.iter().filter(|(_, view)| !view.removed).flat_map(|(id, view)| {
        view.waits.progress.iter().map(move |demand| v1::DemandProgress {
            framework_id: id.to_string(),
            demand_id: demand.id.clone(),
            stalled: demand.is_stalled,
        })
    });
    let unfit = snapshot.agents.iter().filter(|(_, agent)| agent.conditions.iter().any(|one| !one.kind.is_warning()));
    let unfit = unfit.map(|(id, agent)| v1::UnfitAgent {
        agent_id: id.to_string(),
        hostname: agent.info.hostname.clone(),
        conditions: proffer_proto::convert::conditions_to_wire(&agent.conditions),
    });
    Ok(v1::ListFreeResourcesResponse {
        unfit_agents: unfit.collect(),
        demands: demands.collect(),
        agents: imagined.free().iter().filter_map(vacancy).collect(),
        headrooms: roles.iter().map(headroom).filter(|headroom| !headroom.most.is_empty()).collect(),
    })
}

const fn cluster(snapshot: &Snapshot) -> Cluster<'_> {
    Cluster { agents: &snapshot.agents, tasks: &snapshot.tasks, roles: &snapshot.roles }
}

fn known(snapshot: &Snapshot, agents: &[AgentId]) -> Result<BTreeSet<AgentId>, Status> {
    match agents.iter().find(|agent| !snapshot.agents.contains_key(*agent)) {
        Some(unknown) => Err(status::refused(&Refusal::NotFound(format!("there is no agent {unknown}")))),
        None => Ok(agents.iter().cloned().collect()),
    }
}

fn move_to_wire(snapshot: &Snapshot, one: Move) -> Option<v1::Move> {
    let task = snapshot.tasks.get(&one.task)?;
    let name = task.info.as_ref().map_or("", |info| &info.name);
    let agent = |id: &AgentId| {
        v1::Subject::from(Subject::agent(id, snapshot.agents.get(id).map_or("", |agent| &agent.info.hostname)))
    };
    Some(v1::Move {
        task: Some(Subject::task(&one.task).named(name).into()),
        from: Some(agent(&task.agent)),
        to: one.to.as_ref().ok().map(agent),
        reason: one.to.err().map(|why| why.to_string()).unwrap_or_default(),
        estimated: one.is_estimate,
    })
}

fn proposal(wire: v1::Proposal) -> Result<(TaskKey, Proposal), Status> {
    let framework = parse(&wire.framework_id, "proposals.framework_id")?;
    let key = TaskKey { framework, task: parse(&wire.task_id, "proposals.task_id")? };
    let proposal = match (wire.agent_id.is_empty(), wire.reason.is_empty()) {
        (true, true) => Proposal::Unneeded,
        (true, false) => Proposal::Unplaceable(wire.reason),
        (false, _) => {
            let resources =
                resources_from_wire(wire.resources, "resources").map_err(|why| invalid("proposals", why))?;
            Proposal::Replace(parse(&wire.agent_id, "proposals.agent_id")?, resources)
        }
    };
    Ok((key, proposal))
}

fn parse<T: FromStr<Err: Display>>(text: &str, field: &str) -> Result<T, Status> {
    text.parse().map_err(|why| invalid(field, why))
}

fn parse_all<T: FromStr<Err: Display>>(texts: &[String], field: &str) -> Result<Vec<T>, Status> {
    texts.iter().map(|text| parse(text, field)).collect()
}
