//! Adds the headers that tell programs why a request was refused.

use axum::{
    http::{HeaderMap, HeaderValue, header},
    response::{IntoResponse, Response},
};
use proto_types::refusal_code::{CODE_HEADER, RETRYABLE_HEADER, RefusalCode};

/// Marks a response that another server has written. It gets no code here, because clients recognise a server of an
/// earlier release by the missing code.
#[derive(Debug, Clone, Copy)]
pub struct Relayed;

/// A refusal with its code. Handlers only need this if the code says more than the status.
pub fn with_code(code: RefusalCode, response: impl IntoResponse) -> Response {
    let mut response = response.into_response();
    set_code(response.headers_mut(), code);
    response
}

/// Gives a refusal the general code of its status, unless a handler has chosen a code.
pub(crate) fn with_default_code(mut response: Response) -> Response {
    let status = response.status();
    let is_refusal = status.is_client_error() || status.is_server_error();
    let is_relayed = response.extensions().get::<Relayed>().is_some();
    if is_refusal && !is_relayed && !response.headers().contains_key(CODE_HEADER) {
        let has_retry_after = response.headers().contains_key(header::RETRY_AFTER);
        set_code(response.headers_mut(), RefusalCode::from_status(status.as_u16(), has_retry_after));
    }
    response
}

fn set_code(headers: &mut HeaderMap, code: RefusalCode) {
    let is_retryable = if code.is_retryable() { "true" } else { "false" };
    headers.insert(CODE_HEADER, HeaderValue::from_static(code.name()));
    headers.insert(RETRYABLE_HEADER, HeaderValue::from_static(is_retryable));
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::StatusCode;

    fn headers_of(response: impl IntoResponse) -> Vec<String> {
        let response = with_default_code(response.into_response());
        let values = [CODE_HEADER, RETRYABLE_HEADER].into_iter().filter_map(|name| response.headers().get(name));
        values.map(|value| value.to_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn every_refusal_has_a_code_and_no_success_has_one() {
        assert_eq!(headers_of(StatusCode::CONFLICT), ["conflict", "false"]);
        assert_eq!(headers_of(with_code(RefusalCode::Busy, StatusCode::CONFLICT)), ["busy", "true"]);
        assert_eq!(headers_of(StatusCode::SERVICE_UNAVAILABLE), ["outcome_unknown", "true"]);
        let unsent = (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")]);
        assert_eq!(headers_of(unsent), ["unavailable", "true"]);
        assert!(headers_of(StatusCode::TEMPORARY_REDIRECT).is_empty());
    }

    #[test]
    fn a_standby_adds_no_code_to_the_answer_of_an_earlier_leader() {
        assert!(headers_of((StatusCode::CONFLICT, axum::Extension(Relayed))).is_empty());
    }
}
