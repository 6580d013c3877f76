//! The batch framework's part of the driver: inputs for the core, and what its effects mean.

use crate::{mail::Mailer, round_times::RoundTimes, term::Term};
use batch_api::slurm::{SCRIPT_JOB, SUPERVISOR_CONFIG};
use batch_core::{Answer, Batch, Body, Command, Event, Input, Refused, RequestId};
use framework_durable::{DurableCore, Requests, Shell};
use membership::Member;
use proffer_framework::Context;
use proffer_proto::v1;
use proto_types::scheduling::Acceptance;
use std::sync::Arc;
use tokio::sync::oneshot;

pub(crate) enum Message {
    Command {
        command: Command,
        answer: oneshot::Sender<Result<Answer, Refused>>,
    },
    /// What a background task has found out.
    Input(Input),
}

/// The batch framework's part of the driver.
pub(crate) struct BatchShell {
    name: String,
    requests: Requests<oneshot::Sender<Result<Answer, Refused>>>,
    mailer: Mailer,
    round_times: Arc<RoundTimes>,
}

impl BatchShell {
    pub(crate) fn new(name: String, mailer: Mailer, round_times: Arc<RoundTimes>) -> Self {
        Self { name, requests: Requests::default(), mailer, round_times }
    }

    /// Tells jobs where the masters are, so that their commands find the next leader if this instance dies.
    fn add_addresses(&self, member: &Member, acceptances: &mut [Acceptance]) {
        let launches = acceptances.iter_mut().flat_map(|acceptance| &mut acceptance.launches);
        let mut addresses = None;
        for task in launches.flat_map(|launch| &mut launch.tasks) {
            let variables = &task.command.environment;
            let calls_back = variables.contains_key(SUPERVISOR_CONFIG) || variables.contains_key(SCRIPT_JOB);
            let Some(own) = variables.get("PROFFER_BATCH").filter(|_| calls_back) else {
                continue;
            };
            let addresses = addresses.get_or_insert_with(|| member.discovery()?.for_jobs("batch", &self.name, own));
            if let Some(addresses) = addresses {
                Arc::make_mut(task)
                    .command
                    .environment
                    .insert(proffer_client::discovery::VARIABLE.to_owned(), addresses.clone());
            }
        }
    }
}

impl Shell for BatchShell {
    type Core = Batch;
    type Message = Message;
    type Term = Term;

    fn handle(&mut self, durable: &mut DurableCore<Batch>, input: Input) {
        self.round_times.measure(durable, |durable| durable.apply(input));
    }

    fn on_message(&mut self, durable: &mut DurableCore<Batch>, message: Message) {
        let input = match message {
            Message::Command { command, answer } => {
                Input::Command { request: RequestId(self.requests.add(answer)), command }
            }
            Message::Input(input) => input,
        };
        self.round_times.measure(durable, |durable| drop(durable.handle(input)));
    }

    fn carry_out(&mut self, context: &mut Context<'_>, member: &Member, mut action: Body) {
        if let Body::Accept { acceptances, .. } = &mut action {
            self.add_addresses(member, acceptances);
        }
        match action {
            Body::Accept { acceptances, all_or_nothing } => context.accept_typed(acceptances, all_or_nothing),
            Body::Decline(offers, refuse) => context.decline_for(offers, refuse),
            Body::Kill(tasks, policy) => context.kill_all(tasks, policy),
            Body::Control(agent, control) => context.control_task(agent, control),
            Body::Acknowledge(status) => context.acknowledge(&status),
            Body::SetDemands(demands) => context.set_demands(demands),
            Body::Suppress => context.suppress(),
            Body::Revive => context.revive(),
            Body::Reconcile(queries) => context.reconcile(queries),
            Body::Mail { message, is_retry } => self.mailer.send(message, is_retry),
            Body::MailLost { subject, why } => self.mailer.report_loss(&subject, why),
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
