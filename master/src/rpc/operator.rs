//! The gRPC service for operators.

use super::{
    operator_arguments::{agent_id, agent_ids, invalid, page_request, task_name, unlisted},
    watch::{self, Changes, Kinds},
};
use crate::{
    driver::handle::Handle,
    lists,
    security::{
        Visibility,
        authorise::{Action, authorise, caller, forbidden},
    },
    shared::Shared,
    transfers::{Chunks, Transfers},
};
use access::Permission;
use master_core::{Audience, OperatorCall, OperatorReply, RoleChange};
use proffer_proto::{
    convert::{check_request, limits_from_wire, quantities_from_wire, reservation_from_wire, unavailability_from_wire},
    v1::{self, explain_subject_request::Subject, operator_service_server::OperatorService},
};
use proffer_server::gate::Caller;
use proto_types::{
    FrameworkId, KillPolicy, Principal, ReservationId, Role, TaskId, TaskKey, VolumeId, scheduling::Explanation,
};
use std::{sync::Arc, time::Duration};
use tonic::{Request, Response, Status};

#[derive(Debug)]
pub(crate) struct OperatorHandler {
    pub(crate) handle: Arc<Handle>,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) security: Arc<crate::security::Security>,
}

fn visibility<T>(request: &Request<T>) -> Result<Visibility, Status> {
    Ok(Visibility::of(caller(request)?.0.identity()))
}

/// Who makes a call for which the table of routes has asked for `operate`. The audit log gets its object.
fn operator<T>(request: &Request<T>, object: impl Fn(&T) -> String) -> Result<Principal, Status> {
    let (caller, principal) = caller(request)?;
    caller.set_audit_object(object(request.get_ref()));
    Ok(principal)
}

impl OperatorHandler {
    pub(crate) fn of(shared: &Shared) -> Self {
        Self {
            handle: Arc::clone(&shared.handle),
            transfers: Arc::clone(&shared.transfers),
            security: Arc::clone(&shared.security),
        }
    }

    /// The task that a caller means, if it is known.
    async fn find(
        &self,
        principal: &Principal,
        framework: Option<FrameworkId>,
        task: TaskId,
    ) -> Result<TaskKey, Status> {
        let call = OperatorCall::LocateTask { framework, task: task.clone(), agent: None };
        match self.handle.operate(principal.clone(), call).await? {
            OperatorReply::Located { framework, .. } => Ok(TaskKey { framework, task }),
            _ => Err(Status::internal("internal error: unexpected answer to a task lookup")),
        }
    }

    /// Without `view`, callers only get explanations of what is theirs.
    async fn may_explain(&self, caller: &Caller, principal: &Principal, call: &OperatorCall) -> Result<(), Status> {
        self.handle.inputs().await?;
        let visibility = Visibility::of(caller.identity());
        let snapshot = self.handle.model()?.snapshot();
        let is_own = match call {
            _ if visibility.is_complete() => true,
            OperatorCall::ExplainFramework(id, _) => visibility.owns_framework(&snapshot, id),
            OperatorCall::ExplainRole(role, _) => visibility.role(role.as_str()),
            OperatorCall::ExplainTask { framework, task } => {
                let key = self.find(principal, framework.clone(), task.clone()).await;
                key.is_ok_and(|key| visibility.owns_task(&snapshot, &key))
            }
            _ => false,
        };
        match call {
            _ if is_own => return Ok(()),
            OperatorCall::ExplainFramework(id, _) => caller.set_audit_object(id),
            OperatorCall::ExplainRole(role, _) => caller.set_audit_object(role),
            OperatorCall::ExplainTask { task, .. } => caller.set_audit_object(task),
            OperatorCall::ExplainAgent(id) => caller.set_audit_object(id),
            _ => {}
        }
        Err(forbidden(caller.lacks(&Permission::View)))
    }

    async fn explain(&self, principal: Principal, call: OperatorCall) -> Result<Explanation, Status> {
        match self.handle.operate(principal, call).await? {
            OperatorReply::Explanation(explanation) => Ok(explanation),
            _ => Err(Status::internal("internal error: unexpected answer to a request for an explanation")),
        }
    }

    async fn drain(
        &self,
        request: Request<v1::DrainAgentRequest>,
        let_jobs_finish: bool,
    ) -> Result<Response<v1::DrainAgentResponse>, Status> {
        let principal = operator(&request, |request| request.agent_id.clone())?;
        let request = request.into_inner();
        let call = OperatorCall::DrainAgent {
            agent: agent_id(&request.agent_id)?,
            max_grace: request.max_grace_ms.map(Duration::from_millis),
            deadline: request.deadline_ms.map(Duration::from_millis),
            mark_gone: request.mark_gone,
            let_jobs_finish,
        };
        self.handle.operate(principal, call).await?;
        Ok(Response::new(v1::DrainAgentResponse {}))
    }
}

#[tonic::async_trait]
impl OperatorService for OperatorHandler {
    type WatchStream = Changes;
    type ReadFilesStream = Chunks;

    async fn get_cluster(&self, request: Request<v1::GetClusterRequest>) -> Result<Response<v1::Cluster>, Status> {
        Ok(Response::new(lists::cluster(&*self.handle.model()?, &visibility(&request)?)))
    }

    async fn list_agents(
        &self,
        request: Request<v1::ListAgentsRequest>,
    ) -> Result<Response<v1::ListAgentsResponse>, Status> {
        let visibility = visibility(&request)?;
        let page = page_request(request.into_inner().page)?;
        Ok(Response::new(lists::agents(&*self.handle.model()?, &visibility, &page).map_err(unlisted)?))
    }

    async fn list_frameworks(
        &self,
        request: Request<v1::ListFrameworksRequest>,
    ) -> Result<Response<v1::ListFrameworksResponse>, Status> {
        let visibility = visibility(&request)?;
        let page = page_request(request.into_inner().page)?;
        Ok(Response::new(lists::frameworks(&*self.handle.model()?, &visibility, &page).map_err(unlisted)?))
    }

    async fn list_tasks(
        &self,
        request: Request<v1::ListTasksRequest>,
    ) -> Result<Response<v1::ListTasksResponse>, Status> {
        let visibility = visibility(&request)?;
        let request = request.into_inner();
        let page = page_request(request.page.clone())?;
        Ok(Response::new(lists::tasks(&*self.handle.model()?, &visibility, &page, &request).map_err(unlisted)?))
    }

    async fn list_offers(
        &self,
        request: Request<v1::ListOffersRequest>,
    ) -> Result<Response<v1::ListOffersResponse>, Status> {
        let visibility = visibility(&request)?;
        let page = page_request(request.into_inner().page)?;
        Ok(Response::new(lists::offers(&*self.handle.model()?, &visibility, &page).map_err(unlisted)?))
    }

    async fn list_roles(
        &self,
        request: Request<v1::ListRolesRequest>,
    ) -> Result<Response<v1::ListRolesResponse>, Status> {
        let visibility = visibility(&request)?;
        let page = page_request(request.into_inner().page)?;
        Ok(Response::new(lists::roles(&*self.handle.model()?, &visibility, &page).map_err(unlisted)?))
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Result<Response<Changes>, Status> {
        let visibility = visibility(&request)?;
        let kinds = Kinds::new(&request.into_inner())?;
        Ok(Response::new(watch::changes(&self.handle.model()?, kinds, visibility)))
    }

    async fn explain_subject(
        &self,
        request: Request<v1::ExplainSubjectRequest>,
    ) -> Result<Response<v1::ExplainResponse>, Status> {
        let (caller, principal) = caller(&request)?;
        let audience = Audience::of(&principal, caller.may(&Permission::View));
        let call = match request.into_inner().subject {
            Some(Subject::FrameworkId(id)) => {
                let id = FrameworkId::new(id).map_err(|error| invalid("framework_id", error))?;
                OperatorCall::ExplainFramework(id, audience)
            }
            Some(Subject::Task(name)) => {
                let (framework, task) = task_name("", &name)?;
                OperatorCall::ExplainTask { framework, task }
            }
            Some(Subject::Role(role)) => {
                OperatorCall::ExplainRole(Role::new(role).map_err(|error| invalid("role", error))?, audience)
            }
            Some(Subject::AgentId(id)) => OperatorCall::ExplainAgent(agent_id(&id)?),
            None => return Err(invalid("subject", "name a framework, a task, a role or an agent")),
        };
        self.may_explain(&caller, &principal, &call).await?;
        let unnamed = match &call {
            OperatorCall::ExplainFramework(id, _) => super::task_names::explain(&self.handle.model()?.snapshot(), id),
            _ => None,
        };
        let mut response: v1::ExplainResponse = self.explain(principal, call).await?.into();
        response.reasons.extend(unnamed);
        Ok(Response::new(response))
    }

    async fn update_role(
        &self,
        request: Request<v1::UpdateRoleRequest>,
    ) -> Result<Response<v1::UpdateRoleResponse>, Status> {
        let principal = operator(&request, |request| request.role.clone())?;
        let request = request.into_inner();
        let role = Role::new(&request.role).map_err(|error| invalid("role", error))?;
        check_request(&request, "role")?;
        let limit = request.set_limit.then(|| limits_from_wire(request.limit, "limit")).transpose()?;
        let guarantee =
            request.set_guarantee.then(|| quantities_from_wire(request.guarantee, "guarantee")).transpose()?;
        let reclaimable = request.set_reclaimable.then(|| request.reclaimable_ms.map(Duration::from_millis));
        let change =
            RoleChange { weight_milli: request.weight_milli, limit, guarantee, reclaimable, force: request.force };
        self.handle.operate(principal, OperatorCall::UpdateRole { role, change: Box::new(change) }).await?;
        Ok(Response::new(v1::UpdateRoleResponse {}))
    }

    async fn kill_task(&self, request: Request<v1::KillTaskRequest>) -> Result<Response<v1::KillTaskResponse>, Status> {
        let (caller, principal) = caller(&request)?;
        let request = request.into_inner();
        let (mut framework, task) = task_name(&request.framework_id, &request.task_id)?;
        caller.set_audit_object(&task);
        if !caller.may(&Permission::Operate) {
            let unknown = |status: Status| match status.code() {
                tonic::Code::NotFound => forbidden(caller.lacks(&Permission::Operate)),
                _ => status,
            };
            let key = self.find(&principal, framework, task.clone()).await.map_err(unknown)?;
            authorise(&caller, &self.handle.model()?.snapshot(), Action::Kill(&key))?;
            framework = Some(key.framework);
        }
        let policy = KillPolicy {
            drain: request.drain_ms.map(Duration::from_millis),
            grace: request.grace_ms.map(Duration::from_millis),
        };
        match self.handle.operate(principal, OperatorCall::KillTask { framework, task, policy }).await? {
            OperatorReply::Killed(framework) => {
                Ok(Response::new(v1::KillTaskResponse { framework_id: framework.to_string() }))
            }
            _ => Err(Status::internal("internal error: unexpected answer to a kill request")),
        }
    }

    async fn teardown_framework(
        &self,
        request: Request<v1::TeardownFrameworkRequest>,
    ) -> Result<Response<v1::TeardownFrameworkResponse>, Status> {
        let (caller, principal) = caller(&request)?;
        let id = FrameworkId::new(request.into_inner().framework_id);
        let id = id.map_err(|error| invalid("framework_id", error))?;
        caller.set_audit_object(&id);
        self.handle.inputs().await?;
        authorise(&caller, &self.handle.model()?.snapshot(), Action::Teardown(&id))?;
        self.handle.operate(principal.clone(), OperatorCall::TeardownFramework(id.clone())).await?;
        // Users choose the names of their frameworks freely.
        let snapshot = self.handle.model()?.snapshot();
        let removed = snapshot.frameworks.get(&id).filter(|one| access::Owner::user(one.principal.as_str()).is_none());
        if let Some(name) = removed.map(|framework| &framework.info.name) {
            let forget = |directory: &_| Ok(crate::rpc::owners::forget_framework(directory, name));
            self.security.access().await?.change(&principal, forget).await?;
        }
        Ok(Response::new(v1::TeardownFrameworkResponse {}))
    }

    async fn hand_over(&self, request: Request<v1::HandOverRequest>) -> Result<Response<v1::HandOverResponse>, Status> {
        let (caller, principal) = caller(&request)?;
        let call = self.hand_over_call(&caller, request.into_inner()).await?;
        self.handle.operate(principal, call).await?;
        Ok(Response::new(v1::HandOverResponse {}))
    }

    async fn deactivate_agent(
        &self,
        request: Request<v1::DeactivateAgentRequest>,
    ) -> Result<Response<v1::DeactivateAgentResponse>, Status> {
        let principal = operator(&request, |request| request.agent_id.clone())?;
        let id = agent_id(&request.into_inner().agent_id)?;
        self.handle.operate(principal, OperatorCall::DeactivateAgent(id)).await?;
        Ok(Response::new(v1::DeactivateAgentResponse {}))
    }

    async fn drain_agent(
        &self,
        request: Request<v1::DrainAgentRequest>,
    ) -> Result<Response<v1::DrainAgentResponse>, Status> {
        self.drain(request, false).await
    }

    async fn drain_agent_after_jobs(
        &self,
        request: Request<v1::DrainAgentRequest>,
    ) -> Result<Response<v1::DrainAgentResponse>, Status> {
        self.drain(request, true).await
    }

    async fn reactivate_agent(
        &self,
        request: Request<v1::ReactivateAgentRequest>,
    ) -> Result<Response<v1::ReactivateAgentResponse>, Status> {
        let principal = operator(&request, |request| request.agent_id.clone())?;
        let id = agent_id(&request.into_inner().agent_id)?;
        self.handle.operate(principal, OperatorCall::ReactivateAgent(id)).await?;
        Ok(Response::new(v1::ReactivateAgentResponse {}))
    }

    async fn mark_agent_gone(
        &self,
        request: Request<v1::MarkAgentGoneRequest>,
    ) -> Result<Response<v1::MarkAgentGoneResponse>, Status> {
        let principal = operator(&request, |request| request.agent_id.clone())?;
        let id = agent_id(&request.into_inner().agent_id)?;
        self.handle.operate(principal, OperatorCall::MarkAgentGone(id)).await?;
        Ok(Response::new(v1::MarkAgentGoneResponse {}))
    }

    async fn reserve_resources(
        &self,
        request: Request<v1::ReserveResourcesRequest>,
    ) -> Result<Response<v1::ReserveResourcesResponse>, Status> {
        let principal = operator(&request, |request| {
            format!("{} on {}", request.reservation.as_ref().map_or("", |one| &one.id), request.agent_id)
        })?;
        let request = request.into_inner();
        let reservation = Box::new(reservation_from_wire(request.reservation, "reservation")?);
        let call = OperatorCall::Reserve { agent: agent_id(&request.agent_id)?, reservation };
        self.handle.operate(principal, call).await?;
        Ok(Response::new(v1::ReserveResourcesResponse {}))
    }

    async fn unreserve_resources(
        &self,
        request: Request<v1::UnreserveResourcesRequest>,
    ) -> Result<Response<v1::UnreserveResourcesResponse>, Status> {
        let (caller, principal) = caller(&request)?;
        let request = request.into_inner();
        caller.set_audit_object(format_args!("{} on {}", request.reservation_id, request.agent_id));
        let reservation = ReservationId::new(&request.reservation_id);
        let reservation = reservation.map_err(|error| invalid("reservation_id", error))?;
        let agent = agent_id(&request.agent_id)?;
        self.handle.inputs().await?;
        authorise(&caller, &self.handle.model()?.snapshot(), Action::Unreserve(&agent, &reservation))?;
        self.handle.operate(principal, OperatorCall::Unreserve { agent, reservation }).await?;
        Ok(Response::new(v1::UnreserveResourcesResponse {}))
    }

    async fn list_volumes(
        &self,
        request: Request<v1::ListVolumesRequest>,
    ) -> Result<Response<v1::ListVolumesResponse>, Status> {
        let visibility = visibility(&request)?;
        let is_first = request.get_ref().page.as_ref().is_none_or(|page| page.token.is_empty());
        let page = page_request(request.into_inner().page)?;
        let incomplete = is_first
            && self.handle.operate(Principal::anonymous(), OperatorCall::CheckVolumeReports).await?
                == OperatorReply::VolumesIncomplete;
        let listed = lists::volumes(&*self.handle.model()?, &visibility, &page).map_err(unlisted)?;
        Ok(Response::new(v1::ListVolumesResponse { incomplete, ..listed }))
    }

    async fn remove_volume(
        &self,
        request: Request<v1::RemoveVolumeRequest>,
    ) -> Result<Response<v1::RemoveVolumeResponse>, Status> {
        let (caller, principal) = caller(&request)?;
        let request = request.into_inner();
        caller.set_audit_object(format_args!("{} on {}", request.volume_id, request.agent_id));
        let volume = VolumeId::new(&request.volume_id).map_err(|error| invalid("volume_id", error))?;
        let agent = agent_id(&request.agent_id)?;
        self.handle.inputs().await?;
        authorise(&caller, &self.handle.model()?.snapshot(), Action::RemoveVolume(&agent, &volume))?;
        self.handle.operate(principal, OperatorCall::RemoveVolume(agent, volume)).await?;
        Ok(Response::new(v1::RemoveVolumeResponse {}))
    }

    async fn schedule_maintenance(
        &self,
        request: Request<v1::ScheduleMaintenanceRequest>,
    ) -> Result<Response<v1::ScheduleMaintenanceResponse>, Status> {
        let principal = operator(&request, |request| request.agent_ids.join(", "))?;
        let request = request.into_inner();
        let call = OperatorCall::ScheduleMaintenance {
            agents: agent_ids(&request.agent_ids)?,
            unavailability: unavailability_from_wire(request.unavailability, "unavailability")?,
        };
        self.handle.operate(principal, call).await?;
        Ok(Response::new(v1::ScheduleMaintenanceResponse {}))
    }

    async fn cancel_maintenance(
        &self,
        request: Request<v1::CancelMaintenanceRequest>,
    ) -> Result<Response<v1::CancelMaintenanceResponse>, Status> {
        let principal = operator(&request, |request| request.agent_ids.join(", "))?;
        let agents = agent_ids(&request.into_inner().agent_ids)?;
        self.handle.operate(principal, OperatorCall::CancelMaintenance(agents)).await?;
        Ok(Response::new(v1::CancelMaintenanceResponse {}))
    }

    async fn read_files(&self, request: Request<v1::FileRequest>) -> Result<Response<Chunks>, Status> {
        let caller = caller(&request)?;
        let mut request = request.into_inner();
        if request.framework_id.is_empty()
            && let Some((framework, task)) = request.task_id.clone().split_once('/')
        {
            request.framework_id = framework.to_owned();
            request.task_id = task.to_owned();
        }
        Ok(Response::new(self.transfers.read(&self.handle, caller, request).await?))
    }
}
