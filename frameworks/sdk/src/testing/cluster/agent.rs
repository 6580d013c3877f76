//! A simulated agent, which runs the real agent logic and has its own executors. Writes to its journal take no time.

use super::{Environment, executor::Executor};
use agent_core::{Body, Config, ConnectionId, Input, Recovered, journal::fact::ExecutorStart};
use executor_core::Identity;
use master_core::LinkId;
use proto_types::{
    AgentId, AgentInfo, Now, Principal, TaskId,
    executor_messages::{FromExecutor, ToExecutor},
    time::Monotonic,
};
use std::collections::{BTreeMap, VecDeque};

#[derive(Debug)]
pub(super) struct Agent {
    core: agent_core::Agent,
    config: Config,
    /// The agent's id, once a master has admitted it.
    pub(super) id: Option<AgentId>,
    pub(super) link: Option<LinkId>,
    pub(super) executors: BTreeMap<ConnectionId, Executor>,
    connections: u64,
    inputs: VecDeque<Input>,
}

impl Agent {
    pub(super) fn new(info: AgentInfo, now: Now) -> Self {
        let config = Config { info, ..Config::default() };
        let (core, _) = agent_core::Agent::recover(config.clone(), Recovered::default(), now);
        Self { core, config, id: None, link: None, executors: BTreeMap::new(), connections: 0, inputs: VecDeque::new() }
    }

    pub(super) fn next_deadline(&self) -> Option<Monotonic> {
        self.executors.values().filter_map(Executor::next_deadline).min()
    }

    pub(super) fn connect(&mut self, link: LinkId, environment: &mut Environment) {
        self.link = Some(link);
        self.handle(Input::LinkOpened { link: agent_core::LinkId(link.0) }, environment);
    }

    /// Closes the connection to the master. Both the agent and the master notice that the connection has closed.
    pub(super) fn disconnect(&mut self, environment: &mut Environment) {
        if let Some(link) = self.link.take() {
            environment.to_master.push_back(master_core::Input::AgentLinkClosed { link });
            self.handle(Input::LinkClosed { link: agent_core::LinkId(link.0) }, environment);
        }
    }

    /// Simulates a reboot: ends all processes, and restarts the agent from its journal. The agent is not connected to
    /// the master afterwards.
    pub(super) fn reboot(&mut self, environment: &mut Environment) {
        self.disconnect(environment);
        self.executors.clear();
        let recovered = Recovered { facts: self.core.snapshot(), rebooted: true, incomplete: false };
        let (core, effects) = agent_core::Agent::recover(self.config.clone(), recovered, environment.now);
        self.core = core;
        for effect in effects {
            self.carry_out(effect.body, environment);
        }
        self.handle(Input::Tick, environment);
    }

    /// The connection of the executor that runs this task.
    pub(super) fn connection_of(&self, task: &TaskId) -> Option<ConnectionId> {
        let mut executors = self.executors.iter();
        executors.find(|(_, executor)| executor.processes.contains_key(task)).map(|(connection, _)| *connection)
    }

    /// Handles an input, and then all messages between the agent and its executors that follow from the input.
    pub(super) fn handle(&mut self, input: Input, environment: &mut Environment) {
        self.inputs.push_back(input);
        self.settle(environment);
    }

    pub(super) fn settle(&mut self, environment: &mut Environment) {
        self.settle_executors(environment);
        while !self.inputs.is_empty() {
            let mut effects = Vec::new();
            for input in self.inputs.drain(..) {
                self.core.handle(environment.now, input, &mut effects);
            }
            for effect in effects {
                self.carry_out(effect.body, environment);
            }
            self.settle_executors(environment);
        }
    }

    fn settle_executors(&mut self, environment: &mut Environment) {
        let inputs = &mut self.inputs;
        self.executors.retain(|&connection, executor| {
            let from_executor = |message: FromExecutor| Input::FromExecutor { connection, message };
            inputs.extend(executor.settle(environment).into_iter().map(from_executor));
            if executor.has_exited {
                let Identity { framework, executor, token, .. } = executor.identity.clone();
                inputs.push_back(Input::ExecutorClosed { connection });
                inputs.push_back(Input::ExecutorExited {
                    framework,
                    executor,
                    token,
                    message: "it exited".to_owned(),
                    is_success: false,
                });
            }
            !executor.has_exited
        });
    }

    fn carry_out(&mut self, body: Body, environment: &mut Environment) {
        match body {
            Body::ToMaster(link, message) => {
                let link = LinkId(link.0);
                let principal = Principal::anonymous();
                environment.to_master.push_back(master_core::Input::Agent { link, principal, message });
            }
            Body::CloseLink(link, _) => {
                let link = LinkId(link.0);
                self.link.take_if(|current| *current == link);
                environment.to_master.push_back(master_core::Input::AgentLinkClosed { link });
            }
            Body::ToExecutor(connection, message) => {
                let Some(executor) = self.executors.get_mut(&connection) else { return };
                match message {
                    ToExecutor::Message(data) => environment.messages.push((executor.identity.executor.clone(), data)),
                    message => executor.receive(message),
                }
            }
            Body::StartExecutor(start) => self.start_executor(*start, environment.now),
            // The agent only closes an executor's connection if that executor must end, so let the executor exit.
            Body::CloseExecutor(connection, _) => {
                if let Some(executor) = self.executors.get_mut(&connection) {
                    executor.has_exited = true;
                }
            }
            Body::KillExecutor { token, .. } => {
                let killed = self.executors.values_mut().filter(|executor| executor.identity.token == token);
                for executor in killed {
                    executor.has_exited = true;
                }
            }
            Body::WipeVolume(volume) => self.inputs.push_back(Input::VolumeWiped { volume, gone: true }),
            Body::LookUpUser { name, for_master } => {
                self.inputs.push_back(Input::UserLookedUp { name, is_known: true, for_master })
            }
            Body::Append(..) | Body::WatchExecutor { .. } | Body::RetireSandbox(_) | Body::Changed(_) => {}
        }
    }

    fn start_executor(&mut self, start: ExecutorStart, now: Now) {
        self.connections += 1;
        let identity = Identity { framework: start.framework, executor: start.info.id, token: start.token, pid: 0 };
        let executor = Executor::start(identity, self.config.info.hostname.clone(), now);
        self.executors.insert(ConnectionId(self.connections), executor);
    }
}
