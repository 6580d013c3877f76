//! What every request of Docker's API goes through before its handler.

use super::{Api, Call, Failure, Inside, routes};
use access::Forbidden;
use axum::{
    extract::{Request, State},
    http::{HeaderMap, Method, header},
    response::{IntoResponse, Response},
};
use framework_durable::proxy::{Leader, find_leader};
use percent_encoding::percent_decode_str;
use proffer_server::gate::{Caller, Route};
use url::form_urlencoded;

/// The first parts of the paths that engines only serve in Swarm mode, or that concern a single machine.
const SWARM_AND_PLUGINS: [&str; 7] = ["swarm", "services", "tasks", "nodes", "secrets", "configs", "plugins"];

/// The parameters that name the object of a route without a reference.
const NAMING: [&str; 4] = ["name", "fromImage", "t", "container"];

/// The longest name in the audit log.
const NAME_CHARACTERS_MAX: usize = 200;

pub(super) async fn answer(State(api): State<Api>, request: Request) -> Response {
    let caller = Caller::of(request.extensions());
    let mut response = Box::pin(dispatch(api, request)).await.into_response();
    if let Some(forbidden) = response.extensions_mut().remove::<Forbidden>() {
        caller.refused(forbidden);
    }
    response
}

async fn dispatch(api: Api, mut request: Request) -> Result<Response, Failure> {
    let method = request.method().clone();
    let uri = request.uri().clone();
    let (route, handler, reference) = routes::find(&method, uri.path()).ok_or_else(|| unknown(&method, uri.path()))?;
    let name = decode(&reference)?;
    let query: Vec<_> = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
    let caller = Caller::of(request.extensions());
    caller.set_audit_object(audit_object(&route, &name, &query));
    let term = match find_leader(&api.leadership).await? {
        Leader::Here(term) => term,
        Leader::At(leader) => return api.pass_on(&leader, request).await,
    };
    remove_headers(request.headers_mut());
    term.await_engines().await?;
    let call = Call {
        term,
        caller,
        version: routes::without_version(uri.path()).0.to_owned(),
        name,
        action: route.path.rsplit('/').next().unwrap_or_default(),
        query,
        inside: request.extensions().get().map(|Inside(agent)| agent.clone()),
    };
    let answering = handler(call, request);
    if route.is_stream || route.action.is_none() {
        return answering.await;
    }
    // A change has steps at the core and at an engine. All of them must happen, even if the client hangs up.
    tokio::spawn(answering).await.map_err(|error| Failure::internal(format!("the request failed: {error}")))?
}

fn unknown(method: &Method, path: &str) -> Failure {
    let plain = routes::without_version(path).1;
    let first = plain.split('/').nth(1).unwrap_or_default();
    // `docker inspect` tries each kind of object, and stops at any other error.
    if method == Method::GET && first == "plugins" && plain.ends_with("/json") {
        return Failure::not_found("No such plugin: the Docker front has none");
    }
    if SWARM_AND_PLUGINS.contains(&first) || first == "containers" && plain.contains("/checkpoints") {
        return Failure::no_swarm_mode(format!(
            "{method} {path}: Proffer's Docker front has no Swarm mode, plugins or checkpoints; run services with `proffer app`"
        ));
    }
    Failure::not_implemented(format!("Proffer's Docker front does not implement {method} {path}"))
}

/// An engine would resolve `..` in a path, and so serve another endpoint.
fn decode(reference: &str) -> Result<String, Failure> {
    let name = percent_decode_str(reference).decode_utf8().ok();
    let is_plain =
        |name: &str| !name.contains(char::is_control) && name.split('/').all(|part| part != "." && part != "..");
    name.filter(|name| is_plain(name))
        .map(String::from)
        .ok_or_else(|| Failure::invalid(format!("{reference:?} is not a valid name or id")))
}

/// Such as `container web`. It never begins with a slash, which the history takes for the path of an app.
fn audit_object(route: &Route, reference: &str, query: &[(String, String)]) -> String {
    let kind = match route.path.split('/').nth(1).unwrap_or_default() {
        "commit" => "container",
        "build" | "grpc" | "session" => "image",
        plural => plural.trim_end_matches('s'),
    };
    let named = || NAMING.iter().find_map(|name| query.iter().find(|(key, _)| key == name)).map(|(_, value)| &**value);
    let name = Some(reference).filter(|name| !name.is_empty()).or_else(named).unwrap_or_default();
    format!("{kind} {}", proffer_client::printable::line(name, NAME_CHARACTERS_MAX)).trim_end().to_owned()
}

/// Removes the caller's credential, and the types of content that engines read as further parameters.
fn remove_headers(headers: &mut HeaderMap) {
    for name in [header::AUTHORIZATION, header::COOKIE, header::VIA] {
        headers.remove(name);
    }
    let is_harmless = |kind: &str| !kind.to_ascii_lowercase().contains("form");
    if !headers.get_all(header::CONTENT_TYPE).iter().all(|kind| kind.to_str().is_ok_and(is_harmless)) {
        headers.remove(header::CONTENT_TYPE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::StatusCode;

    #[test]
    fn a_reference_cannot_lead_to_another_endpoint() {
        assert_eq!(decode("host:5000/a%2Fb..c:1").unwrap(), "host:5000/a/b..c:1");
        for wrong in ["..", "a/../../info", "a%2F%2e%2E%2Fb", "./a", "a%0Ab", "%ff"] {
            assert_eq!(decode(wrong).unwrap_err().status, StatusCode::BAD_REQUEST, "{wrong}");
        }
    }

    #[test]
    fn credentials_and_forms_do_not_reach_an_engine() {
        let kept = |pairs: &[(&'static str, &'static str)]| {
            let mut headers =
                pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            remove_headers(&mut headers);
            headers.len()
        };
        assert_eq!(kept(&[("content-type", "application/x-tar"), ("x-registry-auth", "e30=")]), 2);
        assert_eq!(kept(&[("authorization", "Bearer x"), ("content-type", "Application/X-WWW-Form-Urlencoded")]), 0);
        assert_eq!(kept(&[("content-type", "text/plain"), ("content-type", "multipart/form-data")]), 0);
    }

    #[test]
    fn the_audit_log_names_the_object() {
        let object = |path, reference, name: &str| {
            let (route, ..) = routes::find(&Method::POST, path).unwrap();
            audit_object(&route, reference, &[("name".to_owned(), name.to_owned())])
        };
        assert_eq!(object("/containers/create", "", "web"), "container web");
        assert_eq!(object("/containers/x/rename", "/old", "new"), "container /old");
        assert_eq!(object("/volumes/prune", "", ""), "volume");
    }
}
