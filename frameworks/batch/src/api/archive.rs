//! The routes by which standbys exchange archived jobs with the leader.

use super::{Api, Failure, accounting::require_instance, body, jobs::LeaderTerm, openapi::route};
use crate::{accounting::Unread, archive::PATH, exchange::RecordBatch};
use axum::{
    Extension, Json, Router,
    body::Body,
    extract::{Query, rejection::QueryRejection},
    routing::get,
};
use history::{ArchivedJob, Batch, Peer};
use proffer_server::{
    gate::{Caller, Need, Route},
    openapi::Description,
};
use serde::Deserialize;
use serde_json::json;
use utoipa::IntoParams;

/// Archived jobs have their scripts and environments, so the permission to view is not enough.
pub(super) const ROUTES: [Route; 2] = [Route::new("GET", PATH, Need::Machine), Route::new("POST", PATH, Need::Machine)];

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Position {
    /// The id of the leader's file. With another id, the answer starts at the first job.
    store: String,
    /// The position of the previous answer, or 0.
    after: u64,
    /// The id of the standby's file.
    reader: String,
}

pub(super) fn router() -> Router<Api> {
    Router::new().route(PATH, get(read).post(receive))
}

pub(super) fn describe(api: &mut Description) {
    route(api, "GET /v1/accounting/archive", "Reads the leader's archived jobs. Only standbys may call it.")
        .query::<Position>()
        .answer_with(200, "The next jobs, in an internal format.", json!({ "type": "object" }));
    route(api, "POST /v1/accounting/archive", "Adds archived jobs that the leader lacks. Only standbys may call it.")
        .body_with(json!({ "type": "object" }))
        .answer_with(200, "The id of the leader's file, in an internal format.", json!({ "type": "object" }));
}

async fn read(
    Extension(term): LeaderTerm,
    Extension(caller): Extension<Caller>,
    asked: Result<Query<Position>, QueryRejection>,
) -> Result<Json<RecordBatch<ArchivedJob>>, Failure> {
    require_instance(&term, &caller)?;
    let Query(asked) = asked.map_err(|wrong| Failure::new(wrong.status(), wrong.body_text()))?;
    let archive = &term.archive.archive;
    let batch = Box::pin(archive.file.read(&asked.reader, &asked.store, asked.after)).await;
    let Batch { store, entries, position } = batch.map_err(Unread::from)?;
    let is_valid = store == asked.store && asked.after <= position;
    archive.note_copy(asked.reader, if is_valid { asked.after } else { 0 });
    Ok(Json(RecordBatch { store, records: entries, position }))
}

async fn receive(
    Extension(term): LeaderTerm,
    Extension(caller): Extension<Caller>,
    body: Body,
) -> Result<Json<RecordBatch<ArchivedJob>>, Failure> {
    require_instance(&term, &caller)?;
    let RecordBatch { store, records, .. } = body::json(body, body::RECORDS, "batch of jobs").await?;
    let store = Box::pin(term.archive.archive.file.receive(&store, records)).await.map_err(Unread::from)?;
    Ok(Json(RecordBatch { store, ..RecordBatch::default() }))
}
