//! A simulated cluster. It runs the real logic of a master, of agents and of executors, and connects them in memory.
//!
//! The scheduler is not part of the simulated cluster, and exchanges encoded messages with the master. [`super::World`]
//! and the command `proffer test-world` both use this module, so tests behave the same in Rust and in Python. Both run
//! a test step in the same way. They call the step's method, and exchange messages until none are left. Then, as long
//! as [`Cluster::is_waiting`] is true, they call [`Cluster::move_time`] and exchange messages again.

mod agent;
mod competitor;
mod connection;
mod executor;
mod steps;
mod time;

pub use connection::ToScheduler;
pub use steps::InvalidStep;

use super::StartedTask;
use agent::Agent;
use competitor::Competitor;
use connection::Connection;
use master_core::{Body, Change, Config, ConnectionId, Input, LinkId, Master, OperatorReply, effect::AgentState};
use proto_types::{
    AgentId, ClusterId, Epoch, ExecutorId, FrameworkId, Now, OfferId,
    link::ToAgent,
    registry::RegistryChange,
    scheduling::{NumberedEvent, Refusal, Reply},
    time::Monotonic,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use time::Wait;

/// Limits how often the master makes offers while no task is launched. After this many allocation rounds per agent, the
/// master makes no more offers until the simulated time moves.
///
/// Without the limit, a scheduler that declines without a filter would get the same offer again forever, and the test
/// step would never end.
const IDLE_ROUNDS_PER_AGENT: usize = 8;

/// A simulated cluster.
#[derive(Debug)]
pub struct Cluster {
    master: Master,
    registry: Vec<RegistryChange>,
    /// The agents, by hostname.
    agents: BTreeMap<String, Agent>,
    environment: Environment,
    connection: Connection,
    /// The connection of a second scheduler.
    standby: Option<Connection>,
    /// For each connection between the master and an agent, the hostname of that agent.
    links: BTreeMap<LinkId, String>,
    /// The last number that was used as the id of an agent's connection or of a scheduler's stream.
    last_number: u64,
    offers: BTreeSet<OfferId>,
    unreachable: BTreeSet<AgentId>,
    idle_rounds: usize,
    wait: Option<Wait>,
}

/// The state that all agents share.
#[derive(Debug)]
struct Environment {
    now: Now,
    to_master: VecDeque<Input>,
    started: Vec<StartedTask>,
    /// The messages that the scheduler has sent to executors.
    messages: Vec<(ExecutorId, Vec<u8>)>,
    competitors: Vec<Competitor>,
}

impl Environment {
    /// Whether this is one of the competing frameworks that the test has added. The methods with which a test inspects
    /// the cluster leave out the tasks and offers of these frameworks.
    fn is_competitor(&self, framework: &FrameworkId) -> bool {
        self.competitors.iter().any(|competitor| competitor.id.as_ref() == Some(framework))
    }
}

/// The master's answer to an input.
enum Answer {
    Scheduler(Result<Reply, Refusal>),
    Operator(Result<OperatorReply, Refusal>),
}

impl Default for Cluster {
    fn default() -> Self {
        let now = time::at(Monotonic::default());
        Self {
            master: elect(Epoch(1), Vec::new(), now),
            registry: Vec::new(),
            agents: BTreeMap::new(),
            environment: Environment {
                now,
                to_master: VecDeque::new(),
                started: Vec::new(),
                messages: Vec::new(),
                competitors: Vec::new(),
            },
            connection: Connection::default(),
            standby: None,
            links: BTreeMap::new(),
            last_number: 0,
            offers: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            idle_rounds: 0,
            wait: None,
        }
    }
}

impl Cluster {
    /// All tasks that agents have started, in order.
    #[must_use]
    pub fn started(&self) -> &[StartedTask] {
        &self.environment.started
    }

    /// The tasks whose processes are running, as ascending indexes into [`Self::started`].
    #[must_use]
    pub fn running(&self) -> Vec<usize> {
        let executors = self.agents.values().flat_map(|agent| agent.executors.values());
        let processes = executors.flat_map(|executor| executor.processes.values());
        let mut numbers: Vec<usize> = processes.filter_map(|process| process.number).collect();
        numbers.sort_unstable();
        numbers
    }

    /// The number of offers that the scheduler has not answered.
    #[must_use]
    pub fn outstanding_offers(&self) -> usize {
        self.offers.len()
    }

    /// All messages that have reached executors, in order.
    #[must_use]
    pub fn executor_messages(&self) -> &[(ExecutorId, Vec<u8>)] {
        &self.environment.messages
    }

    /// Exchanges messages among the master, the agents and the competing frameworks until no messages are left.
    fn settle(&mut self) {
        loop {
            self.deliver_to_master();
            self.allocate();
            if self.environment.to_master.is_empty() {
                return;
            }
        }
    }

    fn allocate(&mut self) {
        let offers = self.offers.len();
        while self.idle_rounds < self.idle_rounds_max() && self.master.wants_allocation() {
            self.send_to_master(Input::Allocate);
        }
        self.idle_rounds += usize::from(self.offers.len() > offers || !self.environment.to_master.is_empty());
    }

    fn idle_rounds_max(&self) -> usize {
        IDLE_ROUNDS_PER_AGENT * self.agents.len().max(1)
    }

    fn deliver_to_master(&mut self) {
        while let Some(input) = self.environment.to_master.pop_front() {
            self.send_to_master(input);
        }
    }

    /// Passes an input to the master. Writes to the registry take no time here, so all effects are carried out at once.
    fn send_to_master(&mut self, input: Input) -> Option<Answer> {
        let mut effects = Vec::new();
        let mut answer = None;
        self.master.handle(self.environment.now, input, &mut effects);
        for effect in effects {
            match effect.body {
                Body::Append(_, change) => self.registry.push(*change),
                Body::ToAgent(link, message) => self.send_to_agent(link, message),
                Body::CloseLink(link) => self.close_link(link),
                Body::ToScheduler(connection, event) => self.send_to_scheduler(connection, &event),
                Body::RefuseSubscription(connection, refusal) => {
                    self.connection_of(connection).refuse(connection, &refusal)
                }
                Body::CloseConnection(connection) => self.connection_of(connection).close(connection),
                Body::Reply(_, reply) => answer = Some(Answer::Scheduler(reply)),
                Body::OperatorReply(_, reply) => answer = Some(Answer::Operator(reply)),
                Body::Changed(change) => self.record_change(change),
                // The master never gives up its leadership here, because the simulated cluster has only one master at a
                // time.
                Body::EndTerm(_) => {}
            }
        }
        answer
    }

    fn send_to_scheduler(&mut self, connection: ConnectionId, event: &NumberedEvent) {
        let Environment { competitors, to_master, .. } = &mut self.environment;
        match competitors.iter_mut().find(|competitor| competitor.connection == connection) {
            Some(competitor) => to_master.extend(competitor.answer(&event.event)),
            None => self.connection_of(connection).send(connection, event),
        }
    }

    fn send_to_agent(&mut self, link: LinkId, message: ToAgent) {
        let Some(agent) = self.links.get(&link).and_then(|hostname| self.agents.get_mut(hostname)) else { return };
        match &message {
            ToAgent::Registered { id, .. } => agent.id = Some(id.clone()),
            ToAgent::Launch(_) => self.idle_rounds = 0,
            _ => {}
        }
        let link = agent_core::LinkId(link.0);
        let epoch = self.master.epoch();
        agent.handle(agent_core::Input::FromMaster { link, epoch, message }, &mut self.environment);
    }

    fn close_link(&mut self, link: LinkId) {
        let agent = self.links.remove(&link).and_then(|hostname| self.agents.get_mut(&hostname));
        if let Some(agent) = agent.filter(|agent| agent.link == Some(link)) {
            agent.disconnect(&mut self.environment);
        }
    }

    fn record_change(&mut self, change: Change) {
        match change {
            Change::Offer(id, offer) if !self.environment.is_competitor(&offer.framework) => self.offers.insert(id),
            Change::OfferRemoved(id) => self.offers.remove(&id),
            Change::Agent(id, view) if matches!(view.state, AgentState::Unreachable | AgentState::Gone) => {
                self.unreachable.insert(id)
            }
            Change::Agent(id, _) => self.unreachable.remove(&id),
            _ => return,
        };
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

fn elect(epoch: Epoch, registry: Vec<RegistryChange>, now: Now) -> Master {
    let cluster = ClusterId::new("test-world").expect("the id is valid");
    Master::recover(Config::default(), cluster, epoch, registry, now)
}
