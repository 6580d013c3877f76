//! Reads the tasks in the master's list of machines.

use haproxy_gen_dns_core::{DiscoveredPort, DiscoveredTask};
use proffer_framework::operator::v1::{self, AgentState, Machines};
use std::{collections::BTreeSet, sync::Arc};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Discovered {
    pub(crate) tasks: Arc<[Arc<DiscoveredTask>]>,
    /// Whether a master has answered, and no longer waits for any agent.
    pub(crate) is_complete: bool,
}

impl Discovered {
    /// A new leader learns of tasks from their agents. So the tasks of agents that it still awaits stay as they were.
    pub(crate) fn updated(&self, machines: &Machines) -> Self {
        let awaited = machines.agents.iter().filter(|agent| agent.state() == AgentState::Recovered);
        let awaited: BTreeSet<&String> = awaited.map(|agent| &agent.id).collect();
        let kept = self.tasks.iter().filter(|task| awaited.contains(&task.agent)).cloned();
        let listed = machines.tasks.iter().filter_map(read).map(Arc::new);
        Self { tasks: kept.chain(listed).collect(), is_complete: awaited.is_empty() }
    }
}

fn read(task: &v1::DiscoveredTask) -> Option<DiscoveredTask> {
    let discovery = task.discovery.as_ref()?;
    Some(DiscoveredTask {
        framework: task.framework_label.clone(),
        name: discovery.name.clone(),
        id: task.task_id.clone(),
        agent: task.agent_id.clone(),
        host: task.hostname.clone(),
        addresses: task.addresses.iter().filter_map(|address| address.parse().ok()).collect(),
        ports: discovery.ports.iter().filter_map(read_port).collect(),
        is_unhealthy: task.unhealthy,
        is_unreachable: task.unreachable,
    })
}

fn read_port(port: &v1::DiscoveryPort) -> Option<DiscoveredPort> {
    let number = u16::try_from(port.number).ok()?;
    Some(DiscoveredPort { number, name: port.name.clone(), is_udp: port.protocol == "udp" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machines(awaited: &[&str], with_tasks: &[&str]) -> Machines {
        let agent = |id: &&str| v1::AgentRecord {
            id: (*id).to_owned(),
            state: AgentState::Recovered.into(),
            ..Default::default()
        };
        let task = |agent: &&str| v1::DiscoveredTask {
            agent_id: (*agent).to_owned(),
            discovery: Some(v1::Discovery::default()),
            ..Default::default()
        };
        let agents = awaited.iter().map(agent).collect();
        Machines { agents, tasks: with_tasks.iter().map(task).collect(), ..Machines::default() }
    }

    #[test]
    fn tasks_stay_while_a_new_leader_awaits_their_agents() {
        let steps = [
            (machines(&[], &["a", "b"]), "a b", true),
            (machines(&["a", "b"], &[]), "a b", false),
            (machines(&["a"], &[]), "a", false),
            (machines(&[], &[]), "", true),
        ];
        let mut known = Discovered::default();
        for (machines, expected, is_complete) in steps {
            known = known.updated(&machines);
            let agents: Vec<&str> = known.tasks.iter().map(|task| task.agent.as_str()).collect();
            assert_eq!((agents.join(" ").as_str(), known.is_complete), (expected, is_complete));
        }
    }
}
