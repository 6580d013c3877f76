//! Starts the node executors, and follows the states of their engines.
//!
//! An executor only starts with a task. So each agent with an engine gets a tiny task that ends at once. That happens
//! after the first request, and again whenever the agent has no tunnel.

use crate::{
    Answer, Engine, Network, Node, NodeReport, NodeState, Pool, RequestId, claims::backoff, protocol::API_VERSION_MAX,
    restore::News, store::Object, view::has_engine_attribute,
};
use proto_types::{AgentId, AgentInfo, TaskId, time::Monotonic};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

/// How long an executor gets to open its tunnel, before it is assumed not to run.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);

/// The pause between two attempts to replace an executor of an earlier release.
const UPGRADE_PAUSE: Duration = Duration::from_secs(60);

/// How long a request waits for the first engine.
const FIRST_ENGINE_WITHIN: Duration = Duration::from_secs(20);

/// After a request has waited so long, agents that have not announced an engine are tried too.
const TRY_ALL_AFTER: Duration = Duration::from_secs(2);

/// An agent that is away is forgotten after the first time if it surely has no containers, and else after the second.
const FORGET_AFTER: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(7 * 86_400));

#[derive(Debug, Default)]
pub(crate) struct Executors {
    /// The agents that are not ready.
    absent: BTreeMap<AgentId, Absence>,
    /// The requests that wait for engines, and since when.
    requests: VecDeque<(RequestId, Monotonic)>,
    /// When the first of these requests came in this term.
    first_request: Option<Monotonic>,
    /// The agents with an engine that the master has listed, and until when requests wait for their first offer.
    expected: (Vec<AgentId>, Monotonic),
    /// When an executor was last launched beside one of an earlier release.
    upgraded_at: BTreeMap<AgentId, Monotonic>,
}

#[derive(Debug, Default)]
struct Absence {
    since: Monotonic,
    /// When the executor may be launched.
    launch_at: Monotonic,
    /// Whether offers were asked for since then.
    has_revived: bool,
    launches: u32,
    /// The task that is starting the executor, and the time of its launch.
    task: Option<(TaskId, Monotonic)>,
    has_released_claims: bool,
}

impl Absence {
    fn new(since: Monotonic) -> Self {
        Self { since, launch_at: since + CONNECT_WITHIN, ..Self::default() }
    }
}

impl Executors {
    pub(crate) fn has_requests(&self) -> bool {
        !self.requests.is_empty()
    }
}

impl Pool {
    /// The agent's record, for changing. A new one is away.
    pub(crate) fn add_node(&mut self, agent: &AgentId) -> &mut Node {
        let now = self.now;
        Arc::make_mut(self.view.nodes.entry(agent.clone()).or_insert_with(|| {
            self.executors.absent.insert(agent.clone(), Absence::new(now.monotonic));
            self.unsaved.later(Object::Node(agent.clone()));
            Arc::new(Node {
                id: agent.clone(),
                hostname: agent.to_string(),
                info: Arc::default(),
                joined: now.wall,
                state: NodeState::Away(String::new()),
                since: now.wall,
                engine: Arc::default(),
                images: Arc::default(),
                containers: 0,
                claims: 0,
            })
        }))
    }

    pub(crate) fn describe_node(&mut self, agent: &AgentId, info: &Arc<AgentInfo>) {
        if self.view.nodes.get(agent).is_some_and(|node| node.info != *info) {
            let node = self.add_node(agent);
            node.hostname = info.hostname.clone();
            node.info = Arc::clone(info);
            self.unsaved.later(Object::Node(agent.clone()));
        }
    }

    fn set_node_state(&mut self, agent: &AgentId, state: NodeState) {
        let now = self.now;
        let node = self.add_node(agent);
        let is_new = std::mem::discriminant(&node.state) != std::mem::discriminant(&state);
        node.state = state;
        if !is_new {
            return;
        }
        node.since = now.wall;
        if node.is_ready() {
            self.executors.absent.remove(agent);
            self.view.gone.remove(agent);
            self.offers.ask_again();
        } else {
            self.executors.absent.insert(agent.clone(), Absence::new(now.monotonic));
        }
        self.containers.review_agent(agent);
    }

    pub(crate) fn on_report(&mut self, agent: &AgentId, report: NodeReport) {
        let is_reporting = self.view.nodes.get(agent).is_some_and(|node| node.is_reporting());
        match report {
            NodeReport::EngineUp { engine, containers } => {
                self.set_node_state(agent, NodeState::Ready);
                self.on_all_containers(agent, containers);
                self.mark_missing_volumes(agent);
                self.update_wait(News::Settled(agent));
                self.set_engine(agent, engine);
            }
            NodeReport::EngineChanged(engine) if is_reporting => self.set_engine(agent, engine),
            NodeReport::Container(container) if is_reporting => self.on_one_container(agent, container),
            NodeReport::EngineChanged(_) | NodeReport::Container(_) => {}
            NodeReport::Inventory(inventory) => self.on_inventory(agent, inventory),
            // With `EngineDown`, the core would end the claims, and the node executor would stop their containers.
            NodeReport::InventoryFailed => {
                let why = "its engine has not listed its volumes and containers".to_owned();
                self.set_node_state(agent, NodeState::Away(why));
            }
            NodeReport::Removed(id) => self.on_container_removed(agent, &id),
            NodeReport::Images(images) => self.add_node(agent).images = Arc::new(images),
            NodeReport::EngineDown(why) => self.set_node_state(agent, NodeState::EngineDown(why)),
            NodeReport::Disconnected if self.view.nodes.contains_key(agent) => {
                self.set_node_state(agent, NodeState::Away(String::new()));
            }
            NodeReport::Disconnected => {}
        }
        self.answer_engine_requests();
    }

    fn set_engine(&mut self, agent: &AgentId, engine: Engine) {
        let (major, minor) = API_VERSION_MAX;
        let state = match engine.min_api_version().filter(|least| *least > API_VERSION_MAX) {
            None => NodeState::Ready,
            Some(least) => NodeState::LeftOut(format!(
                "its engine needs API version {}.{}, but this release knows at most {major}.{minor}",
                least.0, least.1
            )),
        };
        self.add_node(agent).engine = Arc::new(engine);
        self.set_node_state(agent, state);
        self.offers.ask_again();
    }

    /// An executor or a whole agent is lost. Only the tunnel says whether the engine can still be reached.
    pub(crate) fn on_failure(&mut self, agent: &AgentId, is_executor: bool, message: String) {
        let Some(node) = self.view.nodes.get(agent) else { return };
        if !matches!(node.state, NodeState::Away(_)) {
            return;
        }
        self.set_node_state(agent, NodeState::Away(if is_executor { message } else { String::new() }));
        if let Some(absence) = self.executors.absent.get_mut(agent).filter(|absence| absence.launches == 0) {
            absence.launch_at = self.now.monotonic;
        }
    }

    pub(crate) fn on_executor_task_failed(&mut self, task: &TaskId, why: &str) {
        let mut absent = self.executors.absent.iter_mut();
        let found =
            absent.find_map(|(agent, absence)| absence.task.take_if(|(own, _)| own == task).map(|_| agent.clone()));
        if let Some(agent) = found {
            self.on_failure(&agent, true, format!("its node executor did not start: {why}"));
        }
    }

    /// Whether an offer of this agent should be used to start its executor.
    pub(crate) fn needs_executor(&self, agent: &AgentId, info: &AgentInfo) -> bool {
        let now = self.now.monotonic;
        let waits_since =
            self.executors.requests.front().map(|(_, since)| *since).into_iter().chain(self.queue.oldest());
        let tries_all = waits_since.min().is_some_and(|since| now >= since + TRY_ALL_AFTER);
        let Some(node) = self.view.nodes.get(agent) else {
            return self.wants_offers() && (tries_all || has_engine_attribute(info));
        };
        matches!(node.state, NodeState::Away(_))
            && (tries_all || self.view.expects_engine(node))
            && self.executors.absent.get(agent).is_some_and(|absence| absence.launch_at <= now)
    }

    pub(crate) fn on_executor_launched(&mut self, agent: &AgentId, info: &Arc<AgentInfo>, task: TaskId) {
        self.add_node(agent);
        self.describe_node(agent, info);
        let now = self.now.monotonic;
        let absence = self.executors.absent.entry(agent.clone()).or_default();
        absence.launches += 1;
        absence.launch_at =
            now + CONNECT_WITHIN + backoff(absence.launches.saturating_mul(2), Duration::from_secs(240));
        absence.has_revived = false;
        absence.task = Some((task, now));
    }

    pub(crate) fn may_upgrade_executor(&self, agent: &AgentId) -> bool {
        self.view.nodes.contains_key(agent)
            && self.executors.upgraded_at.get(agent).is_none_or(|at| self.now.monotonic >= *at + UPGRADE_PAUSE)
    }

    pub(crate) fn on_executor_upgraded(&mut self, agent: AgentId) {
        self.executors.upgraded_at.insert(agent, self.now.monotonic);
    }

    pub(crate) fn expect_engines(&mut self, agents: Vec<(AgentId, AgentInfo)>) {
        let with_engine = agents.into_iter().filter(|(_, info)| has_engine_attribute(info));
        self.executors.expected = (with_engine.map(|(agent, _)| agent).collect(), self.now.monotonic + CONNECT_WITHIN);
    }

    pub(crate) fn connect_engines(&mut self, request: RequestId) {
        self.executors.requests.push_back((request, self.now.monotonic));
        self.answer_engine_requests();
        // Every request comes here while an agent stays away after a restart.
        if self.executors.has_requests() {
            self.offers.ask_again();
        }
    }

    /// Answers once an engine is ready and the others had time to connect, so that the first request sees all of them.
    fn answer_engine_requests(&mut self) {
        if self.executors.requests.is_empty() {
            return;
        }
        let now = self.now.monotonic;
        // Later, an agent that never connects must not hold up a working pool for as long.
        let is_starting = now < *self.executors.first_request.get_or_insert(now) + FIRST_ENGINE_WITHIN;
        let is_connecting = |(agent, absence): (&AgentId, &Absence)| {
            let since = absence.task.as_ref().map_or(absence.since, |(_, launched)| *launched);
            let is_silent = self.view.nodes.get(agent).is_some_and(|node| node.state == NodeState::Away(String::new()));
            is_silent && (is_starting && absence.launches > 0 || absence.launches <= 1 && now < since + CONNECT_WITHIN)
        };
        let has_engine = self.view.engines().next().is_some();
        let (expected, until) = &self.executors.expected;
        let awaits_offer = now < *until && expected.iter().any(|agent| !self.view.nodes.contains_key(agent));
        let awaits_list = is_starting && self.view.awaits_agents();
        let is_complete =
            has_engine && !awaits_offer && !awaits_list && !self.executors.absent.iter().any(is_connecting);
        let is_due = |(_, since): &mut (RequestId, Monotonic)| is_complete || now >= *since + FIRST_ENGINE_WITHIN;
        while let Some((request, _)) = self.executors.requests.pop_front_if(is_due) {
            self.reply(request, if has_engine { Ok(Answer::Done) } else { Err(self.view.no_engine()) });
        }
    }

    pub(crate) fn check_nodes(&mut self) {
        let now = self.now.monotonic;
        let mut lost = Vec::new();
        let mut down = Vec::new();
        for (agent, absence) in &mut self.executors.absent {
            let Some(node) = self.view.nodes.get(agent) else { continue };
            let lasted = now.since(absence.since);
            let is_empty = node.containers == 0 && !self.view.restore.awaits(agent);
            match node.state {
                NodeState::Away(_) if lasted >= if is_empty { FORGET_AFTER.0 } else { FORGET_AFTER.1 } => {
                    lost.push(agent.clone());
                    absence.since = now;
                }
                NodeState::Away(_) if absence.launch_at <= now && !absence.has_revived => {
                    absence.has_revived = true;
                    self.offers.ask_again();
                }
                NodeState::EngineDown(_) if lasted >= self.config.adopt_within / 2 && !absence.has_released_claims => {
                    absence.has_released_claims = true;
                    down.push(agent.clone());
                }
                _ => {}
            }
        }
        lost.iter().for_each(|agent| self.forget_node(agent));
        // If containers have survived their engine, they get new claims when it is back.
        for key in down.iter().flat_map(|agent| self.containers.on_agent(agent)).collect::<Vec<_>>() {
            self.release_claim(&key);
        }
        self.answer_engine_requests();
    }

    /// An operator has said that the agent will not return.
    pub(crate) fn on_agent_gone(&mut self, agent: &AgentId) {
        if self.view.nodes.get(agent).is_some_and(|node| !node.is_reporting()) {
            self.lose_containers(agent);
            self.view.gone.insert(agent.clone());
            self.move_lost_volumes(agent);
        }
    }

    /// If the agent returns after all under the same id, its containers are found by their labels.
    fn lose_containers(&mut self, agent: &AgentId) {
        self.update_wait(News::Settled(agent));
        self.foreign_objects.remove(agent);
        self.remove_lost_containers(agent);
        for key in self.containers.on_agent(agent) {
            let Ok(container) = self.container(&key) else { continue };
            let summary = format!("container {} is lost with agent {}", container.name, self.view.hostname(agent));
            self.record_event("container_lost", &container, summary);
            self.forget(&key);
        }
        let pinned = self.view.networks.values().filter(|network| network.agent.as_ref() == Some(agent));
        for network in pinned.cloned().collect::<Vec<_>>() {
            self.put_network(Network { agent: None, engine_id: None, ..Network::clone(&network) });
        }
    }

    /// Volumes stay pinned, because an empty volume of the same name would hide that their data is missing.
    fn forget_node(&mut self, agent: &AgentId) {
        self.lose_containers(agent);
        if !self.view.volumes.values().any(|volume| volume.agent.as_ref() == Some(agent)) {
            self.view.nodes.remove(agent);
            self.view.gone.remove(agent);
            self.executors.absent.remove(agent);
            self.executors.upgraded_at.remove(agent);
            self.offers.forget_agent(agent);
            self.unsaved.later(Object::Node(agent.clone()));
        }
    }
}
