//! The definition of a readiness check, which tells a deployment that a new instance can take over.

use std::{collections::BTreeSet, time::Duration};

/// An element of `readinessChecks`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessCheck {
    pub name: String,
    /// `protocol`.
    pub scheme: Scheme,
    /// From its slash on.
    pub path: String,
    /// Among the names of the app's ports.
    pub port_name: String,
    pub interval: Duration,
    /// `timeoutSeconds`; shorter than the interval.
    pub timeout: Duration,
    pub http_status_codes_for_ready: BTreeSet<u16>,
    pub preserve_last_response: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Scheme {
    #[default]
    Http,
    /// With TLS; certificates are not checked.
    Https,
}

impl Scheme {
    /// Its name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Http => "HTTP",
            Self::Https => "HTTPS",
        }
    }
}

impl Default for ReadinessCheck {
    fn default() -> Self {
        Self {
            name: "readinessCheck".into(),
            scheme: Scheme::Http,
            path: "/".into(),
            port_name: "http-api".into(),
            interval: Duration::from_secs(30),
            timeout: Duration::from_secs(10),
            http_status_codes_for_ready: BTreeSet::from([200]),
            preserve_last_response: false,
        }
    }
}
