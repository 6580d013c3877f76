//! Used and requested amounts side by side, for lists and `proffer top`.

use proffer_framework::operator::{Operator, OperatorError, v1};
use proffer_proto::convert::status::is_unknown_call;
use proto_types::{subject::SubjectKind, wording};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tonic::Response;
use v1::usage_service_client::UsageServiceClient;

/// The heads of the columns.
pub(crate) const CPUS: &str = "#cpus used/req";
pub(crate) const MEMORY: &str = "#mem used/req";
pub(crate) const DISK: &str = "#disk used/req";

/// An item of a list with its usage, if that is known.
#[derive(Debug)]
pub(crate) struct Measured<T> {
    pub(crate) item: T,
    pub(crate) usage: Option<v1::UsageRecord>,
}

/// Asks for all objects of one kind.
pub(crate) fn request(kind: SubjectKind) -> v1::ListUsageRequest {
    v1::ListUsageRequest { kind: kind.name().to_owned(), ..v1::ListUsageRequest::default() }
}

/// All pages. None: the master is of an earlier release.
pub(crate) async fn fetch(
    operator: &mut Operator,
    request: &v1::ListUsageRequest,
) -> Result<Option<Vec<v1::UsageRecord>>, OperatorError> {
    let mut request = request.clone();
    let mut records = Vec::new();
    loop {
        let asked = &request;
        let call = |channel| async move {
            match UsageServiceClient::new(channel).list_usage(asked.clone()).await {
                Err(status) if is_unknown_call(&status) => Ok(Response::new(None)),
                answer => answer.map(|response| response.map(Some)),
            }
        };
        let Some(page) = Box::pin(operator.call(call)).await? else { return Ok(None) };
        records.extend(page.records);
        if page.next_page_token.is_empty() {
            return Ok(Some(records));
        }
        request.page_token = page.next_page_token;
    }
}

/// Gives each item its usage. `key` is an item's framework and id. A list is also useful if the usage cannot be had.
pub(crate) async fn beside<T>(
    operator: &mut Operator,
    items: Vec<T>,
    request: &v1::ListUsageRequest,
    key: fn(&T) -> (&str, &str),
) -> Vec<Measured<T>> {
    let records = fetch(operator, request).await.ok().flatten().unwrap_or_default();
    let by_key: BTreeMap<(&str, &str), &v1::UsageRecord> = records
        .iter()
        .filter_map(|record| record.subject.as_ref().map(|subject| ((&*subject.framework_id, &*subject.id), record)))
        .collect();
    items.into_iter().map(|item| Measured { usage: by_key.get(&key(&item)).copied().cloned(), item }).collect()
}

/// Such as `0.3/1`.
pub(crate) fn cpus(record: Option<&v1::UsageRecord>) -> String {
    side_by_side(record, |usage| usage.cpus_milli.map(wording::cpus))
}

/// Such as `38MiB/256MiB`.
pub(crate) fn memory(record: Option<&v1::UsageRecord>) -> String {
    side_by_side(record, |usage| usage.memory_bytes.map(bytes))
}

pub(crate) fn disk(record: Option<&v1::UsageRecord>) -> String {
    side_by_side(record, |usage| usage.disk_bytes.map(bytes))
}

fn side_by_side(record: Option<&v1::UsageRecord>, show: fn(v1::Usage) -> Option<String>) -> String {
    pair(
        record.and_then(|record| record.used).and_then(show),
        record.and_then(|record| record.requested).and_then(show),
    )
}

/// Two amounts as one word, with a dash for an unknown one.
pub(crate) fn pair(first: Option<String>, second: Option<String>) -> String {
    match (first.as_deref(), second.as_deref()) {
        (None, None) => "-".to_owned(),
        (first, second) => format!("{}/{}", first.unwrap_or("-"), second.unwrap_or("-")),
    }
}

/// Bytes as one word, so that scripts can split lines at spaces.
pub(crate) fn bytes(bytes: u64) -> String {
    if bytes == 0 { "0".to_owned() } else { wording::bytes(bytes).replace(' ', "") }
}

/// The amounts for programs. An unknown one is null.
pub(crate) fn json(record: &v1::UsageRecord) -> Value {
    let requested = record.requested.unwrap_or_default();
    let used = record.used.unwrap_or_default();
    let cpus = |usage: v1::Usage| usage.cpus_milli.map(|milli| milli as f64 / 1000.0);
    json!({
        "time_ms": record.time_ms,
        "requested": { "cpus": cpus(requested), "memory_bytes": requested.memory_bytes, "disk_bytes": requested.disk_bytes },
        "used": {
            "cpus": cpus(used), "memory_bytes": used.memory_bytes, "disk_bytes": used.disk_bytes, "threads": used.threads,
            "received_bytes_per_second": used.received_bytes_per_second,
            "sent_bytes_per_second": used.sent_bytes_per_second,
        },
    })
}
