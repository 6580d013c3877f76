//! Limits the open calls of one connection, and answers further ones with an error. HTTP/2's own limit would make
//! clients wait silently.

use axum::{
    body::Body,
    http::{Request, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body::{Frame, SizeHint};
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;
use tower::Service;

/// Far more than a user's default for `--streams`, so that limit is the one that users meet.
const CALLS_MAX: u32 = 4096;

/// The limit for HTTP/2. It leaves room for the calls that are being refused.
pub(crate) const HTTP2_STREAMS_MAX: u32 = 2 * CALLS_MAX;

/// The service of one connection.
#[derive(Clone)]
pub(crate) struct Limited<S> {
    service: S,
    free: Arc<Semaphore>,
}

impl<S> Limited<S> {
    pub(crate) fn new(service: S) -> Self {
        Self { service, free: Arc::new(Semaphore::new(CALLS_MAX as usize)) }
    }
}

impl<S, B> Service<Request<B>> for Limited<S>
where
    S: Service<Request<B>, Response = Response>,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
{
    type Response = Response;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let Ok(permit) = Arc::clone(&self.free).try_acquire_owned() else {
            return Box::pin(std::future::ready(Ok(refusal(&request))));
        };
        let answer = futures::TryFutureExt::map_ok(self.service.call(request), move |response: Response| {
            response.map(|body| Body::new(Counted { body, _permit: permit }))
        });
        Box::pin(answer)
    }
}

fn refusal<B>(request: &Request<B>) -> Response {
    let why =
        format!("this connection is at its limit of {CALLS_MAX} open calls; close some, or open another connection");
    match request.headers().get(header::CONTENT_TYPE) {
        Some(kind) if kind.as_bytes().starts_with(b"application/grpc") => Status::resource_exhausted(why).into_http(),
        _ => (StatusCode::TOO_MANY_REQUESTS, why).into_response(),
    }
}

/// A call is open until the body of its answer is dropped.
struct Counted {
    body: Body,
    _permit: OwnedSemaphorePermit,
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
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
    use super::CALLS_MAX;
    use crate::{listen, origin_check::OriginCheck, serve::serve, shutdown::CancellationToken};
    use std::time::Duration;
    use tonic::{Code, service::Routes, transport::Endpoint};
    use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

    #[tokio::test]
    async fn one_connection_carries_thousands_of_streams_and_then_gets_an_error() {
        let (listener, address) = listen::tcp(([127, 0, 0, 1], 0).into(), false).await.unwrap();
        let (_reporter, health) = tonic_health::server::health_reporter();
        tokio::spawn(serve(
            listener,
            OriginCheck::default(),
            Routes::new(health).into_axum_router(),
            CancellationToken::new(),
        ));
        let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
        let mut client = HealthClient::new(channel);
        let checking = async {
            let mut open = Vec::new();
            for _ in 0..CALLS_MAX {
                let mut stream = client.watch(HealthCheckRequest::default()).await.unwrap().into_inner();
                stream.message().await.unwrap();
                open.push(stream);
            }
            let refusal = client.check(HealthCheckRequest::default()).await.unwrap_err();
            assert!(refusal.code() == Code::ResourceExhausted && refusal.message().contains("4096"), "{refusal}");
            open.pop();
            while client.check(HealthCheckRequest::default()).await.is_err() {}
        };
        tokio::time::timeout(Duration::from_secs(150), Box::pin(checking)).await.expect("a call hangs");
    }
}
