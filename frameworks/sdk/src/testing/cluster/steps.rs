//! The steps with which a test acts on agents, tasks and the master. [`crate::testing::World`] documents each step.

use super::{
    Agent, Answer, Cluster, Competitor, Environment, elect,
    executor::{Executor, Process},
    time::Wait,
};
use crate::testing::TaskEnd;
use agent_core::ConnectionId;
use master_core::{CallId, Input, LinkId, OperatorCall};
use proto_types::{
    AgentId, AgentInfo, Epoch, Principal, Resources, TaskId, executor_messages::FromExecutor, scheduling::Refusal,
};
use std::time::Duration;

/// The maximum number of names in an error message.
const NAMES_MAX: usize = 10;

/// Why a test step is impossible. The failed step has not changed the cluster.
#[derive(Debug, thiserror::Error)]
pub enum InvalidStep {
    #[error("there is no agent {hostname:?}; agents: {known}")]
    UnknownAgent { hostname: String, known: String },
    #[error("there already is an agent {0:?}")]
    DuplicateAgent(String),
    #[error("the master did not admit agent {0:?}")]
    NotAdmitted(String),
    #[error("task {task:?} is not running; running tasks: {running}")]
    NotRunning { task: String, running: String },
    #[error("the competitor's tasks are invalid: {0}")]
    Competitor(String),
    #[error("the master refused: {0}")]
    Refused(Refusal),
}

impl Cluster {
    pub fn advance(&mut self, duration: Duration) {
        self.wait = Some(Wait::Until(self.environment.now.monotonic + duration));
    }

    pub fn add_competitor(&mut self, resources: &Resources, duration: Duration) -> Result<(), InvalidStep> {
        let competitor = Competitor::new(master_core::ConnectionId(self.next_number()), resources, duration)?;
        self.environment.to_master.push_back(competitor.subscription());
        self.environment.competitors.push(competitor);
        self.idle_rounds = 0;
        Ok(())
    }

    pub fn add_agent(&mut self, info: AgentInfo) -> Result<AgentId, InvalidStep> {
        let hostname = info.hostname.clone();
        if self.agents.contains_key(&hostname) {
            return Err(InvalidStep::DuplicateAgent(hostname));
        }
        self.agents.insert(hostname.clone(), Agent::new(info, self.environment.now));
        self.reconnect_agent(&hostname)?;
        self.agent_id(&hostname).inspect_err(|_| drop(self.agents.remove(&hostname)))
    }

    pub fn disconnect_agent(&mut self, hostname: &str) -> Result<(), InvalidStep> {
        let (agent, environment) = self.agent(hostname)?;
        agent.disconnect(environment);
        Ok(())
    }

    pub fn lose_agent(&mut self, hostname: &str) -> Result<(), InvalidStep> {
        self.wait = Some(Wait::Unreachable(self.agent_id(hostname)?));
        self.disconnect_agent(hostname)
    }

    pub fn reconnect_agent(&mut self, hostname: &str) -> Result<(), InvalidStep> {
        self.disconnect_agent(hostname)?;
        let link = LinkId(self.next_number());
        self.links.insert(link, hostname.to_owned());
        let (agent, environment) = self.agent(hostname)?;
        agent.connect(link, environment);
        self.deliver_to_master();
        Ok(())
    }

    pub fn reboot_agent(&mut self, hostname: &str) -> Result<(), InvalidStep> {
        let (agent, environment) = self.agent(hostname)?;
        agent.reboot(environment);
        self.reconnect_agent(hostname)
    }

    pub fn remove_agent(&mut self, hostname: &str) -> Result<(), InvalidStep> {
        let id = self.agent_id(hostname)?;
        self.disconnect_agent(hostname)?;
        self.deliver_to_master();
        self.agents.remove(hostname);
        self.operate(OperatorCall::MarkAgentGone(id))
    }

    pub fn drain_agent(&mut self, hostname: &str, deadline: Option<Duration>) -> Result<(), InvalidStep> {
        let agent = self.agent_id(hostname)?;
        let max_grace = None;
        self.operate(OperatorCall::DrainAgent { agent, max_grace, deadline, mark_gone: false, let_jobs_finish: true })
    }

    pub fn reactivate_agent(&mut self, hostname: &str) -> Result<(), InvalidStep> {
        let agent = self.agent_id(hostname)?;
        self.operate(OperatorCall::ReactivateAgent(agent))
    }

    pub fn new_leader(&mut self) {
        let connected = self.agents.iter().filter(|(_, agent)| agent.link.is_some());
        let connected: Vec<String> = connected.map(|(hostname, _)| hostname.clone()).collect();
        for agent in self.agents.values_mut() {
            agent.disconnect(&mut self.environment);
        }
        // Drop the messages about the closed connections, because the old leader is no longer there to receive them.
        self.environment.to_master.clear();
        self.connection.break_streams();
        self.as_standby(|cluster| cluster.connection.break_streams());
        self.offers.clear();
        self.master = elect(Epoch(self.master.epoch().0 + 1), self.registry.clone(), self.environment.now);
        for hostname in connected {
            self.reconnect_agent(&hostname).expect("the agent exists");
        }
        self.environment.to_master.extend(self.environment.competitors.iter().map(Competitor::subscription));
        self.wait = Some(Wait::Subscription);
    }

    pub fn expire_offers(&mut self) {
        self.wait = Some(Wait::OffersGone(self.offers.clone()));
    }

    pub fn end_task(&mut self, task: &str, end: TaskEnd) -> Result<(), InvalidStep> {
        let (hostname, connection, task) = self.locate(task)?;
        self.executor(&hostname, connection).end_process(task, end);
        let (agent, environment) = self.agent(&hostname)?;
        agent.settle(environment);
        // If a successor is queued behind the ended task, the agent holds the task's updates back until the next tick.
        // Send a tick now, so that the updates go out.
        agent.handle(agent_core::Input::Tick, environment);
        Ok(())
    }

    pub fn set_healthy(&mut self, task: &str, is_healthy: bool) -> Result<(), InvalidStep> {
        self.process(task).map(|process| process.is_healthy = is_healthy)
    }

    pub fn ignore_sigterm(&mut self, task: &str) -> Result<(), InvalidStep> {
        self.process(task).map(|process| process.ignores_sigterm = true)
    }

    pub fn send_from_executor(&mut self, task: &str, data: Vec<u8>) -> Result<(), InvalidStep> {
        let (hostname, connection, _) = self.locate(task)?;
        let (agent, environment) = self.agent(&hostname)?;
        agent.handle(agent_core::Input::FromExecutor { connection, message: FromExecutor::Message(data) }, environment);
        Ok(())
    }

    fn operate(&mut self, body: OperatorCall) -> Result<(), InvalidStep> {
        match self.send_to_master(Input::Operate { call: CallId(0), principal: Principal::anonymous(), body }) {
            Some(Answer::Operator(Err(refusal))) => Err(InvalidStep::Refused(refusal)),
            _ => Ok(()),
        }
    }

    fn agent(&mut self, hostname: &str) -> Result<(&mut Agent, &mut Environment), InvalidStep> {
        if !self.agents.contains_key(hostname) {
            let known = list(self.agents.keys().map(String::as_str));
            return Err(InvalidStep::UnknownAgent { hostname: hostname.to_owned(), known });
        }
        // Reset the limit on allocation rounds, so that the scheduler gets offers after this step even if it has
        // declined many offers before.
        self.idle_rounds = 0;
        Ok((self.agents.get_mut(hostname).expect("the agent exists"), &mut self.environment))
    }

    fn agent_id(&mut self, hostname: &str) -> Result<AgentId, InvalidStep> {
        self.agent(hostname)?.0.id.clone().ok_or_else(|| InvalidStep::NotAdmitted(hostname.to_owned()))
    }

    /// Finds the agent and the executor of a running task.
    fn locate(&self, task: &str) -> Result<(String, ConnectionId, TaskId), InvalidStep> {
        let found = TaskId::new(task).ok().and_then(|id| {
            let mut agents = self.agents.iter();
            agents.find_map(|(hostname, agent)| Some((hostname.clone(), agent.connection_of(&id)?, id.clone())))
        });
        found.ok_or_else(|| {
            let running = list(self.running().into_iter().map(|number| self.started()[number].info.id.as_str()));
            InvalidStep::NotRunning { task: task.to_owned(), running }
        })
    }

    fn executor(&mut self, hostname: &str, connection: ConnectionId) -> &mut Executor {
        let executor = self.agents.get_mut(hostname).and_then(|agent| agent.executors.get_mut(&connection));
        executor.expect("the executor was just located")
    }

    fn process(&mut self, task: &str) -> Result<&mut Process, InvalidStep> {
        let (hostname, connection, task) = self.locate(task)?;
        Ok(self.executor(&hostname, connection).processes.get_mut(&task).expect("the task was just located"))
    }
}

fn list<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    let first = names.by_ref().take(NAMES_MAX).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 if first.is_empty() => "none".to_owned(),
        0 => first,
        more => format!("{first} and {more} more"),
    }
}
