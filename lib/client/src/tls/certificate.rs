//! Reading certificates and keys.

use super::PROVIDER;
use access::{Kind, token::FINGERPRINT_DIGITS};
use external_tls::{SUPPORTED_KEYS, pem::normalise};
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::CertifiedKey,
};
use x509_parser::{prelude::FromDer, public_key::PublicKey, time::ASN1Time, x509::X509Version};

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

/// Why certificates or a key cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    #[error("it has no certificate in PEM format (-----BEGIN CERTIFICATE-----)")]
    NoCertificate,
    #[error("a certificate in it is cut off or damaged")]
    Damaged,
    #[error("it has no complete, unencrypted private key in PEM format")]
    NoKey,
    #[error("its key is not supported; use {SUPPORTED_KEYS}")]
    UnsupportedKey,
    #[error(
        "it has X.509 version 1, but version 3 is needed; issue it with an extension, for example with `openssl req \
         -x509 -CA FILE -CAkey FILE -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:HOST`"
    )]
    OldVersion,
    #[error("the key cannot be used with the certificate: {0}")]
    WrongKey(String),
}

/// What is written in a certificate. None: it is damaged.
#[must_use]
pub fn details(certificate: &CertificateDer<'_>) -> Option<Details> {
    let (_, parsed) = x509_parser::certificate::X509Certificate::from_der(certificate).ok()?;
    let subject = parsed.subject();
    let milliseconds = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1000);
    Some(Details {
        unit: subject.iter_organizational_unit().find_map(|unit| Unit::named(unit.as_str().ok()?)),
        name: subject.iter_common_name().find_map(|name| name.as_str().ok()).unwrap_or_default().to_owned(),
        begins_ms: milliseconds(parsed.validity().not_before),
        expires_ms: milliseconds(parsed.validity().not_after),
    })
}

/// When the first of these certificates expires, in milliseconds since 1970. 0: there is none, or one is damaged.
#[must_use]
pub fn first_expiry(certificates: &[CertificateDer<'_>]) -> u64 {
    certificates.iter().map(|one| details(one).map_or(0, |details| details.expires_ms)).min().unwrap_or(0)
}

/// Whether a certificate says that it may sign others.
pub(super) fn is_authority(certificate: &CertificateDer<'_>) -> bool {
    x509_parser::certificate::X509Certificate::from_der(certificate).is_ok_and(|(_, parsed)| parsed.is_ca())
}

/// Checks that a server's certificate has a version and a key that TLS can use here.
pub fn check_supported(certificate: &CertificateDer<'_>) -> Result<(), Unusable> {
    let (_, parsed) =
        x509_parser::certificate::X509Certificate::from_der(certificate).map_err(|_| Unusable::Damaged)?;
    if parsed.version() != X509Version::V3 {
        return Err(Unusable::OldVersion);
    }
    let key = parsed.public_key();
    let is_supported = match key.parsed() {
        Ok(PublicKey::RSA(key)) => (2048..=4096).contains(&key.key_size()),
        Ok(PublicKey::EC(key)) => [256, 384].contains(&key.key_size()),
        _ => key.algorithm.algorithm == x509_parser::oid_registry::OID_SIG_ED25519,
    };
    if is_supported { Ok(()) } else { Err(Unusable::UnsupportedKey) }
}

/// The fingerprint of a certificate's public key. None: the certificate is damaged.
#[must_use]
pub fn fingerprint(certificate: &CertificateDer<'_>) -> Option<String> {
    // This parser also reads version 1, which a CA may have.
    let (_, parsed) = x509_parser::certificate::X509Certificate::from_der(certificate).ok()?;
    let mut hash = crate::secrets::hash(parsed.public_key().raw);
    hash.truncate(FINGERPRINT_DIGITS);
    Some(hash)
}

/// The certificates in a PEM text, at least one.
pub fn read(text: &str) -> Result<Vec<CertificateDer<'static>>, Unusable> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(normalise(text).as_bytes()).collect();
    match all.map_err(|_| Unusable::Damaged)? {
        all if all.is_empty() => Err(Unusable::NoCertificate),
        all if all.iter().any(|one| details(one).is_none()) => Err(Unusable::Damaged),
        all => Ok(all),
    }
}

/// Certificates, the holder's first, together with the key in a PEM text.
pub fn with_key(chain: Vec<CertificateDer<'static>>, text: &str) -> Result<CertifiedKey, Unusable> {
    let key = PrivateKeyDer::from_pem_slice(normalise(text).as_bytes()).map_err(|_| Unusable::NoKey)?;
    let signer = PROVIDER.key_provider.load_private_key(key).map_err(|_| Unusable::UnsupportedKey)?;
    let certified = CertifiedKey::new(chain, signer);
    certified.keys_match().map(|()| certified).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => Unusable::WrongKey("it belongs to another certificate".to_owned()),
        error => Unusable::WrongKey(error.to_string()),
    })
}
