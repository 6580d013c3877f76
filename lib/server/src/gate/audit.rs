//! What the audit log is told about a request.

use super::{
    Caller, Denial, Gate, Route,
    failures::{self, RECORDED_MAX},
    routes::GRPC,
};
use access::Kind;
use axum::{
    http::{Method, StatusCode, Uri, request::Parts},
    response::Response,
};
use proffer_client::passwords;
use std::time::Duration;
use tonic::{Code, Status};

/// A change or a refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub principal: String,
    pub address: String,
    pub action: String,
    /// What it concerned. May be empty.
    pub object: String,
    pub outcome: Outcome,
    /// Why it was not done. May be empty.
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// A credential or a permission was missing, or a limit was reached.
    Refused,
    Failed,
}

impl Outcome {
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
        let method = request.method.clone();
        let uri = request.uri.clone();
        Self { gate: gate.clone(), caller: caller.clone(), route, method, uri, end: Some((Outcome::Failed, None)) }
    }

    /// Counts a refusal, and says how many its caller has had in this period. Strangers are told apart by address.
    fn count(&self) -> u32 {
        let caller = &self.caller;
        self.gate.0.failures.count(if caller.kind == Kind::Anonymous {
            &caller.0.address
        } else {
            caller.principal.as_str()
        })
    }

    /// The gate has refused it. Says how long the answer should wait.
    pub(super) fn refused(mut self, denial: &Denial) -> Duration {
        let is_undecided = matches!(denial, Denial::Unavailable(_) | Denial::Elsewhere(_));
        self.end = (!is_undecided).then(|| (Outcome::Refused, Some(denial.to_string())));
        self.record()
    }

    /// The handler has answered. Says how long the answer should wait.
    pub(super) fn answered(mut self, response: &Response) -> Duration {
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
        self.record()
    }

    /// Records it, unless its caller keeps being refused and could fill the log. A stranger who keeps failing is slowed
    /// down: the answer is how long to wait.
    fn record(&mut self) -> Duration {
        let is_anonymous = self.caller.kind == Kind::Anonymous && !self.caller.is_unchecked();
        let event = self.event();
        let part = self.caller.note().refused_part.take();
        let part = part.map(|(object, why)| self.described(Some(object), Outcome::Refused, &why));
        let mut wait = Duration::ZERO;
        for mut event in event.into_iter().chain(part) {
            let is_counted = event.outcome == Outcome::Refused || is_anonymous && event.outcome == Outcome::Failed;
            let count = if is_counted { self.count() } else { 0 };
            if is_anonymous {
                wait = failures::delay(count);
            }
            if count == RECORDED_MAX {
                event.message.push_str(" (further refusals are not recorded for up to a minute)");
            }
            if count <= RECORDED_MAX {
                (self.gate.0.parts.record)(event);
            }
        }
        wait
    }

    fn event(&mut self) -> Option<Event> {
        let (outcome, message) = self.end.take()?;
        let mut note = self.caller.note();
        let (outcome, message) = note.refusal.take().map_or((outcome, message), |why| (Outcome::Refused, Some(why)));
        let is_change = note.action.or(self.route.and_then(|route| route.action)).is_some() && !note.is_unrecorded;
        let object = note.object.take();
        drop(note);
        let message =
            message.as_deref().unwrap_or("the caller hung up before the answer; the request may have taken effect");
        (is_change || outcome == Outcome::Refused).then(|| self.described(object, outcome, message))
    }

    fn described(&self, object: Option<String>, outcome: Outcome, message: &str) -> Event {
        let is_call = self.route.is_some_and(|route| route.method == GRPC);
        let path = self.uri.path();
        let asked = if is_call { path.rsplit('/').next().unwrap_or_default() } else { self.method.as_str() };
        let action = self.caller.note().action.or(self.route.and_then(|route| route.action));
        let purpose = self.caller.note().purpose.clone();
        let certified = self.caller.certified().filter(|_| self.caller.kind == Kind::Anonymous);
        let claimed = self.caller.0.holder.clone().or_else(|| certified.map(|certified| certified.principal()));
        Event {
            principal: claimed.unwrap_or_else(|| self.caller.principal.to_string()),
            address: self.caller.0.address.clone(),
            action: action.or(purpose.as_deref()).unwrap_or(asked).to_owned(),
            object: passwords::hide(object.as_deref().unwrap_or(if is_call { "" } else { path })),
            outcome,
            message: passwords::hide(message),
        }
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if self.end.is_some() {
            self.record();
        }
    }
}
