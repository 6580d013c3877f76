//! Reads the body of a request, if the caller may use its route, and within the route's limits.

use super::{call::Call, errors::Failure, path::path_id};
use crate::api::{acme, permissions::audit};
use access::Forbidden;
use axum::{body::Body, http::Method};
use bytes::Bytes;
use marathon_lite_core::{
    app::PathId,
    instances::app_of,
    json,
    scheduler::{Edit, Named, deploys, deploys_within, holds_secrets, reports_traffic},
};
use proffer_server::body::{Error, Limit, read_bytes};
use proto_types::TaskId;
use serde_json::Value;
use std::time::Duration;

/// The routes whose bodies grow with the number of apps, tasks or agents.
const LARGE: [&str; 10] =
    ["acme", "apply", "apps", "dry-run", "groups", "load", "pods", "rehearsal", "secret-holds", "tasks"];

/// The limit of all other routes. The largest configuration file fits, also if JSON escapes each of its bytes.
const SMALL_BYTES_MAX: usize = 1 << 20;

/// A refusal names the app in a body of this size that comes within this time, as the gate does for other objects.
const REFUSED_BYTES_MAX: usize = 16 << 10;
const REFUSED_BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// `bytes_max` is the value of `--body-bytes-max`.
pub(crate) async fn read(call: &Call, body: Body, bytes_max: usize) -> Result<Bytes, Failure> {
    if let Err(forbidden) = authorise(call) {
        let small = tokio::time::timeout(REFUSED_BODY_TIMEOUT, read_bytes(body, REFUSED_BYTES_MAX)).await;
        let small = small.ok().and_then(Result::ok).and_then(|bytes| json::parse(&bytes).ok());
        return Err(call.refuse(small.and_then(|body| name_object(call, body).err()).unwrap_or(forbidden)));
    }
    let is_large = call.segments.get(1).is_some_and(|name| LARGE.contains(&name.as_str()));
    let limit = Limit::of(if is_large { bytes_max } else { bytes_max.min(SMALL_BYTES_MAX) });
    limit.read(body).await.map_err(|error| {
        let can_raise = is_large && !matches!(error, Error::Read(_));
        let remedy = if can_raise { "; send it in parts, or raise --body-bytes-max" } else { "" };
        Failure::new(error.status(), format!("{error}{remedy}"))
    })
}

/// Makes the same checks for the definition in the console's editor.
pub(crate) fn check_definition(call: &Call, text: &str) -> Result<(), Failure> {
    if text.len() > REFUSED_BYTES_MAX {
        deploys_within(&call.caller, &PathId::root()).map_err(|forbidden| call.refuse(forbidden))?;
    }
    let checked = Limit::of(SMALL_BYTES_MAX).check_values(text.as_bytes());
    checked.map_err(|error| Failure::new(error.status(), error.to_string()))
}

/// Checks as much as the address tells, for the routes that parse a body. The core checks the rest.
fn authorise(call: &Call) -> Result<(), Forbidden> {
    let caller = &call.caller;
    let parts = call.parts();
    let at = |check: fn(&access::Identity, &PathId) -> Result<(), Forbidden>, path: &[&str]| {
        // The handler refuses an invalid id before it parses the body.
        let Ok(id) = path_id(path) else { return Ok(()) };
        check(caller, &id).inspect_err(|_| caller.set_audit_object(&id))
    };
    match (call.method.as_str(), parts.get(1..).unwrap_or_default()) {
        ("POST" | "PUT" | "PATCH", ["apps"])
        | ("POST", ["pods"] | ["tasks", "delete"] | ["volumes"] | ["volumes", _, "attach"])
        | ("PUT", ["apply"]) => deploys_within(caller, &PathId::root()),
        ("PUT", ["groups", .., "versions", _]) => Ok(()),
        ("POST" | "PUT", ["groups", group @ ..]) => at(deploys_within, group),
        ("PUT" | "PATCH", ["apps" | "groups" | "secrets" | "configs", path @ ..]) => at(deploys, path),
        ("PUT" | "DELETE", ["pods", path @ ..]) => {
            at(deploys, &[path.join("/").split("::").next().unwrap_or_default()])
        }
        ("POST", ["acme"]) => acme::may_exchange(caller),
        ("POST", ["load"]) => reports_traffic(caller),
        ("PUT", ["secret-holds"]) => holds_secrets(caller),
        _ => Ok(()),
    }
}

/// Tells the audit log what the body of a refused request names, and finds the narrowest missing permission.
fn name_object(call: &Call, body: Value) -> Result<(), Forbidden> {
    let of_apps = |specs| Named { specs, groups: Vec::new() };
    let Named { specs, groups } = match call.parts().get(1..).unwrap_or_default() {
        ["apps" | "pods"] if call.method == Method::POST => Edit::CreateApp(body).named(),
        ["apps"] => Edit::UpdateApps { body, partial: true, create: true }.named(),
        ["apply"] => Edit::Apply(body).named(),
        ["groups", group @ ..] => path_id(group).map(|id| Edit::UpdateGroup { id, body }.named()).unwrap_or_default(),
        ["tasks", ..] => {
            let ids = body["ids"].as_array().into_iter().flatten();
            of_apps(ids.filter_map(|id| app_of(&TaskId::new(id.as_str()?).ok()?)).collect())
        }
        ["volumes", ..] => of_apps(body["app"].as_str().and_then(|id| PathId::parse(id).ok()).into_iter().collect()),
        _ => Named::default(),
    };
    audit::concern(&call.caller, groups.iter().chain(&specs).cloned().collect());
    specs.iter().try_for_each(|id| deploys(&call.caller, id))?;
    groups.iter().try_for_each(|id| deploys_within(&call.caller, id))
}
