//! Why marathon-lite did not do something, as people read it.

use crate::output::polling::RetryableError;
use marathon_lite_api::error_body::{Detail, Details, ErrorBody};
use proffer_client::framework_api::{Answer, Unanswered};
use proto_types::refusal_code::RefusalCode;
use std::fmt;

/// Marathon's code for a value that is none of those that a field takes.
const NOT_ALLOWED: &str = "error.unknown.enum.literal";

/// Why something was not done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "no marathon-lite answers at {addresses} ({why}). Check the network and `proffer status`. For another \
         cluster, set --master or --marathon"
    )]
    Unreachable {
        /// Where it was looked for.
        addresses: String,
        /// Why.
        why: String,
    },
    #[error("the connection to marathon-lite broke ({0}); the change may or may not have been made")]
    Broken(String),
    #[error("cannot read the answer to /v2/{route} ({why}); check that --marathon names marathon-lite")]
    Unreadable { route: String, why: String },
    #[error("{}", list(.0))]
    Invalid(Vec<Problem>),
    /// At least one of the problems is a field that the server does not know.
    #[error("{}", list(.0))]
    UnknownField(Vec<Problem>),
    #[error(
        "{} is being changed by deployment {}; wait until that is done, or add --force to cancel that deployment",
        .subject.as_deref().unwrap_or("an affected app or pod"),
        .deployments.join(" and ")
    )]
    Locked {
        /// The app or pod, if the request changes only one. The server does not name it.
        subject: Option<String>,
        deployments: Vec<String>,
    },
    #[error("{0}")]
    NotFound(String),
    #[error("the server at this address is not marathon-lite, or is an older version; check --marathon")]
    UnknownRoute,
    #[error("{message}")]
    Other { code: RefusalCode, message: String },
}

/// What is wrong at one place of what was sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Where, such as `/container/volumes(0)/mode`.
    pub(crate) path: String,
    /// What.
    pub(crate) errors: Vec<String>,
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
    /// The refusal in an answer, if it has one.
    pub(super) fn in_answer(answer: &Answer) -> Option<Self> {
        let general_code = answer.refusal_code()?;
        // Other servers answer in another form, or with no JSON at all.
        let body: ErrorBody = serde_json::from_slice(&answer.body).unwrap_or_default();
        let code = answer.sent_code().unwrap_or_else(|| guess_code_of_old_server(general_code, &body));
        Some(Self::new(code, answer.status.as_u16(), body))
    }

    fn new(code: RefusalCode, status: u16, body: ErrorBody) -> Self {
        let has_message = !body.message.is_empty();
        let message = if has_message { body.message } else { "no reason given".to_owned() };
        match code {
            RefusalCode::Invalid => Self::Invalid(problems(message, body.details)),
            RefusalCode::UnknownField => Self::UnknownField(problems(message, body.details)),
            RefusalCode::Locked => {
                let deployments = body.deployments.into_iter().map(|deployment| deployment.id).collect();
                Self::Locked { subject: None, deployments }
            }
            RefusalCode::NotFound => Self::NotFound(message.replace("DeploymentPlan", "Deployment")),
            RefusalCode::UnknownRoute => Self::UnknownRoute,
            RefusalCode::Unauthenticated
            | RefusalCode::Forbidden
            | RefusalCode::Conflict
            | RefusalCode::Busy
            | RefusalCode::RateLimited
            | RefusalCode::Unknown
                if has_message =>
            {
                Self::Other { code, message }
            }
            _ => Self::Other { code, message: format!("marathon-lite answers with status {status}: {message}") },
        }
    }

    /// Adds the app or pod that the request was about.
    pub(super) fn about(self, subject: Option<String>) -> Self {
        match self {
            Self::Locked { deployments, .. } => Self::Locked { subject, deployments },
            other => other,
        }
    }

    /// Changes the problems of an invalid request, so that they name places that the user knows.
    pub(super) fn map_problems(self, change: impl Fn(Problem) -> Problem) -> Self {
        match self {
            Self::Invalid(problems) => Self::Invalid(problems.into_iter().map(change).collect()),
            Self::UnknownField(problems) => Self::UnknownField(problems.into_iter().map(change).collect()),
            other => other,
        }
    }

    /// Whether the user has made a mistake in the command.
    pub(crate) const fn is_usage(&self) -> bool {
        matches!(self, Self::Invalid(_) | Self::UnknownField(_) | Self::Unreachable { .. })
    }
}

impl RetryableError for Refusal {
    fn is_passing(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Broken(_) => true,
            Self::Other { code, .. } => code.is_retryable(),
            _ => false,
        }
    }
}

/// Servers before 0.6 and a real Marathon send no code, so only the body says more than the status.
fn guess_code_of_old_server(code_of_status: RefusalCode, body: &ErrorBody) -> RefusalCode {
    let mut errors = body.listed_details().iter().flat_map(|detail| &detail.errors);
    let names_unknown_field = errors.any(|error| error.contains("no such field"));
    match code_of_status {
        RefusalCode::Conflict if !body.deployments.is_empty() => RefusalCode::Locked,
        RefusalCode::Conflict if body.message.ends_with("try again later") => RefusalCode::Busy,
        RefusalCode::NotFound if matches!(body.message.as_str(), "" | "URI not found") => RefusalCode::UnknownRoute,
        RefusalCode::Invalid if names_unknown_field => RefusalCode::UnknownField,
        code => code,
    }
}

/// The problems of an invalid request. Without a list of them, the message is the only one.
fn problems(message: String, details: Option<Details>) -> Vec<Problem> {
    let error = match details {
        Some(Details::List(details)) => return details.into_iter().map(Problem::from).collect(),
        Some(Details::Text(details)) => format!("{message}: {details}"),
        Some(Details::Other(_)) | None => message,
    };
    vec![Problem { path: "/".to_owned(), errors: vec![error] }]
}

impl From<Detail> for Problem {
    fn from(Detail { path, errors, allowed }: Detail) -> Self {
        let plain = |error: &String| match (error.as_str(), allowed.as_slice()) {
            (NOT_ALLOWED, []) => "is not one of the allowed values".to_owned(),
            (NOT_ALLOWED, [only]) => format!("must be {only}"),
            (NOT_ALLOWED, allowed) => format!("must be one of {}", allowed.join(", ")),
            (other, _) => plain(other),
        };
        Self { path, errors: errors.iter().map(plain).collect() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let errors = self.errors.join(", ");
        if matches!(self.path.as_str(), "" | "/") { f.write_str(&errors) } else { write!(f, "{}: {errors}", self.path) }
    }
}

fn list(problems: &[Problem]) -> String {
    problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

/// An error in plain words. The texts that this replaces are a fixed part of Marathon's protocol.
fn plain(error: &str) -> String {
    if error.contains("is undefined on object") {
        return "is missing".to_owned();
    }
    if error.starts_with("must fully match regular expression") {
        return "must consist of lowercase letters, digits and hyphens, and begin and end with a letter or digit"
            .to_owned();
    }
    let words = match error {
        "error.expected.jsstring" => "must be a string; in YAML, put it in quotes",
        "error.expected.jsnumber" => "must be a number",
        "error.expected.int" | "error.expected.long" => "must be a whole number",
        "error.expected.jsboolean" => "must be true or false",
        "error.expected.jsarray" => "must be a list",
        "error.expected.jsobject" => "must be an object",
        "error.expected.date.isoformat" => "must be a date such as 2030-12-01T02:00:00.000Z",
        other => other,
    };
    words.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::refusal_code::CODE_HEADER;
    use reqwest::header::HeaderMap;
    use serde_json::{Value, json};

    fn refusal(status: u16, code: Option<&'static str>, body: &Value) -> Refusal {
        let mut headers = HeaderMap::new();
        if let Some(code) = code {
            headers.insert(CODE_HEADER, code.parse().unwrap());
        }
        let status = status.try_into().unwrap();
        Refusal::in_answer(&Answer { status, headers, body: body.to_string().into(), is_repeated: false }).unwrap()
    }

    fn without_code(status: u16, body: &Value) -> Refusal {
        refusal(status, None, body)
    }

    #[test]
    fn the_wording_only_counts_if_the_server_sends_no_code() {
        let later = json!({"message": "the agent is away; try again later"});
        assert!(without_code(409, &later).is_passing());
        assert!(!refusal(409, Some("conflict"), &later).is_passing());
        assert!(refusal(409, Some("busy"), &json!({"message": "the agent is away"})).is_passing());

        let with_error = |error: &str| json!({"details": [{"path": "/instance", "errors": [error]}]});
        let no_such_field = with_error("there is no such field");
        assert!(matches!(without_code(422, &no_such_field), Refusal::UnknownField(_)));
        assert!(matches!(refusal(422, Some("invalid"), &no_such_field), Refusal::Invalid(_)));
        assert!(matches!(refusal(422, Some("unknown_field"), &with_error("is unknown")), Refusal::UnknownField(_)));

        assert_eq!(
            refusal(404, Some("unknown_route"), &json!({"message": "there is no GET /"})),
            Refusal::UnknownRoute
        );
    }

    #[test]
    fn an_unknown_code_is_printed_and_not_retried() {
        let unknown = refusal(503, Some("moon_is_full"), &json!({"message": "wait for the new moon"}));
        assert_eq!(unknown.to_string(), "wait for the new moon");
        assert!(!unknown.is_passing());
    }

    #[test]
    fn only_a_limit_is_waited_out() {
        for (status, is_passing) in [(401, false), (403, false), (429, true)] {
            let refusal = without_code(status, &json!({"message": "what to do"}));
            assert_eq!((refusal.to_string().as_str(), refusal.is_passing()), ("what to do", is_passing));
        }
    }

    #[test]
    fn a_lock_names_its_app() {
        let locked = refusal(409, Some("locked"), &json!({"deployments": [{"id": "d-1"}]}));
        assert!(locked.to_string().starts_with("an affected app or pod is being changed by deployment d-1;"));
        let named = locked.about(Some("/web".to_owned())).to_string();
        assert!(named.starts_with("/web is being changed by deployment d-1;"), "{named}");
    }

    #[test]
    fn people_read_where_and_what() {
        let invalid = json!({"message": "Invalid JSON", "details": [
            {"path": "/cpus", "errors": ["error.expected.jsnumber"]},
            {"path": "/id", "errors": ["'id' is undefined on object: {}"]},
        ]});
        let refusal = without_code(422, &invalid);
        assert_eq!(refusal.to_string(), "/cpus: must be a number; /id: is missing");
        assert!(refusal.is_usage());
        let detail = |allowed: Value| json!({"path": "/mode", "errors": [NOT_ALLOWED], "allowed": allowed});
        let modes = without_code(422, &json!({"details": [detail(json!(["RO", "RW"])), detail(json!(["RO"]))]}));
        assert_eq!(modes.to_string(), "/mode: must be one of RO, RW; /mode: must be RO");
        let of_marathon = without_code(422, &json!({"details": [detail(json!([]))]}));
        assert_eq!(of_marathon.to_string(), "/mode: is not one of the allowed values");
        let locked = without_code(409, &json!({"message": "App is locked", "deployments": [{"id": "d-1"}]}));
        assert!(locked.to_string().contains("deployment d-1;") && locked.to_string().contains("--force"), "{locked}");
        let exists = without_code(409, &json!({"message": "An app with id [/x] already exists."}));
        assert_eq!(exists.to_string(), "An app with id [/x] already exists.");
        let malformed = without_code(400, &json!({"message": "Invalid JSON", "details": "at line 1"}));
        assert_eq!(malformed.to_string(), "Invalid JSON: at line 1");
        assert!(without_code(503, &Value::Null).is_passing());
        for of_another_server in [Value::Null, json!({"message": "URI not found"})] {
            let refusal = without_code(404, &of_another_server).to_string();
            assert!(refusal.starts_with("the server at this address is not marathon-lite"), "{refusal}");
        }
    }
}
