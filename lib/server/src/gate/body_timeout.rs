//! Limits the time for a request's body. Callers are identified when the headers arrive, so they could otherwise hold
//! the body back until after they have lost a permission.

use axum::body::Body;
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{sync::watch::Receiver, time::Instant};

/// How long a body may take if somebody's permissions have changed meanwhile, and how long in any case.
const TIMEOUT_AFTER_CHANGE: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(600);

/// The same body, which fails if it comes late. `changes` are those of credentials since the caller was identified.
pub(super) fn with_timeout(body: Body, changes: Receiver<u64>) -> Body {
    Body::new(TimedBody { body, changes, begun: Instant::now() })
}

struct TimedBody {
    body: Body,
    changes: Receiver<u64>,
    begun: Instant,
}

impl http_body::Body for TimedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        let time_limit = if self.changes.has_changed().unwrap_or(true) { TIMEOUT_AFTER_CHANGE } else { TIMEOUT };
        if self.begun.elapsed() > time_limit {
            let late =
                tonic::Status::unavailable("the request took so long that permissions may have changed; send it again");
            return Poll::Ready(Some(Err(axum::Error::new(late))));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_late_body_fails_once_permissions_have_changed() {
        let changes = tokio::sync::watch::Sender::new(0);
        let body =
            |age| Body::new(TimedBody { body: "x".into(), changes: changes.subscribe(), begun: Instant::now() - age });
        let (late, held_back) = (body(2 * TIMEOUT_AFTER_CHANGE), body(2 * TIMEOUT_AFTER_CHANGE));
        assert!(axum::body::to_bytes(late, 9).await.is_ok());
        changes.send_replace(1);
        assert!(axum::body::to_bytes(held_back, 9).await.is_err());
    }
}
