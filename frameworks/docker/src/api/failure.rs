//! Why a request was not done. This file chooses the code of each refusal.
//!
//! The status is the one that Docker's clients expect, which often says little: an engine answers 500 for a port that
//! is taken. The code says what has really happened.

use crate::engines;
use access::Forbidden;
use axum::{
    Extension, Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use docker_front_api::error::ErrorBody;
use docker_front_core::{Refusal, access::Denied};
use framework_durable::proxy::RequestError;
use proffer_server::refusal::with_code;
use proto_types::refusal_code::RefusalCode;

#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    code: RefusalCode,
    pub(crate) message: String,
}

impl Failure {
    /// A failure with the general code of its status, such as an engine's error.
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self::coded(status, RefusalCode::from_status(status.as_u16(), false), message)
    }

    fn coded(status: StatusCode, code: RefusalCode, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into() }
    }

    /// The same status and code with another message.
    pub(crate) fn with_message(&self, message: String) -> Self {
        Self::coded(self.status, self.code, message)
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

    pub(crate) fn not_implemented(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_IMPLEMENTED, message)
    }

    /// The route belongs to Swarm mode, plugins or checkpoints. An engine outside a swarm answers 503 too.
    pub(crate) fn no_swarm_mode(message: impl Into<String>) -> Self {
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::UnknownRoute, message)
    }

    pub(crate) fn port_taken(message: impl Into<String>) -> Self {
        Self::coded(StatusCode::INTERNAL_SERVER_ERROR, RefusalCode::Conflict, message)
    }

    /// The leader cannot serve the request now, but a retry can help.
    pub(crate) fn busy(message: impl Into<String>) -> Self {
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Busy, message)
    }

    /// The pool cannot serve the request until a user or an operator changes something.
    pub(crate) fn unsatisfiable(message: impl Into<String>) -> Self {
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Conflict, message)
    }

    /// A connection broke, so the request may have taken effect.
    pub(crate) fn outcome_unknown(message: impl Into<String>) -> Self {
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::OutcomeUnknown, message)
    }

    /// A command's output was cut off. No retry brings it back.
    pub(crate) fn output_lost(message: impl Into<String>) -> Self {
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Failed, message)
    }

    pub(crate) fn not_leader() -> Self {
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Unavailable, "this instance is not the leader")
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
        let code = match refusal {
            Refusal::Invalid(_) => RefusalCode::Invalid,
            Refusal::NotFound(_) => RefusalCode::NotFound,
            Refusal::Conflict(_) | Refusal::PortTaken(_) | Refusal::Unsatisfiable(_) => RefusalCode::Conflict,
            Refusal::NoRoom { .. } | Refusal::Unavailable(_) => RefusalCode::Busy,
        };
        let status = StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Self::coded(status, code, refusal.to_string())
    }
}

impl From<engines::Error> for Failure {
    fn from(error: engines::Error) -> Self {
        match error {
            engines::Error::Away(_) | engines::Error::Engine(_) => Self::busy(error.to_string()),
            engines::Error::Broken(..) => Self::outcome_unknown(error.to_string()),
        }
    }
}

impl From<RequestError> for Failure {
    fn from(RequestError { status, message, is_unsent }: RequestError) -> Self {
        Self::coded(status, RefusalCode::from_status(status.as_u16(), is_unsent), message)
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let forbidden = (self.status == StatusCode::FORBIDDEN).then(|| Extension(Forbidden(self.message.clone())));
        with_code(self.code, (self.status, forbidden, Json(ErrorBody { message: self.message })))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::refusal_code::{CODE_HEADER, RETRYABLE_HEADER};

    /// The status, the code, and whether a retry can help.
    fn sent(failure: impl Into<Failure>) -> String {
        let response = failure.into().into_response();
        let header = |name: &str| response.headers()[name].to_str().unwrap().to_owned();
        format!("{} {} {}", response.status().as_u16(), header(CODE_HEADER), header(RETRYABLE_HEADER))
    }

    #[test]
    fn the_code_says_more_than_the_status_that_docker_expects() {
        assert_eq!(sent(Refusal::PortTaken(80)), "500 conflict false");
        assert_eq!(sent(Refusal::NoRoom { message: String::new(), agent: None }), "503 busy true");
        assert_eq!(sent(Refusal::Unsatisfiable(String::new())), "503 conflict false");
        assert_eq!(sent(Failure::busy("").with_message("reworded".to_owned())), "503 busy true");
    }

    #[test]
    fn a_standby_says_whether_the_leader_may_have_got_the_request() {
        let error = |is_unsent| RequestError { status: StatusCode::BAD_GATEWAY, message: String::new(), is_unsent };
        assert_eq!(sent(error(true)), "502 unavailable true");
        assert_eq!(sent(error(false)), "502 outcome_unknown true");
    }
}
