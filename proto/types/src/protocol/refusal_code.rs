//! The stable codes with which Proffer's HTTP servers tell a client why a request was refused.
//!
//! The codes travel in headers, because the clients of Marathon and Docker reject unknown fields in a body.

use std::fmt;

/// The HTTP header that carries the [name](RefusalCode::name) of the code.
pub const CODE_HEADER: &str = "proffer-error-code";

/// The header that says `true` if [a retry can help](RefusalCode::is_retryable), and `false` otherwise.
pub const RETRYABLE_HEADER: &str = "proffer-retryable";

/// Why a request was refused. Programs branch on this code, because the wording of messages may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RefusalCode {
    /// The request is malformed, or a value is not allowed.
    Invalid,
    /// The request has a field or a value that this server does not know.
    UnknownField,
    /// The request exceeds a limit on its size.
    TooLarge,
    /// The credential is missing or not accepted.
    Unauthenticated,
    /// The caller lacks a permission.
    Forbidden,
    /// The named object does not exist.
    NotFound,
    /// The server has no such route.
    UnknownRoute,
    /// The object's state does not allow the request.
    Conflict,
    /// The request would change an object, such as an app, that a running deployment is already changing.
    Locked,
    /// The object's state does not allow the request now, but will change by itself.
    Busy,
    /// The caller has exceeded one of the limits that apply to it.
    RateLimited,
    /// The request has not reached a leader, so it has had no effect.
    Unavailable,
    /// The leader's answer was lost, so the request may have taken effect.
    OutcomeUnknown,
    /// The server has failed, and none of the other codes describes the failure.
    Failed,
    /// A server of a later release has sent a code that this release does not know. No server sends `Unknown` itself.
    Unknown,
}

impl RefusalCode {
    /// Every code that a server may send.
    pub const ALL: &[Self] = &[
        Self::Invalid,
        Self::UnknownField,
        Self::TooLarge,
        Self::Unauthenticated,
        Self::Forbidden,
        Self::NotFound,
        Self::UnknownRoute,
        Self::Conflict,
        Self::Locked,
        Self::Busy,
        Self::RateLimited,
        Self::Unavailable,
        Self::OutcomeUnknown,
        Self::Failed,
    ];

    /// The code's name, as servers send it. The name of a code never changes.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Invalid => "invalid",
            Self::UnknownField => "unknown_field",
            Self::TooLarge => "too_large",
            Self::Unauthenticated => "unauthenticated",
            Self::Forbidden => "forbidden",
            Self::NotFound => "not_found",
            Self::UnknownRoute => "unknown_route",
            Self::Conflict => "conflict",
            Self::Locked => "locked",
            Self::Busy => "busy",
            Self::RateLimited => "rate_limited",
            Self::Unavailable => "unavailable",
            Self::OutcomeUnknown => "outcome_unknown",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }

    /// Returns the code that has this name, or [`Self::Unknown`] if there is no such code.
    #[must_use]
    pub fn from_name(name: &str) -> Self {
        Self::ALL.iter().copied().find(|code| code.name() == name).unwrap_or(Self::Unknown)
    }

    /// Derives a general code from an HTTP status. Clients use this for servers older than release 0.6, which send no
    /// code.
    ///
    /// `has_retry_after` says whether the answer has the header `Retry-After`. Servers only send that header if they
    /// have carried out no part of the request.
    #[must_use]
    pub const fn from_status(status: u16, has_retry_after: bool) -> Self {
        match status {
            400 | 406 | 411 | 415 | 422 => Self::Invalid,
            401 => Self::Unauthenticated,
            403 => Self::Forbidden,
            404 | 410 => Self::NotFound,
            405 | 501 => Self::UnknownRoute,
            409 => Self::Conflict,
            413 | 414 | 431 => Self::TooLarge,
            429 => Self::RateLimited,
            502..=504 if has_retry_after => Self::Unavailable,
            502..=504 => Self::OutcomeUnknown,
            _ => Self::Failed,
        }
    }

    /// Whether repeating the same request later may succeed, even if nobody changes anything in the meantime.
    ///
    /// After [`Self::OutcomeUnknown`], only repeat a request that does no harm if it is carried out twice.
    #[must_use]
    pub const fn is_retryable(self) -> bool {
        matches!(self, Self::Busy | Self::RateLimited | Self::Unavailable | Self::OutcomeUnknown)
    }
}

impl fmt::Display for RefusalCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_is_read_back() {
        for code in RefusalCode::ALL {
            assert_eq!(RefusalCode::from_name(code.name()), *code);
        }
    }

    #[test]
    fn a_code_of_a_later_release_is_not_retried() {
        let code = RefusalCode::from_name("moon_is_full");
        assert_eq!(code, RefusalCode::Unknown);
        assert!(!code.is_retryable());
    }
}
