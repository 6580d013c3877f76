//! A request for a page: its caller, its query and the fields of a posted form.

use crate::{Failure, Filter};
use axum::{
    body::Body,
    extract::{FromRequest, FromRequestParts, Request},
    http::{StatusCode, request::Parts},
    response::{IntoResponse, Redirect, Response},
};
use proffer_server::gate::Caller;
use std::{convert::Infallible, net::IpAddr, str::FromStr};
use url::form_urlencoded;

/// The script sends this header when it loads a page again.
pub const REFRESH: &str = "proffer-refresh";

/// The master sends this header when it relays a request for another server's page.
pub const RELAYED: &str = "proffer-relayed";

/// The largest form, in bytes.
pub const FORM_BYTES_MAX: usize = 1 << 20;

/// The most fields of a form. Each takes far more memory than its two bytes.
const FIELDS_MAX: usize = 1000;

/// A request for a page. An extractor.
#[derive(Debug, Clone)]
pub struct PageRequest {
    pub caller: Caller,
    pub query: Fields,
    /// The path of the address, still encoded.
    pub path: String,
    /// Whether the script updates a page that is already shown.
    pub is_refresh: bool,
    /// Stands before the paths of this server in links.
    pub(crate) root: String,
    /// Whether the browser gets the page through the master's address.
    pub(crate) is_relayed: bool,
    /// Whether the browser seems to run on this machine.
    is_local: bool,
}

/// The parameters of an address or, as an extractor, the fields of a posted form.
#[derive(Debug, Clone, Default)]
pub struct Fields(Vec<(String, String)>);

/// Sends the browser to a page of this server after an action, so that reloading does not repeat the action.
#[must_use]
pub fn go_to(path: &str) -> Response {
    Redirect::to(path).into_response()
}

/// Whether a host, with or without a port, is always the machine that asks for it.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    let host = proffer_server::origin_check::host_of(host.trim());
    let is_own = |address: IpAddr| address.to_canonical().is_loopback() || address.is_unspecified();
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(is_own)
}

fn is_local(parts: &Parts) -> bool {
    let named =
        ["host", "x-forwarded-host", "x-forwarded-for"].into_iter().flat_map(|name| parts.headers.get_all(name));
    let hosts = named.flat_map(|value| value.to_str().unwrap_or_default().split(','));
    hosts.chain(parts.uri.host()).all(is_loopback)
}

impl PageRequest {
    #[must_use]
    pub fn of(parts: &Parts) -> Self {
        Self {
            caller: Caller::of(&parts.extensions),
            query: Fields::parse(parts.uri.query().unwrap_or_default().as_bytes()),
            path: parts.uri.path().to_owned(),
            is_refresh: parts.headers.contains_key(REFRESH),
            root: proffer_server::origin_check::proxy::root(&parts.uri, &parts.headers),
            is_relayed: parts.headers.contains_key(RELAYED),
            is_local: is_local(parts),
        }
    }

    /// Whether the visitor can follow a link to a server on this machine, by its host name or address. An address on
    /// loopback would lead anybody else to their own machine.
    #[must_use]
    pub fn can_follow(&self, url: &str, machine: &str) -> bool {
        let is_inside = url::Url::parse(url).is_ok_and(|url| url.host_str().is_some_and(is_loopback));
        !is_inside || self.is_local && (machine.is_empty() || is_loopback(machine))
    }

    #[must_use]
    pub fn words(&self) -> &str {
        self.query.get("q").unwrap_or_default().trim()
    }

    #[must_use]
    pub fn filter(&self) -> Filter {
        Filter::new(self.words())
    }

    /// The same address with another value of one parameter.
    pub(crate) fn with(&self, name: &str, value: &str) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.extend_pairs(self.query.all().filter(|(other, _)| other != name)).append_pair(name, value);
        // A path that begins with two slashes would name another host.
        format!("/{}?{}", self.path.trim_start_matches(['/', '\\']), query.finish())
    }

    #[cfg(test)]
    pub(crate) fn at(address: &str) -> Self {
        Self::of(&Request::builder().uri(address).body(()).unwrap().into_parts().0)
    }
}

impl<S: Sync> FromRequestParts<S> for PageRequest {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::of(parts))
    }
}

impl Fields {
    /// The fields in the body of a form, or behind the question mark of an address.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Self {
        Self(form_urlencoded::parse(bytes).into_owned().collect())
    }

    /// The fields of a posted form.
    ///
    /// # Errors
    /// The form is larger than 1 MiB, has too many fields, or was not sent completely.
    pub async fn posted(body: Body) -> Result<Self, Failure> {
        let bytes = axum::body::to_bytes(body, FORM_BYTES_MAX).await;
        let unread = |_| Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is incomplete or larger than 1 MiB");
        let bytes = bytes.map_err(unread)?;
        if form_urlencoded::parse(&bytes).nth(FIELDS_MAX).is_some() {
            let why = format!("the form has more than {FIELDS_MAX} fields");
            return Err(Failure::new(StatusCode::PAYLOAD_TOO_LARGE, why));
        }
        Ok(Self::parse(&bytes))
    }

    /// The first value of this name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.all().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    /// The value of this name. `kind` says what it must be, such as `a whole number`. Text keeps its surrounding
    /// spaces, because they may be part of an id.
    pub fn required<T: FromStr>(&self, name: &str, kind: &str) -> Result<T, Failure> {
        let value = self.get(name).and_then(|value| value.parse().or_else(|_| value.trim().parse()).ok());
        value.ok_or_else(|| Failure::new(StatusCode::BAD_REQUEST, format!("the field {name} must be {kind}")))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &(String, String)> {
        self.0.iter()
    }
}

impl<S: Sync> FromRequest<S> for Fields {
    type Rejection = Failure;

    async fn from_request(request: Request, _: &S) -> Result<Self, Failure> {
        Self::posted(request.into_body()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_form_has_a_limited_number_of_fields() {
        assert!(Fields::posted("a&".repeat(FIELDS_MAX).into()).await.is_ok());
        let refused = Fields::posted("a&".repeat(FIELDS_MAX + 1).into()).await.unwrap_err();
        assert_eq!(refused.message, "the form has more than 1000 fields");
    }

    #[test]
    fn an_id_keeps_its_spaces() {
        let fields = Fields::parse(b"task=a+&instances=+3");
        assert_eq!((fields.required("task", ""), fields.required("instances", "")), (Ok("a ".to_owned()), Ok(3_u32)));
    }
}
