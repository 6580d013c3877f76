//! Tells the audit log which job a request concerns, and why it was refused.

use access::Forbidden;
use axum::{extract::Request, middleware::Next, response::Response};
use batch_api::JobId;
use batch_core::{Job, Refused, View};
use proffer_server::gate::Caller;

/// Names a job as the object of a request.
pub(super) fn concerns(caller: &Caller, job: JobId) {
    caller.set_audit_object(format!("job {job}"));
}

/// Checks that the caller may see a job. A refusal names the job, and the permission for the caller's purpose.
pub(super) fn require_view(
    audited: &Caller,
    caller: &batch_core::Caller,
    view: &View,
    job: &Job,
) -> Result<(), Refused> {
    let checked =
        if audited.has_purpose() { caller.require_view_to_act(view, job) } else { caller.require_view(view, job) };
    checked.inspect_err(|_| concerns(audited, job.id))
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
