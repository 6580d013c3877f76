//! The client of marathon-lite's routes for volumes.

use crate::services::{
    client::{Marathon, Request},
    refusal::Refusal,
};
use proto_types::{refusal_code::RefusalCode, wording::span};
use reqwest::Method;
use serde::Deserialize;
use std::time::Duration;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AppVolumes {
    pub(crate) retention_seconds: u64,
    pub(crate) volumes: Vec<AppVolume>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AppVolume {
    pub(crate) name: String,
    pub(crate) reservation: String,
    pub(crate) agent_id: String,
    pub(crate) host: String,
    pub(crate) app: String,
    pub(crate) earlier_apps: Vec<String>,
    pub(crate) path: String,
    pub(crate) size_mib: u64,
    pub(crate) state: String,
    pub(crate) expires_in_seconds: Option<u64>,
}

impl AppVolume {
    pub(crate) fn state_text(&self) -> String {
        match self.expires_in_seconds {
            Some(seconds) => format!("{}, expires in {}", self.state, span(Duration::from_secs(seconds))),
            None => self.state.clone(),
        }
    }

    /// Whether an instance of its app has it, or will get it.
    pub(super) fn is_attached(&self) -> bool {
        matches!(self.state.as_str(), "attached" | "in use" | "waiting" | "unmounted")
    }

    /// Whether its app can get it without a command.
    pub(crate) fn is_usable(&self) -> bool {
        !matches!(self.state.as_str(), "detached" | "removing")
    }
}

/// Every route answers with volumes: all of them, or those that it has changed.
pub(super) async fn ask(marathon: &Marathon, request: Request) -> Result<AppVolumes, Refusal> {
    let unreadable =
        |error| Refusal::Other { code: RefusalCode::Failed, message: format!("cannot read the volumes: {error}") };
    serde_json::from_value(marathon.ask(request).await?.body).map_err(unreadable)
}

/// None: the server is older than 0.4, and keeps no volumes.
pub(crate) async fn read(marathon: &Marathon) -> Result<Option<AppVolumes>, Refusal> {
    match ask(marathon, Request::get("volumes")).await {
        // The gate may refuse a route that it does not know.
        Err(Refusal::NotFound(_) | Refusal::UnknownRoute | Refusal::Other { code: RefusalCode::Forbidden, .. }) => {
            Ok(None)
        }
        answer => answer.map(Some),
    }
}

pub(crate) async fn list(marathon: &Marathon) -> Result<Vec<AppVolume>, Refusal> {
    Ok(read(marathon).await?.map(|all| all.volumes).unwrap_or_default())
}

pub(crate) async fn remove(marathon: &Marathon, name: &str, agent: &str) -> Result<(), Refusal> {
    marathon.ask(Request::new(Method::DELETE, format!("volumes/{name}")).with("agentId", agent)).await.map(drop)
}

/// The message after the removal of an app, pod or group. It says what becomes of the volumes.
pub(crate) async fn removal_message(marathon: &Marathon, what: &str, id: &str) -> Result<String, Refusal> {
    let below = format!("{}/", id.trim_end_matches('/'));
    let is_affected = |volume: &AppVolume| volume.is_usable() && (volume.app == id || volume.app.starts_with(&below));
    let kept = read(marathon).await?.filter(|all| all.volumes.iter().any(is_affected)).map(|all| {
        let time = span(Duration::from_secs(all.retention_seconds));
        format!("; its volumes are kept for {time}, unless you remove them with `proffer volume rm`")
    });
    Ok(format!("{what} {id} is removed{}", kept.unwrap_or_default()))
}
