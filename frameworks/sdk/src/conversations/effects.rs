//! Formats a session's effects as lines of a recorded conversation between a scheduler and a master.

use super::line::Line;
use framework_core::{CallId, Effect, Outcome};
use proffer_proto::{convert::scheduling::Request, v1};
use proto_types::{AgentId, SchedulerEvent, TaskStatus};

pub(super) fn line(effect: Effect) -> Line {
    let text = match effect {
        Effect::OpenStream { stream, subscribe, .. } => {
            return Line::with_message(format!("open {}", stream.0), &v1::SubscribeRequest::from(*subscribe));
        }
        Effect::Call { call, session, body } => return call_line(call, (session, body).into()),
        Effect::CloseStream(stream) => format!("close {}", stream.0),
        Effect::Deliver(event) => format!("handler {}", handler(event)),
        Effect::Answer { result: Ok(_), .. } => "answer".to_owned(),
        Effect::Answer { result: Err(_), .. } => "no answer".to_owned(),
        Effect::Keep { framework, cluster } => format!("store {framework} {cluster}"),
        Effect::Warn(_) => "warn".to_owned(),
        Effect::Forget => "forget".to_owned(),
        Effect::Stop(Outcome::Asked | Outcome::TornDown) => "stop normally".to_owned(),
        Effect::Stop(Outcome::Superseded { .. }) => "stop superseded".to_owned(),
        Effect::Stop(Outcome::Removed { .. }) => "stop removed".to_owned(),
        Effect::Stop(Outcome::Refused(_)) => "stop refused".to_owned(),
        Effect::Stop(
            Outcome::NeverConnected { .. } | Outcome::TeardownUnconfirmed { .. } | Outcome::StateUnconfirmed,
        ) => "stop unanswered".to_owned(),
    };
    Line::parse(&text)
}

fn call_line(call: CallId, request: Request) -> Line {
    macro_rules! line_of {
        ($($method:ident),*) => {
            match request {
                $(Request::$method(wire) => Line::with_message(format!("call {} {}", call.0, stringify!($method)), &wire),)*
            }
        };
    }
    line_of! {
        Accept, Decline, Revive, Suppress, Kill, Acknowledge, Reconcile, SendMessage, Reserve, Unreserve, UpdateFramework,
        Teardown, Explain, SetDemands, ShutdownExecutor, DestroyVolume, WriteState, KeepAlive
    }
}

fn handler(event: SchedulerEvent) -> String {
    match event {
        SchedulerEvent::Subscribed { framework, resumed } => format!("subscribed {framework} resumed={resumed}"),
        SchedulerEvent::Standby(framework) => format!("standby {framework}"),
        SchedulerEvent::StoredState(entries) => {
            format!("stored_state{}", entries.values().keys().map(|key| format!(" {key}")).collect::<String>())
        }
        SchedulerEvent::Reconciled => "reconciled".to_owned(),
        SchedulerEvent::Disconnected { .. } => "disconnected".to_owned(),
        SchedulerEvent::Offers(offers) => {
            let each = offers.iter().map(|offer| format!(" {}@{} {}", offer.id, offer.agent, offer.resources));
            format!("offers{}", each.collect::<String>())
        }
        SchedulerEvent::Rescinded(offers) => {
            format!("rescinded {}", offers.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
        }
        SchedulerEvent::Update(status) => update(&status),
        SchedulerEvent::Rejected { task, rejection } => {
            let kind = v1::Rejection::from(rejection).kind().as_str_name();
            format!("rejected {task} {}", kind.trim_start_matches("REJECTION_KIND_"))
        }
        SchedulerEvent::Message { agent, executor, data } => format!("message {agent} {executor} {}", data.len()),
        SchedulerEvent::Failure { agent, .. } => format!("failure {agent}"),
        SchedulerEvent::AgentNotices(agents) => {
            let each =
                agents.notices.iter().map(|notice| format!(" {} drains={}", notice.agent, notice.drain.is_some()));
            format!("agent_notices snapshot={}{}", agents.snapshot, each.collect::<String>())
        }
        SchedulerEvent::OfferDetails(details) => format!("offer_details {}", details.len()),
        SchedulerEvent::Release(requests) => {
            format!("release{}", requests.iter().map(|request| format!(" {}", request.task)).collect::<String>())
        }
        SchedulerEvent::DemandsUnsupported => "demands_unsupported".to_owned(),
        SchedulerEvent::Refused { call, .. } => format!("refused {call}"),
    }
}

fn update(status: &TaskStatus) -> String {
    let reason = status.reason.map_or("-", |reason| v1::Reason::from(reason).as_str_name());
    format!(
        "update {} {} sequence={} agent={} reason={}",
        status.task,
        status.state.name(),
        status.sequence,
        status.agent.as_ref().map_or("-", AgentId::as_str),
        reason.trim_start_matches("REASON_"),
    )
}
