//! Identifies callers: by their credential, or through the Unix socket where they need none.

use super::Failure;
use crate::term::Term;
use axum::{
    Json,
    extract::{FromRequestParts, Request},
    http::{HeaderName, HeaderValue, StatusCode, request::Parts},
    middleware::Next,
    response::Response,
};
use batch_api::CallerIdentity;
use batch_core::{Caller, Command, UnixUser};
use nix::unistd::{Uid, User};
use proffer_server::{gate, serve::PeerUser};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// The header with the [`UnixUser`] as JSON, so that a standby passes it on to the leader. It only counts for clients
/// that need no credential. Those gain nothing from it, because they may do everything without it.
const CALLER: HeaderName = HeaderName::from_static("x-proffer-caller");

/// The caller of a request.
pub(crate) struct Identified(pub(super) Caller);

impl Identified {
    /// The command as this caller gives it.
    pub(super) fn command(self, command: Command) -> Command {
        Command::As { caller: self.0, command: Box::new(command) }
    }
}

impl<S: Sync> FromRequestParts<S> for Identified {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let shown = gate::Caller::of(&parts.extensions);
        if !shown.is_unchecked() {
            return Ok(Self(Caller::Checked(shown.identity())));
        }
        let user = parts.headers.get(CALLER).map(|value| serde_json::from_slice(value.as_bytes())).transpose();
        let user = user.map_err(|error| Failure::new(StatusCode::BAD_REQUEST, format!("{CALLER}: {error}")))?;
        let Some(mut user): Option<UnixUser> = user else { return Ok(Self(Caller::Unknown)) };
        if let Some(term) = parts.extensions.get::<Arc<Term>>() {
            user.is_operator |= term.view().policy.users.get(&user.name).is_some_and(|one| one.admin_level.is_some());
        }
        Ok(Self(Caller::Local(user)))
    }
}

/// Tells a client whom this instance takes it for.
pub(super) async fn whoami(request: Request) -> Json<CallerIdentity> {
    Json(CallerIdentity::from(&*gate::Caller::of(request.extensions())))
}

/// Writes the user at the other end of a Unix socket into the request, whatever the client has put there.
pub(super) async fn identify(mut request: Request, next: Next) -> Response {
    if !gate::Caller::of(request.extensions()).is_unchecked() {
        request.headers_mut().remove(CALLER);
    } else if let Some(&PeerUser(uid)) = request.extensions().get() {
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
    let caller = UnixUser { name, uid: uid.as_raw(), is_operator: uid.is_root() || uid == Uid::effective() };
    HeaderValue::from_bytes(&serde_json::to_vec(&caller).ok()?).ok()
}
