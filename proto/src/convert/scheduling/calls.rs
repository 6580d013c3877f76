//! What a scheduler asks for.

use super::{
    accept::accept,
    malformed::LeftOut,
    reconcile::query,
    stored_state::{changes, changes_to_wire},
    subscribe::{constraints_to_wire, wants},
};
use crate::{
    convert::{
        Invalid,
        agent::reservation::reservation_info,
        field_path::{FieldPath, required},
        framework::own_framework_info,
        offer::{demand::set_demands, filters},
        resources::{bag, resources_to_wire},
        task::control::task_control,
        text::{self, executor_id, id, kill_policy, message_data, optional_id, or_empty, texts, to_millis},
    },
    v1::{self, explain_request::Subject as WireSubject, operation::Operation},
};
use proto_types::{
    AgentId, ExecutorId, SessionId, TaskId,
    control::TaskControl,
    old_forms,
    scheduling::{Acceptance, Call, Subject},
    task::Launch,
};

/// A call on its way to a master, each as the message of its method.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the names are the methods of SchedulerService")]
pub enum Request {
    Accept(v1::AcceptRequest),
    Decline(v1::DeclineRequest),
    Revive(v1::ReviveRequest),
    Suppress(v1::SuppressRequest),
    SetDemands(v1::SetDemandsRequest),
    Kill(v1::KillRequest),
    Acknowledge(v1::AcknowledgeRequest),
    Reconcile(v1::ReconcileRequest),
    SendMessage(v1::SendMessageRequest),
    ShutdownExecutor(v1::ShutdownExecutorRequest),
    Reserve(v1::ReserveRequest),
    Unreserve(v1::UnreserveRequest),
    DestroyVolume(v1::DestroyVolumeRequest),
    WriteState(v1::WriteStateRequest),
    KeepAlive(v1::KeepAliveRequest),
    UpdateFramework(v1::UpdateFrameworkRequest),
    Teardown(v1::TeardownRequest),
    Explain(v1::ExplainRequest),
}

/// The message of a method. Malformed items may be left out if the rest does not depend on them.
pub trait CallRequest: Sized {
    /// Reads the call.
    ///
    /// # Errors
    /// The field that is wrong, if nothing of the call can be handled without it.
    fn read(self) -> Result<(SessionId, Call, LeftOut), Invalid>;
}

/// The message of each method is a call within a session.
macro_rules! calls {
    ($($wire:ty, |$request:ident, $at:ident, $left_out:ident| $call:expr;)*) => {
        $(impl CallRequest for $wire {
            fn read(mut self) -> Result<(SessionId, Call, LeftOut), Invalid> {
                let mut malformed = LeftOut::default();
                let $at = &FieldPath::root();
                let $left_out = &mut malformed;
                let session = id(&std::mem::take(&mut self.session_id), &$at.field("session_id"))?;
                let $request = self;
                let call = $call;
                Ok((session, call, malformed))
            }
        }

        /// Nothing may be left out.
        impl TryFrom<$wire> for (SessionId, Call) {
            type Error = Invalid;

            fn try_from(request: $wire) -> Result<Self, Invalid> {
                let (session, call, left_out) = request.read()?;
                left_out.into_first().map_or(Ok((session, call)), Err)
            }
        })*
    };
}

calls! {
    v1::AcceptRequest, |wire, at, left_out| Call::Accept(accept(wire, at, left_out)?);
    v1::DeclineRequest, |wire, at, left_out| Call::Decline {
        offers: left_out.list(wire.offer_ids, &at.field("offer_ids"), |text, at| id(&text, at))?,
        filters: filters(wire.filters),
    };
    v1::ReviveRequest, |wire, at, _left_out| Call::Revive(text::roles(wire.roles, &at.field("roles"))?);
    v1::SuppressRequest, |wire, at, _left_out| Call::Suppress(text::roles(wire.roles, &at.field("roles"))?);
    v1::SetDemandsRequest, |wire, at, _left_out| Call::SetDemands(set_demands(wire, at)?);
    v1::KillRequest, |wire, at, left_out| Call::Kill {
        tasks: left_out.list(wire.task_ids, &at.field("task_ids"), |text, at| id(&text, at))?,
        policy: kill_policy(wire.drain_ms, wire.grace_ms),
    };
    v1::AcknowledgeRequest, |wire, at, left_out| {
        Call::Acknowledge(left_out.list(wire.acknowledgements, &at.field("acknowledgements"), acknowledgement)?)
    };
    v1::ReconcileRequest, |wire, at, left_out| Call::Reconcile {
        queries: left_out.list(wire.tasks, &at.field("tasks"), query)?,
        after: optional_id(&wire.after_task_id, &at.field("after_task_id"))?,
    };
    v1::SendMessageRequest, |wire, at, _left_out| send_message(wire, at)?;
    v1::ShutdownExecutorRequest, |wire, at, _left_out| Call::ShutdownExecutor {
        agent: id(&wire.agent_id, &at.field("agent_id"))?,
        executor: executor_id(&wire.executor_id, at)?,
    };
    v1::ReserveRequest, |wire, at, _left_out| Call::Reserve {
        agent: id(&wire.agent_id, &at.field("agent_id"))?,
        reservation: Box::new(reservation_info(wire.reservation, &at.field("reservation"))?),
    };
    v1::UnreserveRequest, |wire, at, _left_out| Call::Unreserve {
        agent: id(&wire.agent_id, &at.field("agent_id"))?,
        reservation: id(&wire.reservation_id, &at.field("reservation_id"))?,
    };
    v1::DestroyVolumeRequest, |wire, at, _left_out| Call::DestroyVolume {
        agent: id(&wire.agent_id, &at.field("agent_id"))?,
        volume: id(&wire.volume_id, &at.field("volume_id"))?,
    };
    v1::WriteStateRequest, |wire, at, _left_out| Call::WriteState {
        version: wire.version,
        changes: changes(wire.changes, &at.field("changes"))?,
    };
    v1::KeepAliveRequest, |_wire, _at, _left_out| Call::KeepAlive;
    v1::UpdateFrameworkRequest, |wire, at, _left_out| update_framework(wire, at)?;
    v1::TeardownRequest, |_wire, _at, _left_out| Call::Teardown;
    v1::ExplainRequest, |wire, at, _left_out| Call::Explain(subject(wire.subject, at)?);
}

fn acknowledgement(wire: v1::Acknowledgement, at: &FieldPath<'_>) -> Result<(TaskId, u64), Invalid> {
    if wire.sequence == 0 {
        return Err(at.field("sequence").invalid("only updates with a number can be acknowledged"));
    }
    Ok((id(&wire.task_id, &at.field("task_id"))?, wire.sequence))
}

fn send_message(wire: v1::SendMessageRequest, at: &FieldPath<'_>) -> Result<Call, Invalid> {
    let agent = id(&wire.agent_id, &at.field("agent_id"))?;
    let executor = executor_id(&wire.executor_id, at)?;
    let Some(control) = wire.control else {
        return Ok(Call::SendMessage { agent, executor, data: message_data(wire.data, &at.field("data"))? });
    };
    if !executor.is_built_in() {
        return Err(at.field("control").invalid("is only for the executor \"built-in\"; send data to a custom one"));
    }
    Ok(Call::ControlTask { agent, control: task_control(control, &at.field("control"))? })
}

fn update_framework(wire: v1::UpdateFrameworkRequest, at: &FieldPath<'_>) -> Result<Call, Invalid> {
    let framework = own_framework_info(required(wire.framework, &at.field("framework"))?, &at.field("framework"))?;
    let wants = wants(wire.suppressed_roles, wire.offer_constraints, wire.credit, &framework.roles, at)?;
    Ok(Call::UpdateFramework { framework: Box::new(framework), wants })
}

fn subject(wire: Option<WireSubject>, at: &FieldPath<'_>) -> Result<Subject, Invalid> {
    Ok(match wire {
        None => Subject::Framework,
        Some(WireSubject::TaskId(task)) => Subject::Task(id(&task, &at.field("task_id"))?),
        Some(WireSubject::Shape(wire)) => {
            let at = at.field("shape");
            let role = Some(wire.role).filter(|role| !role.is_empty());
            Subject::Shape {
                resources: bag(wire.resources, &at.field("resources"))?,
                role: role.map(|role| text::role(&role, &at.field("role"))).transpose()?,
            }
        }
    })
}

impl From<(SessionId, Call)> for Request {
    fn from((session, call): (SessionId, Call)) -> Self {
        let session_id = session.to_string();
        match call {
            Call::Accept(accept) => Self::Accept(v1::AcceptRequest {
                session_id,
                request_id: accept.request.to_string(),
                accepts: accept.acceptances.into_iter().map(Into::into).collect(),
                all_or_nothing: accept.all_or_nothing,
            }),
            Call::Decline { offers, filters } => Self::Decline(v1::DeclineRequest {
                session_id,
                offer_ids: texts(offers),
                filters: Some(filters.into()),
            }),
            Call::Revive(roles) => Self::Revive(v1::ReviveRequest { session_id, roles: texts(roles) }),
            Call::Suppress(roles) => Self::Suppress(v1::SuppressRequest { session_id, roles: texts(roles) }),
            Call::SetDemands(all) => Self::SetDemands(v1::SetDemandsRequest {
                session_id,
                version: all.version,
                demands: all.demands.iter().map(Into::into).collect(),
                releases_tasks: all.releases_tasks,
            }),
            Call::Kill { tasks, policy } => Self::Kill(v1::KillRequest {
                session_id,
                task_ids: texts(tasks),
                grace_ms: policy.grace.map(to_millis),
                drain_ms: policy.drain.map(to_millis),
            }),
            Call::Acknowledge(updates) => {
                let acknowledgements = updates.into_iter().map(acknowledgement_to_wire).collect();
                Self::Acknowledge(v1::AcknowledgeRequest { session_id, acknowledgements })
            }
            Call::Reconcile { queries, after } => {
                let tasks = queries.into_iter().map(Into::into).collect();
                Self::Reconcile(v1::ReconcileRequest { session_id, tasks, after_task_id: or_empty(after) })
            }
            Call::SendMessage { agent, executor, data } => Self::SendMessage(v1::SendMessageRequest {
                session_id,
                agent_id: agent.to_string(),
                executor_id: executor.to_string(),
                data,
                control: None,
            }),
            Call::ControlTask { agent, control } => Self::SendMessage(control_to_wire(session_id, &agent, control)),
            Call::ShutdownExecutor { agent, executor } => Self::ShutdownExecutor(v1::ShutdownExecutorRequest {
                session_id,
                agent_id: agent.to_string(),
                executor_id: executor.to_string(),
            }),
            Call::Reserve { agent, reservation } => Self::Reserve(v1::ReserveRequest {
                session_id,
                agent_id: agent.to_string(),
                reservation: Some((&*reservation).into()),
            }),
            Call::Unreserve { agent, reservation } => Self::Unreserve(v1::UnreserveRequest {
                session_id,
                agent_id: agent.to_string(),
                reservation_id: reservation.to_string(),
            }),
            Call::DestroyVolume { agent, volume } => Self::DestroyVolume(v1::DestroyVolumeRequest {
                session_id,
                agent_id: agent.to_string(),
                volume_id: volume.to_string(),
            }),
            Call::WriteState { version, changes } => {
                Self::WriteState(v1::WriteStateRequest { session_id, version, changes: changes_to_wire(&changes) })
            }
            Call::KeepAlive => Self::KeepAlive(v1::KeepAliveRequest { session_id }),
            Call::UpdateFramework { framework, wants } => Self::UpdateFramework(v1::UpdateFrameworkRequest {
                session_id,
                framework: Some((&*framework).into()),
                suppressed_roles: texts(wants.suppressed),
                offer_constraints: constraints_to_wire(wants.constraints),
                credit: Some(wants.credit.into()),
            }),
            Call::Teardown => Self::Teardown(v1::TeardownRequest { session_id }),
            Call::Explain(subject) => {
                Self::Explain(v1::ExplainRequest { session_id, subject: subject_to_wire(subject) })
            }
        }
    }
}

impl From<Acceptance> for v1::OfferAcceptance {
    fn from(acceptance: Acceptance) -> Self {
        let operation = |launch: &Launch| {
            let wire = v1::Launch::from(launch);
            let operation = if launch.group { Operation::LaunchGroup(wire) } else { Operation::Launch(wire) };
            v1::Operation { operation: Some(operation) }
        };
        Self {
            offer_ids: texts(acceptance.offers),
            operations: acceptance.launches.iter().map(operation).collect(),
            filters: Some(acceptance.filters.into()),
        }
    }
}

/// Has both forms, so that masters of 0.3 pass on the text.
fn control_to_wire(session_id: String, agent: &AgentId, control: TaskControl) -> v1::SendMessageRequest {
    v1::SendMessageRequest {
        session_id,
        agent_id: agent.to_string(),
        executor_id: ExecutorId::built_in().to_string(),
        data: old_forms::control_text(&control).into_bytes(),
        control: Some(control.into()),
    }
}

fn acknowledgement_to_wire((task, sequence): (TaskId, u64)) -> v1::Acknowledgement {
    v1::Acknowledgement { task_id: task.to_string(), sequence }
}

fn subject_to_wire(subject: Subject) -> Option<WireSubject> {
    match subject {
        Subject::Framework => None,
        Subject::Task(task) => Some(WireSubject::TaskId(task.to_string())),
        Subject::Shape { resources, role } => {
            let resources = resources_to_wire(&resources);
            Some(WireSubject::Shape(v1::TaskShape { resources, role: or_empty(role) }))
        }
    }
}
