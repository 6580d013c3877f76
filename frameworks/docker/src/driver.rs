//! The front's part of the driver: inputs for the core, and what its actions mean.

use crate::{
    engines::{self, Engines},
    term::Term,
};
use axum::http::Method;
use docker_front_core::{Action, Answer, Command, Event, Input, Pool, Refusal, RequestId};
use framework_durable::{DurableCore, Requests, Shell};
use membership::Member;
use proffer_framework::Context;
use proffer_proto::v1;
use proto_types::{
    AgentId, SchedulerEvent,
    subject::{Subject, SubjectKind},
};
use std::sync::Arc;
use tokio::sync::oneshot;

type Reply = oneshot::Sender<Result<Answer, Refusal>>;

pub(crate) enum Message {
    Command {
        command: Command,
        answer: Reply,
    },
    /// The report of a node executor, or the master's list of agents.
    Input(Box<Input>),
}

pub(crate) struct DockerShell {
    term: Arc<Term>,
    requests: Requests<Reply>,
}

/// Logs a failure. Returns `None` if the engine has not answered.
async fn call_engine(engines: &Engines, agent: &AgentId, method: Method, path: &str) -> Option<engines::Reply> {
    let result = engines.call(agent, method, path, None).await;
    let why = match &result {
        Ok(reply) if reply.status.is_server_error() => reply.message(),
        Ok(_) => return result.ok(),
        Err(error) => error.to_string(),
    };
    tracing::warn!(%agent, path, why, "cannot start, stop, rename or remove a container");
    result.ok()
}

impl DockerShell {
    pub(crate) fn new(term: Arc<Term>) -> Self {
        Self { term, requests: Requests::default() }
    }

    /// Nobody needs the answer, because the core sees the result in a report, or asks again.
    fn tell_engine(&self, agent: AgentId, method: Method, path: String) {
        let engines = self.term.engines.clone();
        let call = async move { call_engine(&engines, &agent, method, &path).await };
        tokio::spawn(self.term.over().run_until_cancelled_owned(call));
    }

    fn start_container(&self, agent: AgentId, id: String) {
        let term = Arc::clone(&self.term);
        tokio::spawn(self.term.over().run_until_cancelled_owned(async move {
            let path = format!("/containers/{id}/start");
            let Some(reply) = call_engine(&term.engines, &agent, Method::POST, &path).await else { return };
            let has_failed = reply.status.is_client_error() || reply.status.is_server_error();
            let error = has_failed.then(|| reply.message());
            // The only error is the end of the term. The next leader then sees whether the container runs.
            let _ = term.ask(Command::StartAnswered { id, error }).await;
        }));
    }

    fn reply(&mut self, request: RequestId, answer: Result<Answer, Refusal>) {
        let Some(waiting) = self.requests.take(request.0) else { return };
        // Without its handler, nobody would create the container.
        if let Err(Ok(Answer::Placed(placed))) = waiting.send(answer) {
            let term = Arc::clone(&self.term);
            tokio::spawn(async move { term.ask(Command::Abandon(placed.container.key.clone())).await.is_ok() });
        }
    }
}

impl Shell for DockerShell {
    type Core = Pool;
    type Message = Message;
    type Term = Term;

    fn on_event(&mut self, event: &SchedulerEvent) {
        self.term.engines.on_event(self.term.framework(), self.term.view().pool(), event);
    }

    fn on_message(&mut self, durable: &mut DurableCore<Pool>, message: Message) {
        durable.apply(match message {
            Message::Command { command, answer } => {
                Input::Command { request: RequestId(self.requests.add(answer)), command }
            }
            Message::Input(input) => *input,
        });
    }

    fn carry_out(&mut self, context: &mut Context<'_>, member: &Member, action: Action) {
        match action {
            Action::Accept(acceptance) => context.accept_typed(vec![acceptance], false),
            Action::Decline(offers, refuse) => context.decline_for(offers, refuse),
            Action::Kill(task) => context.kill(task),
            Action::Acknowledge(status) => context.acknowledge(&status),
            Action::Suppress => context.suppress(),
            Action::Revive => context.revive(),
            Action::SetDemands(demands) => context.set_demands(demands),
            Action::Reconcile(queries) => context.reconcile(queries),
            Action::StopContainer(agent, id) => self.tell_engine(agent, Method::POST, format!("/containers/{id}/stop")),
            Action::StartContainer(agent, id) => self.start_container(agent, id),
            Action::RenameContainer { agent, id, name } => {
                self.tell_engine(agent, Method::POST, format!("/containers/{id}/rename?name={name}"));
            }
            Action::RemoveContainer(agent, id) => {
                self.tell_engine(agent, Method::DELETE, format!("/containers/{id}?force=1&v=1"));
            }
            Action::RemoveLostContainer(agent, id) => {
                tracing::info!(%agent, id, "removing a container of an agent that is gone");
                self.tell_engine(agent, Method::DELETE, format!("/containers/{id}?force=1"));
            }
            Action::CorrectInterruption { agent, key, is_interrupted } => {
                let engines = self.term.engines.clone();
                let correct = async move { engines.correct_interruption(&agent, &key.0, is_interrupted).await };
                tokio::spawn(self.term.over().run_until_cancelled_owned(correct));
            }
            Action::Record(event) => {
                tracing::info!(kind = event.kind, owner = event.owner, "{}", event.summary);
                member.record_event(history_event(*event, &self.term));
            }
            Action::Reply(request, answer) => self.reply(request, answer),
        }
    }
}

fn history_event(event: Event, term: &Term) -> v1::HistoryEvent {
    let framework = term.framework_id().map(|id| Subject::new(SubjectKind::Framework, id.as_str()));
    let agent = event.agent.map(|id| Subject::new(SubjectKind::Agent, id.as_str()));
    v1::HistoryEvent {
        id: event.id,
        time_ms: event.at.0,
        kind: event.kind.to_owned(),
        subjects: framework.into_iter().chain(agent).map(Into::into).collect(),
        summary: event.summary,
        is_failure: event.is_failure,
        owner: event.owner,
        details: [("container".to_owned(), event.container)].into(),
        ..v1::HistoryEvent::default()
    }
}
