//! Tells the audit log which job a request concerns, and why it was refused.

use access::Forbidden;
use axum::{extract::Request, middleware::Next, response::Response};
use batch_core::JobId;
use kit::gate::Caller;

/// Names a job as the object of a request.
pub(super) fn concerns(caller: &Caller, job: JobId) {
    caller.concerns(format!("job {job}"));
}

/// Notes the job in the path of a request, and the refusal in its answer.
pub(super) async fn describe(request: Request, next: Next) -> Response {
    let caller = Caller::of(request.extensions());
    let below = request.uri().path().strip_prefix("/v1/jobs/");
    if let Some(job) = below.and_then(|below| below.split('/').next()?.parse().ok()) {
        concerns(&caller, job);
    }
    let mut response = next.run(request).await;
    if let Some(forbidden) = response.extensions_mut().remove::<Forbidden>() {
        caller.refused(forbidden);
    }
    response
}
