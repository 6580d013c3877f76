//! Collects the effects of each input, and publishes the records that the input has changed.

use crate::{
    Master,
    effect::{Body, Change, Effect, LogIndex, TaskView},
    input::{CallId, ConnectionId, LinkId, OperatorReply},
};
use proto_types::{
    FrameworkId, Principal, TaskKey,
    link::ToAgent,
    registry::{Fact, RegistryChange},
    scheduling::{CloseReason, Event, NumberedEvent, Refusal, Reply},
};
use std::sync::Arc;

#[derive(Debug, Default)]
pub(crate) struct Output {
    pub(crate) effects: Vec<Effect>,
    appended: u64,
}

impl Output {
    pub(crate) fn push(&mut self, after: Option<LogIndex>, body: Body) {
        self.effects.push(Effect { after, body });
    }

    /// Appends a fact to the log. Effects that depend on the fact must wait for the returned index.
    pub(crate) fn append(&mut self, principal: &Principal, fact: Fact) -> LogIndex {
        self.appended += 1;
        let index = LogIndex(self.appended);
        self.push(None, Body::Append(index, Box::new(RegistryChange { principal: principal.clone(), fact })));
        index
    }

    pub(crate) fn send_agent(&mut self, after: Option<LogIndex>, link: LinkId, message: ToAgent) {
        self.push(after, Body::ToAgent(link, message));
    }

    pub(crate) fn reply(&mut self, after: Option<LogIndex>, call: CallId, reply: Result<Reply, Refusal>) {
        self.push(after, Body::Reply(call, reply));
    }

    pub(crate) fn operator_reply(
        &mut self,
        after: Option<LogIndex>,
        call: CallId,
        reply: Result<OperatorReply, Refusal>,
    ) {
        self.push(after, Body::OperatorReply(call, reply));
    }
}

impl Master {
    /// Sends an event to a framework's scheduler. The session also buffers the event, so that the master can send it
    /// again on a resumed stream.
    pub(crate) fn send_event(&mut self, id: &FrameworkId, after: Option<LogIndex>, event: Event) {
        let Some(framework) = self.frameworks.change_unseen(id) else { return };
        let after = after.max(framework.written);
        // There is no session before a scheduler subscribes in this term, or after the master has dropped the session.
        let Some(session) = framework.session.as_mut() else { return };
        let numbered = session.number(after, event);
        if let Some(connection) = session.connection {
            self.out.push(after, Body::ToScheduler(connection, numbered));
        }
    }

    /// Sends an event on a stream that has no session.
    pub(crate) fn send_without_session(&mut self, connection: ConnectionId, after: Option<LogIndex>, event: Event) {
        let event = Arc::new(NumberedEvent { number: 0, epoch: self.epoch, event });
        self.out.push(after, Body::ToScheduler(connection, event));
    }

    pub(crate) fn close_without_session(
        &mut self,
        connection: ConnectionId,
        after: Option<LogIndex>,
        reason: CloseReason,
        message: &str,
    ) {
        self.send_without_session(connection, after, Event::Closed { reason, message: message.to_owned() });
        self.out.push(after, Body::CloseConnection(connection));
    }

    pub(crate) fn publish_tasks(&mut self) {
        for key in self.frameworks.touched_tasks.take() {
            self.publish_task(key);
        }
    }

    /// Publishes the frameworks, agents and roles that have changed.
    pub(crate) fn publish_records(&mut self) {
        for id in self.frameworks.touched.take() {
            // The framework may be missing, because `archive_framework` has moved it to the history since it was marked
            // as changed. That function has already published the framework's last view.
            let Some(framework) = self.frameworks.get(&id) else { continue };
            let view = framework.view(self.config.store_budget);
            self.out.push(framework.written, Body::Changed(Change::Framework(id, Arc::new(view))));
        }
        self.publish_agents();
        for role in self.roles.take_touched() {
            let change = match self.roles.get(&role) {
                Some(node) => Change::Role(role, Arc::new(self.roles.view(node))),
                None => Change::RoleRemoved(role),
            };
            self.out.push(None, Body::Changed(change));
        }
    }

    pub(crate) fn publish_agents(&mut self) {
        for id in self.agents.touched.take() {
            // The master may have forgotten the agent after marking it as changed.
            let Some(agent) = self.agents.get(&id) else { continue };
            let written = agent.written;
            let view = agent.view();
            self.out.push(written, Body::Changed(Change::Agent(id, Arc::new(view))));
        }
    }

    fn publish_task(&mut self, key: TaskKey) {
        // A completed task is no longer in the table. `Master::complete` has already published the task's last view.
        let Some(framework) = self.frameworks.get(&key.framework) else { return };
        let Some(task) = framework.tasks.get(&key.task) else { return };
        let agent = self.agents.get(&task.agent);
        let after = framework.written.max(agent.and_then(|agent| agent.written));
        let kill = agent.and_then(|agent| agent.kills.get(&key)).copied();
        let view = TaskView { kill, ..task.view(agent.map_or("", |agent| &agent.info.hostname)) };
        self.out.push(after, Body::Changed(Change::Task(key, Arc::new(view))));
    }
}
