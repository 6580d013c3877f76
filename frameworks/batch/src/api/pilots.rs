//! Tells `proffer pilot` which pilots the waiting jobs need.

use super::{Failure, body, caller::Identified};
use crate::term::Term;
use axum::{Extension, Json, body::Body, http::StatusCode};
use batch_api::pilots::{PilotPlan, PilotRequest};
use framework_durable::now;
use std::sync::Arc;
use tokio::task::spawn_blocking;

pub(super) async fn plan(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    body: Body,
) -> Result<Json<PilotPlan>, Failure> {
    let view = term.view();
    let body = body::allowed(caller.require_lists(&view), body)?;
    let request: PilotRequest = body::json(body, body::USUAL, "request").await?;
    // A long queue must not delay the scheduler.
    let planned = spawn_blocking(move || view.plan_pilots(&caller, &request, now())).await;
    let plan = planned.map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    plan.map(Json).map_err(|error| Failure::new(StatusCode::BAD_REQUEST, error.to_string()))
}
