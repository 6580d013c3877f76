//! Finds the agent of a Compose project. Its containers arrive one by one, and a later one may join the networks of two
//! earlier ones, so they all follow the first.

use crate::{Placement, Pool};
use docker_front_api::labels;
use proto_types::AgentId;
use serde_json::Value;

pub(super) const PROJECT_LABEL: &str = "com.docker.compose.project";

impl Pool {
    /// The agent of the project's containers, or else of its volumes or networks. An overlay network frees a project.
    pub(super) fn project_agent(&self, placement: &Placement) -> Option<AgentId> {
        let project = placement.labels.get(PROJECT_LABEL)?;
        let owner = placement.owner.as_str();
        let is_of_project = |body: &Value| body["Labels"][PROJECT_LABEL] == project.as_str();
        let is_copy_for_project = |body: &Value| body["Labels"][labels::COPY_FOR] == project.as_str();
        let networks: Vec<_> = self.view.networks_of(owner).filter(|network| is_of_project(&network.body)).collect();
        if networks.iter().any(|network| network.is_overlay) {
            return None;
        }
        let of_volumes = || {
            self.view
                .volumes_of(owner)
                .filter(|one| is_of_project(&one.body) || is_copy_for_project(&one.body))
                .find_map(|one| one.agent.clone())
        };
        (self.containers.neighbours.agent_with_most(owner, PROJECT_LABEL, project).cloned())
            .or_else(of_volumes)
            .or_else(|| networks.iter().find_map(|network| network.agent.clone()))
    }
}
