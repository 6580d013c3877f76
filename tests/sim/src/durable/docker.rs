//! The shell around the Docker front's [`Pool`]: its inputs, its tunnels, and what its actions mean.

use super::term::{self, Core, View};
use crate::{
    agents::executors::{ProcessId, containers::NODE_EXECUTOR},
    kernel::hosts::{AgentIndex, Host, MasterIndex, SchedulerIndex},
    schedulers::{Objects, behaviour::Behaviour},
    world::World,
};
use docker_front_core::{Action, Config, ContainerState, Input, NodeReport, Pool};
use durable_core::Machine;
use framework_core::UserCall;
use master_core::effect::AgentState;
use proto_types::{AgentId, ExecutorId, Filters, KillPolicy, SchedulerEvent, task::Command};
use std::time::Duration;

/// The connection between a leading front and a node executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tunnel {
    executor: ProcessId,
    agent: AgentId,
}

impl World {
    /// The leader of the Docker front and what it shows.
    pub(crate) fn docker_front(&self) -> Option<(SchedulerIndex, &docker_front_core::View)> {
        match self.leader_of(&Behaviour::Containers)? {
            (index, View::Docker(view)) => Some((index, view)),
            _ => None,
        }
    }

    pub(super) fn recover_docker(&mut self, objects: &Objects) -> anyhow::Result<Core> {
        let command = Command { value: NODE_EXECUTOR.to_owned(), ..Command::default() };
        let seed = self.kernel.rngs.users.below(u64::MAX).to_string();
        let mut config = Config::new(ExecutorId::new(NODE_EXECUTOR)?, command, seed);
        config.created_for = Duration::from_secs(60);
        Ok(Core::Docker(Box::new(Pool::recover(config, objects, self.kernel.now.now(0))?)))
    }

    pub(super) fn notify_docker(&mut self, index: SchedulerIndex, notice: SchedulerEvent) {
        if let Some(input) = Pool::input_for(notice) {
            self.give_docker(index, input);
        }
    }

    /// The scheduler's core reacts to an input, if it is the Docker front's.
    pub(super) fn give_docker(&mut self, index: SchedulerIndex, input: Input) {
        let now = self.kernel.now.now(0);
        let input = self.tamper_docker_input(input);
        let Some(term) = self.term_mut(index) else { return };
        let Core::Docker(core) = &mut term.core else { return };
        let mut effects = Vec::new();
        core.handle(now, input, &mut effects);
        term.hold(effects, term::Action::Docker);
    }

    /// Opens and closes the leader's tunnels, and delivers the reports in them.
    pub(super) fn serve_tunnels(&mut self, index: SchedulerIndex) {
        let Some((_, view)) = self.docker_front().filter(|(leader, _)| *leader == index) else { return };
        let is_subscribed = view.subscribed;
        let is_gone = |id: &&AgentId| self.model.agents.get(*id).is_some_and(|agent| agent.state == AgentState::Gone);
        let gone: Vec<AgentId> =
            view.nodes.keys().filter(|id| !view.gone.contains(*id)).filter(is_gone).cloned().collect();
        let all_gone: Vec<AgentId> = self.model.agents.keys().filter(is_gone).cloned().collect();
        if view.awaits_agents() {
            self.checker.front_is_restored();
        }
        self.checker.containers.unknown_agents.extend(all_gone);
        self.send_known_agents(index);
        for machine in (0..self.agents.len() as u32).map(AgentIndex) {
            self.serve_tunnel(index, machine, is_subscribed);
        }
        for agent in gone {
            self.give_docker(index, Input::AgentGone(agent));
        }
        self.check_container_names();
    }

    /// Hands the master's list of agents to a restored front.
    fn send_known_agents(&mut self, index: SchedulerIndex) {
        let Some((_, view)) = self.docker_front() else { return };
        if !view.awaits_agents() || !view.subscribed || self.leading().is_none() {
            return;
        }
        let is_unknown = |id: &AgentId| !view.nodes.contains_key(id) && !self.model.agents.contains_key(id);
        let unknown: Vec<AgentId> =
            self.agents.iter().filter_map(|agent| agent.id.clone()).filter(is_unknown).collect();
        self.checker.containers.unknown_agents.extend(unknown);
        let known = self.model.agents.iter().filter(|(_, agent)| agent.state != AgentState::Gone);
        let known = known.map(|(id, agent)| (id.clone(), (*agent.info).clone())).collect();
        self.give_docker(index, Input::KnownAgents(known));
    }

    /// A node executor needs an invitation, which comes through the master.
    fn serve_tunnel(&mut self, index: SchedulerIndex, machine: AgentIndex, is_invited: bool) {
        let possible = self.possible_tunnel(index, machine);
        let Some(term) = self.term_mut(index) else { return };
        let (tunnel, reports) = match (term.tunnels.remove(&machine), possible) {
            (Some(open), possible) if possible.as_ref() != Some(&open) => {
                return self.give_docker(index, Input::Node { agent: open.agent, report: NodeReport::Disconnected });
            }
            (Some(open), _) => (open.clone(), self.agent_mut(machine).machine.take_reports(open.executor)),
            (None, Some(new)) if is_invited => (new.clone(), self.agent_mut(machine).machine.open_tunnel(new.executor)),
            (None, _) => return,
        };
        for report in reports {
            self.give_docker(index, Input::Node { agent: tunnel.agent.clone(), report });
        }
        if let Some(term) = self.term_mut(index) {
            term.tunnels.insert(machine, tunnel);
        }
    }

    /// A host that is cut off from all masters is cut off from everybody.
    fn possible_tunnel(&self, index: SchedulerIndex, machine: AgentIndex) -> Option<Tunnel> {
        let masters = || (0..self.masters.len() as u32).map(|master| Host::Master(MasterIndex(master)));
        let is_cut = |host| masters().all(|master| self.kernel.network.is_cut(host, master));
        let (executor, agent) = self.agent(machine).machine.node_executor()?;
        let is_open = !is_cut(Host::Agent(machine)) && !is_cut(Host::Scheduler(index));
        is_open.then(|| Tunnel { executor, agent: agent.clone() })
    }

    /// The machine that a front reaches under this agent id.
    pub(super) fn reachable_engine(&self, index: SchedulerIndex, agent: &AgentId) -> Option<AgentIndex> {
        let mut tunnels = self.scheduler(index).term.as_ref()?.tunnels.iter();
        let (machine, tunnel) = tunnels.find(|(_, tunnel)| tunnel.agent == *agent)?;
        let leads = self.docker_front().is_some_and(|(leader, _)| leader == index);
        (leads && self.possible_tunnel(index, *machine).as_ref() == Some(tunnel)).then_some(*machine)
    }

    pub(super) fn carry_out_docker(&mut self, index: SchedulerIndex, action: Action) {
        let call = match action {
            Action::Accept(acceptance) => UserCall::Accept { acceptances: vec![acceptance], all_or_nothing: false },
            Action::Decline(offers, refuse) => UserCall::Decline { offers, filters: Filters { refuse } },
            Action::Kill(task) => UserCall::Kill { tasks: vec![task], policy: KillPolicy::default() },
            Action::Acknowledge(status) => UserCall::Acknowledge { task: status.task, sequence: status.sequence },
            Action::Suppress => UserCall::Suppress(Vec::new()),
            Action::Revive => UserCall::Revive(Vec::new()),
            Action::SetDemands(demands) => UserCall::SetDemands(demands),
            Action::Reconcile(queries) => UserCall::Reconcile(queries),
            Action::Reply(request, answer) => return self.on_docker_answer(index, request, answer),
            Action::Record(event) => return self.kernel.note(format_args!("{index} records: {}", event.summary)),
            for_engine => return self.tell_engine(index, &for_engine).unwrap_or_default(),
        };
        self.ask(index, call);
    }

    /// None: the action is lost, because the engine is out of reach or lacks the container.
    fn tell_engine(&mut self, index: SchedulerIndex, action: &Action) -> Option<()> {
        let find = |agent: &AgentId, id: &str| {
            let machine = self.reachable_engine(index, agent)?;
            Some((machine, self.agent(machine).machine.engine.key_of_id(id)?))
        };
        match action {
            Action::StopContainer(agent, id) => {
                let (machine, key) = find(agent, id)?;
                self.stop_container(machine, &key);
            }
            Action::StartContainer(agent, id) => {
                let (machine, key) = find(agent, id)?;
                self.checker.front_starts_container(&key);
                self.set_container_state(machine, &key, ContainerState::Running);
            }
            Action::RenameContainer { agent, id, name } => {
                let (machine, key) = find(agent, id)?;
                self.rename_container(machine, &key, name);
            }
            Action::RemoveContainer(agent, id) | Action::RemoveLostContainer(agent, id) => {
                let (machine, key) = find(agent, id)?;
                self.remove_container(machine, &key);
            }
            Action::CorrectInterruption { agent, key, is_interrupted } => {
                let machine = self.reachable_engine(index, agent)?;
                let (executor, _) = self.agent(machine).machine.node_executor()?;
                self.change_node(machine, executor, |state| state.correct_interruption(&key.0, *is_interrupted));
            }
            _ => {}
        }
        Some(())
    }
}
