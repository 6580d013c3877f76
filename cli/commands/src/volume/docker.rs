//! The client of the Docker front's routes for volumes.

use super::list::Volume;
use crate::docker::api::{self, TIMEOUT, fronts};
use anyhow::{Context, Result, bail};
use docker_front_api::cluster::ListedVolume;
use futures::future::join_all;
use proffer_client::printable;
use proffer_framework::operator::{Operator, v1};
use tokio::time::timeout;

/// The fronts' volumes that lie on agents. It warns if they are unknown.
pub(super) async fn list(operator: &Operator) -> Vec<Volume> {
    let fronts = Box::pin(fronts(operator)).await;
    let volumes = join_all(fronts.iter().map(|front| volumes_of(operator, front))).await.into_iter().flatten();
    let on_agents = volumes.filter(|volume| !volume.agent_id.is_empty());
    on_agents.map(|volume| Volume { record: record_of(&volume), of_app: None, of_docker: Some(volume) }).collect()
}

async fn volumes_of(operator: &Operator, front: &str) -> Vec<ListedVolume> {
    let answer = timeout(TIMEOUT, Box::pin(api::volumes(operator, front))).await;
    match answer.context("the Docker front does not answer").flatten() {
        Ok(listed) => listed.volumes,
        Err(why) => {
            eprintln!("proffer: the volumes of Docker are unknown: {}", printable::lines(&format!("{why:#}")));
            Vec::new()
        }
    }
}

/// Another front may have a volume of the same name on another agent.
pub(super) async fn remove(operator: &Operator, record: &v1::VolumeRecord) -> Result<()> {
    let is_meant = |volume: &ListedVolume| volume.name == record.id && volume.agent_id == record.agent_id;
    for front in fronts(operator).await {
        if volumes_of(operator, &front).await.iter().any(is_meant) {
            return api::remove_volume(operator, &front, &record.id).await;
        }
    }
    bail!("no Docker front that answers has the volume {}", record.id)
}

fn record_of(volume: &ListedVolume) -> v1::VolumeRecord {
    let (state, agent_state) = match (volume.is_lost, volume.is_reachable) {
        (true, _) => (v1::VolumeState::Lost, v1::AgentState::Gone),
        (false, true) => (v1::VolumeState::Reserved, v1::AgentState::Connected),
        (false, false) => (v1::VolumeState::Reserved, v1::AgentState::Unreachable),
    };
    v1::VolumeRecord {
        id: volume.name.clone(),
        agent_id: volume.agent_id.clone(),
        hostname: volume.hostname.clone(),
        in_use: volume.is_used,
        state: state.into(),
        agent_state: agent_state.into(),
        ..v1::VolumeRecord::default()
    }
}
