//! The batch framework's part of the driver: inputs for the core, and what its deeds mean.

use crate::term::Term;
use batch_core::{Answer, Batch, Body, Command, Event, Input, Refused, RequestId};
use framework_durable::{Keeper, Report, Requests, Shell};
use membership::Member;
use proffer_framework::Context;
use proffer_proto::v1;
use tokio::sync::oneshot;

/// Something for the driver.
pub(crate) enum Message {
    /// What a client wants, and where the answer goes.
    Command { command: Command, answer: oneshot::Sender<Result<Answer, Refused>> },
    /// What a background task has found out.
    Input(Input),
}

/// The batch framework's part of the driver.
#[derive(Default)]
pub(crate) struct BatchShell {
    requests: Requests<oneshot::Sender<Result<Answer, Refused>>>,
}

impl Shell for BatchShell {
    type Core = Batch;
    type Message = Message;
    type Term = Term;

    fn input_for(&mut self, report: Report) -> Option<Input> {
        Some(match report {
            Report::Subscribed { framework, resumed } => Input::Subscribed { framework, resumed },
            Report::Disconnected => Input::Disconnected,
            Report::Offers(offers) => Input::Offers(offers),
            Report::Rescinded(offers) => Input::Rescinded(offers),
            Report::Update(status) => Input::Update(status),
            Report::Rejected { task, rejection } => Input::Rejected { task, rejection },
            Report::AgentNotices(notices) => Input::AgentNotices(notices),
            Report::Tick => Input::Tick,
            Report::Message { .. } | Report::Failure { .. } => return None,
        })
    }

    fn on_message(&mut self, keeper: &mut Keeper<Batch>, message: Message) {
        keeper.handle(match message {
            Message::Command { command, answer } => {
                Input::Command { request: RequestId(self.requests.add(answer)), command }
            }
            Message::Input(input) => input,
        });
    }

    fn carry_out(&mut self, context: &mut Context<'_>, member: &Member, deed: Body) {
        match deed {
            Body::Accept { acceptances, all_or_nothing: true } => context.accept_all_or_nothing(acceptances),
            Body::Accept { acceptances, all_or_nothing: false } => {
                acceptances.into_iter().for_each(|acceptance| context.accept(acceptance));
            }
            Body::Decline(offers, refuse) => context.decline_for(offers, refuse),
            Body::Kill(tasks, policy) => context.kill_all(tasks, policy),
            Body::Acknowledge(status) => context.acknowledge(&status),
            Body::Suppress => context.suppress(),
            Body::Revive => context.revive(),
            Body::Reconcile(queries) => context.reconcile(queries),
            Body::Record(event) => member.record_event(history_event(*event)),
            Body::Reply(request, answer) => {
                if let Some(waiting) = self.requests.take(request.0) {
                    // Whoever asked may have gone.
                    let _ = waiting.send(answer);
                }
            }
        }
    }
}

fn history_event(event: Event) -> v1::HistoryEvent {
    v1::HistoryEvent {
        id: event.id,
        time_ms: event.at.0,
        kind: event.kind.to_owned(),
        subjects: vec![event.subject.into()],
        summary: event.summary,
        is_failure: event.is_failure,
        owner: event.owner,
        details: event.details.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        ..v1::HistoryEvent::default()
    }
}
