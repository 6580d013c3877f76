//! Sends what a task writes to an open page, as server-sent events.

use super::{Decoder, STREAMS, Source, TAIL_BYTES, Task, unreadable};
use crate::PageRequest;
use axum::response::{
    IntoResponse, Response,
    sse::{Event, KeepAlive, Sse},
};
use futures::{StreamExt, stream};
use proffer_proto::v1::FileAction;
use serde_json::{Value, json};
use std::convert::Infallible;
use tonic::Code;

/// After so many bytes the page starts again near the end. So it keeps up with any task, at a limited cost.
const BYTES_MAX: usize = 512 * 1024;

/// The answer to `GET /ui/output`. Check first that the viewer may read the files of [`Task::of`].
///
/// Each event is a JSON object: more `text` of a `stream` up to an `offset`, or why the stream ends: `over`, `skip`,
/// `missing` or `broken`.
pub async fn follow(source: &impl Source, task: &Task, request: &PageRequest) -> Response {
    let open = async |name: &'static str| {
        let offset = request.query.get(name).and_then(|offset| offset.parse().ok()).unwrap_or(-i64::from(TAIL_BYTES));
        let chunks = source.read(task.request(name, FileAction::Follow, offset)).await;
        let chunks = chunks.unwrap_or_else(|status| stream::iter([Err(status)]).boxed());
        let mut decoder = Decoder::default();
        chunks.map(move |chunk| chunk.map(|chunk| (name, decoder.push(&chunk))))
    };
    let (output, errors) = tokio::join!(open(STREAMS[0]), open(STREAMS[1]));
    let events = stream::unfold(Some((stream::select(output, errors), 0)), |state| async {
        let (mut texts, sent) = state?;
        if sent > BYTES_MAX {
            return Some((json!({ "end": "skip" }), None));
        }
        Some(match texts.next().await {
            Some(Ok((name, (text, offset)))) => {
                (json!({ "stream": name, "text": text, "offset": offset }), Some((texts, sent + text.len())))
            }
            Some(Err(status)) => {
                let is_final = [Code::NotFound, Code::PermissionDenied].contains(&status.code());
                (json!({ "end": if is_final { "missing" } else { "broken" }, "note": unreadable(&status) }), None)
            }
            None => (json!({ "end": "over" }), None),
        })
    });
    let events = events.map(|event: Value| Ok::<_, Infallible>(Event::default().data(event.to_string())));
    Sse::new(events).keep_alive(KeepAlive::default()).into_response()
}
