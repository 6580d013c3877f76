//! The content and the encryption of session tickets.

use proffer_client::{
    datetime, secrets,
    tls::{
        CertificateDer, Signed,
        certificate::{details, first_expiry},
    },
};
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    digest::{SHA256, SHA256_OUTPUT_LEN, digest},
};
use std::fmt;

const SALT_BYTES: usize = 16;

/// Encrypts session tickets. Whoever has it can pose as any machine, like the holder of the authority's key.
#[derive(Clone)]
pub struct TicketKey([u8; 32]);

impl fmt::Debug for TicketKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TicketKey")
    }
}

/// Says that an authority has signed a certificate.
///
/// It says nothing about the client: anybody can send a ticket that they have seen on the network. Only TLS knows
/// which certificate the client has proved to own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CheckedChain {
    certificate_hash: [u8; SHA256_OUTPUT_LEN],
    expires_ms: u64,
    authority: String,
}

fn hash(certificate: &CertificateDer<'_>) -> [u8; SHA256_OUTPUT_LEN] {
    digest(&SHA256, certificate).as_ref().try_into().expect("it is the length of this hash")
}

impl CheckedChain {
    pub(super) fn new(own: &CertificateDer<'_>, others: &[CertificateDer<'_>], signed: Signed) -> Self {
        let expires_ms = signed.details.expires_ms.min(first_expiry(others));
        Self { certificate_hash: hash(own), expires_ms, authority: signed.authority }
    }

    /// None: the certificate's chain has to be checked.
    pub(super) fn signed(&self, own: &CertificateDer<'_>, trusted: &[String]) -> Option<Signed> {
        let applies = self.certificate_hash == hash(own) && trusted.contains(&self.authority);
        if !applies || self.expires_ms <= datetime::now() {
            return None;
        }
        Some(Signed { details: details(own)?, authority: self.authority.clone() })
    }
}

impl TicketKey {
    /// Derives it from the private key of the authority that signs, so that replacing the authority replaces it too.
    #[must_use]
    pub fn of_authority(private_key: &str) -> Self {
        // Another layout of tickets needs another purpose, because masters of two releases read each other's.
        Self(secrets::derive(private_key.as_bytes(), "session tickets 1"))
    }

    /// A ticket for the state of a TLS session.
    pub(super) fn seal(&self, checked: &CheckedChain, session: &[u8]) -> Option<Vec<u8>> {
        let CheckedChain { certificate_hash, expires_ms, authority } = checked;
        let expiry = expires_ms.to_be_bytes();
        let length = [u8::try_from(authority.len()).ok()?];
        let salt = secrets::random::<SALT_BYTES>();
        let mut ticket = [&salt[..], certificate_hash, &expiry, &length, authority.as_bytes(), session].concat();
        let (key, nonce) = self.for_ticket(&salt);
        let tag = key.seal_in_place_separate_tag(nonce, Aad::empty(), &mut ticket[SALT_BYTES..]).ok()?;
        ticket.extend_from_slice(tag.as_ref());
        Some(ticket)
    }

    /// None: the ticket was encrypted with another key, or changed.
    pub(super) fn open(&self, ticket: &[u8]) -> Option<(CheckedChain, Vec<u8>)> {
        let (salt, sealed) = ticket.split_first_chunk::<SALT_BYTES>()?;
        let (key, nonce) = self.for_ticket(salt);
        let mut sealed = sealed.to_vec();
        let content = key.open_in_place(nonce, Aad::empty(), &mut sealed).ok()?;
        let (&certificate_hash, rest) = content.split_first_chunk::<SHA256_OUTPUT_LEN>()?;
        let (&expiry, rest) = rest.split_first_chunk::<8>()?;
        let (&length, rest) = rest.split_first()?;
        let (authority, session) = rest.split_at_checked(usize::from(length))?;
        let authority = String::from_utf8(authority.to_vec()).ok()?;
        Some((CheckedChain { certificate_hash, expires_ms: u64::from_be_bytes(expiry), authority }, session.to_vec()))
    }

    /// Each ticket has a key of its own. In the years of an authority, random nonces for one key could repeat.
    fn for_ticket(&self, salt: &[u8; SALT_BYTES]) -> (LessSafeKey, Nonce) {
        let key = UnboundKey::new(&AES_256_GCM, &secrets::derive(&self.0, salt)).expect("the key has 32 bytes");
        (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair};

    fn certificate() -> CertificateDer<'static> {
        CertificateParams::default().self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
    }

    fn checked(own: &CertificateDer<'_>) -> CheckedChain {
        CheckedChain { certificate_hash: hash(own), expires_ms: u64::MAX, authority: "a".to_owned() }
    }

    #[test]
    fn a_ticket_opens_only_unchanged_and_with_its_key() {
        let key = TicketKey::of_authority("first");
        let checked = checked(&certificate());
        let ticket = key.seal(&checked, b"session").unwrap();
        assert_ne!(key.seal(&checked, b"session").unwrap()[SALT_BYTES..], ticket[SALT_BYTES..]);
        assert_eq!(key.open(&ticket), Some((checked, b"session".to_vec())));
        assert_eq!(TicketKey::of_authority("second").open(&ticket), None);
        for index in 0..ticket.len() {
            let mut changed = ticket.clone();
            changed[index] ^= 1;
            assert_eq!((key.open(&changed), key.open(&ticket[..index])), (None, None), "byte {index}");
        }
    }

    #[test]
    fn a_check_counts_for_its_certificate_while_the_chain_is_valid_and_trusted() {
        let own = certificate();
        let trusted = ["a".to_owned()];
        assert_eq!(checked(&own).signed(&own, &trusted).unwrap().authority, "a");
        assert_eq!(checked(&own).signed(&certificate(), &trusted), None);
        assert_eq!(checked(&own).signed(&own, &["b".to_owned()]), None);
        assert_eq!(CheckedChain { expires_ms: datetime::now(), ..checked(&own) }.signed(&own, &trusted), None);
    }
}
