//! The core's state, and the order of the steps that handle an input.

use crate::{
    Action, Answer, Config, Container, Event, Input, Inventory, Refusal, RequestId, View,
    claims::Claims,
    commands::Postponed,
    containers::Containers,
    nodes::Executors,
    placement::{Demands, Offers, Queue},
    restore::News,
    secret::{Ids, Secret},
    store::Unsaved,
};
use durable_core::{Effect, Machine, Outbox};
use proto_types::{AgentId, FrameworkId, Now, SchedulerEvent, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long a refusal for lack of resources is shown as a problem.
const REFUSAL_SHOWN_FOR: Duration = Duration::from_secs(60);

/// The whole state of the front.
#[derive(Debug)]
pub struct Pool {
    pub(crate) config: Config,
    pub(crate) view: View,
    pub(crate) ids: Ids,
    /// Signs the records in containers' labels.
    pub(crate) secret: Secret,
    pub(crate) containers: Containers,
    pub(crate) claims: Claims,
    pub(crate) executors: Executors,
    /// For each agent, the containers and volumes in its engine that belong to other agents.
    pub(crate) foreign_objects: BTreeMap<AgentId, Inventory>,
    /// For each agent, the restored volumes that its inventory lacks. They are kept until its containers are listed.
    pub(crate) unlisted_volumes: BTreeMap<AgentId, Vec<String>>,
    /// The hostname and name of each volume that its owner removed while its agent was gone. Such a volume must not
    /// return with its machine.
    pub(crate) discarded_volumes: BTreeSet<(String, String)>,
    pub(crate) queue: Queue,
    pub(crate) offers: Offers,
    pub(crate) demands: Demands,
    pub(crate) policies: Vec<::access::budget::Budgets>,
    pub(crate) postponed: Vec<Postponed>,
    pub(crate) unsaved: Unsaved,
    pub(crate) outbox: Outbox<Action>,
    /// The time of the input that is being handled.
    pub(crate) now: Now,
    pub(crate) subscribed_at: Monotonic,
}

impl Machine for Pool {
    type Input = Input;
    type Action = Action;
    type View = View;

    const TICK: Input = Input::Tick;

    fn input_for(event: SchedulerEvent) -> Option<Input> {
        let is_ignored = matches!(
            event,
            SchedulerEvent::Message { .. } | SchedulerEvent::AgentNotices(_) | SchedulerEvent::Refused { .. }
        );
        (!is_ignored).then_some(Input::Scheduler(event))
    }

    fn handle(&mut self, now: Now, input: Input, effects: &mut Vec<Effect<Action>>) {
        self.now = now;
        let is_tick = matches!(input, Input::Tick);
        match input {
            Input::Command { request, command } => self.on_command(request, command),
            Input::Scheduler(event) => self.on_scheduler_event(event),
            Input::Node { agent, report } => {
                self.on_report(&agent, report);
                self.retry_postponed();
            }
            Input::Agents(agents) => self.expect_engines(agents),
            Input::KnownAgents(agents) => self.on_known_agents(agents),
            Input::AgentGone(agent) => self.on_agent_gone(&agent),
            Input::Policies(policies) => self.policies = policies,
            Input::Tick => self.on_tick(),
        }
        self.review_containers();
        self.use_offers();
        self.review_containers();
        self.revive_or_suppress();
        if is_tick {
            self.declare_demands();
        }
        self.view.waiting = self.queue.len();
        self.save();
        self.outbox.flush(effects);
    }

    fn view(&self) -> View {
        self.view.clone()
    }
}

impl Pool {
    /// An empty pool.
    #[must_use]
    pub fn new(config: Config, now: Now) -> Self {
        let mut ids = Ids::new(config.seed.clone());
        Self {
            config,
            view: View::default(),
            secret: Secret(ids.digits(64)),
            ids,
            containers: Containers::default(),
            claims: Claims::default(),
            executors: Executors::default(),
            foreign_objects: BTreeMap::new(),
            unlisted_volumes: BTreeMap::new(),
            discarded_volumes: BTreeSet::new(),
            queue: Queue::default(),
            offers: Offers::default(),
            demands: Demands::default(),
            policies: Vec::new(),
            postponed: Vec::new(),
            unsaved: Unsaved::default(),
            outbox: Outbox::default(),
            now,
            subscribed_at: now.monotonic,
        }
    }

    fn on_scheduler_event(&mut self, event: SchedulerEvent) {
        match event {
            SchedulerEvent::Subscribed { framework, resumed } => self.on_subscribed(framework, resumed),
            SchedulerEvent::Disconnected { .. } => self.view.subscribed = false,
            SchedulerEvent::DemandsUnsupported => self.demands.are_unsupported = true,
            SchedulerEvent::OfferDetails(details) => self.offers.on_details(details),
            SchedulerEvent::Offers(offers) => {
                for offer in offers.iter() {
                    self.on_offer(offer);
                }
            }
            SchedulerEvent::Rescinded(offers) => self.on_rescinded(&offers),
            SchedulerEvent::Update(status) => self.on_update(status),
            SchedulerEvent::Rejected { task, rejection } => self.on_rejected(&task, &rejection),
            SchedulerEvent::Failure { agent, executor, message } => {
                self.on_failure(&agent, executor.is_some(), message)
            }
            SchedulerEvent::Standby(_)
            | SchedulerEvent::StoredState(_)
            | SchedulerEvent::Reconciled
            | SchedulerEvent::Message { .. }
            | SchedulerEvent::AgentNotices(_)
            | SchedulerEvent::Refused { .. }
            | SchedulerEvent::Release(_) => {}
        }
    }

    fn on_subscribed(&mut self, framework: FrameworkId, resumed: bool) {
        if self.view.framework.as_ref() != Some(&framework) {
            self.save_identity(&framework);
            self.view.framework = Some(framework);
        }
        self.view.subscribed = true;
        self.demands.are_unsupported = false;
        self.subscribed_at = self.now.monotonic;
        self.offers.on_subscribed(resumed);
        self.reconcile();
    }

    fn on_tick(&mut self) {
        self.retry_postponed();
        self.update_wait(News::Tick);
        self.check_nodes();
        self.check_tasks();
        self.check_queue();
        self.containers.expire_removed(self.now.monotonic);
        let shown_from = self.now.wall.0.saturating_sub(REFUSAL_SHOWN_FOR.as_secs() * 1000);
        self.view.last_refusal.take_if(|(at, _)| at.0 < shown_from);
        self.unsaved.is_due = true;
    }

    pub(crate) fn reply(&mut self, request: RequestId, answer: Result<Answer, Refusal>) {
        self.outbox.push(Action::Reply(request, answer));
    }

    pub(crate) fn record_event(&mut self, kind: &'static str, container: &Container, summary: String) {
        self.record_event_for(kind, (&container.name, &container.owner), Some(&container.agent), summary);
    }

    pub(crate) fn record_event_for(
        &mut self,
        kind: &'static str,
        (name, owner): (&str, &str),
        agent: Option<&AgentId>,
        summary: String,
    ) {
        self.outbox.push(Action::Record(Box::new(Event {
            id: self.ids.digits(32),
            at: self.now.wall,
            kind,
            container: name.to_owned(),
            agent: agent.cloned(),
            owner: owner.to_owned(),
            summary,
            is_failure: !matches!(kind, "container_adopted" | "container_removed"),
        })));
    }
}
