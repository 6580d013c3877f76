//! Why a request was not done, as clients are told.

use access::Forbidden;
use axum::{
    Extension, Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use batch_core::Refused;
use framework_durable::proxy::Unanswered;
use serde_json::json;

/// A status and `{"message": ...}`, with the field that is wrong.
#[derive(Debug)]
pub(crate) struct Failure {
    status: StatusCode,
    message: String,
    field: Option<String>,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), field: None }
    }

    /// It may be otherwise in a moment.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Self {
        let message = refused.to_string();
        match refused {
            Refused::Invalid { field, .. } => Self { status: StatusCode::BAD_REQUEST, message, field: Some(field) },
            Refused::NotFound(_) => Self::new(StatusCode::NOT_FOUND, message),
            Refused::Forbidden(_) => Self::new(StatusCode::FORBIDDEN, message),
            Refused::Conflict(_) => Self::new(StatusCode::CONFLICT, message),
        }
    }
}

impl From<Unanswered> for Failure {
    fn from(unanswered: Unanswered) -> Self {
        Self::new(unanswered.status, unanswered.message)
    }
}

impl From<web_console::Failure> for Failure {
    fn from(failure: web_console::Failure) -> Self {
        Self::new(failure.status, failure.message)
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut body = json!({ "message": self.message });
        if let Some(field) = self.field {
            body["field"] = field.into();
        }
        let refusal = (self.status == StatusCode::FORBIDDEN).then_some(Extension(Forbidden(self.message)));
        (self.status, refusal, Json(body)).into_response()
    }
}
