//! Lists the pool's volumes at an engine, and the containers that it has of other agents.

use super::{Engines, MERGE_TIMEOUT};
use crate::api::{is_id, is_shared_volume};
use docker_front_api::labels;
use docker_front_core::{FoundVolume, Inventory};
use proto_types::AgentId;
use serde_json::{Value, json};
use tokio::time::timeout;
use url::form_urlencoded::byte_serialize;

impl Engines {
    /// None: the engine has not answered, or has answered with an error.
    pub(super) async fn inventory(&self, agent: &AgentId, pool: &str) -> Option<Inventory> {
        let filters = json!({"label": [format!("{}={pool}", labels::POOL)]}).to_string();
        let filters: String = byte_serialize(filters.as_bytes()).collect();
        let paths = [format!("/volumes?filters={filters}"), format!("/containers/json?all=1&filters={filters}")];
        let both = futures::future::try_join(self.get(agent, &paths[0]), self.get(agent, &paths[1]));
        let (volumes, containers) = timeout(MERGE_TIMEOUT, both).await.ok()?.ok()?;
        if !volumes.status.is_success() {
            return None;
        }
        let volumes = volumes.body["Volumes"].as_array().into_iter().flatten().filter_map(named_volume).collect();
        let containers = containers.body.as_array()?.iter().filter_map(container);
        Some(Inventory { volumes, foreign_containers: containers.filter(|(_, of)| of != agent).collect() })
    }
}

/// Anonymous volumes have no records.
fn named_volume(listed: &Value) -> Option<FoundVolume> {
    let name = listed["Name"].as_str().filter(|name| !is_id(name))?.to_owned();
    let mut own_labels = listed["Labels"].as_object()?.clone();
    let owner = own_labels.remove(labels::OWNER)?.as_str()?.to_owned();
    own_labels.retain(|name, _| ![labels::POOL, labels::COPY_ID].contains(&name.as_str()));
    let mut body = json!({"Name": name, "Driver": listed["Driver"], "Labels": own_labels});
    if listed["Options"].as_object().is_some_and(|options| !options.is_empty()) {
        body["DriverOpts"] = listed["Options"].clone();
    }
    Some(FoundVolume { name, owner, is_shared: is_shared_volume(&body), body })
}

fn container(listed: &Value) -> Option<(String, AgentId)> {
    Some((listed["Id"].as_str()?.to_owned(), listed["Labels"][labels::AGENT_ID].as_str()?.parse().ok()?))
}
