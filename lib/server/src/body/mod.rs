//! Limits on the bodies of requests.
//!
//! A few bytes of JSON or protobuf can take a hundred times as much memory once they are parsed. So a server scans a
//! body first, and refuses it if the parsed form would be too large for its length.

pub(crate) mod grpc;
mod json;
mod protobuf;

use axum::{
    body::{Body, BodyDataStream, HttpBody},
    http::StatusCode,
};
use bytes::Bytes;
use futures::StreamExt;
use proto_types::wording;
use std::time::Duration;

/// A parsed value takes about 64 bytes, and up to 300 with the copies that validation makes. So the values take less
/// than 20 times the size of the body.
const BYTES_PER_VALUE: usize = 16;

/// Real requests are denser than that. By default, each body may have more values in proportion to its route's limit.
const LIMIT_BYTES_PER_VALUE: usize = 32;
const VALUES_MIN: usize = 32 << 10;

/// How much of a refused body is read and dropped, and for how long.
const DISCARDED_BYTES_MAX: usize = 256 << 20;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(60);

/// The limits of one route's JSON body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    pub bytes: usize,
    /// A body may have this many values, and more in proportion to its length.
    pub values: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the request's body is larger than the limit of {}", wording::bytes(*.0 as u64))]
    Bytes(usize),
    #[error(
        "the request's body has {count} JSON values, and the limit for its length is {max} (a key counts as 1, a list \
         as 2 and an object as 7)"
    )]
    Values { count: usize, max: usize },
    #[error("cannot read the request's body: {0}")]
    Read(axum::Error),
}

impl Error {
    #[must_use]
    pub const fn status(&self) -> StatusCode {
        match self {
            Self::Bytes(_) | Self::Values { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Read(_) => StatusCode::BAD_REQUEST,
        }
    }
}

impl Limit {
    /// This many bytes, and the default number of values for them.
    #[must_use]
    pub const fn of(bytes: usize) -> Self {
        let values = bytes / LIMIT_BYTES_PER_VALUE;
        Self { bytes, values: if values < VALUES_MIN { VALUES_MIN } else { values } }
    }

    /// Reads a body that is safe to parse as JSON. It may still be invalid.
    pub async fn read(self, body: Body) -> Result<Bytes, Error> {
        let bytes = read_bytes(body, self.bytes).await?;
        self.check_values(&bytes)?;
        Ok(bytes)
    }

    /// Checks the number of values in JSON that has been read already.
    pub fn check_values(self, text: &[u8]) -> Result<(), Error> {
        let count = json::count_values(text);
        let max = self.values + text.len() / BYTES_PER_VALUE;
        if count > max { Err(Error::Values { count, max }) } else { Ok(()) }
    }
}

/// Reads a body in any format.
pub async fn read_bytes(body: Body, max: usize) -> Result<Bytes, Error> {
    let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
    let mut pieces = body.into_data_stream();
    let mut read = Vec::new();
    let mut fits = announced <= max;
    while fits {
        match pieces.next().await.transpose().map_err(Error::Read)? {
            None => return Ok(read.into()),
            Some(piece) if read.len() + piece.len() <= max => read.extend_from_slice(&piece),
            Some(_) => fits = false,
        }
    }
    discard_pieces(pieces);
    Err(Error::Bytes(max))
}

/// Reads and drops the body of a refused request in the background. Most clients only read the answer after they have
/// sent everything, and would see a closed connection instead.
pub fn discard(body: Body) {
    discard_pieces(body.into_data_stream());
}

fn discard_pieces(mut pieces: BodyDataStream) {
    tokio::spawn(tokio::time::timeout(DISCARD_TIMEOUT, async move {
        let mut length = 0;
        while length <= DISCARDED_BYTES_MAX
            && let Some(Ok(piece)) = pieces.next().await
        {
            length += piece.len();
        }
    }));
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;

    const LIMIT: Limit = Limit::of(16 << 20);

    fn list(element: &str, count: usize) -> String {
        format!("[{}]", vec![element; count].join(","))
    }

    #[tokio::test]
    async fn many_small_values_are_refused_with_the_limit() {
        for element in ["0", "[]", "{}", r#""""#, r#"{"a":0}"#] {
            let error = LIMIT.read(list(element, 1_000_000).into()).await.unwrap_err();
            assert_eq!(error.status(), StatusCode::PAYLOAD_TOO_LARGE, "{element}");
            assert!(error.to_string().contains("JSON values, and the limit for its length is "), "{error}");
        }
    }

    #[test]
    fn large_real_requests_pass() {
        let small = r#"{"id":"/shop/a1234","cmd":"x","cpus":0.1}"#;
        let usual = r#"{"id":"/shop/web-1234","cpus":0.1,"mem":64,"instances":2,"env":{"MODE":"live","DB":"db.shop"},
            "container":{"type":"DOCKER","docker":{"image":"registry.example/shop/web:1.2"},
            "portMappings":[{"containerPort":80,"name":"http"}]},"labels":{"HAPROXY_GROUP":"external"},
            "healthChecks":[{"protocol":"HTTP","path":"/health","intervalSeconds":10}]}"#;
        let task = r#""shop_web.00000000-0000-4000-8000-000000000001""#;
        for (element, count) in [(small, 40_000), (usual, 6000), (task, 300_000)] {
            LIMIT.check_values(list(element, count).as_bytes()).unwrap();
        }
    }

    #[tokio::test]
    async fn a_long_body_is_refused_before_it_ends() {
        let pieces = stream::iter(["12345", "6"]).chain(stream::pending()).map(Ok::<_, std::io::Error>);
        assert!(matches!(read_bytes(Body::from_stream(pieces), 5).await, Err(Error::Bytes(5))));
        assert!(matches!(read_bytes("123456".into(), 5).await, Err(Error::Bytes(5))));
        assert_eq!(read_bytes("12345".into(), 5).await.unwrap(), "12345");
    }
}
