//! `/v2/info`, `/v2/leader`, `/v2/plugins`, `/ping`, `/openapi.json` and `/metrics`.

pub(crate) mod metrics;

use super::{
    Api, Term,
    request::{
        call::{Answered, Call, ok, scheme},
        errors::Failure,
    },
};
use crate::leader::backup::{self, BackupRequest};
use access::Permissions;
use axum::{
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use marathon_lite_api::error_body::ErrorBody;
use prometheus_client::{encoding::text::encode, registry::Registry};
use serde_json::{Map, Value, json};

/// The version that clients are told: that of the Marathon whose API this is.
const VERSION: &str = "1.11.0";

const JSON: &str = "application/json";

/// Formats of `/metrics`. The first one, Prometheus's text, is for clients that name none.
const METRICS_KINDS: [&str; 3] = ["application/openmetrics-text", "text/plain", JSON];

/// `/v2/info`.
pub(crate) fn info(api: &Api, term: &Term, call: &Call) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET, HEAD"));
    }
    let shown = &api.shown;
    let mut out = Map::new();
    out.insert("name".into(), shown.framework_name.clone().into());
    out.insert("version".into(), VERSION.into());
    out.insert("buildref".into(), concat!("proffer-", env!("CARGO_PKG_VERSION")).into());
    // Whoever answers leads: standbys pass requests on.
    out.insert("elected".into(), true.into());
    out.insert("leader".into(), api.leadership.address().into());
    if let Some(framework) = &term.view().framework {
        out.insert("frameworkId".into(), framework.as_str().into());
    }
    let mut config = shown.marathon_config.clone();
    term.settings.show(&mut config);
    config["mesos_role"] = term.config.launch.role.as_str().into();
    config["webui_url"] = format!("{}://{}", scheme(&call.caller), api.leadership.address()).into();
    out.insert("marathon_config".into(), config);
    out.insert("zookeeper_config".into(), shown.zookeeper_config.clone());
    let https_port = if call.caller.has_tls() { shown.http_port } else { 0 };
    out.insert("http_config".into(), json!({"http_port": shown.http_port, "https_port": https_port}));
    ok(&Value::Object(out))
}

/// `/v2/leader`.
pub(crate) async fn leader(api: &Api, term: &Term, call: &Call) -> Answered {
    match call.method.as_str() {
        "GET" => ok(&json!({"leader": api.leadership.address()})),
        "DELETE" => {
            let path = |name: &str| {
                let address = call.query.has(name).then(|| call.query.first(name).unwrap_or_default());
                let path = address.map(backup::path_of).transpose();
                path.map_err(|why| Failure::new(StatusCode::BAD_REQUEST, format!("{name}: {why}")))
            };
            let orders = BackupRequest { backup: path("backup")?, restore: path("restore")? };
            if orders != BackupRequest::default() {
                call.caller.set_audit_action(if orders.restore.is_some() { "restore backup" } else { "write backup" });
                call.caller.set_audit_object(&call.uri);
                // The files are anywhere on the leader's machine, and a backup may hold apps that run as root.
                call.caller.require_all(&Permissions::all()).map_err(|forbidden| call.refuse(forbidden))?;
                term.request_backup(&orders).await?;
            }
            tracing::info!(client = call.client, "giving up leadership on request");
            term.abdicate();
            // The next request must not reach this term.
            term.over().cancelled().await;
            ok(&ErrorBody::detailed("Leadership abdicated", Vec::new()))
        }
        _ => Err(Failure::method("GET, HEAD, DELETE")),
    }
}

/// `/v2/plugins`.
pub(crate) fn plugins(call: &Call) -> Answered {
    match (call.method.as_str(), call.segments.len()) {
        ("GET", 2) => ok(&json!({"plugins": []})),
        (_, 2) => Err(Failure::method("GET, HEAD")),
        _ => Err(Failure::no_such_address()),
    }
}

/// What every instance answers, whether it leads or not; none: it is not of those.
pub(crate) fn of_any_instance(api: &Api, call: &Call) -> Option<Answered> {
    let answer = match call.parts().as_slice() {
        [] | ["ui"] => || Ok((StatusCode::FOUND, [(header::LOCATION, "/v2/info")]).into_response()),
        ["ping"] => return Some(only_get(call, || Ok(ping(call)))),
        ["health"] => || ok(&json!({"healthy": true})),
        ["openapi.json"] => || ok(&super::openapi().into_json()),
        ["metrics"] if call.preferred(&METRICS_KINDS) == Some(JSON) => {
            return Some(only_get(call, || ok(&metrics::metrics(api, &encoded(&api.metrics)?))));
        }
        ["metrics"] | ["metrics", "prometheus"] => {
            return Some(only_get(call, || Ok(proffer_server::metrics::answer(&api.metrics, &call.headers))));
        }
        _ => return None,
    };
    Some(only_get(call, answer))
}

fn only_get(call: &Call, answer: impl FnOnce() -> Answered) -> Answered {
    if call.method == "GET" { answer() } else { Err(Failure::method("GET, HEAD")) }
}

fn encoded(registry: &Registry) -> Result<String, Failure> {
    let mut text = String::new();
    match encode(&mut text, registry) {
        Ok(()) => Ok(text),
        Err(error) => {
            let message = format!("cannot encode the metrics: {error}");
            Err(Failure::new(StatusCode::INTERNAL_SERVER_ERROR, message))
        }
    }
}

/// In the form that the client likes best; nothing if it takes none of them.
fn ping(call: &Call) -> Response {
    match call.preferred(&["text/plain", "text/html", JSON]) {
        Some(JSON) => ([(header::CONTENT_TYPE, JSON)], "\"pong\"").into_response(),
        Some(text) => ([(header::CONTENT_TYPE, text)], "pong").into_response(),
        None => StatusCode::NO_CONTENT.into_response(),
    }
}
