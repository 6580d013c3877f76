//! Describes persistent volumes that the registry lacks, and persistent volumes whose agent is unreachable.

use super::names;
use crate::effect::{AgentView, VolumeState};
use proto_types::{
    VolumeInfo,
    wording::{count, shell_word},
};

/// Returns a sentence that names the persistent volumes on these agents, as a warning that the data exists nowhere
/// else. Returns `None` if the agents have no volumes.
pub fn volumes_at_stake<'a>(agents: impl IntoIterator<Item = &'a AgentView>) -> Option<String> {
    let volumes: Vec<_> = agents
        .into_iter()
        .flat_map(AgentView::volumes)
        .filter(|volume| volume.state != VolumeState::Removing)
        .collect();
    let named = names(volumes.iter().map(|volume| volume.info.id.as_str()));
    (!volumes.is_empty())
        .then(|| format!("The data of {} is only there: {named}.", count(volumes.len() as u64, "persistent volume")))
}

/// Returns the reason and the remedy for an agent's volumes that have no reservation. `agent` is the name to use for
/// the agent in the suggested command.
pub(super) fn unreserved(view: &AgentView, agent: &str) -> (String, String) {
    let volumes = &view.volume_details.unreserved;
    let reason = format!(
        "Its disk has the data of {}, which the registry lacks: a backup was restored, or the agent has a new id. The \
         data stays until you reserve the volume again, attach it to an app, or destroy it with `proffer volume rm`.",
        names(volumes.iter().map(|volume| volume.id.as_str()))
    );
    let remedy = volumes.iter().find_map(|volume| reserve_command(view, agent, volume));
    (reason, remedy.unwrap_or_else(|| format!("proffer volume list --agent {agent}")))
}

/// Returns the command that restores a volume's reservation. Returns `None` if the volume's details are unknown, or if
/// a reservation with the same id now belongs to another role.
fn reserve_command(view: &AgentView, agent: &str, volume: &VolumeInfo) -> Option<String> {
    let id = volume.reservation.as_ref()?;
    let role = volume.role.as_ref()?;
    let resources = match view.reservations.iter().find(|present| present.id == *id) {
        Some(present) if present.role != *role => return None,
        Some(present) => &present.resources,
        None => &volume.resources,
    };
    let resources = if resources.is_empty() {
        String::new()
    } else {
        format!(" --resources {}", shell_word(&resources.to_string()))
    };
    let sized = format!("{}:{}", volume.id, volume.size_mib()?);
    let [id, role, sized] = [id.as_str(), role.as_str(), sized.as_str()].map(shell_word);
    Some(format!("proffer agent reserve {agent} {id} --role {role}{resources} --volume {sized}"))
}
