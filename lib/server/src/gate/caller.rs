//! The caller of a request, as handlers see it.

use super::Proof;
use crate::handshake::TlsCredentials;
use access::{Forbidden, Identity, directory::Certified};
use axum::http::{Extensions, HeaderMap, HeaderName, HeaderValue, header};
use std::{
    ops::Deref,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// In this header a standby names the holder of a certificate whose request it passes on to the leader.
pub(super) const FORWARDED_CALLER: HeaderName = HeaderName::from_static("proffer-vouched-for");

/// Who sent a request. Handlers check permissions through its [`Identity`], and tell it what the audit log should say.
/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct Caller(pub(super) Arc<CallerInfo>);

#[derive(Debug)]
pub(super) struct CallerInfo {
    pub(super) identity: Arc<Identity>,
    pub(super) proof: Option<Proof>,
    /// When the credential expires, in milliseconds since 1970.
    pub(super) expires_ms: Option<u64>,
    /// The caller's IP address, or its Unix user.
    pub(super) address: String,
    /// None: the connection has no TLS.
    pub(super) tls_credentials: Option<Arc<TlsCredentials>>,
    /// Why the caller's certificate is revoked, if it is that of an agent that is gone.
    pub(super) gone: Option<String>,
    /// The principal to whom a refused token was given.
    pub(super) holder: Option<String>,
    pub(super) note: Mutex<AuditNote>,
}

/// What a handler says about its request.
#[derive(Debug, Default)]
pub(super) struct AuditNote {
    pub(super) action: Option<&'static str>,
    /// See [`proffer_client::purpose`].
    pub(super) purpose: Option<String>,
    pub(super) object: Option<String>,
    pub(super) refusal: Option<String>,
    /// A part of the object that was refused while the rest went on, and why.
    pub(super) refused_part: Option<(String, String)>,
    pub(super) is_unrecorded: bool,
}

impl CallerInfo {
    pub(super) fn new(identity: Arc<Identity>) -> Self {
        let (proof, expires_ms, address, tls_credentials, gone, holder, note) = Default::default();
        Self { identity, proof, expires_ms, address, tls_credentials, gone, holder, note }
    }
}

impl Deref for Caller {
    type Target = Identity;

    fn deref(&self) -> &Identity {
        &self.0.identity
    }
}

impl From<Identity> for Caller {
    fn from(identity: Identity) -> Self {
        Self(Arc::new(CallerInfo::new(Arc::new(identity))))
    }
}

impl Caller {
    /// The caller of a request. If no listener has named one, it is a stranger who may do nothing.
    #[must_use]
    pub fn of(extensions: &Extensions) -> Self {
        extensions.get().cloned().unwrap_or_else(|| Identity::anonymous().into())
    }

    #[must_use]
    pub fn unchecked() -> Self {
        Identity::unchecked().into()
    }

    #[must_use]
    pub fn identity(&self) -> Arc<Identity> {
        Arc::clone(&self.0.identity)
    }

    #[must_use]
    pub fn address(&self) -> &str {
        &self.0.address
    }

    #[must_use]
    pub fn has_tls(&self) -> bool {
        self.0.tls_credentials.is_some()
    }

    /// The certificate of the connection if a trusted authority signed it. It may be expired or revoked.
    #[must_use]
    pub fn certified(&self) -> Option<&Certified> {
        self.0.tls_credentials.as_ref()?.certified.as_ref()
    }

    /// Why the caller's certificate is revoked, if it is that of an agent that is gone.
    #[must_use]
    pub fn gone(&self) -> Option<&str> {
        self.0.gone.as_deref()
    }

    /// Names the object of the request in the audit log. Without this, it is the path of the request.
    pub fn set_audit_object(&self, object: impl ToString) {
        self.note().object = Some(object.to_string());
    }

    /// Records the request as this action, whatever its route says.
    pub fn set_audit_action(&self, action: &'static str) {
        self.note().action = Some(action);
    }

    /// Notes the [purpose](proffer_client::purpose) that the caller has stated. A text that is none is ignored.
    pub fn set_purpose(&self, purpose: &str) {
        if proffer_client::purpose::is_valid(purpose) {
            self.note().purpose = Some(purpose.to_owned());
        }
    }

    /// Whether the caller looks an object up in order to act on it.
    #[must_use]
    pub fn has_purpose(&self) -> bool {
        self.note().purpose.is_some()
    }

    /// Records the request as refused for this reason, whatever is answered. Returns the reason.
    pub fn refused(&self, forbidden: Forbidden) -> Forbidden {
        self.note().refusal = Some(forbidden.0.clone());
        forbidden
    }

    /// Records that a part of the request was refused, in an entry of its own.
    pub fn refused_part(&self, object: String, why: String) {
        self.note().refused_part = Some((object, why));
    }

    /// Keeps the request out of the audit log unless it is refused, such as a dry run.
    pub fn changes_nothing(&self) {
        self.note().is_unrecorded = true;
    }

    /// Prepares the headers of this request for the leader, which then identifies the same caller and records the
    /// request. Says whether it has to be sent with TLS and this server's certificate. If not, it must be sent without
    /// them, or the caller would act as this server.
    pub fn pass_on(&self, headers: &mut HeaderMap) -> bool {
        self.changes_nothing();
        headers.remove(FORWARDED_CALLER);
        headers.remove(header::AUTHORIZATION);
        let (name, text) = match &self.0.proof {
            Some(Proof::Token(token)) => (header::AUTHORIZATION, format!("Bearer {}", token.reveal())),
            Some(Proof::Certified(principal)) => (FORWARDED_CALLER, principal.clone()),
            None => return false,
        };
        HeaderValue::try_from(text).map(|value| headers.insert(name, value)).is_ok()
    }

    pub(super) fn note(&self) -> MutexGuard<'_, AuditNote> {
        self.0.note.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
