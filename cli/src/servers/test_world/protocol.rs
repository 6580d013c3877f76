//! The JSON forms of requests and messages. Bytes are in Base64, and times in nanoseconds.

use super::command::Command;
use base64::{Engine, engine::general_purpose::STANDARD};
use proffer_framework::testing::cluster::ToScheduler;
use prost::Message;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tonic::Status;

#[derive(Debug, Deserialize)]
pub(super) struct Request {
    /// The first request with a number creates that world.
    pub(super) world: u64,
    /// The answer has the value of the last one.
    #[serde(default)]
    pub(super) commands: Vec<Command>,
    /// Whether the commands and the answer's messages are those of the second scheduler.
    #[serde(default)]
    pub(super) standby: bool,
    /// Whether to remove the world instead.
    #[serde(default)]
    pub(super) close: bool,
}

#[derive(Debug, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Bytes(pub(super) Vec<u8>);

impl TryFrom<String> for Bytes {
    type Error = base64::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        STANDARD.decode(text).map(Self)
    }
}

pub(super) fn encode(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(super) fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

pub(super) fn message(message: ToScheduler) -> Value {
    match message {
        ToScheduler::Event(stream, event) => json!({ "stream": stream, "event": encode(&event.encode_to_vec()) }),
        ToScheduler::StreamEnded(stream, error) => json!({ "stream": stream, "status": status(&error) }),
        ToScheduler::CallEnded(call, Ok(response)) => json!({ "call": call, "response": encode(&response) }),
        ToScheduler::CallEnded(call, Err(error)) => json!({ "call": call, "status": status(&error) }),
    }
}

fn status(status: &Status) -> Value {
    json!({ "code": i32::from(status.code()), "message": status.message(), "details": encode(status.details()) })
}
