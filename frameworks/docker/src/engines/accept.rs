//! The route at which node executors connect.

use super::Engines;
use crate::{
    api::Failure,
    tunnel::{GREETING, Greeting, PROTOCOL},
};
use axum::{
    Router,
    body::Body,
    http::{HeaderMap, Request, StatusCode, header},
    response::{IntoResponse, Response},
};
use hyper::{server::conn::http1, upgrade::Upgraded};
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use proffer_client::secrets;
use proto_types::AgentId;

impl Engines {
    /// Answers `GET` at [`crate::tunnel::PATH`]. If the connection is that of a client in a container, `api_for` gives
    /// the routes that act as the owner of the container with this key. It gives none if that is not on this agent.
    pub(crate) fn accept(
        &self,
        mut request: Request<Body>,
        api_for: impl FnOnce(&AgentId, &str) -> Option<Router>,
    ) -> Response {
        let (agent, greeting) = match self.identify(request.headers()) {
            Ok(identified) => identified,
            Err(failure) => return failure.into_response(),
        };
        let api = match greeting.container.as_deref().map(|key| api_for(&agent, key)) {
            Some(None) => return Failure::forbidden("this agent has no such container").into_response(),
            None if self.is_superseded(&agent, &greeting.executor) => {
                return Failure::conflict("another node executor serves this agent").into_response();
            }
            api => api.flatten(),
        };
        let engines = self.clone();
        let upgrade = hyper::upgrade::on(&mut request);
        tokio::spawn(async move {
            match (upgrade.await, api) {
                (Ok(socket), Some(api)) => drop(engines.0.setup.stop.run_until_cancelled(serve(socket, api)).await),
                (Ok(socket), None) => Box::pin(engines.link(agent, greeting, TokioIo::new(socket))).await,
                (Err(error), _) => tracing::debug!(%agent, %error, "a node executor has hung up"),
            }
        });
        (StatusCode::SWITCHING_PROTOCOLS, [(header::CONNECTION, "Upgrade"), (header::UPGRADE, PROTOCOL)])
            .into_response()
    }

    fn identify(&self, headers: &HeaderMap) -> Result<(AgentId, Greeting), Failure> {
        let greeting = headers.get(GREETING).and_then(|value| hex::decode(value.as_bytes()).ok());
        let identified = greeting.and_then(|bytes| {
            let greeting: Greeting = serde_json::from_slice(&bytes).ok()?;
            let agent = AgentId::new(greeting.agent.clone()).ok()?;
            // Comparing hashes takes a time that says nothing about the secret.
            (secrets::hash(&greeting.secret) == secrets::hash(self.secret(&agent))).then_some((agent, greeting))
        });
        let identified = identified
            .ok_or_else(|| Failure::forbidden("this route is for node executors that the leader has invited"))?;
        if headers.get(header::UPGRADE).is_none_or(|protocol| protocol != PROTOCOL) {
            return Err(Failure::invalid(format!("Upgrade: this release speaks {PROTOCOL}")));
        }
        Ok(identified)
    }
}

async fn serve(socket: Upgraded, api: Router) {
    let connection = http1::Builder::new().serve_connection(socket, TowerToHyperService::new(api));
    if let Err(error) = Box::pin(connection.with_upgrades()).await {
        tracing::debug!(%error, "the connection of a client in a container ended with an error");
    }
}
