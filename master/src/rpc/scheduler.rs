//! The gRPC service for schedulers.

use super::disconnect::notify_on_disconnect;
use crate::{
    driver::{Message, handle::Handle, queue::queue},
    security::{
        Security,
        authorise::{Action, authorise, caller, leave_out_forbidden},
    },
    status::StatusMonitor,
};
use futures::{Stream, StreamExt, stream};
use master_core::{Input, effect::FrameworkView};
use proffer_proto::{
    convert::{
        scheduling::{CallRequest, CallResponse, LeftOut},
        status,
    },
    v1::{self, scheduler_service_server::SchedulerService},
};
use proffer_server::gate::Caller;
use proto_types::{
    SessionId,
    scheduling::{Call, Event, Refusal, Subscribe},
};
use std::{pin::Pin, sync::Arc};
use tonic::{Request, Response, Status};

/// So many tasks of a call are named in the audit log.
const TASKS_NAMED: usize = 5;

#[derive(Debug)]
pub(crate) struct SchedulerHandler {
    pub(crate) handle: Arc<Handle>,
    pub(crate) security: Arc<Security>,
    pub(crate) monitor: Arc<StatusMonitor>,
}

type Events = Pin<Box<dyn Stream<Item = Result<v1::Event, Status>> + Send>>;

impl SchedulerHandler {
    async fn subscribed(&self, request: Request<v1::SubscribeRequest>) -> Result<Events, Status> {
        let (caller, principal) = caller(&request)?;
        let mut subscribe = Subscribe::try_from(request.into_inner())?;
        let inputs = self.handle.inputs().await.inspect_err(|_| caller.changes_nothing())?;
        let name = subscribe.framework.name.clone();
        caller.set_audit_object(&name);
        let access = self.security.access().await?;
        let snapshot = self.handle.model()?.snapshot();
        let is_own_name = |framework: &Arc<FrameworkView>| {
            framework.named.is_some() && framework.info.name == name && framework.principal == principal
        };
        // An id could be that of somebody else's framework.
        let finds_own = subscribe.framework.id.is_none() && snapshot.frameworks.values().any(is_own_name);
        if subscribe.by_name && finds_own {
            authorise(&caller, &snapshot, Action::Describe(&subscribe.framework))?;
        } else {
            authorise(&caller, &snapshot, Action::Schedule(&subscribe.framework, &access))?;
        }
        if subscribe.by_name && snapshot.frameworks.values().all(|framework| framework.named.is_none()) {
            self.check_standby_masters()?;
        }
        access.complete_framework(&caller, &mut subscribe.framework).await?;
        let connection = self.handle.next_connection();
        let (events, reader) = queue();
        let input = Input::Subscribe { connection, principal, request: Box::new(subscribe) };
        let gone = || status::not_leader(None);
        inputs.send(Message::Subscribe { connection, events, input }).await.map_err(|_| gone())?;
        let mut events =
            Box::pin(notify_on_disconnect(reader, inputs, Input::SchedulerClosed { connection, too_slow: false }));
        // The first answer decides between a stream and an error.
        let first = events.next().await.ok_or_else(gone)??;
        if let Event::Subscribed { framework, session, .. } = &first.event {
            caller.set_audit_object(format_args!("{name} ({framework}) in session {session}"));
        }
        let events = stream::iter([Ok(first)]).chain(events);
        Ok(Box::pin(events.map(|event| Ok(v1::Event::from(&*event?)))))
    }

    /// An old master cannot read the registry of named frameworks, so the first of them would keep it from leading.
    fn check_standby_masters(&self) -> Result<(), Status> {
        let status = self.monitor.status()?;
        let running = status.servers.iter().filter(|server| server.down.is_empty());
        let announcements = running.filter_map(|server| server.announcement.as_ref());
        // An announcement without a time only stands in for a master that has not reported yet.
        let mut masters = announcements.filter(|said| said.role == "master" && said.now_ms > 0);
        let Some(old) = masters.find(|said| !said.capabilities().any(|known| known == v1::Capability::NamedFrameworks))
        else {
            return Ok(());
        };
        let message = format!("the master {} lacks the capability for named frameworks; upgrade it first", old.address);
        Err(status::refused(&Refusal::Conflict(message)))
    }

    /// The usual default of an hour would soon remove a named framework with its state.
    fn keep_named_timeout(&self, request: &mut v1::UpdateFrameworkRequest) {
        let (Some(info), Ok(model)) = (&mut request.framework, self.handle.model()) else { return };
        for framework in model.snapshot().frameworks.values() {
            let session = framework.named.as_ref().and_then(|named| named.session.as_ref());
            if session.is_some_and(|session| session.as_str() == request.session_id) {
                let present = u64::try_from(framework.info.failover_timeout.as_millis()).unwrap_or(u64::MAX);
                info.failover_timeout_ms.get_or_insert(present);
            }
        }
    }

    /// Leaves out or refuses what the caller may not do, and says what the audit log gets.
    async fn check(
        &self,
        caller: &Caller,
        session: &SessionId,
        call: &mut Call,
        left_out: &mut LeftOut,
    ) -> Result<(), Status> {
        match call {
            Call::Accept(accept) => {
                let access = self.security.access().await?;
                leave_out_forbidden(&access.directory(), caller, accept, left_out);
                access.complete_tasks(caller, accept).await?;
                let launches = accept.acceptances.iter().flat_map(|acceptance| &acceptance.launches);
                concern_tasks(caller, session, launches.flat_map(|launch| &launch.tasks).map(|task| &task.id));
            }
            Call::Kill { tasks, .. } => concern_tasks(caller, session, tasks.iter()),
            Call::Reserve { agent, reservation } => {
                caller.set_audit_object(format_args!("{} on {agent}", reservation.id))
            }
            Call::ShutdownExecutor { agent, executor } => {
                caller.set_audit_object(format_args!("{executor} on {agent}"))
            }
            Call::Unreserve { agent, reservation } => caller.set_audit_object(format_args!("{reservation} on {agent}")),
            Call::DestroyVolume { agent, volume } => caller.set_audit_object(format_args!("{volume} on {agent}")),
            Call::UpdateFramework { framework, .. } => {
                caller.set_audit_object(format_args!("{} in session {session}", framework.name));
                authorise(caller, &self.handle.model()?.snapshot(), Action::Describe(framework))?;
                self.security.access().await?.complete_framework(caller, framework).await?;
            }
            Call::SetDemands(all) if all.demands.iter().any(|demand| demand.period.is_some()) => {
                // A service repeats its periods in every call, and records who asked for them.
                if caller.kind == access::Kind::User {
                    caller.set_audit_action("reserve agents");
                    caller.set_audit_object(format_args!("session {session}"));
                }
                authorise(caller, &self.handle.model()?.snapshot(), Action::ReserveAgents)?;
            }
            Call::Teardown => caller.set_audit_object(format_args!("session {session}")),
            _ => {}
        }
        Ok(())
    }

    async fn call<Q, A>(&self, request: Request<Q>) -> Result<Response<A>, Status>
    where
        Q: CallRequest,
        A: CallResponse,
        Status: From<A::Error>,
    {
        let (caller, principal) = caller(&request)?;
        let (session, mut call, mut left_out) = request.into_inner().read()?;
        self.check(&caller, &session, &mut call, &mut left_out).await?;
        let reply = self.handle.call(principal, caller.may(&access::Permission::View), session, call).await?;
        let mut response = A::try_from(reply)?;
        response.add_left_out(left_out);
        Ok(Response::new(response))
    }
}

/// Only users' launches and kills are recorded. Services record the jobs and apps that their tasks come from, and launch
/// thousands a second.
fn concern_tasks<'a>(caller: &Caller, session: &SessionId, tasks: impl Iterator<Item = &'a proto_types::TaskId>) {
    if caller.kind != access::Kind::User {
        return caller.changes_nothing();
    }
    let mut tasks = tasks.map(|task| task.as_str());
    let named = tasks.by_ref().take(TASKS_NAMED).collect::<Vec<_>>().join(", ");
    match tasks.count() {
        0 if named.is_empty() => caller.changes_nothing(),
        0 => caller.set_audit_object(format_args!("{named} in session {session}")),
        more => caller.set_audit_object(format_args!("{named} and {more} more in session {session}")),
    }
}

#[tonic::async_trait]
impl SchedulerService for SchedulerHandler {
    type SubscribeStream = Events;
    type SubscribeByNameStream = Events;

    async fn subscribe(&self, request: Request<v1::SubscribeRequest>) -> Result<Response<Events>, Status> {
        Ok(Response::new(self.subscribed(request).await?))
    }

    async fn subscribe_by_name(&self, mut request: Request<v1::SubscribeRequest>) -> Result<Response<Events>, Status> {
        request.get_mut().by_name = true;
        self.subscribe(request).await
    }

    async fn keep_alive(
        &self,
        request: Request<v1::KeepAliveRequest>,
    ) -> Result<Response<v1::KeepAliveResponse>, Status> {
        self.call(request).await
    }

    async fn write_state(
        &self,
        request: Request<v1::WriteStateRequest>,
    ) -> Result<Response<v1::WriteStateResponse>, Status> {
        self.call(request).await
    }

    async fn destroy_volume(
        &self,
        request: Request<v1::DestroyVolumeRequest>,
    ) -> Result<Response<v1::DestroyVolumeResponse>, Status> {
        self.call(request).await
    }

    async fn accept(&self, request: Request<v1::AcceptRequest>) -> Result<Response<v1::AcceptResponse>, Status> {
        self.call(request).await
    }

    async fn decline(&self, request: Request<v1::DeclineRequest>) -> Result<Response<v1::DeclineResponse>, Status> {
        self.call(request).await
    }

    async fn revive(&self, request: Request<v1::ReviveRequest>) -> Result<Response<v1::ReviveResponse>, Status> {
        self.call(request).await
    }

    async fn suppress(&self, request: Request<v1::SuppressRequest>) -> Result<Response<v1::SuppressResponse>, Status> {
        self.call(request).await
    }

    async fn set_demands(
        &self,
        request: Request<v1::SetDemandsRequest>,
    ) -> Result<Response<v1::SetDemandsResponse>, Status> {
        self.call(request).await
    }

    async fn kill(&self, request: Request<v1::KillRequest>) -> Result<Response<v1::KillResponse>, Status> {
        self.call(request).await
    }

    async fn acknowledge(
        &self,
        request: Request<v1::AcknowledgeRequest>,
    ) -> Result<Response<v1::AcknowledgeResponse>, Status> {
        self.call(request).await
    }

    async fn reconcile(
        &self,
        request: Request<v1::ReconcileRequest>,
    ) -> Result<Response<v1::ReconcileResponse>, Status> {
        self.call(request).await
    }

    async fn send_message(
        &self,
        request: Request<v1::SendMessageRequest>,
    ) -> Result<Response<v1::SendMessageResponse>, Status> {
        self.call(request).await
    }

    async fn shutdown_executor(
        &self,
        request: Request<v1::ShutdownExecutorRequest>,
    ) -> Result<Response<v1::ShutdownExecutorResponse>, Status> {
        self.call(request).await
    }

    async fn reserve(&self, request: Request<v1::ReserveRequest>) -> Result<Response<v1::ReserveResponse>, Status> {
        self.call(request).await
    }

    async fn unreserve(
        &self,
        request: Request<v1::UnreserveRequest>,
    ) -> Result<Response<v1::UnreserveResponse>, Status> {
        self.call(request).await
    }

    async fn update_framework(
        &self,
        mut request: Request<v1::UpdateFrameworkRequest>,
    ) -> Result<Response<v1::UpdateFrameworkResponse>, Status> {
        self.keep_named_timeout(request.get_mut());
        self.call(request).await
    }

    async fn teardown(&self, request: Request<v1::TeardownRequest>) -> Result<Response<v1::TeardownResponse>, Status> {
        self.call(request).await
    }

    async fn explain(&self, request: Request<v1::ExplainRequest>) -> Result<Response<v1::ExplainResponse>, Status> {
        self.call(request).await
    }
}
