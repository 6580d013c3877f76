//! A container that never starts. Through it, an engine reaches a volume or checks a path.

use super::{success, text};
use crate::{
    api::{Call, Failure},
    engines::Engines,
};
use axum::http::Method;
use docker_front_core::access::RESERVED_LABELS;
use proto_types::AgentId;
use serde_json::{Map, Value, json};

/// It is removed when this is dropped.
pub(super) struct Temporary {
    engines: Engines,
    agent: AgentId,
    pub(super) id: String,
}

impl Temporary {
    /// `model` has the `Image` and the `Labels` of a container of the pool. It replaces a leftover of the same name.
    pub(super) async fn create(
        call: &Call,
        agent: &AgentId,
        name: &str,
        model: &Value,
        mount: Value,
    ) -> Result<Self, Failure> {
        let engines = call.term.engines.clone();
        // With its image's labels, an agent could take it for one of its own tasks.
        let inherited = model["Labels"].as_object().into_iter().flatten().map(|(key, _)| key);
        let labels: Map<_, _> =
            inherited.filter(|key| key.starts_with(RESERVED_LABELS)).map(|key| (key.clone(), "".into())).collect();
        let host_config = json!({"NetworkMode": "none", "Mounts": [mount]});
        let body = json!({"Image": model["Image"], "Cmd": ["none"], "Labels": labels, "HostConfig": host_config});
        let url = format!("/containers/create?name={name}");
        let mut reply = engines.call(agent, Method::POST, &url, Some(&body)).await?;
        if reply.status == axum::http::StatusCode::CONFLICT {
            engines.call(agent, Method::DELETE, &removal(name), None).await?;
            reply = engines.call(agent, Method::POST, &url, Some(&body)).await?;
        }
        Ok(Self { id: text(&success(reply)?["Id"]).to_owned(), engines, agent: agent.clone() })
    }

    pub(super) async fn remove(mut self) {
        let _ = self.engines.call(&self.agent, Method::DELETE, &removal(&self.id), None).await;
        self.id.clear();
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if !self.id.is_empty() {
            let engines = self.engines.clone();
            let agent = self.agent.clone();
            let path = removal(&self.id);
            tokio::spawn(async move { engines.call(&agent, Method::DELETE, &path, None).await });
        }
    }
}

fn removal(reference: &str) -> String {
    format!("/containers/{reference}?v=1")
}

/// The name of the one that fills or checks this. Users cannot take it, because the pool's names are shorter.
pub(super) fn name_for(subject: &str) -> String {
    format!("proffer-temporary-{subject:_<256}")
}

/// Removes the one for this subject. It stays behind if the front dies at the wrong moment.
pub(in crate::api) async fn remove_leftover(engines: &Engines, agent: &AgentId, subject: &str) -> Result<(), Failure> {
    Ok(engines.call(agent, Method::DELETE, &removal(&name_for(subject)), None).await.map(drop)?)
}
