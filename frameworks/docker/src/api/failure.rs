//! Why a request was not done, in the form that Docker's clients print.

use access::Forbidden;
use axum::{
    Extension, Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use docker_front_api::error::ErrorBody;
use docker_front_core::{Refusal, access::Denied};
use framework_durable::proxy::RequestError;

/// A status and `{"message": ...}`.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    pub(crate) fn conflict(message: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, message)
    }

    pub(crate) fn internal(message: impl Into<String>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }

    /// It may be otherwise in a moment.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

impl From<Forbidden> for Failure {
    fn from(Forbidden(why): Forbidden) -> Self {
        Self::forbidden(why)
    }
}

impl From<Denied> for Failure {
    fn from(denied: Denied) -> Self {
        match denied {
            Denied::Invalid(why) => Self::invalid(why),
            Denied::Forbidden(forbidden) => forbidden.into(),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::new(
            StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            refusal.to_string(),
        )
    }
}

impl From<RequestError> for Failure {
    fn from(unanswered: RequestError) -> Self {
        Self::new(unanswered.status, unanswered.message)
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let body = Json(ErrorBody { message: self.message.clone() });
        let refusal = (self.status == StatusCode::FORBIDDEN).then_some(Extension(Forbidden(self.message)));
        (self.status, refusal, body).into_response()
    }
}
