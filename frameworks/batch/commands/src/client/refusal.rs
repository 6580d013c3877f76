//! Why a request has failed, and whether a retry can help.

use super::earlier_releases;
use batch_api::{RefusalBody, Service};
use proffer_client::{
    credentials::login_node,
    framework_api::{Answer, Unanswered},
};
use proto_types::refusal_code::RefusalCode;
use serde::de::DeserializeOwned;

/// Why a request was not carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Nobody accepts a connection.
    #[error(
        "no batch framework answers at {addresses} ({why}). Check the network and `proffer status`. For another \
         cluster, set --master or PROFFER_MASTER, or --batch or PROFFER_BATCH"
    )]
    Unreachable {
        /// The addresses that were tried.
        addresses: String,
        why: String,
    },
    /// The connection broke in the middle.
    #[error("the connection to the batch framework broke ({0}); check whether the request took effect")]
    Broken(String),
    /// The framework cannot use the database of its accounting.
    #[error("{0}")]
    NoDatabase(String),
    /// The request had no valid credential while this login node could not issue one.
    #[error("the service `proffer login-node` of this machine does not answer, so the cluster cannot identify you")]
    NoLoginService,
    /// Another of Proffer's servers has answered.
    #[error("{}", not_a_batch_framework(*status))]
    OtherServer { status: u16 },
    #[error("{message}")]
    Refused {
        code: RefusalCode,
        /// The field of the request that is wrong or unknown, if the framework names one.
        field: Option<String>,
        message: String,
    },
}

impl From<Unanswered> for Refusal {
    fn from(unanswered: Unanswered) -> Self {
        match unanswered {
            Unanswered::Unreachable { addresses, why } => Self::Unreachable { addresses, why },
            Unanswered::Broken(why) => Self::Broken(why),
        }
    }
}

impl Refusal {
    pub(crate) fn new(code: RefusalCode, message: impl Into<String>) -> Self {
        Self::Refused { code, field: None, message: message.into() }
    }

    /// The code of the framework's answer, or of a mistake that the client has found itself.
    pub const fn code(&self) -> Option<RefusalCode> {
        if let Self::Refused { code, .. } = self { Some(*code) } else { None }
    }

    /// Whether the user has to correct the command.
    pub const fn is_misuse(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. } | Self::Refused { code: RefusalCode::Invalid | RefusalCode::UnknownField, .. }
        )
    }

    /// Whether the same request may succeed in a moment.
    pub const fn is_passing(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Broken(_) | Self::NoDatabase(_) | Self::NoLoginService => true,
            Self::OtherServer { .. } => false,
            Self::Refused { code, .. } => code.is_retryable(),
        }
    }

    /// Whether the framework is too old for this field of the request.
    pub fn is_unknown_field(&self, name: &str) -> bool {
        matches!(self, Self::Refused { code: RefusalCode::UnknownField, field: Some(field), .. } if field == name)
    }

    /// Whether the server lacks the route. Only ask this about requests whose path names no job, because releases
    /// before 0.6 refuse a missing route like a missing job.
    pub(crate) const fn lacks_route(&self) -> bool {
        matches!(
            self,
            Self::OtherServer { .. } | Self::Refused { code: RefusalCode::NotFound | RefusalCode::UnknownRoute, .. }
        )
    }

    fn of_answer(answer: &Answer, code: RefusalCode) -> Self {
        let status = answer.status.as_u16();
        if code == RefusalCode::Unauthenticated && login_node::is_needed_and_down() {
            return Self::NoLoginService;
        }
        if answer.sent_code() == Some(RefusalCode::UnknownRoute) {
            return Self::OtherServer { status };
        }
        let Ok(RefusalBody { field, message, unavailable }) = serde_json::from_slice(&answer.body) else {
            return Self::new(code, not_a_batch_framework(status));
        };
        if unavailable == Some(Service::Database) {
            return Self::NoDatabase(message);
        }
        earlier_releases::refusal(answer, &message).unwrap_or(Self::Refused { code, field, message })
    }
}

fn not_a_batch_framework(status: u16) -> String {
    format!(
        "the server at this address is not a batch framework (status {status}), or is an older version; check --batch"
    )
}

/// The value in an answer, or its refusal.
pub(super) fn read<T: DeserializeOwned>(answer: &Answer) -> Result<T, Refusal> {
    if let Some(code) = answer.refusal_code() {
        return Err(Refusal::of_answer(answer, code));
    }
    serde_json::from_slice(&answer.body).map_err(|error| {
        Refusal::new(RefusalCode::Failed, format!("unexpected answer from the batch framework: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::refusal_code::CODE_HEADER;
    use reqwest::{StatusCode, header::HeaderMap};
    use serde_json::{Value, json};

    fn refusal(status: u16, code: Option<&str>, body: &Value) -> Refusal {
        let mut headers = HeaderMap::new();
        if let Some(code) = code {
            headers.insert(CODE_HEADER, code.parse().unwrap());
        }
        let status = StatusCode::from_u16(status).unwrap();
        let answer = Answer { status, headers, body: body.to_string().into(), is_repeated: false };
        read::<Value>(&answer).unwrap_err()
    }

    #[test]
    fn an_unknown_code_prints_its_message_and_is_not_retried() {
        let refused = refusal(503, Some("moon_is_full"), &json!({"message": "try after the full moon"}));
        assert_eq!(refused.to_string(), "try after the full moon");
        assert!(!refused.is_passing());
    }

    #[test]
    fn the_code_decides_about_a_retry() {
        let body = json!({"message": "no"});
        assert!(refusal(409, Some("busy"), &body).is_passing());
        assert!(!refusal(409, Some("conflict"), &body).is_passing());
    }

    #[test]
    fn without_a_code_the_status_decides_about_a_retry() {
        let body = json!({"message": "no"});
        for status in [429, 502, 503, 504] {
            assert!(refusal(status, None, &body).is_passing(), "{status}");
        }
        for status in [400, 403, 404, 409, 500] {
            assert!(!refusal(status, None, &body).is_passing(), "{status}");
        }
        assert!(refusal(500, None, &json!({"message": "no", "unavailable": "database"})).is_passing());
    }

    #[test]
    fn wording_only_counts_if_the_server_sends_no_code() {
        let worded = json!({"message": "the body is not a valid job: unknown field `login`, expected `name`"});
        assert!(refusal(400, None, &worded).is_unknown_field("login"));
        assert!(!refusal(400, None, &worded).is_unknown_field("name"));
        assert!(!refusal(400, Some("invalid"), &worded).is_unknown_field("login"));

        let stated = json!({"message": "any words", "field": "login"});
        assert!(refusal(400, Some("unknown_field"), &stated).is_unknown_field("login"));

        let state = json!({"message": "the body is not a valid selection: unknown variant `suspended`"});
        assert_eq!(refusal(400, None, &state).code(), Some(RefusalCode::UnknownField));
    }

    #[test]
    fn a_missing_route_of_version_0_5_is_recognised_for_each_caller() {
        let why = "there is no GET /v1/accounting/gaps";
        let for_users = json!({"message": why, "error": why});
        let for_administrators = json!({"message": "there is nothing at this address; see /v1/jobs"});
        for body in [for_users, for_administrators] {
            assert!(refusal(404, None, &body).lacks_route(), "{body}");
        }
    }

    #[test]
    fn another_server_is_told_from_a_missing_job() {
        let other = Refusal::OtherServer { status: 404 };
        assert_eq!(refusal(404, Some("unknown_route"), &json!({"message": "any words"})), other);
        assert_eq!(refusal(404, None, &json!({"message": "URI not found"})), other);
        assert_eq!(refusal(404, None, &json!({"message": "there is no job 7"})).code(), Some(RefusalCode::NotFound));
    }
}
