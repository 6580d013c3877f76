//! Reading certificates and keys.

use super::fields::{COMMON_NAME, Fields, ORGANISATIONAL_UNIT};
use access::{Kind, token::FINGERPRINT_DIGITS};
use rustls::pki_types::CertificateDer;

#[cfg(feature = "full")]
pub use super::pem::{Unusable, check_supported, read, with_key};

/// What a certificate says its holder is: the organisational unit (OU) of its subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Master,
    Agent,
    /// A service that runs a framework. Users' commands show their tokens to it.
    Service,
    /// A service that only reads, such as haproxy-gen.
    Observer,
}

impl Unit {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Master => "proffer-master",
            Self::Agent => "proffer-agent",
            Self::Service => "proffer-service",
            Self::Observer => "proffer-observer",
        }
    }

    #[must_use]
    pub const fn kind(self) -> Kind {
        match self {
            Self::Master => Kind::Master,
            Self::Agent => Kind::Agent,
            Self::Service | Self::Observer => Kind::Service,
        }
    }

    fn named(name: &str) -> Option<Self> {
        let all = [Self::Master, Self::Agent, Self::Service, Self::Observer];
        all.into_iter().find(|unit| unit.name().eq_ignore_ascii_case(name))
    }
}

/// What is written in a certificate. Nothing of it is checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Details {
    /// What its holder is. None: it only vouches for host names.
    pub unit: Option<Unit>,
    /// The common name (CN) of its subject.
    pub name: String,
    /// When it becomes valid, in milliseconds since 1970.
    pub begins_ms: u64,
    /// When it expires, likewise.
    pub expires_ms: u64,
}

/// What is written in a certificate. None: it is damaged.
#[must_use]
pub fn details(certificate: &CertificateDer<'_>) -> Option<Details> {
    let fields = Fields::of(certificate)?;
    Some(Details {
        unit: fields.subject(ORGANISATIONAL_UNIT).find_map(Unit::named),
        name: fields.subject(COMMON_NAME).next().unwrap_or_default().to_owned(),
        begins_ms: fields.begins_ms,
        expires_ms: fields.expires_ms,
    })
}

/// When the first of these certificates expires, in milliseconds since 1970. 0: there is none, or one is damaged.
#[must_use]
pub fn first_expiry(certificates: &[CertificateDer<'_>]) -> u64 {
    certificates.iter().map(|one| details(one).map_or(0, |details| details.expires_ms)).min().unwrap_or(0)
}

/// Whether a certificate says that it may sign others.
pub(super) fn is_authority(certificate: &CertificateDer<'_>) -> bool {
    Fields::of(certificate).is_some_and(|fields| fields.is_authority())
}

/// The fingerprint of a certificate's public key. None: the certificate is damaged.
#[must_use]
pub fn fingerprint(certificate: &CertificateDer<'_>) -> Option<String> {
    let mut hash = crate::secrets::hash(Fields::of(certificate)?.public_key);
    hash.truncate(FINGERPRINT_DIGITS);
    Some(hash)
}
