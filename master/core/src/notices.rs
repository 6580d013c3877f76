//! Tells schedulers with a drain policy about drains and maintenance.

use crate::{Master, agents::Agent, frameworks::Framework};
use proto_types::{
    AgentId, FrameworkId,
    drain::{AgentNotice, AgentNotices, DrainPolicy},
    scheduling::Event,
    weight::{BATCH_MAX, Weigh as _},
};
use std::{mem::take, sync::Arc};

impl Master {
    /// Reports the agents whose drain or maintenance has changed.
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

    /// Starts a new session with all agents that drain or have maintenance planned.
    pub(crate) fn send_notice_snapshot(&mut self, framework: &FrameworkId) {
        if self.frameworks.get(framework).is_some_and(wants_notices) {
            let is_affected = |agent: &Agent| agent.duty.drain().is_some() || agent.unavailability.is_some();
            let agents = self.agents.iter().filter(|(_, agent)| is_affected(agent));
            self.notify(framework, &agents.map(|(id, _)| id.clone()).collect::<Vec<_>>(), true);
        }
    }

    fn notify(&mut self, framework: &FrameworkId, agents: &[AgentId], mut snapshot: bool) {
        let (mut notices, mut weight, mut after) = (Vec::new(), 0, None);
        for id in agents {
            let Some(agent) = self.agents.get(id) else { continue };
            let notice =
                AgentNotice::new(id.clone(), Arc::clone(&agent.info), agent.duty.drain(), agent.unavailability);
            (weight, after) = (weight + notice.weight(), after.max(agent.written));
            if weight > BATCH_MAX && !notices.is_empty() {
                let full = AgentNotices::new(take(&mut notices), take(&mut snapshot));
                self.tell(framework, after, Event::AgentNotices(full));
                weight = notice.weight();
            }
            notices.push(notice);
        }
        if snapshot || !notices.is_empty() {
            self.tell(framework, after, Event::AgentNotices(AgentNotices::new(notices, snapshot)));
        }
    }
}

/// Schedulers of earlier releases declare no policy, and cannot read the event.
fn wants_notices(framework: &Framework) -> bool {
    framework.drain_policy != DrainPolicy::StopTasks && framework.session.is_some()
}
