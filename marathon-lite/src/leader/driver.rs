//! marathon-lite's part of the driver: passes inputs to the core and carries out its effects.

use super::term::Term;
use crate::{
    api::Call,
    clock,
    events::history,
    master::{free_resources, reservations},
    metrics::Metrics,
    probes::Probes,
};
use access::Identity;
use framework_durable::{DurableCore, Requests, Shell, Ticket};
use marathon_lite_core::{
    app::{AppDefinition, PathId, Timestamp},
    events::{Event, api_post, framework_message},
    instances::app_of,
    scheduler::{Answer, Body, Command, Edit, Input, Marathon, Refused, RequestId, View},
};
use membership::Member;
use proffer_framework::{Context, MasterAddress, TaskId};
use proto_types::SchedulerEvent;
use serde_json::Value;
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::sync::oneshot;

/// The key under which the shell keeps the addresses of callbacks. The core never sees it.
pub(crate) const CALLBACKS_KEY: &str = "shell/callbacks";

/// Something for the driver.
#[derive(Debug)]
pub(crate) enum Message {
    Command {
        caller: Arc<Identity>,
        command: Box<Command>,
        /// What is told if it is done.
        notice: Option<Notice>,
        answer: oneshot::Sender<Result<Answer, Refused>>,
    },
    /// An operator has seen the report about a restore. The sender is told once that is stored.
    ConfirmRestore(oneshot::Sender<()>),
    /// A probe found something out.
    Input(Input),
    /// Stores or removes bytes that the core never sees. The sender is told once that is done.
    Store { key: String, value: Option<Vec<u8>>, done: oneshot::Sender<()> },
    /// This is to be kept. The core never sees it.
    Keep {
        key: &'static str,
        value: Value,
        /// Told once they are.
        done: oneshot::Sender<()>,
    },
}

impl From<Input> for Message {
    fn from(input: Input) -> Self {
        Self::Input(input)
    }
}

/// What is told of a request that was done: who asked for what.
#[derive(Debug, Clone)]
pub(crate) struct Notice {
    subject: Subject,
    client: String,
    uri: String,
}

/// An event about a request: when, by whom, and where.
pub(crate) type RequestEvent = fn(Timestamp, &str, &str) -> Event;

/// What a request was about.
#[derive(Debug, Clone)]
enum Subject {
    /// These apps were made or changed.
    Apps(Vec<PathId>),
    /// This happened to a pod.
    Pod(RequestEvent),
}

impl Notice {
    /// An app was made or changed.
    pub(crate) fn app(call: &Call, edit: &Edit) -> Self {
        let apps = match edit {
            Edit::CreateApp(body) | Edit::UpdateApps { body, .. } | Edit::Apply(body) => named(body),
            Edit::UpdateApp { id, .. } => vec![id.clone()],
            _ => Vec::new(),
        };
        Self { subject: Subject::Apps(apps), client: call.client.clone(), uri: call.uri.clone() }
    }

    /// This app was changed.
    pub(crate) fn of_app(call: &Call, id: &PathId) -> Self {
        Self { subject: Subject::Apps(vec![id.clone()]), client: call.client.clone(), uri: call.uri.clone() }
    }

    /// A pod was made, changed or removed.
    pub(crate) fn pod(call: &Call, event: RequestEvent) -> Self {
        Self { subject: Subject::Pod(event), client: call.client.clone(), uri: call.uri.clone() }
    }
}

/// The ids in a body that is an app, a list of them, or has one.
fn named(body: &Value) -> Vec<PathId> {
    let id = |app: &Value| PathId::parse(app.get("id")?.as_str()?).ok();
    match body.get("apps").unwrap_or(body) {
        Value::Array(apps) => apps.iter().filter_map(id).collect(),
        app => id(app).into_iter().collect(),
    }
}

/// A request that is not answered yet.
struct Waiting {
    notice: Option<Notice>,
    answer: oneshot::Sender<Result<Answer, Refused>>,
}

/// marathon-lite's part of the driver.
pub(crate) struct MarathonShell {
    term: Arc<Term>,
    probes: Probes,
    metrics: Arc<Metrics>,
    masters: Vec<MasterAddress>,
    requests: Requests<Waiting>,
    /// Shell writes that somebody waits for.
    kept: VecDeque<(Ticket, oneshot::Sender<()>)>,
}

impl MarathonShell {
    /// The shell of this term.
    pub(crate) fn new(term: Arc<Term>, probes: Probes, metrics: Arc<Metrics>, masters: Vec<MasterAddress>) -> Self {
        Self { term, probes, metrics, masters, requests: Requests::default(), kept: VecDeque::new() }
    }

    /// Whoever is ready stays so, and is asked no more.
    fn end_readiness(&mut self, instance: &TaskId, view: &View) {
        let app = app_of(instance);
        let instances = app.and_then(|app| view.instances.get(&app));
        let waits = instances.and_then(|known| known.get(instance)).is_some_and(|known| !known.readiness.ready);
        if !waits {
            self.probes.stop_readiness(instance);
        }
    }

    fn reply(&mut self, request: RequestId, result: Result<Answer, Refused>) {
        let Some(Waiting { notice, answer }) = self.requests.take(request.0) else { return };
        if let (Some(notice), Ok(Answer::Deployed { created, .. })) = (notice, &result) {
            self.publish_notice(notice, created.as_deref());
        }
        // Whoever asked may have gone.
        let _ = answer.send(result);
    }

    fn publish_notice(&self, notice: Notice, created: Option<&AppDefinition>) {
        let Notice { subject, client, uri } = notice;
        let events = self.term.events();
        let now = clock::timestamp();
        match subject {
            Subject::Pod(event) => events.publish(&event(now, &client, &uri)),
            Subject::Apps(apps) => {
                let apps = created.map_or(apps, |app| vec![app.id.clone()]);
                let view = self.term.view();
                for app in apps.iter().filter_map(|id| view.root.app(id)) {
                    events.publish(&api_post(now, &client, &uri, app));
                }
            }
        }
    }
}

impl Shell for MarathonShell {
    type Core = Marathon;
    type Message = Message;
    type Term = Term;

    fn on_event(&mut self, event: &SchedulerEvent) {
        match event {
            SchedulerEvent::Message { agent, executor, data } => {
                let data = String::from_utf8_lossy(data);
                self.term.events().publish(&framework_message(clock::timestamp(), executor, agent, &data));
            }
            SchedulerEvent::Failure { agent, message, .. } => {
                tracing::warn!(%agent, message, "the master reported the failure of an agent or executor");
            }
            _ => {}
        }
    }

    fn handle(&mut self, durable: &mut DurableCore<Marathon>, input: Input) {
        self.metrics.inputs.inc();
        let answered = match &input {
            Input::Readiness { instance, .. } => Some(instance.clone()),
            _ => None,
        };
        let view = durable.handle(input);
        if let Some(instance) = answered {
            self.end_readiness(&instance, &view);
        }
    }

    fn on_message(&mut self, durable: &mut DurableCore<Marathon>, message: Message) {
        match message {
            Message::Input(input) => self.handle(durable, input),
            Message::Command { caller, command, notice, answer } => {
                let request = RequestId(self.requests.add(Waiting { notice, answer }));
                let input = match caller.is_unchecked() {
                    true => Input::Command { request, command: *command },
                    false => Input::CommandOf { caller, request, command: *command },
                };
                self.handle(durable, input);
            }
            Message::ConfirmRestore(done) => {
                self.handle(durable, Input::ConfirmRestore);
                self.kept.push_back((durable.last_ticket(), done));
            }
            Message::Store { key, value, done } => {
                durable.change(vec![(key, value)]);
                self.kept.push_back((durable.last_ticket(), done));
            }
            Message::Keep { key, value, done } => {
                let ticket = durable.store(key.to_owned(), value.to_string().into_bytes());
                self.kept.push_back((ticket, done));
            }
        }
    }

    fn carry_out(&mut self, context: &mut Context<'_>, member: &Member, body: Body) {
        match body {
            Body::Accept(acceptance) => context.accept_typed(vec![acceptance], false),
            Body::Reserve(agent, reservation) => {
                reservations::claim(context.handle(), self.term.inbox(), agent, *reservation)
            }
            Body::Unreserve(agent, reservation) => {
                reservations::unreserve(context.handle(), self.term.inbox(), agent, reservation)
            }
            Body::ListVolumes => {
                crate::master::volumes::list(&self.masters, self.term.inbox(), self.term.config.launch.role.clone())
            }
            Body::Decline(offers, refuse) => context.decline_for(offers, refuse),
            Body::Kill(task, policy) => context.kill_all([task], policy),
            Body::Acknowledge(status) => context.acknowledge(&status),
            Body::Suppress => context.suppress(),
            Body::Revive => context.revive(),
            Body::SetRoles(roles) => context.set_roles(roles),
            Body::SetDemands(demands) => context.set_demands(demands),
            Body::Reconcile(queries) => context.reconcile(queries),
            Body::ListFreeResources { asked, roles } => {
                free_resources::list(&self.masters, self.term.inbox(), asked, roles)
            }
            Body::ListCpuUsage(framework, apps) => {
                crate::master::usage::list(&self.masters, self.term.inbox(), &framework, &apps)
            }
            Body::StartHealthProbe(task, check, probe) => self.probes.start_health(&task, check, probe),
            Body::StartReadinessProbe(task, probe) => self.probes.start_readiness(&task, probe),
            Body::StopProbes(task) => self.probes.stop(&task),
            Body::Reply(request, result) => self.reply(request, result),
            Body::Publish(event) => self.term.events().publish(&event),
            Body::Record(record) => member.record_event(history::event(*record, &self.term.view())),
        }
    }

    fn on_stored(&mut self, ticket: Ticket, took: Option<Duration>) {
        took.into_iter().for_each(|took| self.metrics.on_commit(took));
        while let Some((_, done)) = self.kept.pop_front_if(|(pushed, _)| *pushed <= ticket) {
            // Whoever waited may have gone.
            let _ = done.send(());
        }
    }

    fn on_settled(&mut self, held: usize) {
        self.metrics.show_queues(held, self.requests.waiting());
    }
}
