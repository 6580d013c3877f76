//! Why marathon-lite did not do something, as people read it.

use crate::output::polling::RetryableError;
use proffer_client::framework_api::Unanswered;
use serde_json::Value;
use std::fmt;

/// What is said of addresses that are not there, in difference to apps.
const NO_SUCH_ADDRESS: &str = "URI not found";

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
    #[error("{}", list(.0))]
    Invalid(Vec<Problem>),
    #[error(
        "it is being changed by deployment {}; wait until that is done, or add --force to cancel that deployment",
        .0.join(" and ")
    )]
    Locked(Vec<String>),
    #[error("{0}")]
    NotFound(String),
    #[error("{message}")]
    Other {
        /// The status of the answer.
        status: u16,
        /// What the server says.
        message: String,
    },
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
    /// What an answer with this status and body means.
    pub(super) fn of(status: u16, body: &Value) -> Self {
        // Other servers answer in another form.
        let is_unknown = status == 404 && matches!(body["message"].as_str(), None | Some(NO_SUCH_ADDRESS));
        let message = body["message"].as_str().unwrap_or("no reason given").to_owned();
        let deployments: Vec<String> =
            body["deployments"].as_array().into_iter().flatten().filter_map(|one| text(&one["id"])).collect();
        match (status, &body["details"]) {
            (409, _) if !deployments.is_empty() => Self::Locked(deployments),
            (400 | 422, Value::Array(details)) => Self::Invalid(details.iter().map(Problem::of).collect()),
            (400 | 422, Value::String(details)) => {
                Self::Invalid(vec![Problem { path: "/".to_owned(), errors: vec![format!("{message}: {details}")] }])
            }
            (400 | 422, _) => Self::Invalid(vec![Problem { path: "/".to_owned(), errors: vec![message] }]),
            (404, _) if !is_unknown => Self::NotFound(message.replace("DeploymentPlan", "Deployment")),
            (404 | 405, _) => {
                let message =
                    "the server at this address is not marathon-lite, or is an older version; check --marathon";
                Self::Other { status, message: message.to_owned() }
            }
            (401 | 403 | 409 | 429, _) if body["message"].is_string() => Self::Other { status, message },
            _ => Self::Other { status, message: format!("marathon-lite answers with status {status}: {message}") },
        }
    }

    /// Whether it was asked for wrongly.
    pub(crate) const fn is_usage(&self) -> bool {
        matches!(self, Self::Invalid(_) | Self::Unreachable { .. })
    }
}

impl RetryableError for Refusal {
    fn is_passing(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Broken(_) | Self::Other { status: 429 | 502..=504, .. })
    }
}

impl Problem {
    fn of(detail: &Value) -> Self {
        let texts = |key: &str| detail[key].as_array().into_iter().flatten().filter_map(text).collect::<Vec<_>>();
        let errors = texts("errors");
        let allowed = texts("allowed");
        let plain = |error: &String| match (error.as_str(), allowed.as_slice()) {
            (NOT_ALLOWED, []) => "is not one of the allowed values".to_owned(),
            (NOT_ALLOWED, [only]) => format!("must be {only}"),
            (NOT_ALLOWED, allowed) => format!("must be one of {}", allowed.join(", ")),
            (other, _) => plain(other),
        };
        Self { path: text(&detail["path"]).unwrap_or_default(), errors: errors.iter().map(plain).collect() }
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

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

/// An error in plain words. Marathon's clients know some of them by codes.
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
    use serde_json::json;

    #[test]
    fn only_a_limit_is_waited_out() {
        for (status, is_passing) in [(401, false), (403, false), (429, true)] {
            let refusal = Refusal::of(status, &json!({"message": "what to do"}));
            assert_eq!((refusal.to_string().as_str(), refusal.is_passing()), ("what to do", is_passing));
        }
    }

    #[test]
    fn people_read_where_and_what() {
        let invalid = json!({"message": "Invalid JSON", "details": [
            {"path": "/cpus", "errors": ["error.expected.jsnumber"]},
            {"path": "/id", "errors": ["'id' is undefined on object: {}"]},
        ]});
        let refusal = Refusal::of(422, &invalid);
        assert_eq!(refusal.to_string(), "/cpus: must be a number; /id: is missing");
        assert!(refusal.is_usage());
        let detail = |allowed: Value| json!({"path": "/mode", "errors": [NOT_ALLOWED], "allowed": allowed});
        let modes = Refusal::of(422, &json!({"details": [detail(json!(["RO", "RW"])), detail(json!(["RO"]))]}));
        assert_eq!(modes.to_string(), "/mode: must be one of RO, RW; /mode: must be RO");
        let of_marathon = Refusal::of(422, &json!({"details": [detail(Value::Null)]}));
        assert_eq!(of_marathon.to_string(), "/mode: is not one of the allowed values");
        let locked = Refusal::of(409, &json!({"message": "App is locked", "deployments": [{"id": "d-1"}]}));
        assert!(locked.to_string().contains("deployment d-1;") && locked.to_string().contains("--force"), "{locked}");
        let exists = Refusal::of(409, &json!({"message": "An app with id [/x] already exists."}));
        assert_eq!(exists.to_string(), "An app with id [/x] already exists.");
        let malformed = Refusal::of(400, &json!({"message": "Invalid JSON", "details": "at line 1"}));
        assert_eq!(malformed.to_string(), "Invalid JSON: at line 1");
        assert!(Refusal::of(503, &Value::Null).is_passing());
        for of_another_server in [Value::Null, json!({"message": NO_SUCH_ADDRESS})] {
            let refusal = Refusal::of(404, &of_another_server).to_string();
            assert!(refusal.starts_with("the server at this address is not marathon-lite"), "{refusal}");
        }
    }
}
