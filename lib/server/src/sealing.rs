//! Encrypts stored records with AES-256-GCM.
//!
//! A sealed record is a random nonce of 12 bytes, the encrypted content, and a tag of 16 bytes. Journals, registries
//! and backups of earlier releases contain this format, so it must not change.

use proffer_client::secrets;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

pub const KEY_BYTES: usize = 32;

#[derive(Debug)]
pub struct SealingKey(LessSafeKey);

impl SealingKey {
    #[must_use]
    pub fn new(key: &[u8; KEY_BYTES]) -> Self {
        Self(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("the key has 32 bytes")))
    }

    /// Encrypts `content`. The result only opens under the same `name`, so nobody can swap two stored records.
    #[must_use]
    pub fn seal(&self, name: &str, mut content: Vec<u8>) -> Vec<u8> {
        let nonce = secrets::random::<NONCE_LEN>();
        self.0
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(name), &mut content)
            .expect("a record is far below the cipher's limit of 64 GiB");
        [&nonce[..], &content[..]].concat()
    }

    /// Decrypts a record. Returns `None` if the record is damaged, or was sealed with another key or name.
    #[must_use]
    pub fn open(&self, name: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, encrypted) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let mut content = encrypted.to_vec();
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let length = self.0.open_in_place(nonce, Aad::from(name), &mut content).ok()?.len();
        content.truncate(length);
        Some(content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_opens_only_unchanged_with_its_key_and_under_its_name() {
        let key = SealingKey::new(&[1; KEY_BYTES]);
        let sealed = key.seal("a", b"s3cr3t".to_vec());
        assert_eq!(key.open("a", &sealed).unwrap(), b"s3cr3t");
        assert_ne!(key.seal("a", b"s3cr3t".to_vec()), sealed, "each record has its own nonce");
        assert_eq!(key.open("b", &sealed), None);
        assert_eq!(SealingKey::new(&[2; KEY_BYTES]).open("a", &sealed), None);
        for index in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[index] ^= 1;
            assert_eq!(key.open("a", &changed), None, "byte {index} is changed");
            assert_eq!(key.open("a", &sealed[..index]), None, "only {index} bytes are left");
        }
    }
}
