//! The body of a refusal. Its code travels in a header, because Docker's API has no field for it.

use serde::{Deserialize, Serialize};

/// The form in which Docker's clients expect an error.
#[derive(Debug, Serialize, Deserialize)]
pub struct ErrorBody {
    pub message: String,
}

/// The message of a refusal. If the body has none, the status stands in for it.
#[must_use]
pub fn message_of(status: http::StatusCode, body: &[u8]) -> String {
    serde_json::from_slice::<ErrorBody>(body).map_or_else(|_| status.as_str().to_owned(), |error| error.message)
}
