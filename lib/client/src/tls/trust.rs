//! Checking that a chain of certificates leads to a trusted authority.

use super::{
    PROVIDER,
    certificate::{Details, details, fingerprint, is_authority},
};
use crate::clock;
use der::DateTime;
use rustls::{
    CertificateError, RootCertStore,
    client::verify_server_cert_signed_by_trust_anchor,
    pki_types::{CertificateDer, UnixTime},
    server::ParsedCertificate,
};
use std::time::Duration;

/// The most certificates of a chain that are tried as its authority.
const CHAIN_MAX: usize = 10;

/// What is wrong with a certificate. It reads after "the certificate".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCertificate {
    #[error("is damaged")]
    Damaged,
    #[error("belongs to another cluster or authority: no trusted authority has signed it")]
    Foreign,
    /// It is that of an authority, which cannot identify a server.
    #[error("is itself a CA; create one with basicConstraints=CA:FALSE")]
    Authority,
    /// An authority in its chain has an unsupported key, or has signed with an unsupported hash.
    #[error(
        "has a signature that cannot be checked; a CA's key must be {}, and it must sign with SHA-256 or SHA-384",
        proto_types::wording::SUPPORTED_KEYS
    )]
    Signature,
    #[error("is not valid: {0}")]
    Invalid(String),
    /// It is not valid yet. Times are in milliseconds since 1970.
    #[error(
        "is only valid from {}, but the clock of the machine that checks it says {}; set the clocks, for example with \
         NTP",
        utc(*.begins_ms), utc(*.now_ms)
    )]
    Early {
        begins_ms: u64,
        /// The time here.
        now_ms: u64,
    },
    #[error(
        "expired at {}, and the clock of the machine that checks it says {}; if that clock is right, \
         `proffer ca recover` lets machines renew their certificates",
        utc(*.expires_ms), utc(*.now_ms)
    )]
    Expired {
        expires_ms: u64,
        /// The time here.
        now_ms: u64,
    },
}

fn utc(milliseconds: u64) -> DateTime {
    DateTime::from_unix_duration(Duration::from_millis(milliseconds)).unwrap_or(DateTime::INFINITY)
}

/// Checks that a chain, its holder's certificate first, leads to an authority with one of these fingerprints and is valid.
pub fn check(chain: &[CertificateDer<'_>], trusted: &[String]) -> Result<(), InvalidCertificate> {
    let (own, others) = chain.split_first().ok_or(InvalidCertificate::Damaged)?;
    Signed::check(own, others, trusted)?.check_time()
}

/// A certificate that a trusted authority signed. It may not be valid at present.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signed {
    pub details: Details,
    pub authority: String,
}

impl Signed {
    /// Checks that one of the other certificates is that of a trusted authority, and that the chain leads to it.
    pub fn check(
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        trusted: &[String],
    ) -> Result<Self, InvalidCertificate> {
        let details = details(own).ok_or(InvalidCertificate::Damaged)?;
        let parsed =
            ParsedCertificate::try_from(own).map_err(|error| InvalidCertificate::Invalid(error.to_string()))?;
        // The times are checked separately, because an expired certificate can still be renewed.
        let valid = clock::now().min(details.expires_ms).max(details.begins_ms);
        let valid = UnixTime::since_unix_epoch(Duration::from_millis(valid));
        let algorithms = PROVIDER.signature_verification_algorithms.all;
        let mut invalid = InvalidCertificate::Foreign;
        for anchor in others.iter().take(CHAIN_MAX) {
            let Some(authority) = fingerprint(anchor).filter(|one| trusted.contains(one)) else { continue };
            let mut roots = RootCertStore::empty();
            roots.add(anchor.clone()).map_err(|_| InvalidCertificate::Damaged)?;
            match verify_server_cert_signed_by_trust_anchor(&parsed, &roots, others, valid, algorithms) {
                Ok(()) => return Ok(Self { details, authority }),
                Err(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {}
                Err(_) if is_authority(own) => invalid = InvalidCertificate::Authority,
                Err(rustls::Error::InvalidCertificate(
                    CertificateError::UnsupportedSignatureAlgorithmContext { .. }
                    | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
                )) => invalid = InvalidCertificate::Signature,
                Err(error) => invalid = InvalidCertificate::Invalid(error.to_string()),
            }
        }
        Err(invalid)
    }

    pub fn check_time(&self) -> Result<(), InvalidCertificate> {
        let Details { begins_ms, expires_ms, .. } = self.details;
        match clock::now() {
            now_ms if now_ms < begins_ms => Err(InvalidCertificate::Early { begins_ms, now_ms }),
            now_ms if now_ms >= expires_ms => Err(InvalidCertificate::Expired { expires_ms, now_ms }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{InvalidCertificate, check, fingerprint};
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

    fn parameters(name: &str, is_ca: IsCa) -> CertificateParams {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.is_ca = is_ca;
        parameters
    }

    #[test]
    fn a_certificate_that_is_itself_an_authority_is_explained() {
        let key = KeyPair::generate().unwrap();
        let authority = parameters("authority", IsCa::Ca(BasicConstraints::Unconstrained));
        let root = authority.self_signed(&key).unwrap().der().clone();
        let trusted = [fingerprint(&root).unwrap()];
        let issuer = Issuer::new(authority, key);
        let checked = |is_ca: IsCa| {
            let own = parameters("server", is_ca).signed_by(&KeyPair::generate().unwrap(), &issuer).unwrap();
            check(&[own.der().clone(), root.clone()], &trusted)
        };
        assert_eq!(checked(IsCa::ExplicitNoCa), Ok(()));
        assert_eq!(checked(IsCa::Ca(BasicConstraints::Unconstrained)), Err(InvalidCertificate::Authority));
    }
}
