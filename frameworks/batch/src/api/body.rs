//! Reads the bodies of requests: first the permission, then the limits, and only then the JSON.

use super::Failure;
use axum::{
    body::{Body, Bytes},
    http::StatusCode,
};
use batch_api::{listing::Selection, spec::Array};
use batch_core::Refused;
use proffer_server::body::{self, Limit};
use serde::{Deserialize, de::DeserializeOwned};

/// In JSON, a script may be a few times as long as in its file.
pub(super) const SUBMISSION: Limit = Limit::of(16 << 20);

/// Other requests. A selection may name 20,000 jobs.
pub(super) const USUAL: Limit = Limit { bytes: 2 << 20, values: 1 << 18 };

/// A policy may have little more than an empty object for each user.
pub(super) const POLICY: Limit = Limit { values: 1 << 20, ..USUAL };

/// A batch may end with a record that has the most steps.
pub(super) const RECORDS: Limit = Limit::of(128 << 20);

/// The most indices in the lists of one selection. Overlapping ranges take memory for each index.
const LISTED_INDICES_MAX: u32 = 1_000_000;

/// The body, if the caller has the permission for the request.
pub(super) fn allowed(permission: Result<(), Refused>, body: Body) -> Result<Body, Failure> {
    match permission {
        Ok(()) => Ok(body),
        Err(refused) => {
            body::discard(body);
            Err(refused.into())
        }
    }
}

pub(super) async fn bytes(body: Body, limit: Limit) -> Result<Bytes, Failure> {
    limit.read(body).await.map_err(|error| Failure::new(error.status(), error.to_string()))
}

/// `what` names the type in a refusal.
pub(super) async fn json<T: DeserializeOwned>(body: Body, limit: Limit, what: &str) -> Result<T, Failure> {
    parse(&bytes(body, limit).await?, what)
}

pub(super) async fn selection(body: Body) -> Result<Selection, Failure> {
    #[derive(Deserialize)]
    struct Targets {
        #[serde(default)]
        jobs: Vec<Target>,
    }
    #[derive(Deserialize)]
    struct Target {
        elements: Option<String>,
    }
    let bytes = bytes(body, USUAL).await?;
    let Targets { jobs: targets } = parse(&bytes, "selection")?;
    let mut count = 0;
    for list in targets.into_iter().filter_map(|target| target.elements).filter(|list| list.contains(',')) {
        count += list.parse::<Array>().map_or(0, |array| array.count());
        if count > LISTED_INDICES_MAX {
            let why = format!("the selection lists more than {LISTED_INDICES_MAX} array elements; select whole jobs");
            return Err(Failure::new(StatusCode::BAD_REQUEST, why));
        }
    }
    parse(&bytes, "selection")
}

fn parse<T: DeserializeOwned>(body: &[u8], what: &str) -> Result<T, Failure> {
    serde_json::from_slice(body).map_err(|error| Failure::unreadable_body(what, &error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::response::IntoResponse;
    use batch_api::Spec;
    use serde_json::json;

    #[tokio::test]
    async fn a_submission_with_millions_of_empty_arguments_is_refused() {
        let wide = format!(r#"{{"command":[{}""]}}"#, r#""","#.repeat(2_000_000));
        let refused = json::<Spec>(wide.into(), SUBMISSION, "job").await.unwrap_err();
        assert_eq!(refused.into_response().status(), StatusCode::PAYLOAD_TOO_LARGE);
    }

    #[tokio::test]
    async fn a_selection_may_name_many_jobs_but_not_many_long_lists() {
        let of = |elements: &str, count| {
            selection(json!({"jobs": vec![json!({"number": 1, "elements": elements}); count]}).to_string().into())
        };
        assert_eq!(of("0-99999", 20_000).await.unwrap().jobs.len(), 20_000);
        assert!(of("0-99998,1", 11).await.unwrap_err().message().contains("more than 1000000 array elements"));
    }
}
