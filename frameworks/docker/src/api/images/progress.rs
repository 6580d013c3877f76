//! Follows the messages of a build, pull, push, import or load, and records its tags before the client sees the end.

use super::{names::Name, tags};
use crate::api::{Call, records::text};
use axum::{body::Body, http::header, response::Response};
use docker_front_core::TagChange;
use futures::{StreamExt, stream};
use proto_types::AgentId;
use serde_json::{Value, json};

/// Of a longer message, only the start is read.
const LINE_BYTES_MAX: usize = 4096;

#[derive(Debug, Default)]
struct Progress {
    line: Vec<u8>,
    has_failed: bool,
    /// The tags that the messages of a load or push name. None for other requests: a build prints what its user likes.
    named: Option<Vec<Name>>,
    /// The repository of a push.
    pushed: Option<String>,
}

pub(super) fn recording(call: &Call, agent: &AgentId, response: Response) -> Response {
    let (mut head, body) = response.into_parts();
    head.headers.remove(header::CONTENT_LENGTH);
    let progress = Progress {
        named: ["load", "push"].contains(&call.action).then(Vec::new),
        pushed: Name::parse(&call.name).ok().map(|name| name.repository),
        ..Progress::default()
    };
    let change = match call.action {
        "push" => TagChange::PushedFrom(agent.clone()),
        "create" if call.param("fromImage").is_some() => TagChange::PulledAt(agent.clone()),
        _ => TagChange::SetAt(agent.clone()),
    };
    let start = Some((call.clone(), change, body.into_data_stream(), progress));
    let chunks = stream::unfold(start, |state| async move {
        let (call, change, mut chunks, mut progress) = state?;
        match chunks.next().await {
            Some(Ok(chunk)) => {
                progress.read(&chunk);
                Some((Ok(chunk), Some((call, change, chunks, progress))))
            }
            Some(Err(error)) => Some((Err(error), None)),
            None => {
                let names = progress.named.or_else(|| (!progress.has_failed).then(|| tags::in_parameters(&call)))?;
                let failure = tags::record_change(&call, &change, names).await.err()?;
                let why = format!("cannot record the new tag: {failure}");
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
                if let Some(named) = &mut self.named {
                    named.extend(named_tag(&self.line, self.pushed.as_deref()));
                }
                self.line.clear();
            }
        }
    }
}

fn named_tag(line: &[u8], pushed: Option<&str>) -> Option<Name> {
    let message: Value = serde_json::from_slice(line).ok()?;
    match pushed {
        Some(repository) => Name::from_parameters(repository, text(&message, "status")?.split_once(": digest: ")?.0),
        None => Name::parse(text(&message, "stream")?.trim().strip_prefix("Loaded image: ")?),
    }
    .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_read_across_chunks() {
        let mut progress = Progress { named: Some(Vec::new()), ..Progress::default() };
        let loaded = json!({"stream": "Loaded image: app:1\n"});
        for (message, has_failed) in [(loaded, false), (json!({"errorDetail": "x".repeat(LINE_BYTES_MAX)}), true)] {
            format!("{message}\r\n").as_bytes().chunks(3).for_each(|chunk| progress.read(chunk));
            assert_eq!(progress.has_failed, has_failed);
        }
        assert_eq!(progress.named.unwrap(), [Name::parse("app:1").unwrap()]);
    }

    #[test]
    fn a_push_names_the_tags_that_have_arrived() {
        let named = |status: &str| named_tag(json!({"status": status}).to_string().as_bytes(), Some("app"));
        assert_eq!(named("1: digest: sha256:0 size: 405"), Name::parse("app:1").ok());
        assert_eq!(named("Pushed"), None);
    }
}
