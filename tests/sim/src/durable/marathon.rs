//! The shell around [`Marathon`]: its inputs, and what its actions mean.

use super::term::{Action, Core, View};
use crate::{
    checker::protected_instances,
    kernel::hosts::SchedulerIndex,
    schedulers::{Objects, behaviour::Behaviour},
    world::World,
};
use durable_core::{
    Machine, RESTORED_KEY,
    dry_run::{DemandProgress, FreeResources, Scenario},
};
use framework_core::{Question, UserCall};
use marathon_lite_core::{
    capabilities::Capabilities,
    launch,
    scheduler::{self, Body, Command, Config, Input, Marathon, RequestId},
};
use master_core::dry_run::{Cluster, SimulatedCluster};
use proto_types::{AgentId, Filters, Resources, Role, SchedulerEvent};
use std::{collections::BTreeSet, sync::Arc};

impl World {
    /// The leader of marathon-lite and what it shows.
    pub(crate) fn marathon(&self) -> Option<(SchedulerIndex, &scheduler::View)> {
        match self.leader_of(&Behaviour::Marathon)? {
            (index, View::Marathon(view)) => Some((index, view)),
            _ => None,
        }
    }

    pub(super) fn recover_marathon(&mut self, index: SchedulerIndex, objects: &Objects) -> anyhow::Result<Core> {
        let role = self.framework(self.scheduler(index).framework).role.to_string();
        let config = Config {
            capabilities: Capabilities { role: role.clone(), persistent_volumes: true, ..Capabilities::default() },
            launch: launch::Settings { role, ..launch::Settings::default() },
            ..Config::default()
        };
        let seed = self.kernel.rngs.users.below(u64::MAX);
        let core = Marathon::recover(config, objects, self.tamper_seed(seed).into(), self.kernel.now.now(0))?;
        let view = core.view();
        if objects.contains_key(RESTORED_KEY) {
            let protected = protected_instances(self, &view);
            self.checker.apps_restored(&view, protected);
        }
        self.checker.marathon_recovered(&view);
        Ok(Core::Marathon(Box::new(core)))
    }

    pub(super) fn notify_marathon(&mut self, index: SchedulerIndex, notice: SchedulerEvent) {
        if let Some(input) = Marathon::input_for(notice) {
            self.give_marathon(index, input);
        }
    }

    /// Sends a client's request to the leader.
    pub(crate) fn ask_marathon(&mut self, request: RequestId, command: Command) {
        let Some((index, _)) = self.marathon() else { return };
        self.give_marathon(index, Input::Command { request, command });
        self.settle_term(index);
    }

    /// The scheduler's core reacts to an input, if it is marathon-lite's.
    pub(super) fn give_marathon(&mut self, index: SchedulerIndex, input: Input) {
        let now = self.kernel.now.now(0);
        let input = self.tamper_marathon_input(input);
        let Some(Core::Marathon(core)) = self.term_mut(index).map(|term| &mut term.core) else { return };
        let is_users_kill = matches!(input, Input::Command { command: Command::KillInstances { .. }, .. });
        let before = core.view();
        let mut effects = Vec::new();
        core.handle(now, input, &mut effects);
        let after = core.view();
        // The decisions of a replaced leader are never stored.
        let leads = self.marathon().is_some_and(|(leader, _)| leader == index);
        if leads && !is_users_kill {
            self.checker.marathon_decides(index, (&before, &after), &effects, self.settings.always_has_room());
        }
        self.tamper_marathon_effects(&mut effects);
        let Some(term) = self.term_mut(index) else { return };
        term.hold(effects, Action::Marathon);
    }

    /// The free resources according to the leading master, if there is one.
    fn free_resources(&self, roles: &BTreeSet<Role>) -> Option<Scenario> {
        self.leading()?;
        let model = &self.model;
        let cluster = Cluster {
            agents: &model.agents.clone().into(),
            tasks: &model.tasks.clone().into(),
            roles: &model.roles.clone().into(),
        };
        let simulated = SimulatedCluster::new(cluster, &BTreeSet::new());
        let free_on = |(id, free): (&AgentId, &Resources)| {
            let agent = &model.agents[id];
            let info = Arc::clone(&agent.info);
            (id.clone(), FreeResources { info, free: free.clone(), unavailability: agent.unavailability })
        };
        let demands = model.frameworks.iter().flat_map(|(id, view)| {
            view.waits
                .progress
                .iter()
                .map(move |one| ((id.clone(), one.id.clone()), DemandProgress { is_stalled: one.is_stalled }))
        });
        Some(Scenario {
            demands: demands.collect(),
            agents: simulated.free().iter().map(free_on).collect(),
            headrooms: roles.iter().map(|role| (role.clone(), simulated.headroom(role))).collect(),
            ..Scenario::default()
        })
    }

    pub(super) fn carry_out_marathon(&mut self, index: SchedulerIndex, body: Body) {
        let call = match body {
            Body::Accept(acceptance) => {
                self.checker.marathon_launches(&acceptance);
                UserCall::Accept { acceptances: vec![acceptance], all_or_nothing: false }
            }
            Body::Decline(offers, refuse) => UserCall::Decline { offers, filters: Filters { refuse } },
            Body::Kill(task, policy) => {
                self.checker.marathon_kills(&task);
                UserCall::Kill { tasks: vec![task], policy }
            }
            Body::Acknowledge(status) => {
                self.checker.marathon_acknowledges(&status);
                UserCall::Acknowledge { task: status.task, sequence: status.sequence }
            }
            Body::Suppress => UserCall::Suppress(Vec::new()),
            Body::Revive => UserCall::Revive(Vec::new()),
            Body::SetDemands(demands) => UserCall::SetDemands(demands),
            Body::SetRoles(roles) => UserCall::SetRoles(roles),
            Body::Reconcile(queries) => UserCall::Reconcile(queries),
            Body::ListFreeResources { asked, roles } => {
                let Some(scenario) = self.free_resources(&roles) else { return };
                return self.give_marathon(index, Input::FreeResources { asked, scenario: Box::new(scenario) });
            }
            Body::ListVolumes => return self.give_marathon(index, Input::Volumes(self.volume_list(index))),
            Body::Reserve(agent, info) => {
                self.checker.marathon_reserves(&info.id, Some(&info));
                return self.ask_about_reservation(index, Question::Reserve { agent, reservation: info });
            }
            Body::Unreserve(agent, reservation) => {
                self.checker.marathon_reserves(&reservation, None);
                return self.ask_about_reservation(index, Question::Unreserve { agent, reservation });
            }
            // No simulated app scales by its CPU use.
            Body::ListCpuUsage(..) => return,
            Body::StartHealthProbe(task, check, probe) => return self.start_probe(index, task, Some(check), probe),
            Body::StartReadinessProbe(task, probe) => return self.start_probe(index, task, None, probe),
            Body::StopProbes(task) => return self.stop_probes(index, &task),
            Body::Reply(request, answer) => return self.on_marathon_answer(request, &answer),
            Body::Publish(event) => return self.publish_to_balancer(index, event),
            // Nobody reads the history.
            Body::Record(_) => return,
        };
        self.ask(index, call);
    }
}
