//! Checks a server's certificate.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::ParsedCertificate,
};
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, prelude::FromDer, x509::X509Version};

#[derive(Debug)]
pub(crate) struct Verifier {
    /// None: every certificate is accepted.
    roots: Option<Vec<CertificateDer<'static>>>,
    checks_host: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn new(
        roots: Option<Vec<CertificateDer<'static>>>,
        checks_host: bool,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Self {
        Self { roots, checks_host, algorithms }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(roots) = &self.roots else { return Ok(ServerCertVerified::assertion()) };
        let parsed = parse(own)?;
        let is_version_1 = parsed.version() == X509Version::V1;
        if roots.iter().any(|root| root[..] == own[..] || is_version_1 && has_signed(root, &parsed)) {
            check_time(&parsed, now)?;
        } else if is_version_1 || parsed.issuer().as_raw() == parsed.subject().as_raw() && parsed.is_ca() {
            return Err(CertificateError::UnknownIssuer.into());
        } else {
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(roots.iter().cloned());
            let own = ParsedCertificate::try_from(own)?;
            verify_server_cert_signed_by_trust_anchor(&own, &store, intermediates, now, self.algorithms.all)?;
        }
        let is_alternative_name =
            || ParsedCertificate::try_from(own).is_ok_and(|own| verify_server_name(&own, host).is_ok());
        if self.checks_host && !is_alternative_name() && !is_common_name(&parsed, host) {
            return Err(CertificateError::NotValidForName.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let parsed = parse(certificate)?;
        if parsed.version() != X509Version::V1 {
            return verify_tls12_signature(message, certificate, signed, &self.algorithms);
        }
        let key: &[u8] = &parsed.public_key().subject_public_key.data;
        let of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| algorithms.iter());
        let is_valid = algorithms.any(|algorithm| algorithm.verify_signature(key, message, signed.signature()).is_ok());
        if is_valid { Ok(HandshakeSignatureValid::assertion()) } else { Err(CertificateError::BadSignature.into()) }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = SubjectPublicKeyInfoDer::from(parse(certificate)?.public_key().raw.to_vec());
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn parse(certificate: &[u8]) -> Result<X509Certificate<'_>, Error> {
    X509Certificate::from_der(certificate).map(|(_, parsed)| parsed).map_err(|_| CertificateError::BadEncoding.into())
}

/// Whether a trusted certificate has signed this one itself. Name constraints are not evaluated here, so they refuse.
fn has_signed(root: &[u8], certificate: &X509Certificate<'_>) -> bool {
    parse(root).is_ok_and(|root| {
        root.subject().as_raw() == certificate.issuer().as_raw()
            && (root.is_ca() || root.version() == X509Version::V1)
            && matches!(root.name_constraints(), Ok(None))
            && certificate.verify_signature(Some(root.public_key())).is_ok()
    })
}

fn check_time(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    let validity = certificate.validity();
    if now < validity.not_before.timestamp() {
        return Err(CertificateError::NotValidYet);
    }
    if now > validity.not_after.timestamp() { Err(CertificateError::Expired) } else { Ok(()) }
}

/// The common name only counts if the certificate has no alternative name of the host's type.
fn is_common_name(certificate: &X509Certificate<'_>, host: &ServerName<'_>) -> bool {
    let Ok(alternatives) = certificate.subject_alternative_name() else { return false };
    let is_address = matches!(host, ServerName::IpAddress(_));
    let has_alternative = alternatives.is_some_and(|alternatives| {
        alternatives.value.general_names.iter().any(|name| match name {
            GeneralName::DNSName(_) => !is_address,
            GeneralName::IPAddress(_) => is_address,
            _ => false,
        })
    });
    let common = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    !has_alternative && common.is_some_and(|common| fits(common, &host.to_str()))
}

/// A wildcard stands for one label.
fn fits(pattern: &str, host: &str) -> bool {
    match pattern.strip_prefix("*.") {
        Some(domain) => host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain)),
        None => pattern.eq_ignore_ascii_case(host),
    }
}

#[cfg(test)]
mod tests {
    use super::fits;

    #[test]
    fn a_wildcard_stands_for_one_label() {
        let hosts = ["a.DB.test", "db.test", "a.b.db.test", "a.db.test.org"];
        assert_eq!(hosts.map(|host| fits("*.db.test", host)), [true, false, false, false]);
        assert_eq!(hosts.map(|host| fits("DB.test", host)), [false, true, false, false]);
    }
}
