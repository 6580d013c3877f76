//! Collects the effects of one input. Each effect names the journal record that must be stored before the shell carries
//! the effect out.

use crate::{
    Agent, AgentView, Body, Change, ConnectionId, Effect, LinkId, LogIndex, journal::fact::Fact, sabotage::Switch,
};
use proto_types::{executor_messages::ToExecutor, link::FromAgent};
use std::sync::Arc;

#[derive(Debug, Default)]
pub(crate) struct EffectQueue {
    pub(crate) effects: Vec<Effect>,
    appended: u64,
    /// The latest journal record that changed the agent's epoch or id. All later effects wait until this record is
    /// stored.
    fence: Option<LogIndex>,
}

impl EffectQueue {
    pub(crate) fn push(&mut self, after: Option<LogIndex>, body: Body) {
        self.effects.push(Effect { after: after.max(self.fence), body });
    }

    fn append(&mut self, fact: Fact) -> LogIndex {
        self.appended += 1;
        let index = LogIndex(self.appended);
        let fences = matches!(fact, Fact::EpochSeen(_) | Fact::Identified { .. } | Fact::Abandoned);
        self.effects.push(Effect { after: None, body: Body::Append(index, fact) });
        if fences {
            self.fence = Some(index);
        }
        index
    }
}

impl Agent {
    /// Appends a fact to the journal. Returns the index of the new record, so that effects can wait until it is stored.
    pub(crate) fn append(&mut self, fact: Fact) -> Option<LogIndex> {
        let forgotten = match &fact {
            Fact::TaskLaunched(_) => self.breaks(Switch::ForgetLaunch),
            Fact::UpdateAcknowledged { .. } => self.breaks(Switch::ForgetAcknowledgement),
            _ => false,
        };
        if forgotten {
            return None;
        }
        let index = self.effect_queue.append(fact);
        if self.breaks(Switch::SendBeforeJournal) { None } else { Some(index) }
    }

    /// Sends a message to the master. If the agent is not connected to a master, the message is dropped.
    pub(crate) fn send_to_master(&mut self, after: Option<LogIndex>, message: FromAgent) {
        if let Some(link) = &self.link {
            self.effect_queue.push(after, Body::ToMaster(link.id, message));
        }
    }

    pub(crate) fn send_to_executor(&mut self, after: Option<LogIndex>, connection: ConnectionId, message: ToExecutor) {
        self.effect_queue.push(after, Body::ToExecutor(connection, message));
    }

    pub(crate) fn close_link(&mut self, link: LinkId, why: crate::Closed) {
        self.effect_queue.push(None, Body::CloseLink(link, why));
    }

    pub(crate) fn breaks(&self, switch: Switch) -> bool {
        self.config.sabotage.breaks(switch)
    }

    /// Publishes the tasks and executors that have changed, and the agent's own state, so that queries see the changes.
    pub(crate) fn publish(&mut self) {
        for key in std::mem::take(&mut self.frameworks.changed_tasks) {
            let (after, change) = match self.frameworks.task(&key) {
                Some(task) => (task.written, Change::Task(key, Box::new(task.view()))),
                None => (None, Change::TaskForgotten(key)),
            };
            self.effect_queue.push(after, Body::Changed(change));
            self.view_changed = true;
        }
        for (framework, id) in std::mem::take(&mut self.frameworks.changed_executors) {
            let change = match self.frameworks.executor(&framework, &id) {
                Some(executor) => Change::Executor(framework, id, executor.view()),
                None => Change::ExecutorEnded(framework, id),
            };
            self.effect_queue.push(None, Body::Changed(change));
            self.view_changed = true;
        }
        if std::mem::take(&mut self.view_changed) {
            let view = self.view();
            self.effect_queue.push(None, Body::Changed(Change::Agent(Box::new(view))));
        }
    }

    #[must_use]
    pub fn view(&self) -> AgentView {
        AgentView {
            id: self.id.clone(),
            cluster: self.cluster.clone(),
            epoch: self.epoch,
            info: Arc::clone(&self.info),
            used: self.frameworks.used.clone(),
            registered: self.is_registered(),
            conditions: self.conditions.list(),
        }
    }
}
