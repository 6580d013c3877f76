//! Encrypts what marathon-lite stores, with a key that is derived from the cluster's key.
//!
//! Every instance that has joined the cluster gets the same key, and a backup restores it. An instance that has not joined
//! has none. It stores bytes as they are, and a later leader that has the key encrypts them.

use membership::Member;
use proffer_client::secrets;
use proffer_server::sealing::SealingKey;
use std::sync::Arc;

/// The first byte says how the rest is stored.
const PLAIN: u8 = 0;
/// The output of [`SealingKey::seal`] follows.
const ENCRYPTED: u8 = 1;

/// Cheap to clone. The default has no key.
#[derive(Clone)]
pub(crate) struct Cipher(Arc<dyn Fn() -> Option<Vec<u8>> + Send + Sync>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OpenError {
    #[error("it is encrypted, and this marathon-lite does not have the cluster's key; start it with --join")]
    NoKey,
    #[error("it was encrypted in another cluster, or is damaged; set it again")]
    OtherKey,
}

impl Default for Cipher {
    fn default() -> Self {
        Self(Arc::new(|| None))
    }
}

impl Cipher {
    /// Uses the key that the member has at the time.
    pub(crate) fn of(member: Member) -> Self {
        Self(Arc::new(move || member.framework_key()))
    }

    #[cfg(test)]
    pub(crate) fn with_key(key: u8) -> Self {
        Self(Arc::new(move || Some(vec![key])))
    }

    /// The result only opens under the same name.
    pub(crate) fn seal(&self, name: &str, content: &[u8]) -> Vec<u8> {
        let Some(key) = self.key() else { return [&[PLAIN][..], content].concat() };
        let sealed = key.seal(name, content.to_vec());
        [&[ENCRYPTED][..], &sealed[..]].concat()
    }

    pub(crate) fn open(&self, name: &str, sealed: &[u8]) -> Result<Vec<u8>, OpenError> {
        match sealed {
            [PLAIN, content @ ..] => Ok(content.to_vec()),
            [ENCRYPTED, rest @ ..] => {
                let key = self.key().ok_or(OpenError::NoKey)?;
                key.open(name, rest).ok_or(OpenError::OtherKey)
            }
            _ => Err(OpenError::OtherKey),
        }
    }

    /// Encrypts a value that was stored without a key. Returns `None` if it is encrypted, or if there is still no key.
    pub(crate) fn reseal(&self, name: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        Some(self.seal(name, sealed.strip_prefix(&[PLAIN])?)).filter(|sealed| is_encrypted(sealed))
    }

    fn key(&self) -> Option<SealingKey> {
        let key = secrets::derive(&self.0()?, "values that marathon-lite stores");
        Some(SealingKey::new(&key))
    }
}

pub(crate) fn is_encrypted(sealed: &[u8]) -> bool {
    sealed.first() == Some(&ENCRYPTED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_opens_only_with_its_key_and_under_its_name() {
        let cipher = Cipher::with_key(1);
        let sealed = cipher.seal("a", b"s3cr3t");
        assert!(is_encrypted(&sealed) && !sealed.windows(6).any(|part| part == b"s3cr3t"));
        assert_ne!(sealed, cipher.seal("a", b"s3cr3t"));
        assert_eq!(cipher.open("a", &sealed).unwrap(), b"s3cr3t");
        assert_eq!(cipher.open("b", &sealed), Err(OpenError::OtherKey));
        assert_eq!(Cipher::with_key(2).open("a", &sealed), Err(OpenError::OtherKey));
        assert_eq!(Cipher::default().open("a", &sealed), Err(OpenError::NoKey));
        for length in 0..sealed.len() {
            assert_eq!(cipher.open("a", &sealed[..length]), Err(OpenError::OtherKey));
        }
    }

    /// Earlier releases have stored values in these formats.
    #[test]
    fn a_stored_value_stays_readable() {
        let cipher = Cipher::with_key(1);
        let encrypted = [
            1, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 216, 135, 36, 178, 73, 63, 42, 245, 41, 188, 171, 114, 46, 66,
            170, 77, 33, 60, 24, 99, 245, 32,
        ];
        assert_eq!(cipher.open("a", &encrypted).unwrap(), b"s3cr3t");
        assert_eq!(cipher.open("a", b"\0s3cr3t").unwrap(), b"s3cr3t");
    }

    #[test]
    fn a_value_from_before_the_key_is_encrypted_later() {
        let keyless = Cipher::default();
        let cipher = Cipher::with_key(1);
        let plain = keyless.seal("a", b"s3cr3t");
        assert_eq!((is_encrypted(&plain), keyless.reseal("a", &plain)), (false, None));
        let sealed = cipher.reseal("a", &plain).unwrap();
        assert_eq!((is_encrypted(&sealed), cipher.reseal("a", &sealed)), (true, None));
        for stored in [plain, sealed] {
            assert_eq!(cipher.open("a", &stored).unwrap(), b"s3cr3t");
        }
    }
}
