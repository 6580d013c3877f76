//! A standby serves the leader's pages at its own address. After a redirect, the browser would ask for the login again.

use super::relay::{request_headers, sender};
use crate::shared::Shared;
use axum::{
    body::Body,
    extract::{Request, State},
    http::{HeaderValue, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use proffer_client::{
    requests::{Sender, last_cause},
    tls::Expected,
};
use proffer_server::{gate::Caller, origin_check::proxy::PREFIX};
use reqwest::Url;
use std::sync::LazyLock;
use web_console::{FORM_BYTES_MAX, Failure, RELAYED};

/// Masters that take each other for the leader must not pass a request around.
const VIA: HeaderValue = HeaderValue::from_static("1.1 standby");

static TO_MASTERS: LazyLock<Sender> = LazyLock::new(|| sender().expecting(Expected::Master));

pub(super) async fn pass_on(State(shared): State<Shared>, request: Request, next: Next) -> Response {
    let is_passed_on = request.headers().get_all(header::VIA).iter().any(|via| via == VIA);
    match shared.handle.leader().filter(|_| !shared.handle.leads() && !is_passed_on) {
        // A reverse proxy can try the other masters itself.
        Some(_) if request.headers().contains_key(PREFIX) => {
            crate::http::redirect(State(shared.handle), request, next).await
        }
        Some(leader) => Box::pin(ask(&shared, &leader, request)).await.into_response(),
        None => next.run(request).await,
    }
}

async fn ask(shared: &Shared, leader: &str, request: Request) -> Result<Response, Failure> {
    let (parts, body) = request.into_parts();
    let too_large = |_| Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is incomplete or larger than 1 MiB");
    let form = axum::body::to_bytes(body, FORM_BYTES_MAX).await.map_err(too_large)?;
    let mut headers = request_headers(&parts);
    headers.remove(RELAYED);
    headers.insert(header::VIA, VIA);
    let credential = Caller::of(&parts.extensions).pass_on(&mut headers).then(|| shared.security.member.credential());
    let failed = |why: String| {
        let advice =
            if parts.method.is_safe() { "try again shortly" } else { "check whether your request took effect" };
        Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("the leading master at {leader} does not answer: {why}; {advice}"),
        )
    };
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let url = Url::parse(&format!("http://{leader}{path}")).map_err(|error| failed(error.to_string()))?;
    let request =
        TO_MASTERS.request(credential.as_ref(), &parts.method, &url).map_err(|error| failed(error.to_string()))?;
    let answer = request.headers(headers).body(form).send().await.map_err(|error| failed(last_cause(&error)))?;
    let status = answer.status();
    let mut headers = answer.headers().clone();
    for name in [header::CONNECTION, header::TRANSFER_ENCODING] {
        headers.remove(name);
    }
    // This tells the gate that the leader has recorded the request.
    headers.insert(header::VIA, VIA);
    Ok((status, headers, Body::from_stream(answer.bytes_stream())).into_response())
}
