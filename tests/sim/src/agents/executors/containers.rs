//! A machine's Docker engine, and the shell around the real state of a node executor.

use super::{End, ExecutorEvent, Machine, ProcessId, Run};
use crate::{
    kernel::{Event, hosts::AgentIndex},
    world::World,
};
use docker_front_api::labels;
use docker_front_core::{
    ContainerState, Inventory, NodeReport, ReportedContainer,
    node_executor::{Observed, State, key_of},
};
use proto_types::{AgentId, KillPolicy, TaskId, TaskInfo, TaskKey, TaskState, TaskStatus};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The id of a node executor begins with this.
pub const NODE_EXECUTOR: &str = "docker-node";

/// What a machine keeps on its disk for containers.
#[derive(Debug, Default)]
pub struct Engine {
    /// By key.
    pub containers: BTreeMap<String, Container>,
    interruptions: BTreeSet<String>,
}

#[derive(Debug)]
pub struct Container {
    pub reported: ReportedContainer,
    pub has_restart_policy: bool,
}

#[derive(Debug)]
pub(super) struct NodeExecutor {
    state: State,
    /// It only sees the containers that were created for this id of its agent.
    agent: AgentId,
}

impl Container {
    /// The id that its machine's agent had at its creation.
    #[must_use]
    pub fn agent(&self) -> Option<AgentId> {
        self.reported.labels.get(labels::AGENT_ID)?.parse().ok()
    }

    fn observed(&self) -> Observed {
        Observed { container: self.reported.clone(), exit_code: Some(0) }
    }
}

impl Engine {
    /// After a reboot, the engine only starts the containers that ran with a restart policy.
    pub(super) fn reboot(&mut self) {
        for container in self.containers.values_mut() {
            if container.reported.state.runs() && !container.has_restart_policy {
                container.reported.state = ContainerState::Exited;
            }
        }
    }

    pub(crate) fn is_interrupted(&self, key: &str) -> bool {
        self.interruptions.contains(key)
    }

    pub(crate) fn key_of_id(&self, id: &str) -> Option<String> {
        let found = self.containers.values().find(|container| container.reported.id == id)?;
        Some(key_of(&found.reported).to_owned())
    }
}

impl Machine {
    /// The newest node executor, and the id of its agent.
    pub(crate) fn node_executor(&self) -> Option<(ProcessId, &AgentId)> {
        self.processes.iter().rev().find_map(|(id, process)| Some((*id, &process.node.as_ref()?.agent)))
    }

    pub(super) fn is_node_executor(&self, id: ProcessId) -> bool {
        self.processes.get(&id).is_some_and(|process| process.node.is_some())
    }

    /// The reports with which a new tunnel begins.
    pub(crate) fn open_tunnel(&mut self, id: ProcessId) -> Vec<NodeReport> {
        let Some(node) = self.processes.get_mut(&id).and_then(|process| process.node.as_mut()) else { return vec![] };
        node.state.reports.clear();
        let mut inventory = Inventory::default();
        for container in self.engine.containers.values() {
            let former = container.agent().filter(|agent| *agent != node.agent);
            inventory.foreign_containers.extend(former.map(|agent| (container.reported.id.clone(), agent)));
        }
        [NodeReport::Inventory(inventory)].into_iter().chain(node.state.snapshot()).collect()
    }

    pub(crate) fn take_reports(&mut self, id: ProcessId) -> Vec<NodeReport> {
        let node = self.processes.get_mut(&id).and_then(|process| process.node.as_mut());
        node.map(|node| std::mem::take(&mut node.state.reports)).unwrap_or_default()
    }
}

impl World {
    pub(super) fn start_node_executor(&mut self, index: AgentIndex, id: ProcessId) {
        let Some(agent) = self.agent(index).id.clone() else { return };
        let machine = self.machine(index);
        let own = machine.engine.containers.values().filter(|container| container.agent().as_ref() == Some(&agent));
        let listed = own.map(Container::observed).collect();
        let state = State::new(machine.engine.interruptions.clone());
        let Some(process) = machine.processes.get_mut(&id) else { return };
        process.node = Some(Box::new(NodeExecutor { state, agent }));
        let engine = docker_front_core::Engine { version: json!({"ApiVersion": "1.41"}), info: json!({}) };
        self.change_node(index, id, |state| state.engine_up(engine, listed));
    }

    /// Uses a node executor's state, and carries out what follows from that.
    pub(crate) fn change_node<T>(
        &mut self,
        index: AgentIndex,
        id: ProcessId,
        change: impl FnOnce(&mut State) -> T,
    ) -> Option<T> {
        let timestamp = self.kernel.now.now(0).wall;
        let machine = self.machine(index);
        let process = machine.processes.get_mut(&id)?;
        let state = &mut process.node.as_mut()?.state;
        let result = change(state);
        state.unused.clear();
        for key in std::mem::take(&mut state.unsaved) {
            if state.is_interrupted(&key) {
                machine.engine.interruptions.insert(key);
            } else {
                machine.engine.interruptions.remove(&key);
            }
        }
        let framework = process.framework.clone();
        for status in std::mem::take(&mut state.updates) {
            if status.state.is_terminal() {
                let end = if status.state == TaskState::Finished { End::Exited(0) } else { End::Killed };
                self.end_run(index, &TaskKey { framework: framework.clone(), task: status.task.clone() }, end);
            }
            self.send_update(index, id, TaskStatus { timestamp, ..status });
        }
        Some(result)
    }

    /// A claim counts as a run, because it holds resources.
    pub(super) fn launch_claim(&mut self, index: AgentIndex, id: ProcessId, key: &TaskKey, task: &TaskInfo) {
        let run = Run { number: 0, code: 0, over: None, is_too_long: false, supervisor: None };
        self.machine(index).runs.insert(key.clone(), run);
        self.checker.task_started(index, key, &self.agents[index.0 as usize].info);
        self.kernel.note(format_args!("{index} holds {key}"));
        let container = String::from_utf8_lossy(&task.data).into_owned();
        self.change_node(index, id, |state| state.launch(task.id.clone(), container, "", task.kill_policy));
    }

    pub(super) fn kill_claim(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId, policy: KillPolicy) {
        if self.change_node(index, id, |state| state.kill(task, policy)).flatten().is_some() {
            let length = self.executor_delay() * 100;
            self.kernel.after(length, Event::Executor(index, id, ExecutorEvent::Killed(task.clone())));
        }
    }

    /// The engine has stopped the container of a claim that is being killed.
    pub(super) fn stop_claimed_container(&mut self, index: AgentIndex, id: ProcessId, task: &TaskId) {
        if self.change_node(index, id, |state| state.key_of_task(task).is_some()) == Some(true) {
            self.stop_container(index, task.as_str().split('.').next().unwrap_or_default());
            self.change_node(index, id, |state| state.killed(task, "the container was stopped"));
            self.end_if_done(index, id);
        }
    }

    pub(super) fn shut_down_node(&mut self, index: AgentIndex, id: ProcessId) {
        for container in self.change_node(index, id, State::shut_down).unwrap_or_default() {
            if let Some(key) = self.machine(index).engine.key_of_id(&container) {
                self.stop_container(index, &key);
            }
        }
        self.change_node(index, id, |state| state.kill_all("the node executor was shut down"));
    }

    pub(crate) fn create_container(&mut self, index: AgentIndex, container: Container) {
        let key = key_of(&container.reported).to_owned();
        self.machine(index).engine.containers.insert(key.clone(), container);
        self.set_container_state(index, &key, ContainerState::Created);
    }

    pub(crate) fn stop_container(&mut self, index: AgentIndex, key: &str) {
        if self.machine(index).engine.containers.get(key).is_some_and(|found| found.reported.state.runs()) {
            self.set_container_state(index, key, ContainerState::Exited);
        }
    }

    pub(crate) fn rename_container(&mut self, index: AgentIndex, key: &str, name: &str) {
        let Some(container) = self.machine(index).engine.containers.get_mut(key) else { return };
        name.clone_into(&mut container.reported.name);
        let state = container.reported.state;
        self.set_container_state(index, key, state);
    }

    pub(crate) fn set_container_state(&mut self, index: AgentIndex, key: &str, state: ContainerState) {
        let Some(container) = self.machine(index).engine.containers.get_mut(key) else { return };
        container.reported.state = state;
        let observed = container.observed();
        let agent = container.agent();
        self.kernel.note(format_args!("{index} has container {key} {}", state.name()));
        for id in self.node_executors(index, agent.as_ref()) {
            self.change_node(index, id, |state| state.observe(observed.clone()));
        }
    }

    pub(crate) fn remove_container(&mut self, index: AgentIndex, key: &str) {
        let Some(container) = self.machine(index).engine.containers.remove(key) else { return };
        self.kernel.note(format_args!("{index} removes container {key}"));
        for id in self.node_executors(index, container.agent().as_ref()) {
            self.change_node(index, id, |state| state.removed(key, &container.reported.id));
        }
    }

    /// The node executors that see the containers of this agent id.
    fn node_executors(&self, index: AgentIndex, agent: Option<&AgentId>) -> Vec<ProcessId> {
        let processes = self.agent(index).machine.processes.iter();
        let sees = |node: &NodeExecutor| Some(&node.agent) == agent;
        processes.filter(|(_, process)| process.node.as_deref().is_some_and(sees)).map(|(id, _)| *id).collect()
    }
}
