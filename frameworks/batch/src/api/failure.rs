//! Why a request was not done, as clients are told.

use access::Forbidden;
use axum::{
    Extension, Json,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use batch_api::{RefusalBody, Service};
use batch_core::Refused;
use framework_durable::proxy::RequestError;

/// A status and `{"message": ...}`, with the field that is wrong.
#[derive(Debug)]
pub(crate) struct Failure {
    status: StatusCode,
    message: String,
    field: Option<String>,
    /// Whether the request has not reached a leader, so that the client may send it again.
    is_unsent: bool,
    /// The part that the framework could not use.
    unavailable: Option<Service>,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), field: None, is_unsent: false, unavailable: None }
    }

    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    /// It may be otherwise in a moment.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    /// The accounting's database is away. Clients would repeat a request with status 503 for a long time.
    pub(crate) fn no_database(message: impl Into<String>) -> Self {
        Self { unavailable: Some(Service::Database), ..Self::new(StatusCode::INTERNAL_SERVER_ERROR, message) }
    }

    /// It may be otherwise in a moment, and the request has changed nothing, so clients send it again.
    pub(crate) fn not_ready(message: impl Into<String>) -> Self {
        Self { is_unsent: true, ..Self::unavailable(message) }
    }
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Self {
        let message = refused.to_string();
        match refused {
            Refused::Invalid { field, .. } => {
                Self { field: Some(field), ..Self::new(StatusCode::BAD_REQUEST, message) }
            }
            Refused::NotFound(_) => Self::new(StatusCode::NOT_FOUND, message),
            Refused::Forbidden(_) => Self::new(StatusCode::FORBIDDEN, message),
            Refused::Busy(_) => Self::not_ready(message),
            Refused::Conflict(_) => Self::new(StatusCode::CONFLICT, message),
        }
    }
}

impl From<RequestError> for Failure {
    fn from(unanswered: RequestError) -> Self {
        Self { is_unsent: unanswered.is_unsent, ..Self::new(unanswered.status, unanswered.message) }
    }
}

impl From<web_console::Failure> for Failure {
    fn from(failure: web_console::Failure) -> Self {
        Self::new(failure.status, failure.message)
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let body = RefusalBody { field: self.field, message: self.message.clone(), unavailable: self.unavailable };
        let refusal = (self.status == StatusCode::FORBIDDEN).then_some(Extension(Forbidden(self.message)));
        let retry = self.is_unsent.then_some([(header::RETRY_AFTER, "1")]);
        (self.status, refusal, retry, Json(body)).into_response()
    }
}
