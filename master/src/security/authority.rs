//! The cluster's own certificate authority: creating it, and signing with it.

use access::directory::{Authority, Settings};
use proffer_client::tls::certificate::{Unit, fingerprint};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName, DnType, Error,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, SerialNumber,
};
use std::time::Duration;

/// How long an authority is valid: ten years.
const LIFETIME: Duration = Duration::from_secs(3653 * 24 * 3600);

/// Certificates are valid from so long before they are issued, for machines whose clocks are behind, as they are
/// when local time is taken for UTC.
const BACKDATING: Duration = Duration::from_secs(12 * 3600);

#[derive(Debug)]
pub(super) struct Holder<'a> {
    pub(super) unit: Unit,
    pub(super) name: &'a str,
    pub(super) hosts: &'a [String],
}

/// Creates an authority. The previous one, if any, signs its key too.
pub(super) fn create(previous: Option<&Authority>, now_ms: u64) -> Result<Authority, Error> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut parameters = parameters(Vec::new(), now_ms, LIFETIME)?;
    parameters
        .distinguished_name
        .push(DnType::CommonName, format!("Proffer CA {}", hex::encode(proffer_client::secrets::random::<4>())));
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let own = parameters.self_signed(&key)?;
    let link = match previous {
        Some(previous) => parameters.signed_by(&key, &issuer(previous)?)?.pem(),
        None => own.pem(),
    };
    let fingerprint = fingerprint(own.der()).ok_or(Error::CouldNotParseCertificate)?;
    let expires_ms = now_ms + milliseconds(LIFETIME);
    Ok(Authority { fingerprint, key: key.serialize_pem(), certificate: own.pem(), link, expires_ms, is_retired: false })
}

/// A certificate for the key in a signing request, followed by those of the authorities, the latest first. As PEM.
pub(super) fn sign(
    settings: &Settings,
    request: &str,
    holder: &Holder<'_>,
    now_ms: u64,
    lifetime: Duration,
) -> Result<String, Error> {
    let signer = settings.signer().ok_or(Error::CouldNotParseCertificate)?;
    let key = CertificateSigningRequestParams::from_pem(request)?.public_key;
    let mut parameters = parameters(holder.hosts.to_vec(), now_ms, lifetime)?;
    parameters.distinguished_name.push(DnType::OrganizationalUnitName, holder.unit.name());
    parameters.distinguished_name.push(DnType::CommonName, holder.name);
    parameters.is_ca = IsCa::ExplicitNoCa;
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let own = parameters.signed_by(&key, &issuer(signer)?)?.pem();
    Ok(settings.authorities.iter().rev().fold(own, |chain, authority| chain + &authority.link))
}

pub(super) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn issuer(authority: &Authority) -> Result<Issuer<'static, KeyPair>, Error> {
    Issuer::from_ca_cert_pem(&authority.certificate, KeyPair::from_pem(&authority.key)?)
}

fn parameters(hosts: Vec<String>, now_ms: u64, lifetime: Duration) -> Result<CertificateParams, Error> {
    let mut parameters = CertificateParams::new(hosts)?;
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(now_ms);
    parameters.not_before = now - BACKDATING;
    parameters.not_after = now + lifetime;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.serial_number = Some(SerialNumber::from_slice(&proffer_client::secrets::random::<16>()));
    parameters.use_authority_key_identifier_extension = true;
    Ok(parameters)
}
