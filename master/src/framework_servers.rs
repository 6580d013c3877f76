//! Asks the servers of marathon-lite and the batch framework on behalf of a caller.

use crate::security::Security;
use axum::http::{HeaderMap, Method, header};
use proffer_client::requests::Sender;
use proffer_proto::v1;
use proffer_server::gate::Caller;
use proto_types::{AgentId, VolumeId};
use serde::{Deserialize, de::DeserializeOwned};
use std::{sync::LazyLock, time::Duration};
use web_console::{is_loopback, places::MARATHON};

const TIMEOUT: Duration = Duration::from_secs(3);

static SENDER: LazyLock<Sender> = LazyLock::new(|| {
    Sender::new(|| {
        // marathon-lite takes any other reader of its apps for a load balancer.
        let builder = reqwest::Client::builder().user_agent(proffer_client::framework_api::USER_AGENT);
        builder.no_proxy().redirect(reqwest::redirect::Policy::none()).timeout(TIMEOUT)
    })
});

#[derive(Debug, thiserror::Error)]
pub(crate) enum AskError {
    #[error("it is down")]
    Down,
    #[error("it only listens on {0}")]
    OnlyLocal(String),
    #[error("that needs a token")]
    NeedsToken,
    #[error(transparent)]
    Request(Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Http(reqwest::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

#[derive(Deserialize)]
struct AppVolumes {
    volumes: Vec<AppVolume>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AppVolume {
    pub(crate) name: String,
    agent_id: String,
    pub(crate) app: String,
    pub(crate) state: String,
    pub(crate) expires_in_seconds: Option<u64>,
}

/// Only a service that may run a framework can announce its id, so only those get the caller's token.
pub(crate) fn leaders(status: &v1::ClusterStatus) -> impl Iterator<Item = (&v1::ServerRecord, &v1::Announcement)> {
    let servers = status.servers.iter().filter_map(|server| Some((server, server.announcement.as_ref()?)));
    servers.filter(|(_, said)| !said.is_standby && !said.framework_id.is_empty())
}

pub(crate) fn check_reachable(server: &v1::ServerRecord, said: &v1::Announcement) -> Result<(), AskError> {
    if !server.down.is_empty() {
        return Err(AskError::Down);
    }
    if is_loopback(&said.address) && !is_loopback(&server.machine) {
        return Err(AskError::OnlyLocal(server.machine.clone()));
    }
    Ok(())
}

#[derive(Clone, Copy)]
pub(crate) struct Asker<'a> {
    pub(crate) caller: &'a Caller,
    pub(crate) security: &'a Security,
}

impl Asker<'_> {
    /// Asks with the caller's token, so that the framework decides what they see.
    pub(crate) async fn get<T: DeserializeOwned>(self, address: &str, path: &str) -> Result<T, AskError> {
        let mut headers = HeaderMap::new();
        let has_credential = self.caller.pass_on(&mut headers);
        // The framework would take the request for this master's own.
        if has_credential && !headers.contains_key(header::AUTHORIZATION) {
            return Err(AskError::NeedsToken);
        }
        let credential = has_credential.then(|| self.security.member.credential());
        let url =
            reqwest::Url::parse(&format!("http://{address}{path}")).map_err(|error| AskError::Request(error.into()))?;
        let request =
            SENDER.request(credential.as_ref(), &Method::GET, &url).map_err(|error| AskError::Request(error.into()))?;
        let failed = |error: reqwest::Error| AskError::Http(error.without_url());
        let response = request.headers(headers).send().await.map_err(failed)?;
        let body = response.error_for_status().map_err(failed)?.bytes().await.map_err(failed)?;
        Ok(serde_json::from_slice(&body)?)
    }

    /// The volumes that the caller may see at one marathon-lite.
    pub(crate) async fn volumes(
        self,
        server: &v1::ServerRecord,
        said: &v1::Announcement,
    ) -> Result<Vec<AppVolume>, AskError> {
        check_reachable(server, said)?;
        let listed: AppVolumes = self.get(&said.address, "/v2/volumes").await?;
        Ok(listed.volumes)
    }

    /// The app that has a volume now. Its name does not tell, because it may have been attached to another team's app.
    pub(crate) async fn app_of(self, status: &v1::ClusterStatus, agent: &AgentId, volume: &VolumeId) -> Option<String> {
        let is_meant = |one: &AppVolume| one.name == volume.as_str() && one.agent_id == agent.as_str();
        let servers: Vec<_> = leaders(status).filter(|(_, said)| said.role == MARATHON).collect();
        for (server, said) in servers {
            match self.volumes(server, said).await {
                Ok(listed) => {
                    if let Some(found) = listed.into_iter().find(is_meant) {
                        return Some(found.app);
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, address = said.address, "cannot ask marathon-lite for its volumes")
                }
            }
        }
        None
    }
}
