//! Dry runs: where running jobs would go if some agents were taken away.

use super::{
    Failure,
    jobs::{Answered, Leading},
};
use axum::{Extension, Json, body::Bytes, http::StatusCode};
use framework_durable::{
    now,
    rehearsal::{self, Turn},
};
use tokio::task::spawn_blocking;

pub(super) async fn answer(Extension(term): Leading, body: Bytes) -> Answered {
    let turn = Turn::wait().await;
    let scenario = rehearsal::scenario(&mut term.operator.clone(), &body).await;
    let scenario = scenario.map_err(|unanswered| Failure::new(unanswered.status(), unanswered.to_string()))?;
    let (view, role) = (term.view(), term.role.clone());
    let answer =
        spawn_blocking(move || turn.spend(|| rehearsal::answer(&view.rehearse(scenario, &role, now().wall)))).await;
    answer.map(Json).map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}
