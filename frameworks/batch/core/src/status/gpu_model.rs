//! Warns that a job may get GPUs of another model than it has asked for.

use crate::View;
use batch_api::{
    Spec,
    spec::{GPU_MODEL, NodeConstraint},
};
use proto_types::{AgentInfo, ResourceName};

impl View {
    /// A warning if the job asks for a model of GPUs, and may run on an agent that does not state its model.
    #[must_use]
    pub fn unchecked_gpu_model<'a>(
        &self,
        spec: &Spec,
        mut agents: impl Iterator<Item = &'a AgentInfo>,
    ) -> Option<String> {
        let model = spec.constraints.iter().find_map(NodeConstraint::gpu_model)?;
        let partitions = self.partitions_for(spec);
        let may_run_on = |agent: &AgentInfo| {
            partitions.iter().any(|partition| self.is_among(spec, *partition, agent))
                && spec.constraints.iter().all(|constraint| constraint.admits(agent))
        };
        let host = &agents.find(|agent| has_gpus_of_unknown_model(agent) && may_run_on(agent))?.hostname;
        Some(format!(
            "the job may get GPUs other than {model}, because the agent {host} does not state its GPU model. An \
             operator can set the agent's attribute {GPU_MODEL}"
        ))
    }
}

fn has_gpus_of_unknown_model(agent: &AgentInfo) -> bool {
    agent.resources.scalar(&ResourceName::Gpus).milli() > 0 && agent.attributes.named(GPU_MODEL).next().is_none()
}
