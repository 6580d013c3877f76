//! Finds the fields of a certificate (RFC 5280, section 4.1). rustls checks signatures and chains, but does not show
//! these fields, and a complete parser would add a fifth to the crates of the SDK.

use der::{
    Decode, Reader, SliceReader, Tag, TagNumber, Tagged,
    asn1::{AnyRef, GeneralizedTime, UtcTime},
};

/// The object identifiers 2.5.4.3, 2.5.4.11 and 2.5.29.19, encoded.
pub(super) const COMMON_NAME: &[u8] = &[6, 3, 85, 4, 3];
pub(super) const ORGANISATIONAL_UNIT: &[u8] = &[6, 3, 85, 4, 11];
const BASIC_CONSTRAINTS: &[u8] = &[6, 3, 85, 29, 19];

const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };

/// All slices are encoded values, with tag and length.
pub(super) struct Fields<'a> {
    pub(super) begins_ms: u64,
    pub(super) expires_ms: u64,
    /// The `SubjectPublicKeyInfo`.
    pub(super) public_key: &'a [u8],
    subject: Vec<&'a [u8]>,
    optional: Vec<&'a [u8]>,
}

impl<'a> Fields<'a> {
    /// None: the certificate is damaged.
    pub(super) fn of(certificate: &'a [u8]) -> Option<Self> {
        let [signed, _algorithm, _signature] = items(certificate, Tag::Sequence)?[..] else { return None };
        let fields = items(signed, Tag::Sequence)?;
        // Version 1, which a CA may have, is not written.
        let has_version = content(fields.first()?, VERSION).is_some();
        let (required, optional) = fields[usize::from(has_version)..].split_first_chunk::<6>()?;
        let [_serial, _algorithm, _issuer, validity, subject, public_key] = *required;
        let [begins, expires] = items(validity, Tag::Sequence)?[..] else { return None };
        let sets: Option<Vec<_>> = items(subject, Tag::Sequence)?.into_iter().map(|set| items(set, Tag::Set)).collect();
        Some(Self {
            begins_ms: milliseconds(begins)?,
            expires_ms: milliseconds(expires)?,
            public_key,
            subject: sets?.concat(),
            optional: optional.to_vec(),
        })
    }

    /// The subject's texts of one kind. Those in other encodings than ASCII and UTF-8 are left out.
    pub(super) fn subject(&self, kind: &[u8]) -> impl Iterator<Item = &'a str> {
        self.subject.iter().filter_map(move |&attribute| {
            let [identifier, value] = items(attribute, Tag::Sequence)?[..] else { return None };
            let tags = [Tag::Utf8String, Tag::PrintableString, Tag::Ia5String, Tag::NumericString];
            let text = tags.into_iter().find_map(|tag| content(value, tag)).filter(|_| identifier == kind)?;
            std::str::from_utf8(text).ok()
        })
    }

    /// Whether it says that it may sign other certificates.
    pub(super) fn is_authority(&self) -> bool {
        let constraints = self.extension(BASIC_CONSTRAINTS).and_then(|value| items(value, Tag::Sequence));
        constraints.is_some_and(|all| all.first().is_some_and(|is_ca| bool::from_der(is_ca) == Ok(true)))
    }

    fn extension(&self, identifier: &[u8]) -> Option<&'a [u8]> {
        let list = self.optional.iter().find_map(|&field| content(field, EXTENSIONS))?;
        let mut extensions = items(list, Tag::Sequence)?.into_iter().filter_map(|one| items(one, Tag::Sequence));
        let value = extensions.find(|extension| extension.first() == Some(&identifier))?.pop()?;
        content(value, Tag::OctetString)
    }
}

/// A value without its tag and length. None: it has another tag, or is damaged.
fn content(encoded: &[u8], tag: Tag) -> Option<&[u8]> {
    AnyRef::from_der(encoded).ok().filter(|value| value.tag() == tag).map(AnyRef::value)
}

/// The values in a sequence or set.
fn items(encoded: &[u8], tag: Tag) -> Option<Vec<&[u8]>> {
    let mut reader = SliceReader::new(content(encoded, tag)?).ok()?;
    let mut items = Vec::new();
    while !reader.is_finished() {
        items.push(reader.tlv_bytes().ok()?);
    }
    Some(items)
}

/// Since 1970. An earlier or impossible date gives 0. rustls refuses a peer that has one.
fn milliseconds(time: &[u8]) -> Option<u64> {
    let since = match AnyRef::from_der(time).ok()?.tag() {
        Tag::UtcTime => UtcTime::from_der(time).map(|time| time.to_unix_duration()),
        Tag::GeneralizedTime => GeneralizedTime::from_der(time).map(|time| time.to_unix_duration()),
        _ => return None,
    };
    Some(since.map_or(0, |since| since.as_secs() * 1000))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use rcgen::{BasicConstraints, CertificateParams, DnType, DnValue, IsCa, KeyPair, date_time_ymd};
    use rustls::{
        RootCertStore,
        pki_types::{CertificateDer, pem::PemObject},
    };
    use x509_parser::{certificate::X509Certificate, prelude::FromDer, time::ASN1Time};

    const VERSION_1: &str = "\
-----BEGIN CERTIFICATE-----
MIIBCDCBuwIUCNN0dt+ALnlmYT1xpinITkwbnYcwBQYDK2VwMCcxDDAKBgNVBAMM
A29sZDEXMBUGA1UECwwOcHJvZmZlci1tYXN0ZXIwHhcNMjYxMjI3MDQyNDM2WhcN
MzYxMjI0MDQyNDM2WjAnMQwwCgYDVQQDDANvbGQxFzAVBgNVBAsMDnByb2ZmZXIt
bWFzdGVyMCowBQYDK2VwAyEA7F1mG2z3Taajui2MiFGZsLY3a9LvzTPVdz0kiLcb
o6AwBQYDK2VwA0EAs1dgwCCoVoQ/SS9hP6cldo9SeblUQmDUMw5UqtuR+HT6a5YY
rxu89Vs0Ce3P6BSR494w2O8KMWeF7J2khCD4DQ==
-----END CERTIFICATE-----
";

    fn certificates() -> Vec<Vec<u8>> {
        let key = KeyPair::generate().unwrap();
        let cases = [
            (DnValue::Utf8String("büro".into()), IsCa::NoCa, 1975, 2049),
            (DnValue::PrintableString("m1".try_into().unwrap()), IsCa::ExplicitNoCa, 1950, 2050),
            (DnValue::Ia5String("a@b".try_into().unwrap()), IsCa::Ca(BasicConstraints::Unconstrained), 1, 9999),
            (DnValue::BmpString("wide".try_into().unwrap()), IsCa::Ca(BasicConstraints::Constrained(0)), 2051, 1969),
            (DnValue::UniversalString("wider".try_into().unwrap()), IsCa::NoCa, 2026, 2027),
        ];
        let issued = cases.into_iter().map(|(name, is_ca, begins, expires)| {
            let mut parameters = CertificateParams::new(["m1".to_owned()]).unwrap();
            parameters.distinguished_name.push(DnType::CommonName, name);
            parameters.distinguished_name.push(DnType::OrganizationalUnitName, "proffer-master");
            parameters.not_before = date_time_ymd(begins, 2, 28);
            parameters.not_after = date_time_ymd(expires, 12, 31);
            parameters.is_ca = is_ca;
            parameters.self_signed(&key).unwrap().der().to_vec()
        });
        issued.chain([CertificateDer::from_pem_slice(VERSION_1.as_bytes()).unwrap().to_vec()]).collect()
    }

    #[test]
    fn the_fields_are_those_that_a_complete_parser_finds() {
        let milliseconds = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0) * 1000;
        for certificate in certificates() {
            let own = Fields::of(&certificate).unwrap();
            let (_, other) = X509Certificate::from_der(&certificate).unwrap();
            let names: Vec<_> = other.subject().iter_common_name().filter_map(|name| name.as_str().ok()).collect();
            assert_eq!(own.subject(COMMON_NAME).collect::<Vec<_>>(), names);
            assert_eq!(own.subject(ORGANISATIONAL_UNIT).collect::<Vec<_>>(), ["proffer-master"]);
            assert_eq!(own.begins_ms, milliseconds(other.validity().not_before));
            assert_eq!(own.expires_ms, milliseconds(other.validity().not_after));
            assert_eq!((own.public_key, own.is_authority()), (other.public_key().raw, other.is_ca()));
        }
    }

    #[test]
    fn a_certificate_that_is_cut_anywhere_is_damaged() {
        for certificate in certificates() {
            assert!((0..certificate.len()).all(|length| Fields::of(&certificate[..length]).is_none()));
        }
    }

    /// Otherwise the fingerprint of one key would make rustls trust another.
    #[test]
    fn a_changed_certificate_has_the_key_that_rustls_would_trust() {
        let mut random = StdRng::seed_from_u64(1);
        let mut compared = 0;
        for mut certificate in certificates().into_iter().cycle().take(6000) {
            for _ in 0..random.random_range(1..4) {
                let at = random.random_range(0..certificate.len());
                certificate[at] = random.random();
            }
            let Some(fields) = Fields::of(&certificate) else { continue };
            let _ = (fields.subject(COMMON_NAME).count(), fields.is_authority());
            let mut store = RootCertStore::empty();
            if store.add(CertificateDer::from(&certificate[..])).is_ok() {
                let trusted: &[u8] = &store.roots[0].subject_public_key_info;
                assert_eq!(content(fields.public_key, Tag::Sequence), Some(trusted));
                compared += 1;
            }
        }
        assert!(compared > 1000, "{compared}");
    }
}
