//! The certificates that marathon-lite orders by ACME: `/v2/certificates`. Marathon has no such route.

use serde::{Deserialize, Serialize};

/// An element of the answer to `GET /v2/certificates`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Certificate {
    pub host: String,
    #[serde(default)]
    pub app_id: String,
    pub state: CertificateState,
    /// A host has no expiry until it has its first certificate.
    pub expires_at: Option<String>,
    /// When the renewal or the next attempt is due.
    #[serde(default)]
    pub next_order_at: String,
    /// Why the last attempt has failed.
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum CertificateState {
    Valid,
    /// A first or a new certificate is due.
    Ordering,
    /// The last attempt has failed, and the next one is not due yet.
    Failing,
    /// A later release has sent a state that this one does not know.
    #[serde(untagged)]
    Other(String),
}

impl CertificateState {
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Valid => "valid",
            Self::Ordering => "ordering",
            Self::Failing => "failing",
            Self::Other(name) => name,
        }
    }
}
