//! Working behind a reverse proxy, which may serve a server below a path of its own.

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, Uri, header},
    response::Response,
};
use url::Url;

/// The header in which a proxy names the path that it has removed from the request.
pub const PREFIX: &str = "x-forwarded-prefix";

/// Headers that proxies add to the requests that they pass on.
const HEADERS: [&str; 7] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", PREFIX, "x-forwarded-proto", "x-real-ip"];

/// Whether a request says that it comes through a proxy.
#[must_use]
pub fn is_passed_on(headers: &HeaderMap) -> bool {
    HEADERS.iter().any(|name| headers.contains_key(*name))
}

/// What must stand before a path of this server in the answer to a request: the proxy's prefix, such as `/proffer`, or
/// else the way up from the requested path, such as `../..`.
#[must_use]
pub fn root(uri: &Uri, headers: &HeaderMap) -> String {
    match (prefix(headers), uri.path().matches('/').count()) {
        (Some(prefix), _) => prefix.to_owned(),
        (None, 0 | 1) => ".".to_owned(),
        (None, slashes) => vec![".."; slashes - 1].join("/"),
    }
}

/// Without a slash at its end. None: there is none, or it could name another host.
fn prefix(headers: &HeaderMap) -> Option<&str> {
    let prefix = headers.get(PREFIX)?.to_str().ok()?.trim().trim_end_matches('/');
    let is_plain = prefix.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-._~%".contains(&byte));
    (prefix.starts_with('/') && !prefix.contains("//") && is_plain).then_some(prefix)
}

/// Makes an answer fit for a proxy. `root` is that of its request.
pub(super) fn adapt(response: &mut Response, root: &str) {
    let status = response.status();
    let headers = response.headers_mut();
    if headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream")) {
        // nginx would hold events back until its buffer is full.
        headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    }
    // Redirects for programs stay absolute. What a standby passes on, the leader has adapted.
    let is_adapted = status == StatusCode::SEE_OTHER || status.is_redirection() && root.starts_with('/');
    let location = headers.get(header::LOCATION).filter(|_| is_adapted && !headers.contains_key(header::VIA));
    let path = location.and_then(|location| location.to_str().ok()).filter(|location| location.starts_with('/'));
    if let Some(location) = path.and_then(|path| HeaderValue::try_from(format!("{root}{path}")).ok()) {
        headers.insert(header::LOCATION, location);
    }
}

/// Reads the address of a server's pages.
pub(super) fn console_url(text: &str) -> Result<Url, String> {
    let is_plain = |url: &Url| {
        ["http", "https"].contains(&url.scheme())
            && url.username().is_empty()
            && url.password().or(url.query()).or(url.fragment()).is_none()
            && url.as_str().len() <= 200
            && !url.as_str().contains(['\'', '"', '`'])
    };
    let example = "write an address such as https://proffer.example.com/master/, without a password or a query";
    Url::parse(text.trim()).ok().filter(is_plain).ok_or_else(|| example.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::response::{IntoResponse, Redirect};

    fn root_of(path: &str, prefix: Option<&'static str>) -> String {
        let mut headers = HeaderMap::new();
        headers
            .extend(prefix.map(|prefix| (header::HeaderName::from_static(PREFIX), HeaderValue::from_static(prefix))));
        root(&path.parse().unwrap(), &headers)
    }

    #[test]
    fn links_stay_below_the_path_of_the_proxy() {
        for path in ["/", "/ui", "/ui/", "/ui/tasks/F/t?q=a/b"] {
            for prefix in [None, Some("/a/b/"), Some("//example.com"), Some("/\\example.com"), Some("a")] {
                let page = Url::parse(&format!("https://proxy/a/b{path}")).unwrap();
                let link = page.join(&format!("{}/ui/agents", root_of(path, prefix))).unwrap();
                assert_eq!(link.as_str(), "https://proxy/a/b/ui/agents", "{path} {prefix:?}");
            }
        }
    }

    #[test]
    fn redirects_for_programs_only_change_for_a_named_prefix() {
        let location = |redirect: Redirect, root| {
            let mut response = redirect.into_response();
            adapt(&mut response, root);
            response.headers()[header::LOCATION].clone()
        };
        assert_eq!(location(Redirect::to("/ui/"), ".."), "../ui/");
        assert_eq!(location(Redirect::temporary("/v2/info"), "."), "/v2/info");
        assert_eq!(location(Redirect::temporary("/v2/info"), "/a"), "/a/v2/info");
        assert_eq!(location(Redirect::temporary("http://m/"), "/a"), "http://m/");
    }

    #[test]
    fn the_address_of_pages_is_a_plain_web_address() {
        assert_eq!(console_url(" HTTPS://Proxy/a \r\n").unwrap().as_str(), "https://proxy/a");
        for wrong in ["proxy:8443/a", "/a", "https://u:p@proxy/", "https://proxy/?a"] {
            assert!(console_url(wrong).is_err(), "{wrong}");
        }
    }
}
