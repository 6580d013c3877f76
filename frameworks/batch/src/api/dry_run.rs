//! Dry runs: where running jobs would go if some agents were taken away.

use super::{Failure, body, jobs::LeaderTerm};
use axum::{Extension, Json, body::Body, http::StatusCode};
use framework_durable::{
    dry_run::{self, Permit},
    now,
};
use serde_json::Value;
use tokio::task::spawn_blocking;

pub(super) async fn answer(Extension(term): LeaderTerm, body: Body) -> Result<Json<Value>, Failure> {
    let body = body::bytes(body, body::USUAL).await?;
    let permit = Permit::acquire().await;
    let scenario = dry_run::scenario(&mut term.operator.clone(), &body).await;
    let scenario = scenario.map_err(|error| Failure::new(error.status(), error.to_string()))?;
    let view = term.view();
    let role = term.role.clone();
    let answer =
        spawn_blocking(move || permit.run(|| dry_run::answer(&view.dry_run(scenario, &role, now().wall)))).await;
    answer.map(Json).map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}
