//! Handles orphans. An orphan is a task that an agent still runs, although the task's framework was removed or the
//! master considers the task ended. The master does not offer an orphan's resources and volumes until the orphan ends.

use crate::{Master, agents::volumes::borrowed_by};
use proto_types::{
    AgentId, FrameworkId, KillPolicy, Resources, Role, TaskKey, VolumeId,
    link::{AgentTask, ToAgent},
};

/// The resources that an orphan uses.
#[derive(Debug)]
pub(crate) struct Orphan {
    pub(crate) role: Role,
    pub(crate) resources: Resources,
    pub(crate) borrowed: Vec<VolumeId>,
}

impl Master {
    /// Handles a task that an agent reports, but that no framework expects. The master acknowledges the task's updates,
    /// and kills the task if it still runs.
    ///
    /// A framework does not expect a task if its scheduler has already acknowledged the task's end, or if a newer task
    /// with the same id is on another agent.
    pub(crate) fn kill_orphan(&mut self, id: &AgentId, held: &AgentTask) {
        let AgentTask { key, latest, .. } = held;
        self.acknowledge_to_agent(id, vec![(key.clone(), latest.sequence)]);
        self.charge_orphan(id, held);
        let Some(link) = self.agents.get(id).and_then(|agent| agent.link).filter(|_| !latest.state.is_terminal())
        else {
            return;
        };
        let framework = key.framework.clone();
        let tasks = vec![key.task.clone()];
        let policy = KillPolicy::UNDRAINED;
        self.out.send_agent(
            self.last_removal,
            link,
            ToAgent::Kill { framework, tasks, policy, max_grace: None, cause: None },
        );
    }

    /// Counts an orphan's resources as used, if the orphan still runs.
    pub(crate) fn charge_orphan(&mut self, id: &AgentId, held: &AgentTask) {
        let Some(agent) = self.agents.change(id).filter(|agent| !agent.orphans.contains_key(&held.key)) else { return };
        if held.latest.state.is_terminal() {
            return;
        }
        let resources = held.info.as_ref().map(|info| info.resources.clone()).unwrap_or_default();
        let borrowed = borrowed_by(held.info.as_deref());
        agent.borrowed.add(&borrowed);
        agent
            .orphans
            .insert(held.key.clone(), Orphan { role: held.role.clone(), resources: resources.clone(), borrowed });
        self.charge(id, &held.key.framework, &held.role, &resources);
    }

    /// Releases the resources of an ended task, if it was an orphan.
    pub(crate) fn release_orphan(&mut self, id: &AgentId, key: &TaskKey) {
        if let Some(orphan) = self.agents.change(id).and_then(|agent| agent.orphans.remove(key)) {
            self.discharge_orphan(id, &key.framework, &orphan);
        }
    }

    fn discharge_orphan(&mut self, id: &AgentId, framework: &FrameworkId, orphan: &Orphan) {
        if let Some(agent) = self.agents.change(id) {
            agent.borrowed.remove(&orphan.borrowed);
        }
        self.discharge(id, framework, &orphan.role, &orphan.resources);
    }

    /// Releases the resources of all orphans on an agent, because the agent is lost or is about to report
    /// its tasks again.
    pub(crate) fn release_orphans(&mut self, id: &AgentId) {
        let orphans = self.agents.change(id).map(|agent| std::mem::take(&mut agent.orphans));
        for (key, orphan) in orphans.into_iter().flatten() {
            self.discharge_orphan(id, &key.framework, &orphan);
        }
    }
}
