//! What the audit log is told about a request.

use super::{Caller, Denial, Gate, Route, failures::RECORDED_MAX, routes::GRPC};
use access::Kind;
use axum::{
    http::{Method, StatusCode, Uri, request::Parts},
    response::Response,
};
use tonic::{Code, Status};

/// A change or a refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Who asked.
    pub principal: String,
    /// From where.
    pub address: String,
    /// For what.
    pub action: String,
    /// What it concerned. May be empty.
    pub object: String,
    /// What came of it.
    pub outcome: Outcome,
    /// Why it was not done. May be empty.
    pub message: String,
}

/// What came of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// It was carried out.
    Done,
    /// A credential or a permission was missing, or a limit was reached.
    Refused,
    /// It was allowed, and went wrong.
    Failed,
}

impl Outcome {
    /// Its word in the audit log.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Refused => "refused",
            Self::Failed => "failed",
        }
    }
}

/// A request that is recorded when this is dropped. So it is also recorded if the caller hangs up before the answer.
pub(super) struct Pending {
    gate: Gate,
    caller: Caller,
    route: Option<Route>,
    method: Method,
    uri: Uri,
    /// None: it is not recorded.
    end: Option<(Outcome, Option<String>)>,
}

impl Pending {
    pub(super) fn new(gate: &Gate, caller: &Caller, route: Option<Route>, request: &Parts) -> Self {
        let (method, uri) = (request.method.clone(), request.uri.clone());
        Self { gate: gate.clone(), caller: caller.clone(), route, method, uri, end: Some((Outcome::Failed, None)) }
    }

    /// Whose refusals are counted together.
    pub(super) fn culprit(&self) -> &str {
        if self.caller.kind == Kind::Anonymous { &self.caller.0.address } else { self.caller.principal.as_str() }
    }

    /// The gate refused it, as the so-manieth of its culprit in a row. None: it only could not decide.
    pub(super) fn refused(&mut self, denial: &Denial, count: Option<u32>) {
        self.end = count.filter(|count| *count <= RECORDED_MAX).map(|count| {
            let note =
                if count == RECORDED_MAX { " (further refusals are not recorded for up to a minute)" } else { "" };
            (Outcome::Refused, Some(format!("{denial}{note}")))
        });
    }

    /// The handler has answered.
    pub(super) fn answered(mut self, response: &Response) {
        let (outcome, message) = match (Status::from_header_map(response.headers()), response.status()) {
            (Some(status), _) => match status.code() {
                Code::Ok => (Outcome::Done, String::new()),
                Code::PermissionDenied | Code::Unauthenticated => (Outcome::Refused, status.message().to_owned()),
                _ => (Outcome::Failed, status.message().to_owned()),
            },
            (None, status @ (StatusCode::FORBIDDEN | StatusCode::UNAUTHORIZED)) => {
                (Outcome::Refused, status.to_string())
            }
            (None, status) if status.as_u16() >= 400 => (Outcome::Failed, status.to_string()),
            (None, _) => (Outcome::Done, String::new()),
        };
        // A standby that passes a request on leaves the recording to the leader.
        let is_passed_on = response.headers().contains_key(axum::http::header::VIA);
        self.end = (!is_passed_on).then_some((outcome, Some(message)));
        if outcome == Outcome::Refused && !is_passed_on && self.gate.0.failures.count(self.culprit()) > RECORDED_MAX {
            self.end = None;
        }
    }

    fn event(&mut self) -> Option<Event> {
        let (outcome, message) = self.end.take()?;
        let mut note = self.caller.note();
        let (outcome, message) = note.refusal.take().map_or((outcome, message), |why| (Outcome::Refused, Some(why)));
        let action = note.action.or(self.route.and_then(|route| route.action));
        if outcome != Outcome::Refused && (action.is_none() || note.is_unrecorded) {
            return None;
        }
        let is_call = self.route.is_some_and(|route| route.method == GRPC);
        let path = self.uri.path();
        let asked = if is_call { path.rsplit('/').next().unwrap_or_default() } else { self.method.as_str() };
        let certified = self.caller.certified().filter(|_| self.caller.kind == Kind::Anonymous);
        let hide = crate::passwords::hide;
        Some(Event {
            principal: certified.map_or_else(|| self.caller.principal.to_string(), |certified| certified.principal()),
            address: self.caller.0.address.clone(),
            action: action.unwrap_or(asked).to_owned(),
            object: hide(note.object.as_deref().unwrap_or(if is_call { "" } else { path })),
            outcome,
            message: hide(message.as_deref().unwrap_or("the caller hung up before the answer; it may have been done")),
        })
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if let Some(event) = self.event() {
            (self.gate.0.parts.record)(event);
        }
    }
}
