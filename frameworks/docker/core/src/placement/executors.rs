//! Puts the tasks that start node executors on the held offers. Such a task ends at once.

use super::{launch::task, room::Room};
use crate::{Amounts, Pool};
use proto_types::{AgentId, Resource, ResourceName, Resources, Scalar, TaskId};
use std::sync::Arc;

pub(super) const START_CPUS: Amounts = Amounts { millicpus: 100, mem: 0, gpus: 0 };

/// Every task needs some resource. CPUs give the fastest start, but a port leaves kept room whole.
fn take_any(Room { left, kept }: &mut Room) -> Option<Resources> {
    let cpus = START_CPUS.resources();
    (if kept.is_empty() { left.take(&cpus) } else { None })
        .or_else(|| left.take_port().map(|(_, port)| port))
        .or_else(|| left.take(&cpus))
        .or_else(|| left.take(&Amounts::default().with_min_mem().resources()))
        .or_else(|| left.take(&Resources::from_iter([Resource::scalar(ResourceName::Disk, Scalar::from_units(1))])))
}

impl Pool {
    pub(super) fn start_executors(&mut self) {
        let held = self.offers.held.iter();
        let absent = held.filter(|(agent, offered)| self.needs_executor(agent, &offered.info));
        for (agent, info) in
            absent.map(|(agent, offered)| (agent.clone(), Arc::clone(&offered.info))).collect::<Vec<_>>()
        {
            if let Some(task) = self.start_executor(&agent) {
                self.on_executor_launched(&agent, &info, task);
            }
        }
    }

    /// An executor of an earlier release holds memory. It exits after its last task once the new one has connected.
    pub(super) fn upgrade_executors(&mut self) {
        let due = self.offers.held.iter().filter(|(agent, offered)| {
            offered.has_only_old_executor && offered.tasks.is_empty() && self.may_upgrade_executor(agent)
        });
        for agent in due.map(|(agent, _)| agent.clone()).collect::<Vec<_>>() {
            if self.start_executor(&agent).is_some() {
                self.on_executor_upgraded(agent);
            }
        }
    }

    fn start_executor(&mut self, agent: &AgentId) -> Option<TaskId> {
        let offered = self.offers.held.get_mut(agent)?;
        let resources = take_any(&mut offered.room)?;
        let task = task(format!("node-{}", self.ids.digits(16)), "docker-node", resources);
        let id = task.id.clone();
        offered.tasks.push(Arc::new(task));
        Some(id)
    }
}
