//! A parsed request, and the functions that build responses.

use super::{accept, errors::Failure, query::Query};
use crate::{
    api::{
        Term,
        permissions::{
            audit,
            visibility::{Visibility, VisibleView},
        },
    },
    leader::driver::Notice,
};
use access::{Forbidden, Permission};
use axum::{
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use marathon_lite_api::deployments::DEPLOYMENT_ID_HEADER;
use marathon_lite_core::{
    app::{PathId, Timestamp},
    deployment::DeploymentId,
    json,
    scheduler::{Answer, Command, Force, Refused, deploys},
};
use proffer_server::gate::Caller;
use serde::Serialize;
use serde_json::Value;
use std::hash::{DefaultHasher, Hasher};

/// Names the deployment that a request began.
pub(crate) const DEPLOYMENT_ID: HeaderName = HeaderName::from_static(DEPLOYMENT_ID_HEADER);

/// What a request comes to.
pub(crate) type Answered = Result<Response, Failure>;

#[derive(Debug)]
pub(crate) struct Call {
    /// What is to be done; a HEAD is a GET, for the server leaves the body out.
    pub(crate) method: Method,
    pub(crate) segments: Vec<String>,
    pub(crate) query: Query,
    /// Path and query as they were sent.
    pub(crate) uri: String,
    pub(crate) headers: HeaderMap,
    /// The body; a GET may have one, and nobody reads it.
    pub(crate) body: Bytes,
    /// Who asks, for events.
    pub(crate) client: String,
    /// Who asks, for permissions and the audit log.
    pub(crate) caller: Caller,
}

impl Call {
    /// The JSON of the body.
    ///
    /// # Errors
    /// The 400 of a body that is none.
    pub(crate) fn json(&self) -> Result<Value, Failure> {
        Ok(json::parse(&self.body)?)
    }

    /// The parts of the path as texts.
    pub(crate) fn parts(&self) -> Vec<&str> {
        self.segments.iter().map(String::as_str).collect()
    }

    /// Whether this kind of answer is named among those that the client takes.
    pub(crate) fn accepts(&self, kind: &str) -> bool {
        let values = self.headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
        let kinds = values.flat_map(|value| value.split(','));
        kinds.map(|one| one.split(';').next().unwrap_or_default().trim()).any(|one| one.eq_ignore_ascii_case(kind))
    }

    /// The kind of answer that the client likes best among these; none: it takes none of them.
    pub(crate) fn preferred<'a>(&self, offered: &[&'a str]) -> Option<&'a str> {
        let headers = self.headers.get_all(header::ACCEPT).iter();
        accept::preferred(&headers.filter_map(|value| value.to_str().ok()).collect::<Vec<_>>(), offered)
    }

    pub(crate) fn is_forced(&self) -> bool {
        self.query.flag("force", false)
    }

    /// Which deployments in the way of a change are cancelled.
    pub(crate) fn force(&self) -> Force {
        let replaces_failed = !self.is_forced() && self.query.flag("replaceFailed", false);
        if replaces_failed { Force::IfFailing } else { self.is_forced().into() }
    }

    /// What the caller sees now.
    pub(crate) fn view(&self, term: &Term) -> VisibleView {
        VisibleView::of(&self.caller, term.view())
    }

    /// The id of an app or pod, if the caller may see it.
    ///
    /// # Errors
    /// A 403, whether it exists or not.
    pub(crate) fn readable(&self, term: &Term, id: PathId) -> Result<PathId, Failure> {
        if Visibility::of(&self.caller, &term.view()).shows(&id) { Ok(id) } else { Err(self.unseen(&id)) }
    }

    /// The id of a group, if the caller may see a part of it.
    ///
    /// # Errors
    /// A 403, whether it exists or not.
    pub(crate) fn readable_group(&self, term: &Term, id: PathId) -> Result<PathId, Failure> {
        if Visibility::of(&self.caller, &term.view()).shows_part_of(&id) { Ok(id) } else { Err(self.unseen(&id)) }
    }

    fn unseen(&self, id: &PathId) -> Failure {
        self.caller.set_audit_object(id);
        let needed = if self.caller.has_purpose() { Permission::Deploy(id.to_string()) } else { Permission::View };
        self.refuse(self.caller.lacks(&needed))
    }

    /// The id of an app or pod, if the caller may change it. This is for requests that may be answered without the core,
    /// such as a kill where nothing runs.
    ///
    /// # Errors
    /// A 403, whether it exists or not.
    pub(crate) fn changeable(&self, id: PathId) -> Result<PathId, Failure> {
        self.caller.set_audit_object(&id);
        deploys(&self.caller, &id).map(|()| id).map_err(|forbidden| self.refuse(forbidden))
    }

    /// A 403, which the audit log gets too.
    pub(crate) fn refuse(&self, forbidden: Forbidden) -> Failure {
        Refused::from(self.caller.refused(forbidden)).into()
    }

    /// Puts a command to the core in the caller's name. `notice` is told if it is done.
    ///
    /// # Errors
    /// Why it was not done; or that nobody knows yet.
    pub(crate) async fn ask(&self, term: &Term, command: Command, notice: Option<Notice>) -> Result<Answer, Failure> {
        audit::describe(&self.caller, &command);
        if let Command::Edit { edit, .. } = &command {
            let refuse = |full| Failure::new(StatusCode::UNPROCESSABLE_ENTITY, format!("{full}; remove apps first"));
            crate::leader::store_budget::admit(&term.store_usage(), &self.caller, edit).map_err(refuse)?;
            Box::pin(crate::api::secrets::take_those_in(term, self, edit)).await?;
            Box::pin(crate::master::volume_agents::describe(term, &self.caller, edit)).await;
        }
        let answer = term.ask(self.caller.identity(), command, notice).await?;
        answer.map_err(|refused| match refused {
            Refused::Forbidden(forbidden) => self.refuse(forbidden),
            other => other.into(),
        })
    }
}

/// How this caller reaches the servers, for addresses in answers.
pub(crate) fn scheme(caller: &Caller) -> &'static str {
    if caller.has_tls() { "https" } else { "http" }
}

/// An answer in JSON.
pub(crate) fn json_response(status: StatusCode, value: &impl Serialize) -> Answered {
    Ok(bytes_response(status, serde_json::to_vec(value).map_err(unwritten)?))
}

/// An answer in JSON that is written already.
pub(crate) fn bytes_response(status: StatusCode, bytes: Vec<u8>) -> Response {
    (status, [(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], bytes).into_response()
}

/// An answer in JSON, with 200.
pub(crate) fn ok(value: &impl Serialize) -> Answered {
    json_response(StatusCode::OK, value)
}

/// The same for a client that says by a fingerprint what it has already (`If-None-Match`): it gets the fingerprint, and the body
/// only if that is another. Marathon gives none to those who do not ask.
pub(crate) fn ok_unless_known(known: Option<&HeaderValue>, value: &impl Serialize) -> Answered {
    let Some(known) = known else { return ok(value) };
    let bytes = serde_json::to_vec(value).map_err(unwritten)?;
    let mut hasher = DefaultHasher::new();
    hasher.write(&bytes);
    let tag = format!("\"{:016x}\"", hasher.finish());
    let response = match known.as_bytes() == tag.as_bytes() {
        true => StatusCode::NOT_MODIFIED.into_response(),
        false => bytes_response(StatusCode::OK, bytes),
    };
    Ok(with_header(response, header::ETAG, &tag))
}

fn unwritten(error: serde_json::Error) -> Failure {
    Failure::new(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot serialise the answer: {error}"))
}

/// `DeploymentResult`, with its header.
pub(crate) fn deployment_result(status: StatusCode, deployment: &DeploymentId, version: Timestamp) -> Answered {
    let body = serde_json::json!({"version": version.to_string(), "deploymentId": deployment.0});
    Ok(with_deployment(json_response(status, &body)?, deployment))
}

/// The answer, with the headers that name the deployment and the address of its result.
pub(crate) fn with_deployment(response: Response, deployment: &DeploymentId) -> Response {
    let response = with_header(response, DEPLOYMENT_ID, &deployment.0);
    with_header(response, header::LINK, &format!("</v2/deployments/{deployment}>; rel=\"monitor\""))
}

/// The answer, with a header. A text that cannot be one is left out.
pub(crate) fn with_header(mut response: Response, name: HeaderName, value: &str) -> Response {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(name, value);
    }
    response
}

/// A moment that an address names.
///
/// # Errors
/// The 422 of a text that is none.
pub(crate) fn timestamp(text: &str) -> Result<Timestamp, Failure> {
    text.parse().map_err(|error: marathon_lite_core::app::InvalidTimestamp| Failure::argument(error.to_string()))
}
