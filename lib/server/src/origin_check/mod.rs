//! Checks the `Host` and `Origin` headers, so that a web page of another site cannot act on behalf of its visitor.
//!
//! Browsers say where a request comes from (`Origin`, `Sec-Fetch-Site`) and which name led them here (`Host`). A foreign
//! page is refused by the former. A page whose name was pointed at this machine afterwards (DNS rebinding) is refused by
//! the latter. Programs send neither, or a name that the operator knows, and notice nothing. A proxy in front of the server
//! may lead visitors to it by any name, if they reach the proxy over TLS.

mod names;
pub mod proxy;

pub use names::{HostPattern, own_names};
pub use proffer_client::hosts::host_of;

use crate::{gate::Gate, handshake::TlsCredentials, serve::Peer};
use axum::{
    Json,
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, Version, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use clap::Args;
use futures::future::BoxFuture;
use names::Names;
use proxy::is_passed_on;
use std::{net::IpAddr, sync::Arc};

/// Names that operators can add to those that a listener accepts.
#[derive(Debug, Clone, Default, Args)]
pub struct HostOptions {
    /// Additional host names that browsers and local programs may use to reach this server, separated by commas.
    /// *.example.com allows all names below example.com. Addresses, names without a dot, this machine's own names and
    /// the names in /etc/hosts are always allowed.
    #[arg(long, env = "PROFFER_ALLOWED_HOSTS", value_name = "HOST", value_delimiter = ',')]
    pub allowed_hosts: Vec<HostPattern>,
    /// Address at which browsers reach this server's pages through a reverse proxy. Other servers link to it, and
    /// pages from there may send requests. Default: browsers reach the server directly.
    #[arg(long, value_name = "URL", value_parser = proxy::console_url)]
    pub console_url: Option<url::Url>,
}

/// Decides which requests a listener accepts. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct OriginCheck(Arc<Rules>);

#[derive(Debug, Clone, Default)]
struct Rules {
    names: Names,
    /// Origins such as `https://ui.example.com` whose pages may send requests; `*` for all.
    origins: Vec<String>,
    /// Identifies callers. None: whoever can connect may do everything, as on a socket that only its owner can open.
    gate: Option<Gate>,
    /// Rewrites errors for browsers. None: they stay as they are.
    error_pages: Option<ErrorPages>,
}

/// Gives the answer to a browser that asked for this page and would get this error.
pub type ErrorPages = fn(RequestedPage, Response) -> BoxFuture<'static, Response>;

/// The page that a browser asked for.
#[derive(Debug, Clone)]
pub struct RequestedPage {
    pub uri: Uri,
    /// The host and port in the request, if it came from another machine without TLS. Others could read a token then.
    pub plain_host: Option<String>,
    pub root: String,
}

impl RequestedPage {
    fn of(request: &Request) -> Self {
        let is_remote = request.extensions().get().is_some_and(|Peer(peer)| !peer.ip().to_canonical().is_loopback());
        let is_exposed = is_remote && request.extensions().get::<Arc<TlsCredentials>>().is_none();
        let host = || request.headers().get(header::HOST).map(text).unwrap_or_default();
        let root = proxy::root(request.uri(), request.headers());
        Self { uri: request.uri().clone(), plain_host: is_exposed.then(host), root }
    }
}

/// The address of this machine at which a request arrived, among the request's extensions. Requests without it came over
/// a Unix socket, which browsers cannot reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ArrivedAt(pub(crate) IpAddr);

/// Why a request is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum Refusal {
    #[error("web pages from {0} may not send requests to this server{hint}", hint = hint(.0))]
    Origin(String),
    #[error("web pages from other sites may not send requests to this server")]
    Site,
    #[error(
        "this server does not know the host name {0:?}; if the name is right, start the server with --allowed-hosts {0}"
    )]
    Host(String),
}

impl OriginCheck {
    #[must_use]
    pub fn new(options: &HostOptions) -> Self {
        let mut names = Names::new(options.allowed_hosts.clone());
        let mut origins = Vec::new();
        if let Some(url) = &options.console_url {
            names.add_own(url.host_str().unwrap_or_default());
            origins.push(url.origin().ascii_serialization());
        }
        Self(Arc::new(Rules { names, origins, ..Rules::default() }))
    }

    /// Also accepts pages of these origins, such as `https://ui.example.com`; `*` stands for all.
    #[must_use]
    pub fn with_origins(self, origins: &[String]) -> Self {
        Self(Arc::new(Rules { origins: [self.0.origins.as_slice(), origins].concat(), ..Rules::clone(&self.0) }))
    }

    #[must_use]
    pub fn with_gate(self, gate: Gate) -> Self {
        Self(Arc::new(Rules { gate: Some(gate), ..Rules::clone(&self.0) }))
    }

    /// Shows errors to browsers as pages, also the gate's refusals.
    #[must_use]
    pub fn with_error_pages(self, error_pages: ErrorPages) -> Self {
        Self(Arc::new(Rules { error_pages: Some(error_pages), ..Rules::clone(&self.0) }))
    }

    pub(crate) fn gate(&self) -> Option<&Gate> {
        self.0.gate.as_ref()
    }

    /// Also accepts the name in an address, `host:port`, under which this process makes itself known.
    #[must_use]
    pub fn known_as(self, address: &str) -> Self {
        let mut rules = Rules::clone(&self.0);
        rules.names.add_own(host_of(address));
        Self(Arc::new(rules))
    }

    fn check(&self, request: &Request, arrived_at: IpAddr) -> Result<(), Refusal> {
        let headers = request.headers();
        let authority = request.uri().authority().map(ToString::to_string);
        // HTTP/2 names the host in the address only.
        let host = headers.get(header::HOST).map(text).or_else(|| authority.clone());
        if !self.check_origins(headers, host.as_deref())? {
            check_site(request)?;
        }
        // Browsers speak HTTP/2 only over TLS, where they have checked the name against the certificate.
        if request.version() >= Version::HTTP_2 || request.extensions().get::<Arc<TlsCredentials>>().is_some() {
            return Ok(());
        }
        let must_be_known = needs_known_host(headers, arrived_at);
        for host in host.into_iter().chain(authority).filter(|_| must_be_known) {
            if !self.0.names.knows(host_of(&host)) {
                return Err(Refusal::Host(host_of(&host).to_owned()));
            }
        }
        Ok(())
    }

    /// Whether the request names an origin, all of which are allowed.
    fn check_origins(&self, headers: &HeaderMap, host: Option<&str>) -> Result<bool, Refusal> {
        let mut is_named = false;
        // The browser compared the page with the proxy's address, which is not known here.
        let is_of_proxy =
            is_passed_on(headers) && headers.get("sec-fetch-site").is_some_and(|site| text(site) == "same-origin");
        for origin in headers.get_all(header::ORIGIN).iter().map(text) {
            is_named = true;
            let allowed = || self.0.origins.iter().any(|one| one == "*" || one.eq_ignore_ascii_case(&origin));
            let place = origin.split_once("://").map(|(scheme, place)| without_default_port(scheme, place));
            let is_own = |place: &str| {
                let scheme = origin.split_once("://").map_or("", |(scheme, _)| scheme);
                host.is_some_and(|host| without_default_port(scheme, host).eq_ignore_ascii_case(place))
                    || self.0.names.is_added(host_of(place))
            };
            if !is_of_proxy && !place.is_some_and(is_own) && !allowed() {
                return Err(Refusal::Origin(origin));
            }
        }
        Ok(is_named)
    }
}

/// Refuses what a page of another site asks for without naming its origin, unless its visitor follows a link.
fn check_site(request: &Request) -> Result<(), Refusal> {
    let value = |name: &str| request.headers().get(name).map(text);
    let is_ours = value("sec-fetch-site").is_none_or(|site| site == "same-origin" || site == "none");
    let is_link = matches!(*request.method(), Method::GET | Method::HEAD)
        && value("sec-fetch-mode").is_some_and(|mode| mode == "navigate")
        && value("sec-fetch-dest").is_some_and(|destination| destination == "document");
    if is_ours || is_link { Ok(()) } else { Err(Refusal::Site) }
}

/// Whether a request is accepted only under a name that no stranger can point at this machine. Everybody may give a machine
/// another name, but only browsers can be led here by the name that a stranger chose.
fn needs_known_host(headers: &HeaderMap, arrived_at: IpAddr) -> bool {
    if is_from_browser(headers) {
        // Browsers send this header only over TLS and to the machine itself, and pages cannot set it. So the proxy has a
        // certificate for the name.
        return !(is_passed_on(headers) && headers.contains_key("sec-fetch-site"));
    }
    // On a local address only a proxy has a reason for a foreign name.
    arrived_at.to_canonical().is_loopback() && !is_passed_on(headers)
}

/// The remedy, in case the operator owns the page of this origin.
fn hint(origin: &str) -> String {
    let host = origin.split_once("://").map(|(_, place)| host_of(place));
    host.map_or_else(String::new, |host| {
        format!("; if it is your own page for this server, start the server with --allowed-hosts {host}")
    })
}

/// Whether the request has a header that every browser sends and that pages cannot suppress.
fn is_from_browser(headers: &HeaderMap) -> bool {
    let sent = ["accept-language", "cookie", "origin", "referer", "sec-fetch-site", "upgrade-insecure-requests"];
    sent.iter().any(|name| headers.contains_key(*name))
        || headers.get(header::USER_AGENT).is_some_and(|agent| text(agent).contains("Mozilla/"))
}

fn text(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).trim().to_owned()
}

fn without_default_port<'a>(scheme: &str, place: &'a str) -> &'a str {
    let port = if scheme.eq_ignore_ascii_case("https") { ":443" } else { ":80" };
    place.strip_suffix(port).unwrap_or(place)
}

/// The layer that a listener puts around everything that it serves.
pub(crate) async fn check(State(origin_check): State<OriginCheck>, request: Request, next: Next) -> Response {
    let checked = match request.extensions().get() {
        Some(ArrivedAt(address)) => origin_check.check(&request, *address),
        None => Ok(()),
    };
    let wants_page =
        request.headers().get(header::ACCEPT).is_some_and(|accept| accept.as_bytes().starts_with(b"text/html"));
    let page = origin_check.0.error_pages.filter(|_| wants_page).map(|pages| (pages, RequestedPage::of(&request)));
    // gRPC has neither redirects nor server-sent events.
    let is_call = request
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    let root = (!is_call).then(|| proxy::root(request.uri(), request.headers()));
    match checked {
        Ok(()) => match (next.run(request).await, page) {
            (response, Some((pages, asked))) if response.status().as_u16() >= 400 => pages(asked, response).await,
            (mut response, _) => {
                if let Some(root) = root {
                    proxy::adapt(&mut response, &root);
                }
                response
            }
        },
        Err(refusal) => {
            tracing::info!(path = request.uri().path(), "refused a request: {refusal}");
            // Marathon's clients print the message, all others the error.
            let why = refusal.to_string();
            (StatusCode::FORBIDDEN, Json(serde_json::json!({ "message": why, "error": why }))).into_response()
        }
    }
}

#[cfg(test)]
mod tests;
