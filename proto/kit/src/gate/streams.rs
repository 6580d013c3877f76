//! Ends the streams of a caller who loses a permission or their credential.

use super::{Caller, Denial, Gate, usage::Usage};
use crate::moment;
use access::Kind;
use axum::{body::Body, http::HeaderMap, response::Response};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use http_body::{Frame, SizeHint};
use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{sync::watch::Receiver, time::timeout};
use tonic::Status;

/// Between two checks of a task's credential, whose end nobody announces, and of one that could not be checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Gate {
    /// Waits until a caller may do less than when they were identified.
    pub(super) async fn outdated(self, caller: Caller, mut changes: Receiver<u64>, is_call: bool) {
        let (parts, mut is_unsure) = (&self.0.parts, false);
        loop {
            let left = caller.0.expires_ms.map(|expires| Duration::from_millis(expires.saturating_sub(moment::now())));
            let pause = if is_unsure || caller.kind == Kind::Task { Some(CHECK_INTERVAL) } else { left };
            let changed = match pause {
                Some(pause) => timeout(pause.max(CHECK_INTERVAL), changes.changed()).await.unwrap_or(Ok(())),
                None => changes.changed().await,
            };
            let is_outdated = match &caller.0.proof {
                _ if changed.is_err() => true,
                None => caller.is_unchecked() && !parts.is_insecure && !parts.verifier.is_open(),
                Some(proof) => {
                    let verified = parts.verifier.verify(proof, is_call).await;
                    is_unsure = matches!(verified, Err(Denial::Unavailable(_) | Denial::Elsewhere(_)));
                    !is_unsure && verified.ok().is_none_or(|now| now.identity.is_less_than(&caller))
                }
            };
            if is_outdated {
                return;
            }
        }
    }
}

/// The response, with a body that ends when `outdated` does. The client then connects again, and is judged anew.
pub(super) fn watch(
    response: Response,
    usage: Usage,
    outdated: impl Future<Output = ()> + Send + 'static,
    is_call: bool,
) -> Response {
    response.map(|body| Body::new(Watched { body, outdated: Some(outdated.boxed()), is_call, _usage: usage }))
}

struct Watched {
    body: Body,
    /// None: the stream was ended.
    outdated: Option<BoxFuture<'static, ()>>,
    is_call: bool,
    _usage: Usage,
}

impl http_body::Body for Watched {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.outdated.as_mut().is_none_or(|outdated| outdated.poll_unpin(context).is_pending()) {
            return Pin::new(&mut self.body).poll_frame(context);
        }
        (self.outdated, self.body) = (None, Body::empty());
        let why = "the caller's permissions have changed";
        if !self.is_call {
            return Poll::Ready(Some(Err(axum::Error::new(why))));
        }
        let mut trailers = HeaderMap::new();
        let written = Status::unavailable(why).add_header(&mut trailers).map_err(axum::Error::new);
        Poll::Ready(Some(written.map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
