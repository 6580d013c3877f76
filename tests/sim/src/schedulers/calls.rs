//! Sends the calls of schedulers to masters, and returns the results.

use super::behaviour::Behaviour;
use crate::{
    kernel::{
        Caller, Event,
        hosts::{Host, Life, MasterIndex, SchedulerIndex},
        interference::{self, MessageFault},
        network::{CallPacket, CallResult},
    },
    masters::MasterState,
    record::brief,
    world::World,
};
use framework_core::{CallEnd, CallId, Input, UserCall};
use proto_types::{KillPolicy, SessionId, TaskId, TaskKey, TaskState, reconcile::Query, scheduling::Call};
use std::time::Duration;

impl World {
    pub(crate) fn plan_act(&mut self, index: SchedulerIndex) {
        let host = &mut self.schedulers[index.0 as usize];
        if std::mem::replace(&mut host.acts, true) {
            return;
        }
        let life = host.life;
        // A real core has decided already.
        let (low, high) = if host.term.is_some() { Default::default() } else { self.settings.think_time };
        let pause = self.kernel.rngs.schedulers.between(low, high);
        self.kernel.after(pause, Event::SchedulerActs(index, life));
    }

    pub(crate) fn on_scheduler_acts(&mut self, index: SchedulerIndex, life: Life) {
        let now = self.kernel.now;
        let host = self.scheduler_mut(index);
        if host.life != life || host.session.is_none() {
            return;
        }
        host.acts = false;
        if host.stalled.is_some() {
            return;
        }
        if host.named.is_some() {
            return self.finish_named_batch(index);
        }
        let framework = host.framework;
        let newest = self.framework(framework).scheduler == Some(index);
        if self.scheduler(index).term.is_some() {
            self.settle_term(index);
        } else if self.scheduler(index).subscribed && newest {
            self.ask_about_tasks(index);
            let host = &mut self.schedulers[index.0 as usize];
            let framework = &mut self.frameworks[framework.0 as usize];
            let (calls, raw) =
                Behaviour::decide(framework, host, now, self.faults_over, &mut self.kernel.rngs.schedulers);
            for call in calls {
                self.ask(index, call);
            }
            for call in raw {
                if let Some(session) = self.scheduler(index).master_session.clone() {
                    self.send_call(index, None, session, call);
                }
            }
            if self.framework(self.scheduler(index).framework).behaviour.acts_by_itself() {
                let pause = self.kernel.rngs.schedulers.between(Duration::from_secs(1), Duration::from_secs(4));
                self.kernel.after(pause, Event::SchedulerActs(index, life));
                self.scheduler_mut(index).acts = true;
            }
        }
        self.give_scheduler(index, Input::Handled);
        self.framework_mut(framework).trim(now);
    }

    /// A new scheduler asks about the tasks that its predecessors have left it.
    pub(super) fn ask_about_tasks(&mut self, index: SchedulerIndex) {
        if !std::mem::take(&mut self.scheduler_mut(index).asks) {
            return;
        }
        let tasks = &self.framework(self.scheduler(index).framework).tasks;
        let open = || tasks.iter().filter(|(_, known)| !known.state.is_some_and(TaskState::is_terminal));
        let queries: Vec<Query> =
            open().map(|(task, known)| Query { task: task.clone(), agent: known.agent.clone() }).collect();
        let doomed: Vec<TaskId> = open().filter(|(_, known)| known.killed).map(|(task, _)| task.clone()).collect();
        if !queries.is_empty() {
            self.give_scheduler(index, Input::User(UserCall::Reconcile(queries)));
        }
        if !doomed.is_empty() {
            self.give_scheduler(index, Input::User(UserCall::Kill { tasks: doomed, policy: KillPolicy::default() }));
        }
    }

    /// The scheduler asks for something.
    pub fn ask(&mut self, index: SchedulerIndex, call: UserCall) {
        let host = &mut self.schedulers[index.0 as usize];
        match &call {
            UserCall::Accept { acceptances, .. } => {
                for offer in acceptances.iter().flat_map(|acceptance| &acceptance.offers) {
                    host.offers.remove(offer);
                }
            }
            UserCall::Decline { offers, .. } => {
                for offer in offers {
                    host.offers.remove(offer);
                }
            }
            UserCall::Acknowledge { task, sequence } => {
                if let Some(framework) = self.frameworks[host.framework.0 as usize].id.clone() {
                    self.checker.scheduler_acknowledges(&TaskKey { framework, task: task.clone() }, *sequence);
                }
            }
            UserCall::Suppress(_) => host.suppressed = true,
            UserCall::Revive(_) => host.suppressed = false,
            _ => {}
        }
        self.give_scheduler(index, Input::User(call));
    }

    /// Sends a unary call to the master of the stream opened last.
    pub(crate) fn send_call(&mut self, index: SchedulerIndex, call: Option<CallId>, session: SessionId, body: Call) {
        let host = self.scheduler(index);
        let Some(master) = host.master else { return };
        let caller = Caller { scheduler: index, life: host.life, call };
        self.note_named_call(index, call, &body);
        if let Some(id) = self.framework_id_of(index) {
            match &body {
                Call::Accept(accept) => self.checker.scheduler_accepts(&id, accept, call.is_some()),
                Call::Kill { tasks, .. } => self.checker.scheduler_kills(&id, tasks),
                Call::Acknowledge(updates) => {
                    for (task, sequence) in updates {
                        self.checker
                            .scheduler_acknowledges(&TaskKey { framework: id.clone(), task: task.clone() }, *sequence);
                    }
                }
                _ => {}
            }
        }
        let message_fault = self.kernel.message_fault(Host::Master(master), interference::call(&body));
        if self.loses_call(index, master, message_fault) {
            let down = matches!(self.masters[master.0 as usize].state, MasterState::Down);
            let cut = self.kernel.network.is_cut(Host::Scheduler(index), Host::Master(master));
            let pause = if down && !cut {
                Duration::from_millis(2)
            } else {
                self.kernel.rngs.network.between(Duration::from_secs(3), Duration::from_secs(10))
            };
            return self.kernel.after(pause, Event::CallEnds { caller, result: Box::new(CallResult::Lost) });
        }
        let body = self.tamper_call(body);
        let quality = self.kernel.network.quality();
        if self.kernel.rngs.network.once_in(quality.double_call_one_in) || message_fault == Some(MessageFault::Double) {
            let delay = self.kernel.network.delay(&mut self.kernel.rngs.network) * 3;
            let packet = Box::new(CallPacket { session: session.clone(), body: body.clone() });
            self.kernel.after(delay, Event::CallArrives { master, caller: Caller { call: None, ..caller }, packet });
        }
        let late = message_fault.map_or(Duration::ZERO, MessageFault::delay);
        let delay = self.kernel.network.delay(&mut self.kernel.rngs.network) + late;
        let packet = Box::new(CallPacket { session, body });
        self.kernel.after(delay, Event::CallArrives { master, caller, packet });
    }

    pub(super) fn loses_call(
        &mut self,
        index: SchedulerIndex,
        master: MasterIndex,
        message_fault: Option<MessageFault>,
    ) -> bool {
        let quality = self.kernel.network.quality();
        self.kernel.network.is_cut(Host::Scheduler(index), Host::Master(master))
            || matches!(self.masters[master.0 as usize].state, MasterState::Down)
            || self.kernel.rngs.network.once_in(quality.lose_call_one_in)
            || message_fault == Some(MessageFault::Lose)
    }

    pub(crate) fn on_call_ends(&mut self, caller: Caller, result: CallResult) {
        if self.scheduler(caller.scheduler).life != caller.life {
            return;
        }
        let Some(call) = caller.call else {
            if let CallResult::Answered(reply) = &result {
                let reply = brief::reply_in_full(reply);
                self.kernel.note(format_args!("{} <- past its session: {reply}", caller.scheduler));
            }
            return;
        };
        if let CallResult::Answered(reply) = &result {
            self.kernel.note(format_args!("{} <- {}", caller.scheduler, brief::reply(reply)));
        }
        self.note_named_answer(caller.scheduler, call, matches!(result, CallResult::Answered(Ok(_))));
        let end = match result {
            CallResult::Answered(Ok(reply)) => CallEnd::Reply(reply),
            CallResult::Answered(Err(refusal)) => CallEnd::Refused(refusal),
            CallResult::NotLeader(leader) => CallEnd::NotLeader(leader),
            CallResult::Lost => CallEnd::Lost("the connection broke".to_owned()),
        };
        self.give_scheduler(caller.scheduler, Input::CallEnded { call, end });
    }
}
