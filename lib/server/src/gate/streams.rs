//! Ends the streams of a caller who loses a permission or their credential.

use super::{Caller, Denial, Gate, NO_CREDENTIAL, identify::verify_again, rate_limiter::Usage};
use access::Kind;
use axum::{
    body::Body,
    http::{HeaderMap, header::CONTENT_TYPE},
    response::Response,
};
use bytes::Bytes;
use futures::stream;
use http_body::{Frame, SizeHint};
use proffer_client::datetime;
use std::{
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
    time::Duration,
};
use tokio::{
    sync::watch::Receiver,
    time::{sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

/// Between two checks of a task's credential, whose end nobody announces, and of one that could not be checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The time for a last comment to leave, because an error of the body discards unsent data.
const FLUSH_TIME: Duration = Duration::from_millis(200);

/// Why a caller may no longer use an open request.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum AccessLost {
    #[error("the caller's permissions have changed")]
    Permission,
    #[error(transparent)]
    Credential(Denial),
}

impl From<AccessLost> for Status {
    /// With this code, clients connect again, and are judged anew.
    fn from(lost: AccessLost) -> Self {
        Self::unavailable(lost.to_string())
    }
}

/// The changes of credentials. Those after which a caller has passed a check are marked as seen.
#[derive(Clone)]
pub(super) struct CheckedChanges(Arc<Mutex<Receiver<u64>>>);

impl CheckedChanges {
    pub(super) fn new(changes: Receiver<u64>) -> Self {
        Self(Arc::new(Mutex::new(changes)))
    }

    pub(super) fn is_current(&self) -> bool {
        matches!(self.lock().has_changed(), Ok(false))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Receiver<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Gate {
    /// Waits until a caller may do less than when they were identified.
    pub(super) async fn outdated(self, caller: Caller, checked: CheckedChanges, is_call: bool) -> AccessLost {
        let mut changes = checked.lock().clone();
        let parts = &self.0.parts;
        let mut expires_ms = caller.0.expires_ms;
        let mut is_unsure = false;
        loop {
            let left = expires_ms.map(|expires| Duration::from_millis(expires.saturating_sub(datetime::now())));
            let pause = if is_unsure || caller.kind == Kind::Task { Some(CHECK_INTERVAL) } else { left };
            let changed = match pause {
                Some(pause) => timeout(pause.max(CHECK_INTERVAL), changes.changed()).await.unwrap_or(Ok(())),
                None => changes.changed().await,
            };
            match &caller.0.proof {
                _ if changed.is_err() => return AccessLost::Permission,
                None if caller.is_unchecked() && !parts.is_insecure && !parts.verifier.is_open() => {
                    return AccessLost::Credential(Denial::Unauthenticated(NO_CREDENTIAL.to_owned()));
                }
                None => {}
                Some(proof) => match verify_again(&*parts.verifier, proof, is_call).await {
                    Ok(now) if now.identity.is_less_than(&caller) => return AccessLost::Permission,
                    Ok(now) => {
                        expires_ms = now.expires_ms;
                        is_unsure = false;
                    }
                    Err(Denial::Unavailable(_) | Denial::Elsewhere(_)) => is_unsure = true,
                    Err(denial) => return AccessLost::Credential(denial),
                },
            }
            if !is_unsure {
                checked.lock().clone_from(&changes);
            }
        }
    }
}

/// The response, with a body that ends when `outdated` does.
///
/// A task of its own drops the body, because nobody polls it while the client does not read.
pub(super) fn watch(
    response: Response,
    usage: Usage,
    outdated: impl Future<Output = AccessLost> + Send + 'static,
    is_call: bool,
) -> Response {
    let content_type = response.headers().get(CONTENT_TYPE);
    let has_events = content_type.is_some_and(|value| value.as_bytes().starts_with(b"text/event-stream"));
    response.map(|body| {
        let shared = Arc::new(Mutex::new(Shared { body: Ok(body), waker: None }));
        let watcher = AbortOnDropHandle::new(tokio::spawn({
            let shared = Arc::clone(&shared);
            async move {
                let cut_off = Shared { body: Err(outdated.await), waker: None };
                let Shared { waker, .. } = std::mem::replace(&mut *lock(&shared), cut_off);
                waker.into_iter().for_each(Waker::wake);
            }
        }));
        Body::new(Watched { shared, is_call, has_events, _held: (usage, watcher) })
    })
}

struct Shared {
    body: Result<Body, AccessLost>,
    waker: Option<Waker>,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Watched {
    shared: Arc<Mutex<Shared>>,
    is_call: bool,
    has_events: bool,
    _held: (Usage, AbortOnDropHandle<()>),
}

impl http_body::Body for Watched {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let Shared { body, waker } = &mut *lock(&self.shared);
        let lost = match body {
            Ok(body) => {
                waker.get_or_insert_with(|| context.waker().clone()).clone_from(context.waker());
                return Pin::new(body).poll_frame(context);
            }
            Err(lost) => lost.clone(),
        };
        if self.has_events {
            // No empty line follows, so clients discard an event that was cut in the middle.
            let comment = format!(": the stream ends: {lost}\n");
            *body = Ok(Body::from_stream(stream::once(async move {
                sleep(FLUSH_TIME).await;
                Err::<Bytes, _>(lost)
            })));
            return Poll::Ready(Some(Ok(Frame::data(Bytes::from(comment)))));
        }
        *body = Ok(Body::empty());
        if !self.is_call {
            return Poll::Ready(Some(Err(axum::Error::new(lost))));
        }
        let mut trailers = HeaderMap::new();
        let written = Status::from(lost).add_header(&mut trailers).map_err(axum::Error::new);
        Poll::Ready(Some(written.map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        lock(&self.shared).body.as_ref().is_ok_and(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        lock(&self.shared).body.as_ref().map(Body::size_hint).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stream_is_cut_off_although_nobody_reads_it() {
        let (sender, receiver) = tokio::sync::mpsc::channel::<Result<Bytes, axum::Error>>(1);
        let body = Body::from_stream(tokio_stream::wrappers::ReceiverStream::new(receiver));
        let response = watch(Response::new(body), Usage::default(), async { AccessLost::Permission }, false);
        sender.closed().await;
        assert!(axum::body::to_bytes(response.into_body(), 9).await.is_err());
    }

    #[tokio::test]
    async fn server_sent_events_end_with_a_comment_and_an_error() {
        use futures::StreamExt;
        let body = Body::from_stream(stream::pending::<Result<Bytes, axum::Error>>());
        let response = Response::builder().header(CONTENT_TYPE, "text/event-stream").body(body).unwrap();
        let response = watch(response, Usage::default(), async { AccessLost::Permission }, false);
        let mut parts = response.into_body().into_data_stream();
        assert_eq!(parts.next().await.unwrap().unwrap(), ": the stream ends: the caller's permissions have changed\n");
        assert!(parts.next().await.unwrap().is_err());
    }
}
