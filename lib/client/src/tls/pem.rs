//! Reads certificates and keys from PEM texts, and checks that TLS can use them.

use super::{PROVIDER, certificate::details};
use external_tls::pem::normalise;
use proto_types::wording::SUPPORTED_KEYS;
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::CertifiedKey,
};
use x509_parser::{prelude::FromDer, public_key::PublicKey, x509::X509Version};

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
