//! `POST /v2/dry-run`: a framework says where it would replace the tasks of some agents. Nothing changes.
//!
//! A client asks the frameworks one after the other, and tells each what the earlier ones have taken. The framework asks
//! the master what is free, and its core decides.

pub use durable_api::dry_run::{Decision, DryRunRequest, DryRunResponse, OLD_PATH, PATH};

use durable_core::dry_run::{DemandProgress, FreeResources, Scenario, TaskOutcome, TaskOutcomes};
use http::StatusCode;
use proffer_client::dry_run::{client, explain_old_master};
use proffer_framework::operator::{Operator, OperatorError};
use proffer_proto::{
    convert::{Invalid, limits_from_wire, resources_from_wire},
    v1,
};
use proto_types::{AgentId, Resource, Resources, Role, scheduling::Refusal, wording::span};
use serde_json::Value;
use std::{collections::BTreeSet, fmt::Display, sync::Arc, time::Duration};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

/// How long a framework waits for the master.
const MASTER_TIMEOUT: Duration = Duration::from_secs(5);

/// Two dry runs at a time. Each reads the whole cluster, and the store writes on the same threads.
static PERMITS: Semaphore = Semaphore::const_new(2);

/// The right to do a dry run. It belongs to the computation, which goes on when the caller hangs up.
#[derive(Debug)]
pub struct Permit {
    _permit: Option<SemaphorePermit<'static>>,
}

impl Permit {
    /// Waits until this process has room for another dry run.
    pub async fn acquire() -> Self {
        Self { _permit: PERMITS.acquire().await.ok() }
    }

    pub fn run<T>(self, compute: impl FnOnce() -> T) -> T {
        compute()
    }
}

/// Why a framework cannot do a dry run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request is wrong.
    #[error("invalid request: {0}")]
    Request(String),
    /// The master does not say what is free.
    #[error("cannot ask the master for free resources: {0}")]
    Master(String),
}

impl Error {
    #[must_use]
    pub const fn status(&self) -> StatusCode {
        match self {
            Self::Request(_) => StatusCode::BAD_REQUEST,
            Self::Master(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// The cluster that the body of a request describes.
pub async fn scenario(operator: &mut Operator, body: &[u8]) -> Result<Scenario, Error> {
    let request: DryRunRequest = serde_json::from_slice(body).map_err(wrong)?;
    let without = request.without.iter().map(|id| id.parse().map_err(wrong)).collect::<Result<_, _>>()?;
    let mut scenario = cluster_without(operator, without, &BTreeSet::new()).await?;
    scenario.let_jobs_finish = request.let_jobs_finish;
    for (agent, resources) in &request.taken {
        scenario.take(&agent.parse().map_err(wrong)?, &resources.parse().map_err(wrong)?);
    }
    Ok(scenario)
}

/// The cluster without some agents, with the headroom of some roles.
pub async fn cluster_without(
    operator: &mut Operator,
    without: BTreeSet<AgentId>,
    roles: &BTreeSet<Role>,
) -> Result<Scenario, Error> {
    let request = &v1::ListVacanciesRequest {
        without_agent_ids: without.iter().map(ToString::to_string).collect(),
        roles: roles.iter().map(ToString::to_string).collect(),
    };
    let call =
        |channel| async move { client(channel).list_vacancies(request.clone()).await.map_err(explain_old_master) };
    let listed = match timeout(MASTER_TIMEOUT, Box::pin(operator.call(call))).await {
        Ok(Ok(listed)) => listed,
        Ok(Err(OperatorError::Refused(Refusal::NotFound(why)))) => return Err(wrong(why)),
        Ok(Err(error)) => return Err(of_master(error)),
        Err(_) => return Err(of_master(format!("no answer within {}", span(MASTER_TIMEOUT)))),
    };
    let headroom = |wire: v1::Headroom| {
        Ok((Role::new(&wire.role).map_err(of_master)?, limits_from_wire(wire.most, "most").map_err(of_master)?))
    };
    let agent =
        |wire: v1::Vacancy| Ok((wire.agent_id.parse().map_err(of_master)?, free_resources(wire).map_err(of_master)?));
    let demand = |wire: v1::DemandProgress| {
        let key = (wire.framework_id.parse().map_err(of_master)?, wire.demand_id);
        Ok((key, DemandProgress { is_stalled: wire.stalled }))
    };
    let unfit = |wire: v1::UnfitAgent| {
        let conditions = proffer_proto::convert::conditions_from_wire(&wire.conditions);
        Ok((
            wire.agent_id.parse().map_err(of_master)?,
            durable_core::dry_run::UnfitAgent { hostname: wire.hostname, conditions },
        ))
    };
    Ok(Scenario {
        unfit: listed.unfit_agents.into_iter().map(unfit).collect::<Result<_, Error>>()?,
        without,
        agents: listed.vacancies.into_iter().map(agent).collect::<Result<_, Error>>()?,
        headrooms: listed.headrooms.into_iter().map(headroom).collect::<Result<_, Error>>()?,
        let_jobs_finish: false,
        demands: listed.demands.into_iter().map(demand).collect::<Result<_, Error>>()?,
    })
}

#[must_use]
pub fn answer(outcomes: &TaskOutcomes) -> Value {
    // The text form cannot name a reservation with volumes, and no other framework competes for one.
    let is_pooled = |one: &&Resource| one.kind.reservation.as_ref().is_none_or(|reservation| reservation.id.is_none());
    let decision = |(task, outcome): &(_, TaskOutcome)| {
        let mut decision = Decision { task: ToString::to_string(task), ..Decision::default() };
        match outcome {
            TaskOutcome::Moves(agent, resources) | TaskOutcome::Restarts(agent, resources) => {
                decision.stops_first = matches!(outcome, TaskOutcome::Restarts(..));
                decision.agent = agent.to_string();
                decision.resources = resources.iter().filter(is_pooled).cloned().collect::<Resources>().to_string();
            }
            TaskOutcome::Unplaceable(reason) => decision.reason.clone_from(reason),
            TaskOutcome::Unneeded => {}
        }
        decision
    };
    serde_json::json!(DryRunResponse { tasks: outcomes.iter().map(decision).collect() })
}

fn free_resources(wire: v1::Vacancy) -> Result<FreeResources, Invalid> {
    Ok(FreeResources {
        info: Arc::new(wire.agent.unwrap_or_default().try_into()?),
        free: resources_from_wire(wire.free, "free")?,
        unavailability: wire.unavailability.map(TryInto::try_into).transpose()?,
    })
}

fn wrong(why: impl Display) -> Error {
    Error::Request(why.to_string())
}

fn of_master(why: impl Display) -> Error {
    Error::Master(why.to_string())
}
