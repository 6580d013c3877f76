//! Recognises the refusals of servers before 0.6 by their wording, because those servers send no codes.

use super::Refusal;
use proffer_client::framework_api::Answer;
use proto_types::refusal_code::RefusalCode;
use reqwest::StatusCode;

/// The refusal that a message without a code stands for, if it says more than the status.
pub(super) fn refusal(answer: &Answer, message: &str) -> Option<Refusal> {
    if answer.sent_code().is_some() {
        return None;
    }
    // This is marathon-lite's answer for a missing route.
    if message == "URI not found" {
        return Some(Refusal::OtherServer { status: answer.status.as_u16() });
    }
    if answer.status != StatusCode::BAD_REQUEST {
        return None;
    }
    let field = unknown_field(message).map(str::to_owned);
    let is_unknown = field.is_some() || message.contains("unknown variant");
    is_unknown.then(|| Refusal::Refused { code: RefusalCode::UnknownField, field, message: message.to_owned() })
}

/// Whether the server is too old for this parameter of the query. Such a refusal is plain text.
pub(super) fn lacks_parameter(answer: &Answer, name: &str) -> bool {
    answer.sent_code().is_none()
        && answer.status == StatusCode::BAD_REQUEST
        && unknown_field(&String::from_utf8_lossy(&answer.body)) == Some(name)
}

fn unknown_field(message: &str) -> Option<&str> {
    let (_, rest) = message.split_once("unknown field `")?;
    let (name, _) = rest.split_once('`')?;
    Some(name)
}
