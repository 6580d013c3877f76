//! Keeps a caller from holding the body of a request back until after they have lost a permission. They were identified
//! when the headers arrived.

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
const PATIENCE: Duration = Duration::from_secs(2);
const PATIENCE_MAX: Duration = Duration::from_secs(600);

/// The same body, which fails if it comes late. `changes` are those of credentials since the caller was identified.
pub(super) fn prompt(body: Body, changes: Receiver<u64>) -> Body {
    Body::new(Prompt { body, changes, begun: Instant::now() })
}

struct Prompt {
    body: Body,
    changes: Receiver<u64>,
    begun: Instant,
}

impl http_body::Body for Prompt {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        let patience = if self.changes.has_changed().unwrap_or(true) { PATIENCE } else { PATIENCE_MAX };
        if self.begun.elapsed() > patience {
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
            |age| Body::new(Prompt { body: "x".into(), changes: changes.subscribe(), begun: Instant::now() - age });
        let (late, held_back) = (body(2 * PATIENCE), body(2 * PATIENCE));
        assert!(axum::body::to_bytes(late, 9).await.is_ok());
        changes.send_replace(1);
        assert!(axum::body::to_bytes(held_back, 9).await.is_err());
    }
}
