//! What the leader has done, for `sdiag`.

use super::{Failure, caller::Identified, jobs::LeaderTerm};
use axum::{Extension, Json};
use batch_api::Statistics;

pub(super) async fn show(
    Extension(term): LeaderTerm,
    Identified(caller): Identified,
) -> Result<Json<Statistics>, Failure> {
    let view = term.view();
    caller.require_lists(&view)?;
    Ok(Json(term.round_times.added_to(view.statistics())))
}
