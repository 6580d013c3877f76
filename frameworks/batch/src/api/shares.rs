//! The fair-share tree and the order of the waiting jobs, for `sshare` and `sprio`.

use super::{Failure, caller::Identified};
use crate::term::Term;
use axum::{Extension, Json, http::StatusCode};
use batch_api::listing::{PriorityRow, ShareRow};
use batch_core::{Caller, View};
use framework_durable::now;
use proto_types::Now;
use std::sync::Arc;
use tokio::task::spawn_blocking;

pub(crate) async fn shares(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
) -> Result<Json<Vec<ShareRow>>, Failure> {
    list(term.view(), caller, View::share_rows).await
}

pub(crate) async fn priorities(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
) -> Result<Json<Vec<PriorityRow>>, Failure> {
    list(term.view(), caller, View::priorities).await
}

/// A long list must not delay the scheduler.
async fn list<T: Send + 'static>(
    view: Arc<View>,
    caller: Caller,
    rows: fn(&View, &Caller, Now) -> Vec<T>,
) -> Result<Json<Vec<T>>, Failure> {
    caller.require_lists(&view)?;
    let listed = spawn_blocking(move || rows(&view, &caller, now())).await;
    listed.map(Json).map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}
