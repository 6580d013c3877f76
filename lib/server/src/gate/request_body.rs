//! Fails a request's body when its caller loses a permission. Callers are identified when the headers arrive, so they
//! could otherwise hold the body back until then.

use super::streams::{AccessLost, CheckedChanges};
use axum::body::{Body, HttpBody};
use bytes::Bytes;
use futures::{
    FutureExt,
    future::{BoxFuture, Fuse, FusedFuture},
};
use http_body::{Frame, SizeHint};
use std::{
    pin::Pin,
    task::{Context, Poll},
};
use tonic::Status;

/// The same body, which may take any time until `outdated` returns. It pauses while `outdated` checks a change.
pub(super) fn watch(
    body: Body,
    checked: CheckedChanges,
    outdated: impl Future<Output = AccessLost> + Send + 'static,
) -> Body {
    if body.is_end_stream() { body } else { Body::new(Watched { body, checked, outdated: outdated.boxed().fuse() }) }
}

struct Watched {
    body: Body,
    checked: CheckedChanges,
    outdated: Fuse<BoxFuture<'static, AccessLost>>,
}

impl HttpBody for Watched {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.outdated.is_terminated() {
            return Poll::Ready(None);
        }
        match self.outdated.poll_unpin(context) {
            Poll::Ready(lost) => Poll::Ready(Some(Err(axum::Error::new(Status::from(lost))))),
            Poll::Pending if self.checked.is_current() => Pin::new(&mut self.body).poll_frame(context),
            Poll::Pending => Poll::Pending,
        }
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
    use axum::body::to_bytes;
    use tokio::sync::watch::Sender;

    #[test]
    fn a_body_pauses_until_a_change_is_checked() {
        let changes = Sender::new(0);
        let checked = CheckedChanges::new(changes.subscribe());
        let mut read = to_bytes(watch("x".into(), checked.clone(), std::future::pending()), 9).boxed();
        changes.send_replace(1);
        assert!((&mut read).now_or_never().is_none());
        checked.lock().mark_unchanged();
        assert_eq!(read.now_or_never().unwrap().unwrap(), "x");
    }

    #[tokio::test]
    async fn a_body_fails_only_if_its_caller_has_lost_access() {
        let changes = Sender::new(0);
        let checked = CheckedChanges::new(changes.subscribe());
        assert_eq!(to_bytes(watch("x".into(), checked.clone(), std::future::pending()), 9).await.unwrap(), "x");
        let held_back = Body::from_stream(futures::stream::pending::<Result<Bytes, axum::Error>>());
        for body in ["x".into(), held_back] {
            let error = to_bytes(watch(body, checked.clone(), async { AccessLost::Permission }), 9).await.unwrap_err();
            assert!(error.to_string().contains("permissions have changed"), "{error}");
        }
    }
}
