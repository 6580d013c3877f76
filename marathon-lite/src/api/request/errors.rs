//! Error responses. Their statuses and bodies are exactly Marathon's, because its clients parse them.
//!
//! This file also chooses every refusal code that says more than the status.

use axum::{
    http::{HeaderName, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use framework_durable::proxy::RequestError;
use marathon_lite_api::error_body::{Detail, ErrorBody};
use marathon_lite_core::{
    app::PathId,
    deployment::DeploymentId,
    json::{self, Refusal},
    scheduler::Refused,
};
use proffer_server::refusal::with_code;
use proto_types::refusal_code::RefusalCode;
use serde_json::{Value, json};

/// What is said of an app that deployments lock. The words in angle brackets are Marathon's.
const LOCKED: &str = "App is locked by one or more deployments. Override with the option '?force=true'. View details \
                      at '/v2/deployments/<DEPLOYMENT_ID>'.";

/// A refusal as it is answered.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    pub(crate) body: ErrorBody,
    headers: Vec<(HeaderName, String)>,
    /// Without a code, the response gets the general one of its status.
    code: Option<RefusalCode>,
}

impl From<RequestError> for Failure {
    fn from(unanswered: RequestError) -> Self {
        let headers = unanswered.is_unsent.then(|| (header::RETRY_AFTER, "1".to_owned())).into_iter().collect();
        Self { headers, ..Self::new(unanswered.status, unanswered.message) }
    }
}

impl Failure {
    /// A status with `{"message": …}`.
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self::with_body(status, ErrorBody::new(message))
    }

    const fn with_body(status: StatusCode, body: ErrorBody) -> Self {
        Self { status, body, headers: Vec::new(), code: None }
    }

    fn with_code(self, code: RefusalCode) -> Self {
        Self { code: Some(code), ..self }
    }

    pub(crate) fn message(&self) -> &str {
        &self.body.message
    }

    /// Something does not exist. Marathon has an empty list of details in these answers.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::with_body(StatusCode::NOT_FOUND, ErrorBody::detailed(message, Vec::new()))
    }

    /// There is no such address.
    pub(crate) fn no_such_address() -> Self {
        Self::new(StatusCode::NOT_FOUND, "URI not found").with_code(RefusalCode::UnknownRoute)
    }

    /// There is no such app.
    pub(crate) fn no_app(id: &PathId) -> Self {
        Self::not_found(format!("App '{id}' does not exist"))
    }

    /// There is no such group.
    pub(crate) fn no_group(id: &PathId) -> Self {
        Self::not_found(format!("Group '{id}' does not exist"))
    }

    /// There is no such pod.
    pub(crate) fn no_pod(id: &PathId) -> Self {
        Self::not_found(format!("Pod '{id}' does not exist"))
    }

    /// An argument that cannot be understood.
    pub(crate) fn argument(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, message)
    }

    /// A rule is broken at one place.
    pub(crate) fn invalid(path: &str, error: &str) -> Self {
        Refusal::invalid(path, error).into()
    }

    /// What was asked for cannot be answered now.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    /// The address is there, but not for this method.
    pub(crate) fn method(allowed: &str) -> Self {
        let mut failure = Self::new(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
        failure.headers.push((header::ALLOW, allowed.to_owned()));
        failure
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let status = StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::UNPROCESSABLE_ENTITY);
        let code = matches!(refusal, Refusal::UnknownField(_)).then_some(RefusalCode::UnknownField);
        let body = match refusal {
            Refusal::Malformed(error) => ErrorBody::explained("Invalid JSON", error),
            Refusal::Empty => {
                ErrorBody::explained("Please specify data in JSON format", "No content to map due to end-of-input")
            }
            Refusal::Shape(details) => detailed("Invalid JSON", details),
            Refusal::Invalid(details) | Refusal::UnknownField(details) => detailed("Object is not valid", details),
        };
        Self { code, ..Self::with_body(status, body) }
    }
}

fn detailed(message: &str, details: Vec<json::Detail>) -> ErrorBody {
    let details = details.into_iter().map(|json::Detail { path, errors, allowed }| Detail { path, errors, allowed });
    ErrorBody::detailed(message, details.collect())
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Request(refusal) => refusal.into(),
            Refused::NotFound(message) => Self::new(StatusCode::NOT_FOUND, message),
            Refused::Argument(message) => Self::argument(message),
            Refused::Conflict(message) => Self::new(StatusCode::CONFLICT, message),
            Refused::Busy(message) => Self::new(StatusCode::CONFLICT, message).with_code(RefusalCode::Busy),
            Refused::Locked(deployments) => {
                let body = ErrorBody::locked(LOCKED, deployments.iter().map(|id| id.0.as_str()));
                Self::with_body(StatusCode::CONFLICT, body).with_code(RefusalCode::Locked)
            }
            Refused::Forbidden(forbidden) => Self::new(StatusCode::FORBIDDEN, forbidden.0),
            Refused::TooManyDeployments(why) => Self::new(
                StatusCode::FORBIDDEN,
                format!("Max number of running deployments reached: {why}. Wait for some to finish, or cancel some."),
            ),
        }
    }
}

/// `[{"id": …}]`.
pub(crate) fn identified(deployments: &[DeploymentId]) -> Vec<Value> {
    deployments.iter().map(|id| json!({"id": id.0})).collect()
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        // A body of texts can always be written.
        let body = serde_json::to_string(&self.body).unwrap_or_default();
        let mut response = (self.status, body).into_response();
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        for (name, value) in self.headers {
            if let Ok(value) = HeaderValue::from_str(&value) {
                response.headers_mut().insert(name, value);
            }
        }
        match self.code {
            Some(code) => with_code(code, response),
            None => response,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(failure: &Failure) -> (u16, String) {
        (failure.status.as_u16(), serde_json::to_string(&failure.body).unwrap())
    }

    #[test]
    fn bodies_are_marathons() {
        let locked = Failure::from(Refused::Locked(vec![DeploymentId("d-1".into())]));
        let (status, body) = shown(&locked);
        assert_eq!(status, 409);
        assert!(body.starts_with(r#"{"message":"App is locked by one or more deployments. "#), "{body}");
        assert!(body.ends_with(r#"'/v2/deployments/<DEPLOYMENT_ID>'.","deployments":[{"id":"d-1"}]}"#), "{body}");
        let wrong = Failure::from(Refused::Request(Refusal::invalid("/cpus", "must be at least 0.001, but is 0")));
        let expected = r#"{"message":"Object is not valid","details":[{"path":"/cpus","errors":["must be at least 0.001, but is 0"]}]}"#;
        assert_eq!(shown(&wrong), (422, expected.to_owned()));
        let malformed = Failure::from(Refusal::Malformed("expected value at line 1 column 1".into()));
        let expected = r#"{"message":"Invalid JSON","details":"expected value at line 1 column 1"}"#;
        assert_eq!(shown(&malformed), (400, expected.to_owned()));
        let app = PathId::parse("/x").unwrap();
        let missing = r#"{"message":"App '/x' does not exist","details":[]}"#;
        assert_eq!(shown(&Failure::no_app(&app)), (404, missing.to_owned()));
        let changed = Failure::from(Refused::NotFound("App '/x' does not exist".into()));
        assert_eq!(shown(&changed), (404, r#"{"message":"App '/x' does not exist"}"#.to_owned()));
        let empty =
            r#"{"message":"Please specify data in JSON format","details":"No content to map due to end-of-input"}"#;
        assert_eq!(shown(&Failure::from(Refusal::Empty)), (400, empty.to_owned()));
        assert_eq!(Failure::from(Refused::TooManyDeployments(String::new())).status, 403);
        assert_eq!(Failure::from(Refused::Conflict("An app with id [/x] already exists.".into())).status, 409);
        assert_eq!(shown(&Failure::no_such_address()), (404, r#"{"message":"URI not found"}"#.to_owned()));
    }

    #[test]
    fn a_method_that_is_not_allowed_names_those_that_are() {
        let response = Failure::method("GET, POST").into_response();
        assert_eq!(response.status(), 405);
        assert_eq!(response.headers()[header::ALLOW], "GET, POST");
        assert_eq!(response.headers()[header::CONTENT_TYPE], "application/json");
    }
}
