//! A request of Docker's API, as handlers see it.

use super::Failure;
use crate::term::Term;
use access::{Forbidden, Permission};
use axum::{extract::Request, http::Uri};
use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proffer_server::{body::Limit, gate::Caller};
use proto_types::{AgentId, Principal};
use serde::Deserialize;
use std::{collections::BTreeMap, sync::Arc};
use url::form_urlencoded;

/// The largest body that the front reads itself.
const BODY_BYTES_MAX: usize = 4 << 20;

/// What is encoded in a part of a path. The names of images have slashes, colons and `@`.
const ENCODED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b':').remove(b'@').remove(b'.').remove(b'-').remove(b'_');

/// The parameter `filters`: the accepted values of each key.
pub(crate) type Filters = BTreeMap<String, Vec<String>>;

#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) term: Arc<Term>,
    pub(crate) caller: Caller,
    /// The prefix of the path, such as `/v1.41`. Empty: the client named no version.
    pub(crate) version: String,
    /// The reference in the path, decoded. Empty: the route has none.
    pub(crate) name: String,
    /// The last part of the route's path, such as `logs`.
    pub(crate) action: &'static str,
    pub(crate) query: Vec<(String, String)>,
    /// The agent of the container through whose socket the request came.
    pub(crate) inside: Option<AgentId>,
}

impl Call {
    pub(crate) fn owner(&self) -> &Principal {
        &self.caller.principal
    }

    pub(crate) fn is_privileged(&self) -> bool {
        self.caller.may(&Permission::Privileged)
    }

    /// Refuses the use of an object that needs `privileged`. Its owner may have lost that since its creation.
    pub(crate) fn check_privileged_object(&self, kind: &str, name: &str) -> Result<(), Failure> {
        if self.is_privileged() {
            return Ok(());
        }
        let lacks = self.caller.lacks(&Permission::Privileged);
        Err(Forbidden(format!("{kind} {name} may give access to the agent's machine: {lacks}")).into())
    }

    /// The first value of a parameter, as engines read it. An empty one counts as missing.
    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str()).filter(|one| !one.is_empty())
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.param(name).is_some_and(is_true)
    }

    /// Replaces all values of a parameter.
    pub(crate) fn set_param(&mut self, name: &str, value: Option<String>) {
        self.query.retain(|(key, _)| key != name);
        self.query.extend(value.map(|value| (name.to_owned(), value)));
    }

    pub(crate) fn filters(&self) -> Result<Filters, Failure> {
        self.param("filters").map_or_else(|| Ok(Filters::new()), read_filters)
    }

    pub(crate) fn set_filters(&mut self, filters: &Filters) {
        let sets: BTreeMap<_, BTreeMap<_, _>> =
            filters.iter().map(|(key, values)| (key, values.iter().map(|value| (value, true)).collect())).collect();
        self.set_param("filters", Some(serde_json::json!(sets).to_string()));
    }

    /// A path for an engine, in the version that the client speaks.
    pub(crate) fn path(&self, parts: &[&str]) -> String {
        parts.iter().fold(self.version.clone(), |mut path, part| {
            path.push('/');
            path.extend(utf8_percent_encode(part, ENCODED));
            path
        })
    }

    /// The same with the query. It is encoded anew, so that the engine reads exactly what was checked.
    pub(crate) fn url(&self, parts: &[&str]) -> String {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.query).finish();
        if query.is_empty() { self.path(parts) } else { format!("{}?{query}", self.path(parts)) }
    }

    /// The request with [`Self::url`] as its address.
    pub(crate) fn retarget(&self, mut request: Request, parts: &[&str]) -> Request {
        // Only an address of more than 64 KiB fails, and engines answer 404 to the default.
        *request.uri_mut() = Uri::try_from(self.url(parts)).unwrap_or_default();
        request
    }
}

/// Reads the JSON body of a request.
pub(crate) async fn body(request: Request) -> Result<Bytes, Failure> {
    let read = Limit::of(BODY_BYTES_MAX).read(request.into_body()).await;
    read.map_err(|error| Failure::new(error.status(), error.to_string()))
}

fn is_true(value: &str) -> bool {
    !["", "0", "no", "false", "none"].iter().any(|word| value.trim().eq_ignore_ascii_case(word))
}

/// Go's clients send sets, and Python's send lists.
fn read_filters(text: &str) -> Result<Filters, Failure> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Values {
        Set(BTreeMap<String, bool>),
        List(Vec<String>),
    }
    let read: Option<BTreeMap<String, Option<Values>>> = serde_json::from_str(text).map_err(|_| {
        Failure::invalid(
            r#"filters: write a JSON object with a list of strings for each key, such as {"label":["a=b"]}"#,
        )
    })?;
    let list = |values| match values {
        Values::Set(set) => set.into_keys().collect(),
        Values::List(list) => list,
    };
    let lists = read.into_iter().flatten().filter_map(|(key, values)| Some((key, list(values?))));
    Ok(lists.filter(|(_, values): &(String, Vec<String>)| !values.is_empty()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{body::Body, http::StatusCode};

    #[test]
    fn filters_are_read_in_both_forms() {
        let wanted = Filters::from([("label".to_owned(), vec!["a=b".to_owned()])]);
        for text in [r#"{"label":{"a=b":true}}"#, r#"{"label":["a=b"],"name":[],"id":null}"#] {
            assert_eq!(read_filters(text).unwrap(), wanted, "{text}");
        }
        assert_eq!(read_filters("null").unwrap(), Filters::new());
        for wrong in ["{", "[]", r#"{"label":"a"}"#, r#"{"label":[1]}"#] {
            assert!(read_filters(wrong).unwrap_err().message.starts_with("filters: "), "{wrong}");
        }
    }

    #[test]
    fn flags_are_read_as_engines_do() {
        assert_eq!(["1", "True", "yes", "0", "False", " none"].map(is_true), [true, true, true, false, false, false]);
    }

    #[tokio::test]
    async fn a_body_with_many_small_values_is_refused() {
        let wide = format!(r#"{{"Cmd":[{}0]}}"#, r#"{"a":0},"#.repeat(100_000));
        assert_eq!(body(Request::new(wide.into())).await.unwrap_err().status, StatusCode::PAYLOAD_TOO_LARGE);
    }

    #[tokio::test]
    async fn a_body_has_a_limit() {
        let of = |bytes| body(Request::new(Body::from(vec![0; bytes])));
        assert_eq!(of(BODY_BYTES_MAX).await.unwrap().len(), BODY_BYTES_MAX);
        assert_eq!(of(BODY_BYTES_MAX + 1).await.unwrap_err().status, StatusCode::PAYLOAD_TOO_LARGE);
    }
}
