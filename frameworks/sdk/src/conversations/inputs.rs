//! Parses the session's inputs from the lines of a recorded conversation between a scheduler and a master.

use super::line::Line;
use crate::{transport, validate::invalid_tasks};
use framework_core::{CallEnd, CallId, Config, Input, Question, StreamId, TASKS_MAX, Ticket, UserCall};
use proffer_proto::{convert::scheduling::CallRequest, v1};
use proto_types::{
    Role,
    scheduling::{Call, Reply, Subscribe},
};
use tonic::{Code, Status};

pub(super) fn config(start: &Line) -> Config {
    let subscribe = Subscribe::try_from(start.message::<v1::SubscribeRequest>()).unwrap();
    Config {
        framework: subscribe.framework,
        cluster: subscribe.cluster,
        incarnation: subscribe.incarnation,
        wants: subscribe.wants,
        drain_policy: subscribe.drain_policy,
        small_offers: subscribe.small_offers,
        skips_reservations: subscribe.skips_reservations,
        by_name: subscribe.by_name,
        reports_reconciled: subscribe.by_name,
        masters: vec!["127.0.0.1:5050".to_owned()],
        request_prefix: subscribe.scheduler.unwrap().to_string(),
        check: invalid_tasks,
        explicit_acknowledgements: start.word(1) == "explicit",
        tasks_max: TASKS_MAX,
        connect_timeout: None,
    }
}

pub(super) fn input(line: &Line) -> Input {
    match line.word(0) {
        "start" => Input::Start,
        "handled" => Input::Handled,
        "event" => {
            Input::Event { stream: StreamId(line.number()), event: line.message::<v1::Event>().try_into().unwrap() }
        }
        "end" => Input::StreamEnded { stream: StreamId(line.number()), end: transport::stream_end(&status(line)) },
        "reply" => Input::CallEnded { call: CallId(line.number()), end: CallEnd::Reply(reply(line)) },
        "error" => Input::CallEnded { call: CallId(line.number()), end: transport::call_end(&status(line)) },
        "user" => Input::User(user_call(line)),
        _ => panic!("unknown input {line:?}"),
    }
}

/// Reads `CODE message details=HEX`.
fn status(line: &Line) -> Status {
    let (text, hex) = line.body.rsplit_once(" details=").unwrap_or((line.body.as_str(), ""));
    let (name, message) = text.split_once(' ').unwrap();
    let is_named = |code: &Code| format!("{code:?}").eq_ignore_ascii_case(&name.replace('_', ""));
    let code = (0..=16).map(Code::from_i32).find(is_named).unwrap();
    let details: Vec<u8> =
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
    Status::with_details(code, message, details.into())
}

fn reply(line: &Line) -> Reply {
    let reply: Result<Reply, _> = match line.word(2) {
        "Accept" => line.message::<v1::AcceptResponse>().try_into(),
        "Decline" => line.message::<v1::DeclineResponse>().try_into(),
        "Kill" => line.message::<v1::KillResponse>().try_into(),
        "Reconcile" => line.message::<v1::ReconcileResponse>().try_into(),
        "SendMessage" => line.message::<v1::SendMessageResponse>().try_into(),
        "Explain" => line.message::<v1::ExplainResponse>().try_into(),
        _ => Ok(Reply::Done),
    };
    reply.unwrap()
}

fn user_call(line: &Line) -> UserCall {
    // The scheduler's calls in a recording have no session id, but the functions that read requests require a session
    // id. Fill in "-".
    macro_rules! read {
        ($request:ident $(, $id:ident)?) => {
            v1::$request { session_id: "-".to_owned(), $($id: "-".to_owned(),)? ..line.message() }.read().unwrap().1
        };
    }
    let call = match line.word(1) {
        "Stop" => return UserCall::Stop,
        "Teardown" => return UserCall::Teardown,
        "SetRoles" => {
            let roles = line.message::<v1::FrameworkInfo>().roles;
            return UserCall::SetRoles(roles.iter().map(|role| Role::new(role).unwrap()).collect());
        }
        "Accept" => read!(AcceptRequest, request_id),
        "Decline" => read!(DeclineRequest),
        "Revive" => read!(ReviveRequest),
        "Suppress" => read!(SuppressRequest),
        "SetDemands" => read!(SetDemandsRequest),
        "ReleaseOnRequest" => return UserCall::ReleaseOnRequest,
        "Kill" => read!(KillRequest),
        "Acknowledge" => read!(AcknowledgeRequest),
        "Reconcile" => read!(ReconcileRequest),
        "SendMessage" => read!(SendMessageRequest),
        "Reserve" => read!(ReserveRequest),
        "Unreserve" => read!(UnreserveRequest),
        "DestroyVolume" => read!(DestroyVolumeRequest),
        "WriteState" => read!(WriteStateRequest),
        "KeepAlive" => v1::KeepAliveRequest { session_id: "-".to_owned() }.read().unwrap().1,
        "Explain" => read!(ExplainRequest),
        _ => panic!("unknown call {line:?}"),
    };
    let ask = |question| UserCall::Ask { ticket: Ticket(0), question };
    match call {
        Call::Accept(accept) => {
            UserCall::Accept { acceptances: accept.acceptances, all_or_nothing: accept.all_or_nothing }
        }
        Call::Decline { offers, filters } => UserCall::Decline { offers, filters },
        Call::Revive(roles) => UserCall::Revive(roles),
        Call::Suppress(roles) => UserCall::Suppress(roles),
        Call::SetDemands(request) => UserCall::SetDemands(request.demands),
        Call::Kill { tasks, policy } => UserCall::Kill { tasks, policy },
        Call::Acknowledge(updates) => UserCall::Acknowledge { task: updates[0].0.clone(), sequence: updates[0].1 },
        Call::Reconcile { queries, .. } => UserCall::Reconcile(queries),
        Call::SendMessage { agent, executor, data } => ask(Question::Message { agent, executor, data }),
        Call::ControlTask { agent, control } => ask(Question::ControlTask { agent, control }),
        Call::ShutdownExecutor { agent, executor } => ask(Question::ShutdownExecutor { agent, executor }),
        Call::Reserve { agent, reservation } => ask(Question::Reserve { agent, reservation }),
        Call::Unreserve { agent, reservation } => ask(Question::Unreserve { agent, reservation }),
        Call::DestroyVolume { agent, volume } => ask(Question::DestroyVolume { agent, volume }),
        Call::WriteState { changes, .. } => UserCall::WriteState(changes),
        Call::KeepAlive => ask(Question::Stored),
        Call::Explain(subject) => ask(Question::Explain(subject)),
        Call::UpdateFramework { .. } | Call::Teardown => unreachable!("these are not read above"),
    }
}
