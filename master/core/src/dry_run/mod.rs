//! A dry run shows where tasks would move if some agents were removed. It works on a copy of the cluster,
//! and changes nothing.
//!
//! A framework can send a [`Proposal`] for each of its tasks. Proposals get resources first, because only the framework
//! knows its placement constraints. The master places all other tasks by their resources alone. Every replacement task
//! must stay within the limits of its role.

mod estimate;
mod simulation;
#[cfg(test)]
mod tests;

pub use simulation::SimulatedCluster;

use crate::effect::{AgentView, RoleView, TaskView};
use imbl::OrdMap;
use proto_types::{
    AgentId, ResourceName, Resources, Role, Scalar, TaskKey, TaskState, VolumeId,
    resources::{Limits, Quantities},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug, Clone, Copy)]
pub struct Cluster<'a> {
    pub agents: &'a OrdMap<AgentId, Arc<AgentView>>,
    /// The cluster's tasks, including ended ones.
    pub tasks: &'a OrdMap<TaskKey, Arc<TaskView>>,
    pub roles: &'a OrdMap<Role, Arc<RoleView>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proposal {
    /// The framework would start a replacement on this agent, with these resources.
    Replace(AgentId, Resources),
    /// The framework would find no agent for a replacement. The text gives the reason.
    Unplaceable(String),
    Unneeded,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    pub task: TaskKey,
    /// An agent with room for the task, or the reason why there is none.
    pub to: Result<AgentId, NoRoom>,
    /// Whether the result is based on resources alone, without the framework's constraints.
    pub is_estimate: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoRoom {
    #[error("{0}")]
    Proposed(String),
    #[error("the master does not know which resources it needs")]
    UnknownResources,
    #[error("its persistent volume {volume} is on {hostname}")]
    Volume { volume: VolumeId, hostname: String },
    #[error("needs {needed}, but limits and guarantees leave role {role} only {headroom}")]
    Quota { needed: Box<Quantities>, role: Role, headroom: Box<Limits> },
    #[error("agent {0} is not active any more")]
    InactiveAgent(AgentId),
    #[error("no other agent is active")]
    NoAgent,
    #[error("needs {name}:{needed}, but no other agent has more than {name}:{most} free")]
    Resource { name: ResourceName, needed: Scalar, most: Scalar },
    #[error("needs {0}, but no other agent has all of that free")]
    Combination(Box<Quantities>),
}

/// Computes where the tasks on `agents` would move if those agents were removed. Tasks that fit nowhere come first in
/// the result.
///
/// `proposals` may also include a task that does not run on one of `agents`. A framework proposes such a task if it
/// would have to restart the task together with a task that moves.
#[must_use]
pub fn without(cluster: Cluster<'_>, agents: &BTreeSet<AgentId>, proposals: Vec<(TaskKey, Proposal)>) -> Vec<Move> {
    let mut simulated = SimulatedCluster::new(cluster, agents);
    let is_affected = |(_, task): &(&TaskKey, &Arc<TaskView>)| agents.contains(&task.agent) && holds_resources(task);
    let mut undecided: BTreeMap<&TaskKey, &TaskView> =
        cluster.tasks.iter().filter(is_affected).map(|(key, task)| (key, &**task)).collect();
    let mut decided = BTreeSet::new();
    let mut proposed = Vec::new();
    for (key, proposal) in proposals {
        let Some((key, task)) = cluster.tasks.get_key_value(&key) else { continue };
        if holds_resources(task) && decided.insert(key) {
            if undecided.remove(key).is_none() {
                simulated.release(key, task);
            }
            proposed.push((key, task, proposal));
        }
    }
    let mut moves = Vec::new();
    for (key, task, proposal) in proposed {
        let to = match proposal {
            Proposal::Replace(agent, resources) => {
                simulated.launch(key, &task.role, &agent, &resources).map(|()| agent)
            }
            Proposal::Unplaceable(reason) => Err(NoRoom::Proposed(reason)),
            Proposal::Unneeded => continue,
        };
        moves.push(Move { task: key.clone(), to, is_estimate: false });
    }
    moves.extend(estimate::place(&mut simulated, undecided));
    moves.sort_by(|left, right| (left.to.is_ok(), &left.task).cmp(&(right.to.is_ok(), &right.task)));
    moves
}

/// Whether a task is active and has resources of its own. A successor task that has not started has none, because it
/// waits for the resources of the task before it.
fn holds_resources(task: &TaskView) -> bool {
    let is_successor = task.info.as_ref().is_some_and(|info| info.successor_of().is_some());
    let waits = is_successor && task.latest.state == TaskState::Staging;
    !waits && !task.latest.state.is_terminal()
}
