//! Finds a volume's agent for an export or an import. The agent itself checks that no task uses the volume.

use crate::{Master, OperatorReply};
use proto_types::{AgentId, VolumeId, capabilities::Capability, scheduling::Refusal};

impl Master {
    pub(crate) fn locate_volume(&self, id: &AgentId, volume: &VolumeId) -> Result<OperatorReply, Refusal> {
        let agent = self.agents.get(id).ok_or_else(|| Refusal::NotFound(format!("there is no agent {id}")))?;
        let refuse = |why: &str| Err(Refusal::Conflict(format!("agent {id} on {} {why}", agent.info.hostname)));
        let Some(link) = agent.link else { return refuse("is not connected; try again when it is back") };
        if !agent.capabilities.contains(Capability::VolumeTransfers) {
            return refuse("is too old to export and import volumes; upgrade it (its tasks keep running)");
        }
        if agent.discarded.contains(volume) {
            return refuse("is removing the volume");
        }
        let size = agent.reservations.values().find_map(|reserved| reserved.info.volumes.get(volume)).copied();
        Ok(OperatorReply::VolumeLocated { link, size })
    }
}
