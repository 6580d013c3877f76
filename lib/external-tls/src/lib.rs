//! TLS to servers that are not part of Proffer: PostgreSQL and ZooKeeper.
//!
//! Their manuals create certificates that browsers refuse: self-signed ones, X.509 version 1, or ones that name the host
//! only in the common name. Their own clients accept these, so this crate does too.

pub mod pem;
mod verifier;

use proto_types::wording::SUPPORTED_KEYS;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, InconsistentKeys, SupportedProtocolVersion,
    crypto::CryptoProvider,
    sign::{CertifiedKey, SingleCertAndKey},
};
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};
use verifier::Verifier;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// Everybody's. The connection is encrypted, but the server is not identified.
    Anybody,
    /// Only those that a certificate in this file has signed, and those in the file.
    File(PathBuf),
    System,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    pub trust: Trust,
    pub checks_host: bool,
    /// The files with the client's certificate and with its key.
    pub identity: Option<(PathBuf, PathBuf)>,
    pub needs_tls13: bool,
}

/// Why the TLS settings cannot be used. The texts are the names of files.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {0}: {1}")]
    Read(String, io::Error),
    #[error("{0} has no complete certificate in PEM format")]
    NoCertificate(String),
    #[error("{0} has no complete, unencrypted private key in PEM format")]
    NoKey(String),
    #[error("{0}: the key is not supported; use {SUPPORTED_KEYS}")]
    UnsupportedKey(String),
    #[error("{key}: the key does not belong to {certificate}")]
    WrongKey { key: String, certificate: String },
    #[error(transparent)]
    Versions(#[from] rustls::Error),
}

impl Settings {
    /// Reads the files. Call it for each connection, so that renewed certificates are used.
    pub fn configuration(&self) -> Result<ClientConfig, Error> {
        #[expect(deprecated, reason = "Proffer links only one library for cryptography, and that is ring")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let roots = match &self.trust {
            Trust::Anybody => None,
            Trust::File(path) => Some(pem::certificates(path)?),
            Trust::System => Some(rustls_native_certs::load_native_certs().certs),
        };
        let verifier = Verifier::new(roots, self.checks_host, provider.signature_verification_algorithms);
        let newest = [&rustls::version::TLS13];
        let versions: &[&'static SupportedProtocolVersion] =
            if self.needs_tls13 { &newest } else { rustls::ALL_VERSIONS };
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(versions)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        Ok(match &self.identity {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let identity = identity(certificate, key, &provider)?;
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
            }
        })
    }
}

fn identity(certificate: &Path, key: &Path, provider: &CryptoProvider) -> Result<CertifiedKey, Error> {
    let signer = provider.key_provider.load_private_key(pem::key(key)?);
    let signer = signer.map_err(|_| Error::UnsupportedKey(pem::name(key)))?;
    let identity = CertifiedKey::new(pem::certificates(certificate)?, signer);
    // Other errors are about the certificate's version, which is for the server to judge.
    if matches!(identity.keys_match(), Err(rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch))) {
        return Err(Error::WrongKey { key: pem::name(key), certificate: pem::name(certificate) });
    }
    Ok(identity)
}

/// Says why a connection failed, in plain words if TLS is the cause.
#[must_use]
pub fn explain(error: &io::Error) -> String {
    use AlertDescription::{BadCertificate, CertificateExpired, CertificateRequired, CertificateUnknown, UnknownCA};
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => {
            "no trusted CA has signed the server's certificate".to_owned()
        }
        Some(rustls::Error::InvalidCertificate(CertificateError::NotValidForName)) => {
            "the server's certificate does not name this host".to_owned()
        }
        Some(rustls::Error::AlertReceived(
            BadCertificate | CertificateExpired | CertificateRequired | CertificateUnknown | UnknownCA,
        )) => format!("the server wants a valid client certificate from a CA that it trusts ({error})"),
        Some(rustls::Error::AlertReceived(AlertDescription::HandshakeFailure)) => {
            format!(
                "the server ended the TLS handshake; it may want a client certificate, and its key must be {SUPPORTED_KEYS}"
            )
        }
        _ => error.to_string(),
    }
}
