//! The client of the Docker front's routes for volumes.

use super::list::Volume;
use anyhow::{Context, Result, bail};
use docker_front::cluster::{ListedVolume, VOLUMES_PATH, Volumes};
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Instances, Wanted},
    framework_api::Servers,
    printable,
};
use proffer_framework::operator::{Operator, v1};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use std::time::Duration;
use tokio::time::timeout;

/// The list is needed most during an outage, so it does not wait for a failover of the front.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The front's volumes that lie on agents. It warns if they are unknown.
pub(super) async fn list(operator: &Operator) -> Vec<Volume> {
    let listed = timeout(TIMEOUT, Box::pin(read(operator))).await.context("the Docker front does not answer");
    let volumes = listed.flatten().unwrap_or_else(|why| {
        eprintln!("proffer: the volumes of Docker are unknown: {}", printable::lines(&format!("{why:#}")));
        Vec::new()
    });
    let on_agents = volumes.into_iter().filter(|volume| !volume.agent_id.is_empty());
    on_agents.map(|volume| Volume { record: record_of(&volume), of_app: None, of_docker: Some(volume) }).collect()
}

async fn read(operator: &Operator) -> Result<Vec<ListedVolume>> {
    // The connection tells whether the cluster has a front.
    let _ = operator.discovery().leader().await;
    if instances(operator).count() == 0 {
        return Ok(Vec::new());
    }
    Ok(serde_json::from_value::<Volumes>(ask(operator, Method::GET, VOLUMES_PATH).await?)?.volumes)
}

pub(super) async fn remove(operator: &Operator, name: &str) -> Result<()> {
    ask(operator, Method::DELETE, &format!("{VOLUMES_PATH}/{name}")).await.map(drop)
}

fn instances(operator: &Operator) -> Instances {
    let wanted = Wanted { role: "docker", name: "docker".to_owned(), ..Wanted::default() };
    Instances::new(wanted, Some(operator.discovery().clone()))
}

async fn ask(operator: &Operator, method: Method, path: &str) -> Result<Value> {
    let url = |server: &ApiAddress| {
        let mut url = server.url().clone();
        url.set_path(path);
        url
    };
    let answer = Servers::of(instances(operator)).ask(&method, url, None).await?;
    match answer.status {
        status if status.is_success() => Ok(answer.json()),
        StatusCode::NOT_IMPLEMENTED => bail!("the Docker front is older than 0.5"),
        status => bail!("{}", answer.json()["message"].as_str().unwrap_or(status.as_str())),
    }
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
