//! Serves the pages of the cluster's other servers at the master's address, so that people log in only once.
//!
//! Frameworks get the viewer's token, so they check and record each request themselves. Other servers are trusted less:
//! they get no token, and their pages may send no forms. Scripts and the security policy are always the master's own.

mod target;

pub(super) use target::agent_path;

use super::context::PageContext;
use access::Permission;
use axum::{
    body::{Body, Bytes},
    extract::Request,
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use futures::StreamExt;
use proffer_client::{
    requests::{Sender, last_cause},
    tls::Expected,
};
use proffer_server::serve::Peer;
use reqwest::Url;
use std::{sync::LazyLock, time::Duration};
use target::Target;
use web_console::{FORM_BYTES_MAX, Failure, POLICY, REFRESH, RELAYED, go_to, places::VIA};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Longer than a framework waits for its store, and than the pauses of its streams.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

const OWN_VIA: HeaderValue = HeaderValue::from_static("1.1 master");

/// Browsers run none of these as a script.
const MEDIA_TYPES: [&str; 3] = ["text/html; charset=utf-8", "text/event-stream", "application/json"];

static TO_FRAMEWORKS: LazyLock<Sender> = LazyLock::new(sender);
static TO_OTHERS: LazyLock<Sender> = LazyLock::new(|| sender().expecting(Expected::Anybody));

pub(super) fn sender() -> Sender {
    Sender::new(|| {
        let builder = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
        builder.connect_timeout(CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT)
    })
}

/// Answers every request below [`VIA`].
pub(super) async fn page(context: PageContext, request: Request) -> Result<Response, Failure> {
    let (parts, body) = request.into_parts();
    let below = parts.uri.path().strip_prefix(VIA).unwrap_or_default();
    let Some((name, path)) = below.split_once('/') else {
        // The links of a page are relative to the slash.
        return Ok(go_to(&format!("{VIA}{below}/")));
    };
    if let Some(file) = path.strip_prefix("ui/assets/") {
        // Their addresses only change with the other server's release, so browsers must not keep them for long.
        return Ok(([(header::CACHE_CONTROL, "max-age=600")], web_console::asset(file)?).into_response());
    }
    let target = Target::find(&context, name)?;
    let address = parts.uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    let no_page = || Failure::not_found(format!("/{path} is no page of the {} server", target.role));
    let url = target.url(&parts.method, &address).ok_or_else(no_page)?;
    let too_large = |_| Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is incomplete or larger than 1 MiB");
    let form = axum::body::to_bytes(body, FORM_BYTES_MAX).await.map_err(too_large)?;
    let mut versions = context.shared.handle.model()?.versions();
    let answer = Box::pin(ask(&context, &target, &parts, &url, form)).await?;
    let status = answer.status();
    let headers = answer_headers(answer.headers(), target.is_framework());
    // Like the master's own streams, it ends with the term.
    let body = answer.bytes_stream().take_until(async move { while versions.changed().await.is_ok() {} });
    let mut response = Response::new(Body::from_stream(body));
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

async fn ask(
    context: &PageContext,
    target: &Target,
    parts: &Parts,
    url: &Url,
    form: Bytes,
) -> Result<reqwest::Response, Failure> {
    let caller = &context.request.caller;
    let mut headers = request_headers(parts);
    let (sender, has_credential) = if target.is_framework() {
        let has_credential = caller.pass_on(&mut headers);
        if has_credential && !headers.contains_key(header::AUTHORIZATION) {
            return Err(Failure::new(StatusCode::FORBIDDEN, "the pages of frameworks need a token, not a certificate"));
        }
        (&*TO_FRAMEWORKS, has_credential)
    } else {
        caller.require(&Permission::View).map_err(|why| caller.refused(why))?;
        (&*TO_OTHERS, !caller.is_unchecked())
    };
    let failed = |why: String| {
        let Target { role, address } = target;
        let advice = match parts.method.is_safe() {
            true => "the master must reach that port, or you can open it yourself",
            false => "check whether your request took effect before you repeat it",
        };
        Failure::new(StatusCode::SERVICE_UNAVAILABLE, format!("the {role} server at {address} {why}; {advice}"))
    };
    let credential = has_credential.then(|| context.shared.security.member.credential());
    let request = sender.request(credential.as_ref(), &parts.method, url);
    let request = request.map_err(|error| failed(format!("cannot be asked: {error}")))?.headers(headers).body(form);
    let answer = request.send().await.map_err(|error| failed(format!("does not answer: {}", last_cause(&error))))?;
    // A second login would not help: the master has accepted this one.
    if answer.status() == StatusCode::UNAUTHORIZED {
        return Err(failed("does not accept the login".to_owned()));
    }
    Ok(answer)
}

/// The master has checked the request's origin, which means nothing at another address. Without a prefix, the server
/// writes relative links, and those work behind any proxy.
pub(super) fn request_headers(parts: &Parts) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for name in [header::ACCEPT, header::CONTENT_TYPE, HeaderName::from_static(REFRESH), FORWARDED_FOR] {
        for value in parts.headers.get_all(&name) {
            headers.append(&name, value.clone());
        }
    }
    if let Some(Peer(peer)) = parts.extensions.get()
        && let Ok(peer) = HeaderValue::try_from(peer.ip().to_string())
    {
        headers.append(FORWARDED_FOR, peer);
    }
    headers.insert(header::VIA, OWN_VIA);
    headers.insert(RELAYED, HeaderValue::from_static("1"));
    headers
}

/// The page shares the master's origin, so its server chooses nothing but the media type and a redirect.
fn answer_headers(given: &HeaderMap, may_send_forms: bool) -> HeaderMap {
    let media_type = given.get(header::CONTENT_TYPE);
    let media_type = MEDIA_TYPES.into_iter().find(|known| media_type.is_some_and(|given| given == known));
    let policy = format!("{POLICY}; form-action '{}'", if may_send_forms { "self" } else { "none" });
    let mut headers = HeaderMap::from_iter([
        (header::CONTENT_TYPE, HeaderValue::from_static(media_type.unwrap_or("text/plain; charset=utf-8"))),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::REFERRER_POLICY, HeaderValue::from_static("same-origin")),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        // This tells the gate that the other server has recorded the request.
        (header::VIA, OWN_VIA),
    ]);
    headers.extend(HeaderValue::try_from(policy).map(|policy| (header::CONTENT_SECURITY_POLICY, policy)));
    let location = given.get(header::LOCATION).filter(|location| location.as_bytes().starts_with(b"."));
    headers.extend(location.map(|location| (header::LOCATION, location.clone())));
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_cannot_use_the_masters_origin_for_scripts_or_cookies() {
        let given = [
            (header::CONTENT_TYPE, "text/javascript"),
            (header::CONTENT_SECURITY_POLICY, "script-src *"),
            (header::SET_COOKIE, "a=b"),
            (header::LOCATION, "//example.com/"),
        ];
        let given = HeaderMap::from_iter(given.map(|(name, value)| (name, HeaderValue::from_static(value))));
        let headers = answer_headers(&given, false);
        assert_eq!(headers[header::CONTENT_TYPE], "text/plain; charset=utf-8");
        assert_eq!(headers[header::CONTENT_SECURITY_POLICY], format!("{POLICY}; form-action 'none'"));
        assert!(!headers.contains_key(header::SET_COOKIE) && !headers.contains_key(header::LOCATION));
    }
}
