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
use proffer_server::refusal::with_code;
use proto_types::refusal_code::RefusalCode;

/// A status and `{"message": ...}`, with the field that is wrong.
#[derive(Debug)]
pub(crate) struct Failure {
    status: StatusCode,
    /// Only set if the code says more than the status.
    code: Option<RefusalCode>,
    message: String,
    field: Option<String>,
    /// Whether the request has not reached a leader, so that the client may send it again.
    is_unsent: bool,
    /// The part that the framework could not use.
    unavailable: Option<Service>,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, code: None, message: message.into(), field: None, is_unsent: false, unavailable: None }
    }

    pub(crate) fn unknown_route() -> Self {
        let failure = Self::new(StatusCode::NOT_FOUND, "there is nothing at this address; see /v1/jobs");
        Self { code: Some(RefusalCode::UnknownRoute), ..failure }
    }

    /// A body that does not have the expected type, which `what` names.
    pub(crate) fn unreadable_body(what: &str, error: &serde_json::Error) -> Self {
        let cause = error.to_string();
        let mut failure = Self::new(StatusCode::BAD_REQUEST, format!("the body is not a valid {what}: {cause}"));
        // Serde has no types for these errors, so their text is the only source. Clients get the code instead.
        if let Some(rest) = cause.strip_prefix("unknown field `") {
            failure.code = Some(RefusalCode::UnknownField);
            failure.field = rest.split_once('`').map(|(name, _)| name.to_owned());
        } else if cause.starts_with("unknown variant `") {
            failure.code = Some(RefusalCode::UnknownField);
        }
        failure
    }

    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    /// The same request may succeed in a moment.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    /// The accounting's database is away. Clients would repeat a request with status 503 for a long time.
    pub(crate) fn no_database(message: impl Into<String>) -> Self {
        Self { unavailable: Some(Service::Database), ..Self::new(StatusCode::INTERNAL_SERVER_ERROR, message) }
    }

    /// The request has changed nothing and may succeed in a moment, so clients send it again.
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
            Refused::Busy(_) => Self { code: Some(RefusalCode::Busy), ..Self::not_ready(message) },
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
        let response = (self.status, refusal, retry, Json(body));
        match self.code {
            Some(code) => with_code(code, response),
            None => response.into_response(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::{Spec, listing::Selection};
    use proto_types::refusal_code::CODE_HEADER;
    use serde::de::DeserializeOwned;

    fn unreadable<T: DeserializeOwned + std::fmt::Debug>(body: &str) -> Failure {
        Failure::unreadable_body("request", &serde_json::from_str::<T>(body).unwrap_err())
    }

    #[test]
    fn unknown_fields_and_values_have_their_own_code() {
        let field = unreadable::<Spec>(r#"{"colour": "red"}"#);
        assert_eq!(field.code, Some(RefusalCode::UnknownField));
        assert_eq!(field.field.as_deref(), Some("colour"));

        let value = unreadable::<Selection>(r#"{"states": ["asleep"]}"#);
        assert_eq!(value.code, Some(RefusalCode::UnknownField));
        assert_eq!(value.field, None);

        let quoted = unreadable::<Spec>(r#"{"cpus": "unknown field `login`"}"#);
        assert_eq!(quoted.code, None);
    }

    #[test]
    fn a_busy_framework_still_asks_earlier_clients_to_retry() {
        let response = Failure::from(Refused::Busy("the store is full".to_owned())).into_response();
        assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(response.headers()[CODE_HEADER], "busy");
        assert_eq!(response.headers()[header::RETRY_AFTER], "1");
    }
}
