//! Sends agent notices to schedulers. A notice has an agent's description, its drain and its planned maintenance.
//!
//! Only a scheduler whose drain policy is not `StopTasks` gets notices. It gets one whenever the drain or maintenance
//! of any agent changes. It also gets one when an agent registers with tasks of its framework.

use crate::{Master, agents::Agent, frameworks::Framework};
use proto_types::{
    AgentId, FrameworkId,
    drain::{AgentNotice, AgentNotices, DrainPolicy},
    scheduling::Event,
    weight::{BATCH_MAX, Weigh as _},
};
use std::{mem::take, sync::Arc};

impl Master {
    /// Sends the schedulers a notice about each agent whose drain or maintenance has changed.
    pub(crate) fn send_notices(&mut self) {
        if self.agents.notices_due.is_empty() {
            return;
        }
        let agents: Vec<AgentId> = take(&mut self.agents.notices_due).into_iter().collect();
        let listeners = self.frameworks.iter().filter(|(_, framework)| wants_notices(framework));
        for framework in listeners.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.notify(&framework, &agents, false);
        }
    }

    /// Sends the first notices to a scheduler that has just opened a session.
    ///
    /// The notices cover each agent that drains, has planned maintenance, or has run tasks of the framework.
    pub(crate) fn send_notice_snapshot(&mut self, framework: &FrameworkId) {
        if let Some(listener) = self.frameworks.get(framework).filter(|framework| wants_notices(framework)) {
            let is_affected = |agent: &Agent| agent.duty.drain().is_some() || agent.unavailability.is_some();
            let agents = self.agents.iter().filter(|(id, agent)| is_affected(agent) || listener.agents.contains(*id));
            // The notices may not fit into one event. The first event makes the scheduler forget all earlier notices.
            // So draining agents go first, or the scheduler would believe for a moment that their drains have ended.
            let mut agents: Vec<_> = agents.collect();
            agents.sort_by_key(|(_, agent)| (agent.duty.drain().is_none(), agent.unavailability.is_none()));
            self.notify(framework, &agents.into_iter().map(|(id, _)| id.clone()).collect::<Vec<_>>(), true);
        }
    }

    /// Sends the framework a notice about an agent that has just registered with tasks of that framework.
    ///
    /// The agent's hostname or attributes may have changed. This master cannot tell whether the framework knows of such
    /// a change, because an earlier leader may have stored the change and failed before it sent a notice.
    pub(crate) fn send_registration_notice(&mut self, framework: &FrameworkId, agent: &AgentId) {
        if self.frameworks.get(framework).is_some_and(wants_notices) {
            self.notify(framework, std::slice::from_ref(agent), false);
        }
    }

    fn notify(&mut self, framework: &FrameworkId, agents: &[AgentId], mut snapshot: bool) {
        let mut notices = Vec::new();
        let mut weight = 0;
        let mut after = None;
        for id in agents {
            let Some(agent) = self.agents.get(id) else { continue };
            let notice =
                AgentNotice::new(id.clone(), Arc::clone(&agent.info), agent.duty.drain(), agent.unavailability);
            weight += notice.weight();
            after = after.max(agent.written);
            if weight > BATCH_MAX && !notices.is_empty() {
                let full = AgentNotices::new(take(&mut notices), take(&mut snapshot));
                self.send_event(framework, after, Event::AgentNotices(full));
                weight = notice.weight();
            }
            notices.push(notice);
        }
        if snapshot || !notices.is_empty() {
            self.send_event(framework, after, Event::AgentNotices(AgentNotices::new(notices, snapshot)));
        }
    }
}

/// Whether the master sends agent notices to the framework's scheduler.
///
/// A scheduler with the default policy `StopTasks` gets none. It may be too old to declare a drain policy, and such a
/// scheduler cannot read notices.
fn wants_notices(framework: &Framework) -> bool {
    framework.drain_policy != DrainPolicy::StopTasks && framework.session.is_some()
}
