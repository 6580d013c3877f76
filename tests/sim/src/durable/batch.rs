//! The shell around [`Batch`]: its inputs, and what its actions mean.

use super::term::{Action, Core, View};
use crate::{
    agents::executors::jobs::STEP_KEY,
    kernel::hosts::SchedulerIndex,
    schedulers::{Objects, behaviour::Behaviour},
    world::World,
};
use batch_core::{Answer, Batch, Body, Command, Config, Input, RequestId, slurm::StepFile};
use durable_core::{Effect, Machine};
use framework_core::UserCall;
use master_core::effect::AgentState;
use proto_types::{Filters, SchedulerEvent};
use std::{sync::Arc, time::Duration};

/// Shorter than the longest cuts, so that some tasks are given up and come back.
const LOST_AFTER: Duration = Duration::from_secs(20);
/// How often the core gets the list of agents, as in the real shell.
const AGENTS_EVERY: Duration = Duration::from_secs(10);

impl World {
    /// The leader of the batch framework and what it shows.
    pub(crate) fn batch(&self) -> Option<(SchedulerIndex, &batch_core::View)> {
        match self.leader_of(&Behaviour::Jobs)? {
            (index, View::Batch(view)) => Some((index, view)),
            _ => None,
        }
    }

    pub(super) fn recover_batch(&mut self, objects: &Objects) -> anyhow::Result<Core> {
        let config = Config { lost_after: LOST_AFTER, key: Arc::new(|| STEP_KEY.to_owned()), ..Config::default() };
        let core = Batch::recover(config, objects, self.kernel.now.now(0))?;
        self.checker.batch_recovered(&core.view());
        Ok(Core::Batch(Box::new(core)))
    }

    pub(super) fn notify_batch(&mut self, index: SchedulerIndex, notice: SchedulerEvent) {
        if let Some(input) = Batch::input_for(notice) {
            self.checker.batch_receives(&input);
            self.give_batch(index, input);
        }
    }

    /// Hands the master's list of agents to a core whose demands depend on it.
    pub(super) fn send_agents(&mut self, index: SchedulerIndex) {
        let now = self.kernel.now;
        let has_master = self.leading().is_some();
        let Some(term) = self.term_mut(index).filter(|term| has_master && term.agents_due <= now) else { return };
        if matches!(&term.shown, View::Batch(view) if view.subscribed && view.needs_agents) {
            term.agents_due = now + AGENTS_EVERY;
            let present = self.model.agents.iter().filter(|(_, agent)| agent.state != AgentState::Gone);
            let listed = |one: &master_core::effect::AgentView| {
                batch_core::ListedAgent::new(&one.info, &one.services.all, &one.services.on_every_agent)
            };
            let agents = present.map(|(id, agent)| (id.clone(), listed(agent))).collect();
            self.give_batch(index, Input::Agents(agents));
        }
    }

    /// Reads the files with steps that a core has asked for.
    pub(super) fn send_step_files(&mut self, index: SchedulerIndex) {
        let Some(View::Batch(view)) = self.scheduler(index).term.as_ref().map(|term| &term.shown) else { return };
        let wanted: Vec<StepFile> = view.step_files().cloned().collect();
        for file in wanted {
            let steps = self.step_files.get(&file.task).into_iter().cloned().collect();
            self.give_batch(index, Input::StepFile(file.key, steps));
        }
    }

    /// Sends a client's request to the leader.
    pub(crate) fn ask_batch(&mut self, request: RequestId, command: Command) {
        let Some((index, _)) = self.batch() else { return };
        self.give_batch(index, Input::Command { request, command });
        self.settle_term(index);
    }

    /// The scheduler's core reacts to an input, if it is the batch framework's.
    pub(super) fn give_batch(&mut self, index: SchedulerIndex, input: Input) {
        let scheduler = index.0 as usize;
        if let Some(Core::Batch(core)) = self.schedulers[scheduler].term.as_ref().map(|term| &term.core) {
            self.checker.note_script_success(index, &input, || core.view());
        }
        let input = self.tamper_batch_input(input);
        let Some(Core::Batch(core)) = self.schedulers[scheduler].term.as_mut().map(|term| &mut term.core) else {
            return;
        };
        let mut effects = Vec::new();
        core.handle(self.kernel.now.now(0), input, &mut effects);
        self.checker.check_job_results(index, || core.view());
        let admitted = effects.iter().find_map(|effect| match effect {
            Effect::Do { action: Body::Reply(_, Ok(Answer::Submitted(job))), .. } => Some((*job, core.view())),
            _ => None,
        });
        if let Some((job, view)) = admitted {
            self.checker.job_admitted(job, &view);
        }
        self.tamper_batch_effects(&mut effects);
        let Some(term) = self.term_mut(index) else { return };
        term.hold(effects, Action::Batch);
    }

    pub(super) fn carry_out_batch(&mut self, index: SchedulerIndex, body: Body) {
        if let Some(View::Batch(view)) = self.schedulers[index.0 as usize].term.as_ref().map(|term| &term.shown) {
            self.checker.batch_does(&body, view);
        }
        let call = match body {
            Body::Accept { acceptances, all_or_nothing } => UserCall::Accept { acceptances, all_or_nothing },
            Body::Decline(offers, refuse) => UserCall::Decline { offers, filters: Filters { refuse } },
            Body::Kill(tasks, policy) => UserCall::Kill { tasks, policy },
            Body::Acknowledge(status) => UserCall::Acknowledge { task: status.task, sequence: status.sequence },
            Body::Suppress => UserCall::Suppress(Vec::new()),
            Body::Revive => UserCall::Revive(Vec::new()),
            Body::SetDemands(demands) => UserCall::SetDemands(demands),
            Body::Reconcile(queries) => UserCall::Reconcile(queries),
            Body::Reply(request, answer) => {
                return self.kernel.note(format_args!("{index} answers request {}: {answer:?}", request.0));
            }
            // A preemption also sends a kill, and the simulated tasks have no use for signals or new limits.
            Body::Record(_) | Body::Mail { .. } | Body::MailLost { .. } | Body::Control(..) => return,
        };
        self.ask(index, call);
    }
}
