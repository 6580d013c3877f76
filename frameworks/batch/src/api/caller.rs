//! Identifies the users who call through the Unix socket.

use super::Failure;
use axum::{
    extract::{FromRequestParts, Request},
    http::{HeaderName, HeaderValue, StatusCode, request::Parts},
    middleware::Next,
    response::Response,
};
use batch_core::{Caller, Command, Job};
use kit::serve::PeerUser;
use nix::unistd::{Uid, User};
use tokio::task::spawn_blocking;

/// The header with the [`Caller`] as JSON, so that a standby passes it on to the leader. Clients over TCP gain nothing
/// from it, because they may do everything without it.
const CALLER: HeaderName = HeaderName::from_static("x-proffer-caller");

/// The caller of a request. None over TCP.
pub(crate) struct Identified(Option<Caller>);

impl Identified {
    /// The command as this caller gives it.
    pub(super) fn gives(self, command: Command) -> Command {
        match self.0 {
            Some(caller) => Command::As { caller, command: Box::new(command) },
            None => command,
        }
    }

    /// Whether the job's key and environment are hidden from this caller.
    pub(super) fn is_stranger_to(&self, job: &Job) -> bool {
        self.0.as_ref().is_some_and(|caller| !caller.controls(job))
    }
}

impl<S: Sync> FromRequestParts<S> for Identified {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let caller = parts.headers.get(CALLER).map(|value| serde_json::from_slice(value.as_bytes())).transpose();
        caller.map(Self).map_err(|error| Failure::new(StatusCode::BAD_REQUEST, format!("{CALLER}: {error}")))
    }
}

/// Writes the user at the other end of a Unix socket into the request, whatever the client has put there.
pub(super) async fn identify(mut request: Request, next: Next) -> Response {
    if let Some(&PeerUser(uid)) = request.extensions().get() {
        // The lookup may ask a directory server.
        let header = spawn_blocking(move || header_of(Uid::from_raw(uid))).await.ok().flatten();
        // A standby would drop the headers that `Connection` names.
        request.headers_mut().remove(axum::http::header::CONNECTION);
        request.headers_mut().remove(CALLER);
        request.headers_mut().extend(header.map(|header| (CALLER, header)));
    }
    next.run(request).await
}

/// None for an id without a name here, as in a container. Such a caller is treated like one over TCP.
fn header_of(uid: Uid) -> Option<HeaderValue> {
    let name = User::from_uid(uid).ok().flatten()?.name;
    // The framework's own user can change the stored jobs anyway.
    let caller = Caller { name, uid: uid.as_raw(), is_operator: uid.is_root() || uid == Uid::effective() };
    HeaderValue::from_bytes(&serde_json::to_vec(&caller).ok()?).ok()
}
