//! Why a request does not reach its handler, and how that is answered.

use axum::{
    Json,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use proffer_proto::convert::status;
use tonic::Status;

/// Why a request does not reach its handler.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// The credential is missing or not accepted.
    #[error("{0}")]
    Unauthenticated(String),
    /// The token was withdrawn or has expired, and it is known whose it was.
    #[error("{why}")]
    ExpiredOrWithdrawn {
        /// The principal to whom it was given.
        holder: String,
        /// Why it is refused.
        why: String,
    },
    /// The connection's token from a login node is no longer valid. A new connection would get a new one.
    #[error("{0}")]
    Reconnect(String),
    /// The certificate is that of an agent that was marked gone.
    #[error("{0}")]
    Gone(String),
    /// A permission is missing.
    #[error("{0}")]
    Forbidden(String),
    /// The caller is over one of its limits.
    #[error("{0}")]
    Limited(String),
    /// The credential cannot be checked now.
    #[error("{0}")]
    Unavailable(String),
    /// This master does not lead. The one at this address does, if any.
    #[error("this master does not lead")]
    Elsewhere(Option<String>),
}

impl Denial {
    pub(super) fn response(self, is_call: bool) -> Response {
        let message = self.to_string();
        let closes = matches!(self, Self::Reconnect(_));
        let (code, status) = match self {
            Self::Reconnect(_) => {
                // With these details, clients of all releases connect again and repeat the call.
                let moved = status::not_leader(None);
                (
                    StatusCode::UNAUTHORIZED,
                    Status::with_details(moved.code(), &message, moved.details().to_vec().into()),
                )
            }
            Self::Unauthenticated(_) | Self::ExpiredOrWithdrawn { .. } | Self::Gone(_) => {
                (StatusCode::UNAUTHORIZED, Status::unauthenticated(&message))
            }
            Self::Forbidden(_) => (StatusCode::FORBIDDEN, Status::permission_denied(&message)),
            Self::Limited(_) => (StatusCode::TOO_MANY_REQUESTS, Status::resource_exhausted(&message)),
            Self::Unavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, Status::unavailable(&message)),
            Self::Elsewhere(leader) => (StatusCode::SERVICE_UNAVAILABLE, status::not_leader(leader.as_deref())),
        };
        if is_call {
            return status.into_http();
        }
        let mut response = problem(code, &message);
        if closes {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        let (name, value) = match code {
            // Browsers then ask for a password, which is the token.
            StatusCode::UNAUTHORIZED => (header::WWW_AUTHENTICATE, "Basic realm=\"Proffer\", charset=\"UTF-8\""),
            StatusCode::FORBIDDEN => return response,
            _ => (header::RETRY_AFTER, "1"),
        };
        response.headers_mut().insert(name, HeaderValue::from_static(value));
        response
    }
}

/// Marathon's clients print the message, all others the error.
pub(super) fn problem(status: StatusCode, why: &str) -> Response {
    (status, Json(serde_json::json!({ "message": why, "error": why }))).into_response()
}
