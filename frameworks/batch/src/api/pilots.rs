//! Tells `proffer pilot` which pilots the waiting jobs need.

use super::{Failure, caller::Identified, jobs::read};
use crate::term::Term;
use axum::{Extension, Json, body::Bytes, http::StatusCode};
use batch_core::pilots::{PilotPlan, PilotRequest};
use framework_durable::now;
use std::sync::Arc;
use tokio::task::spawn_blocking;

pub(super) async fn plan(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    body: Bytes,
) -> Result<Json<PilotPlan>, Failure> {
    let view = term.view();
    caller.require_lists(&view)?;
    let request: PilotRequest = read(&body, "request")?;
    // A long queue must not delay the scheduler.
    let planned = spawn_blocking(move || view.plan_pilots(&caller, &request, now())).await;
    let plan = planned.map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    plan.map(Json).map_err(|error| Failure::new(StatusCode::BAD_REQUEST, error.to_string()))
}
