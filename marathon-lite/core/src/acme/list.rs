//! The certificates, for people.

use super::renewals::Renewals;
use crate::app::{PathId, Timestamp};

/// What happens to a name's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateState {
    Valid,
    /// A first or a new certificate is due.
    Ordering,
    /// The last attempt has failed, and the next one is not due yet.
    Failing,
}

impl CertificateState {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Ordering => "ordering",
            Self::Failing => "failing",
        }
    }
}

/// A name for which an app asks for a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedCertificate {
    pub host: String,
    pub app: PathId,
    pub state: CertificateState,
    /// None: it has no certificate yet.
    pub expires: Option<Timestamp>,
    /// When the renewal or the next attempt is due.
    pub next_order: Timestamp,
    pub error: Option<String>,
}

impl Renewals {
    pub fn list(&self, now: Timestamp) -> impl Iterator<Item = ListedCertificate> {
        self.hosts.iter().map(move |(name, host)| {
            let issued = self.issued.get(name);
            let is_due = self.is_due(name, now);
            let error = host.failure.as_ref().filter(|_| is_due).map(|failure| failure.why.clone());
            let renewal = issued.map(|issued| issued.last_third()).into_iter().chain(host.replace_at).min();
            ListedCertificate {
                host: name.clone(),
                app: host.app.clone(),
                state: match &host.failure {
                    _ if !is_due => CertificateState::Valid,
                    Some(failure) if failure.is_pausing(now) || host.ordered.is_none() && host.next_attempt() > now => {
                        CertificateState::Failing
                    }
                    _ => CertificateState::Ordering,
                },
                expires: issued.map(|issued| issued.expires),
                next_order: renewal.filter(|_| !is_due).unwrap_or_else(|| host.next_attempt().max(now)),
                error,
            }
        })
    }
}
