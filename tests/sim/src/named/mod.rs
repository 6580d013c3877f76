//! Named frameworks: the shell around a [`WorkQueue`]. All that one scheduler leaves to the next is in the master.

pub(crate) mod queue;
mod sabotage;
mod supervisor;

pub use queue::WorkQueue;
pub use supervisor::Supervisor;

use crate::{
    checker::invariants::Invariant,
    kernel::{hosts::SchedulerIndex, network::NetId},
    schedulers::behaviour::Behaviour,
    world::World,
};
use framework_core::{CallId, Input, UserCall};
use proto_types::{
    FrameworkId, Offer, SchedulerEvent, SchedulerId,
    scheduling::{Call, Event},
    stored_state::Entries,
};
use queue::BATCH_KEY;
use std::collections::BTreeMap;

/// A scheduler process of a named framework.
#[derive(Debug)]
pub struct NamedScheduler {
    pub phase: Phase,
    /// What the masters call it.
    id: Option<SchedulerId>,
    /// The framework that it has become active for. After a removal, the name belongs to another one.
    pub(crate) framework: Option<FrameworkId>,
    /// The stream on which it has received the state.
    source: Option<NetId>,
    /// The last batch in each write that is under way.
    writes: BTreeMap<CallId, u64>,
}

/// What a scheduler believes itself to be.
#[derive(Debug)]
pub enum Phase {
    Connecting,
    Standby,
    Active(WorkQueue),
}

impl NamedScheduler {
    pub(crate) fn new(request_prefix: &str) -> Self {
        Self {
            phase: Phase::Connecting,
            id: SchedulerId::new(request_prefix).ok(),
            framework: None,
            source: None,
            writes: BTreeMap::new(),
        }
    }

    pub(crate) const fn is_standby(&self) -> bool {
        matches!(self.phase, Phase::Standby)
    }
}

impl World {
    fn named_mut(&mut self, index: SchedulerIndex) -> Option<&mut NamedScheduler> {
        self.scheduler_mut(index).named.as_deref_mut()
    }

    fn queue_mut(&mut self, index: SchedulerIndex) -> Option<&mut WorkQueue> {
        match &mut self.named_mut(index)?.phase {
            Phase::Active(queue) => Some(queue),
            Phase::Connecting | Phase::Standby => None,
        }
    }

    /// An event arrives on a scheduler's stream.
    pub(crate) fn note_named_event(&mut self, index: SchedulerIndex, connection: NetId, event: &Event) {
        let Some(named) = &mut self.schedulers[index.0 as usize].named else { return };
        match (event, &named.framework) {
            (Event::StoredState { .. }, _) => named.source = Some(connection),
            (Event::Updates(updates), Some(id)) => self.checker.note_ends(id, updates),
            _ => {}
        }
    }

    /// The session has learnt the framework's id.
    pub(crate) fn keep_named(&mut self, index: SchedulerIndex, framework: FrameworkId) {
        self.checker.framework_named(self.scheduler(index).framework, framework.clone());
        if let Some(named) = self.named_mut(index) {
            named.framework = Some(framework);
        }
    }

    /// Hands a notice of the session to the scheduler, if its framework is a named one.
    pub(crate) fn notify_named(&mut self, index: SchedulerIndex, notice: &SchedulerEvent) {
        let Some(named) = self.named_mut(index) else { return };
        match (notice, &mut named.phase) {
            (SchedulerEvent::StoredState(state), _) => self.become_active(index, state),
            (SchedulerEvent::Reconciled, Phase::Active(queue)) => {
                queue.notify(notice);
                if let Some(task) = queue.first_unanswered() {
                    let detail = format!("{index} has heard nothing of {task}");
                    self.checker.violate(Invariant::ReconciledFollowsAllAnswers, detail);
                }
                self.kernel.note(format_args!("{index} is reconciled"));
            }
            (_, Phase::Active(queue)) => queue.notify(notice),
            (SchedulerEvent::Standby(_), phase) => *phase = Phase::Standby,
            (SchedulerEvent::Disconnected { .. }, phase) => *phase = Phase::Connecting,
            _ => {}
        }
    }

    fn become_active(&mut self, index: SchedulerIndex, state: &Entries) {
        let host = &mut self.schedulers[index.0 as usize];
        let Some(named) = &mut host.named else { return };
        named.phase = Phase::Active(WorkQueue::new(state.clone(), self.coordination.restores));
        let Some(id) = named.framework.clone() else { return };
        self.checker.state_read(index, &id, named.source, state);
        // The news may arrive late, when another scheduler is the active one already.
        if self.checker.registry.active_scheduler(&id) == named.id.as_ref() && self.checker.registry.is_alive(&id) {
            let framework = &mut self.frameworks[host.framework.0 as usize];
            framework.scheduler = Some(index);
            framework.id = Some(id);
        }
    }

    /// Ends a batch as the SDK's driver does: first its write, then its calls.
    pub(crate) fn finish_named_batch(&mut self, index: SchedulerIndex) {
        let calls = self.decide_named(index);
        let mut write = self.take_write(index);
        let late_write = write.take_if(|_| self.delays_write(&calls));
        for call in write.into_iter().chain(calls) {
            self.ask(index, call);
        }
        self.give_scheduler(index, Input::Handled);
        if let Some(write) = late_write {
            self.ask(index, write);
        }
    }

    fn decide_named(&mut self, index: SchedulerIndex) -> Vec<UserCall> {
        let host = &mut self.schedulers[index.0 as usize];
        let Behaviour::Named { tasks } = self.frameworks[host.framework.0 as usize].behaviour else {
            return Vec::new();
        };
        let offers: Vec<Offer> = host.offers.values().map(|(offer, _)| offer.clone()).collect();
        match host.named.as_mut().map(|named| &mut named.phase) {
            Some(Phase::Active(queue)) => queue.decide(&offers, tasks, &mut self.kernel.rngs.schedulers),
            _ => Vec::new(),
        }
    }

    fn take_write(&mut self, index: SchedulerIndex) -> Option<UserCall> {
        let named = self.schedulers[index.0 as usize].named.as_mut()?;
        let Phase::Active(queue) = &mut named.phase else { return None };
        if !queue.has_changes() {
            return None;
        }
        let parent = queue.number(BATCH_KEY);
        let changes = queue.take_changes(self.checker.states.next_batch());
        self.checker.states.add_batch(parent, queue.state().clone());
        Some(UserCall::WriteState(changes))
    }

    /// A call of the session leaves.
    pub(crate) fn note_named_call(&mut self, index: SchedulerIndex, call: Option<CallId>, body: &Call) {
        if let (Some(named), Some(call), Call::WriteState { changes, .. }) = (self.named_mut(index), call, body) {
            named.writes.insert(call, queue::number(changes.0.get(BATCH_KEY).and_then(Option::as_ref)));
        }
    }

    /// A call of the session has ended, with a reply or without.
    pub(crate) fn note_named_answer(&mut self, index: SchedulerIndex, call: CallId, has_reply: bool) {
        let Some(named) = self.named_mut(index) else { return };
        let acknowledged = named.writes.remove(&call).filter(|_| has_reply);
        if let Some((batch, framework)) = acknowledged.zip(named.framework.clone()) {
            self.checker.write_acknowledged(&framework, batch);
        }
    }
}
