//! Follows the messages of a build, pull, import or load, and records its tags before the client sees the end.

use super::{names::Name, tags};
use crate::api::{Call, records::text};
use axum::{body::Body, http::header, response::Response};
use futures::{StreamExt, stream};
use proto_types::AgentId;
use serde_json::{Value, json};

/// Of a longer message, only the start is read.
const LINE_BYTES_MAX: usize = 4096;

#[derive(Debug, Default)]
struct Progress {
    line: Vec<u8>,
    has_failed: bool,
    /// The tags that the messages of a load name. None for other requests: a build prints what its user likes.
    loaded: Option<Vec<Name>>,
}

pub(super) fn recording(call: &Call, agent: &AgentId, response: Response) -> Response {
    let (mut head, body) = response.into_parts();
    head.headers.remove(header::CONTENT_LENGTH);
    let progress = Progress { loaded: (call.action == "load").then(Vec::new), ..Progress::default() };
    let start = Some((call.clone(), agent.clone(), body.into_data_stream(), progress));
    let chunks = stream::unfold(start, |state| async move {
        let (call, agent, mut chunks, mut progress) = state?;
        match chunks.next().await {
            Some(Ok(chunk)) => {
                progress.read(&chunk);
                Some((Ok(chunk), Some((call, agent, chunks, progress))))
            }
            Some(Err(error)) => Some((Err(error), None)),
            None => {
                let names = progress.loaded.or_else(|| (!progress.has_failed).then(|| tags::in_parameters(&call)))?;
                let why = format!("cannot record the new tag: {}", tags::record_set(&call, &agent, names).await.err()?);
                Some((Ok(format!("{}\r\n", json!({"errorDetail": {"message": why}, "error": why})).into()), None))
            }
        }
    });
    Response::from_parts(head, Body::from_stream(chunks.fuse()))
}

impl Progress {
    fn read(&mut self, chunk: &[u8]) {
        for piece in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend(piece.iter().take(LINE_BYTES_MAX - self.line.len()));
            if piece.ends_with(b"\n") {
                self.has_failed |= self.line.starts_with(br#"{"error"#);
                if let Some(loaded) = &mut self.loaded {
                    loaded.extend(loaded_tag(&self.line));
                }
                self.line.clear();
            }
        }
    }
}

fn loaded_tag(line: &[u8]) -> Option<Name> {
    let message: Value = serde_json::from_slice(line).ok()?;
    Name::parse(text(&message, "stream")?.trim().strip_prefix("Loaded image: ")?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_read_across_chunks() {
        let mut progress = Progress { loaded: Some(Vec::new()), ..Progress::default() };
        let loaded = json!({"stream": "Loaded image: app:1\n"});
        for (message, has_failed) in [(loaded, false), (json!({"errorDetail": "x".repeat(LINE_BYTES_MAX)}), true)] {
            format!("{message}\r\n").as_bytes().chunks(3).for_each(|chunk| progress.read(chunk));
            assert_eq!(progress.has_failed, has_failed);
        }
        assert_eq!(progress.loaded.unwrap(), [Name::parse("app:1").unwrap()]);
    }
}
