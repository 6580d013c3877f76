//! Checks each large message of a gRPC request before the server decodes it.

use super::protobuf::Schema;
use axum::{body::Body, extract::Request, http::Uri};
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use std::{
    pin::Pin,
    sync::LazyLock,
    task::{Context, Poll, ready},
};
use tonic::Status;

/// A message starts with a flag and its length.
const PREFIX_BYTES: usize = 5;

/// A shorter message cannot exceed the limit.
const SCANNED_BYTES_MIN: usize = 16 << 10;

/// A decoded message may take this much memory, and more for each of its bytes.
/// It must grow with the fields of a task, so that the requests of earlier releases still pass.
const MEMORY_BYTES: usize = 37 << 20;
const MEMORY_PER_BYTE: usize = 8;

/// An agent must be able to register with all of its tasks, however many they are.
const OF_AGENTS: &str = "/proffer.v1.AgentService/";

/// A test checks that the descriptors can be read.
static SCHEMA: LazyLock<Schema> = LazyLock::new(|| Schema::new(proffer_proto::DESCRIPTORS).unwrap_or_default());

/// The same request. If it is a call, its body fails at a message that has too many values.
pub(crate) fn checked(request: Request) -> Request {
    let path = request.uri().path();
    if !path.starts_with("/proffer.v1.") || path.starts_with(OF_AGENTS) {
        return request;
    }
    let messages = Messages { uri: request.uri().clone(), state: State::default() };
    request.map(|body| Body::new(CheckedBody { body, messages }))
}

fn check(path: &str, message: &[u8]) -> Result<(), Status> {
    let memory = SCHEMA.memory(path, message);
    let memory = memory.ok_or_else(|| Status::invalid_argument("the request is not a valid protobuf message"))?;
    let max = MEMORY_BYTES + MEMORY_PER_BYTE * message.len();
    if memory <= max {
        return Ok(());
    }
    Err(Status::out_of_range(format!(
        "the request has too many values: it would take {} MiB of memory, and the limit for its length is {} MiB; \
         send it in parts",
        memory.div_ceil(1 << 20),
        max >> 20
    )))
}

/// Finds the messages in the pieces of a body.
struct Messages {
    uri: Uri,
    state: State,
}

#[derive(Default)]
struct State {
    prefix: [u8; PREFIX_BYTES],
    /// How many bytes of the current message have come, with its prefix.
    read: usize,
    /// A copy of the current message, if it is large. The server stops reading one that exceeds its limit of bytes.
    message: Vec<u8>,
}

impl Messages {
    fn push(&mut self, mut piece: &[u8]) -> Result<(), Status> {
        let state = &mut self.state;
        loop {
            while state.read < PREFIX_BYTES {
                let Some(byte) = piece.split_off_first() else { return Ok(()) };
                state.prefix[state.read] = *byte;
                state.read += 1;
            }
            let [_, length @ ..] = state.prefix;
            let length = u32::from_be_bytes(length) as usize;
            let missing = PREFIX_BYTES + length - state.read;
            let (part, rest) = piece.split_at(missing.min(piece.len()));
            if length >= SCANNED_BYTES_MIN {
                state.message.extend_from_slice(part);
            }
            if part.len() < missing {
                state.read += part.len();
                return Ok(());
            }
            let message = std::mem::take(state).message;
            if !message.is_empty() {
                check(self.uri.path(), &message)?;
            }
            piece = rest;
        }
    }
}

/// Passes a body on, except for the piece that completes a refused message.
struct CheckedBody {
    body: Body,
    messages: Messages,
}

impl http_body::Body for CheckedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(piece) = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref())
            && let Err(status) = self.messages.push(piece)
        {
            return Poll::Ready(Some(Err(axum::Error::new(status))));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
