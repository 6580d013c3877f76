//! The client of marathon-lite's routes for volumes.

use crate::services::{
    client::{Marathon, Request},
    refusal::Refusal,
};
use marathon_lite_api::volumes::{AppVolume, AppVolumes};
use proto_types::{refusal_code::RefusalCode, wording::span};
use reqwest::Method;
use std::time::Duration;

/// A volume's state, with the time until it expires.
pub(super) fn state_text(volume: &AppVolume) -> String {
    match volume.expires_in_seconds {
        Some(seconds) => format!("{}, expires in {}", volume.state, span(Duration::from_secs(seconds))),
        None => volume.state.clone(),
    }
}

/// None: the server is older than 0.4, and keeps no volumes.
pub(crate) async fn read(marathon: &Marathon) -> Result<Option<AppVolumes>, Refusal> {
    match marathon.get("volumes").await {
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
