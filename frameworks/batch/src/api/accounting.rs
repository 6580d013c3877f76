//! The routes of the accounting database.

use super::{Api, Failure, body, caller::Identified, listing, openapi::route};
use crate::{
    accounting::{self, Accounting, RECORDS_PATH, Unread, backup},
    exchange::RecordBatch,
    term::Term,
};
use access::{Kind, Permission};
use axum::{
    Extension, Json, Router,
    body::Body,
    extract::{Query, Request},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post},
};
use batch_api::{
    accounting::{AccountingListing, UsageGap, UsageSum},
    listing::Selection,
};
use history::{Batch, JobRecord, Peer};
use proffer_server::{
    gate::{self, Need, Route},
    openapi::{Description, list_of},
};
use serde::Deserialize;
use serde_json::json;
use std::{ops::Range, sync::Arc};
use tokio::sync::Semaphore;
use utoipa::IntoParams;

const HOUR_MS: u64 = 3_600_000;

/// A listing holds all its records in memory, so only a few are made at a time.
static LISTINGS: Semaphore = Semaphore::const_new(2);

pub(super) const ROUTES: [Route; 6] = [
    Route::new("POST", "/v1/accounting/listing", Need::Caller),
    Route::new("GET", "/v1/accounting/usage", Need::Caller),
    Route::new("GET", "/v1/accounting/gaps", Need::Caller),
    Route::new("GET", RECORDS_PATH, Need::View),
    Route::new("POST", RECORDS_PATH, Need::Machine),
    Route::new("GET", backup::PATH, Need::View),
];

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Attempts {
    /// Also list the attempts that were retried or requeued.
    #[serde(default)]
    all_attempts: bool,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct UsagePeriod {
    /// The start, in milliseconds since 1970. It is rounded up to a full hour.
    from_ms: u64,
    /// The end, likewise.
    to_ms: u64,
}

impl UsagePeriod {
    fn full_hours(&self) -> Range<u64> {
        let round_up = |time_ms: u64| time_ms.div_ceil(HOUR_MS).saturating_mul(HOUR_MS);
        round_up(self.from_ms)..round_up(self.to_ms)
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Position {
    /// The id of the leader's database. With another id, the answer starts at the first record.
    store: String,
    /// The position of the previous answer, or 0.
    after: u64,
}

#[derive(Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(default)]
struct LastRecord {
    /// The job of the last record in the previous answer.
    job: u64,
    /// Its element.
    element: i64,
    /// Its attempt.
    attempt: u64,
    /// Its end.
    end_ms: u64,
}

pub(super) fn router() -> Router<Api> {
    Router::new()
        .route("/v1/accounting/listing", post(jobs))
        .route("/v1/accounting/usage", get(usage))
        .route("/v1/accounting/gaps", get(gaps))
        .route(RECORDS_PATH, get(records).post(receive))
        .route(backup::PATH, get(page))
}

pub(super) fn describe(api: &mut Description) {
    route(api, "POST /v1/accounting/listing", "Lists current and past jobs as `sacct` does. It changes nothing.")
        .query::<Attempts>()
        .body::<Selection>()
        .answer::<AccountingListing>(200, "The rows. A selection of more than 500,000 records fails with status 400.");
    let sums = list_of(&api.schema::<UsageSum>());
    route(api, "GET /v1/accounting/usage", "Sums up the resources that jobs have held in a period.")
        .query::<UsagePeriod>()
        .answer_with(200, "One sum for each user, account and partition.", sums);
    let gaps = list_of(&api.schema::<UsageGap>());
    route(api, "GET /v1/accounting/gaps", "Lists the parts of a period for which the usage may be incomplete.")
        .query::<UsagePeriod>()
        .answer_with(200, "The gaps, the oldest first.", gaps);
    route(api, "GET /v1/accounting/records", "Reads the leader's records. Only standbys call it.")
        .query::<Position>()
        .answer_with(200, "The next records, in an internal format.", json!({ "type": "object" }));
    route(api, "POST /v1/accounting/records", "Adds records that the leader lacks. Only standbys may call it.")
        .body_with(json!({ "type": "object" }))
        .answer_with(200, "The id of the leader's database, in an internal format.", json!({ "type": "object" }));
    route(api, "GET /v1/accounting/backup", "Reads the records for `proffer backup create`.")
        .query::<LastRecord>()
        .answer_with(200, "The next records, in an internal format.", json!({ "type": "object" }));
}

/// The term's accounting, or the refusal if it is turned off.
pub(super) fn required(term: &Term) -> Result<&Accounting, Failure> {
    let off = || Failure::new(StatusCode::CONFLICT, "accounting is turned off; remove --accounting false");
    term.accounting.as_deref().ok_or_else(off)
}

async fn jobs(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    Extension(audited): Extension<gate::Caller>,
    Query(Attempts { all_attempts }): Query<Attempts>,
    body: Body,
) -> Result<Response, Failure> {
    let body = body::allowed(caller.require_lists(&term.view()), body)?;
    let selection = body::selection(body).await?;
    let permit = LISTINGS.acquire().await;
    let (view, mut listing) = listing::list(&term, (&caller, &audited), &selection, term.accounting.is_none()).await?;
    let records = match &term.accounting {
        Some(accounting) => Box::pin(accounting.records((&term, &view), (&caller, &selection), all_attempts)).await,
        None => Ok(Vec::new()),
    };
    listing::in_background(move || {
        let _permit = permit;
        let incomplete = match records.and_then(accounting::parse) {
            Ok(records) => {
                view.add_records(&mut listing, records, (&caller, &selection), all_attempts);
                None
            }
            Err(Unread::Database(why)) => Some(why),
            Err(unread) => return Err(unread.into()),
        };
        Ok(Json(AccountingListing { listing, incomplete }).into_response())
    })
    .await
}

async fn usage(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    Query(period): Query<UsagePeriod>,
) -> Result<Json<Vec<UsageSum>>, Failure> {
    caller.require_lists(&term.view())?;
    let period = period.full_hours();
    Box::pin(term.other_work.settle()).await;
    Ok(Json(Box::pin(required(&term)?.usage(&term, &caller, std::slice::from_ref(&period))).await?.concat()))
}

async fn gaps(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    Query(period): Query<UsagePeriod>,
) -> Result<Json<Vec<UsageGap>>, Failure> {
    caller.require_lists(&term.view())?;
    required(&term)?;
    let (work, _) = Box::pin(term.other_work.read()).await;
    Ok(Json(term.view().usage_gaps(work.measurement, &period.full_hours())))
}

async fn records(
    Extension(term): Extension<Arc<Term>>,
    Query(Position { store, after }): Query<Position>,
) -> Result<Json<RecordBatch<JobRecord>>, Failure> {
    let batch = Box::pin(required(&term)?.store.read("", &store, after)).await;
    let Batch { store, entries, position } = batch.map_err(Unread::from)?;
    Ok(Json(RecordBatch { store, records: entries, position }))
}

async fn receive(
    Extension(term): Extension<Arc<Term>>,
    Extension(caller): Extension<gate::Caller>,
    request: Request,
) -> Result<Json<RecordBatch<JobRecord>>, Failure> {
    require_instance(&term, &caller)?;
    let RecordBatch { store, records, .. } = body::json(request.into_body(), body::RECORDS, "batch of records").await?;
    let store = Box::pin(required(&term)?.store.receive(&store, records)).await.map_err(Unread::from)?;
    Ok(Json(RecordBatch { store, ..RecordBatch::default() }))
}

/// Refuses all but the other instances of this framework.
pub(super) fn require_instance(term: &Term, caller: &gate::Caller) -> Result<(), Failure> {
    let is_instance =
        || caller.identity().kind == Kind::Service && caller.may(&Permission::Framework(term.role.as_str().to_owned()));
    let refuse = || Failure::new(StatusCode::FORBIDDEN, "only instances of the batch framework can exchange records");
    (caller.is_unchecked() || is_instance()).then_some(()).ok_or_else(refuse)
}

async fn page(
    Extension(term): Extension<Arc<Term>>,
    Query(LastRecord { job, element, attempt, end_ms }): Query<LastRecord>,
) -> Result<Json<backup::Page>, Failure> {
    let Some(accounting) = &term.accounting else { return Ok(Json(backup::Page { records: Vec::new() })) };
    let records = Box::pin(accounting.store.page((job, element, attempt, end_ms))).await.map_err(Unread::from)?;
    Ok(Json(backup::Page { records }))
}
