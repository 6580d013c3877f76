//! The account and the certificates as they are stored: sealed JSON under keys that the core ignores.

use crate::{cipher::Cipher, leader::backup::Stored};
use marathon_lite_core::{acme::Issued, app::Timestamp};
use proffer_client::tls::certificate;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

const PREFIX: &str = "shell/acme/";
pub(super) const ACCOUNT_KEY: &str = "shell/acme/account";
/// The host name follows.
pub(super) const CERTIFICATE_KEY: &str = "shell/acme/certificates/";
pub(super) const ORDER_KEY: &str = "shell/acme/orders/";

/// The key stays the same for every server without a binding, so the load balancers' answers do too.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct AccountKey {
    pub(super) pkcs8: Vec<u8>,
    pub(super) thumbprint: String,
    /// The server and the id of the external account, if it has one.
    #[serde(default)]
    pub(super) bound_to: Option<(String, String)>,
}

/// An order that is under way. It is stored before the server gets the key, so that no certificate is issued in vain.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) server: String,
    pub(super) url: String,
    /// The key of the new certificate, as PEM.
    pub(super) key: String,
    pub(super) placed_ms: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Certificate {
    /// The URL of the server that issued it.
    pub(super) server: String,
    /// The chain and the key.
    pub(super) pem: String,
}

impl Certificate {
    /// None: it is damaged. `server` is the one in use now.
    pub(super) fn issued(&self, server: Option<&str>) -> Option<Issued> {
        let details = certificate::details(certificate::read(&self.pem).ok()?.first()?)?;
        Some(Issued {
            begins: Timestamp::from_millis(details.begins_ms),
            expires: Timestamp::from_millis(details.expires_ms),
            is_of_other_server: server.is_some_and(|server| server != self.server),
        })
    }
}

/// Encrypts what was stored before the cluster was secured, and returns a copy of all that belongs to ACME.
pub(crate) fn select(cipher: &Cipher, stored: &mut Stored) -> Stored {
    let mut own = Stored::new();
    for (key, value) in stored.iter_mut().filter(|(key, _)| key.starts_with(PREFIX)) {
        if let Some(sealed) = cipher.reseal(key, value) {
            *value = sealed;
        }
        own.insert(key.clone(), value.clone());
    }
    own
}

pub(super) fn seal(cipher: &Cipher, key: &str, value: &impl Serialize) -> Vec<u8> {
    cipher.seal(key, &serde_json::to_vec(value).expect("it has only texts and numbers"))
}

/// None: it cannot be read, and is replaced when it is needed.
pub(super) fn open<T: DeserializeOwned>(cipher: &Cipher, key: &str, sealed: &[u8]) -> Option<T> {
    let value = cipher.open(key, sealed).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    if value.is_none() {
        tracing::warn!(key, "ignoring a stored ACME key, because it is damaged or needs another cluster's key");
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_from_before_the_cluster_was_secured_is_encrypted() {
        let plain = seal(
            &Cipher::default(),
            ACCOUNT_KEY,
            &AccountKey { pkcs8: vec![7], thumbprint: "t".into(), bound_to: None },
        );
        let mut stored: Stored = [(ACCOUNT_KEY.to_owned(), plain), ("other".to_owned(), vec![0])].into();
        let cipher = Cipher::with_key(1);
        let own = select(&cipher, &mut stored);
        assert!(crate::cipher::is_encrypted(&stored[ACCOUNT_KEY]));
        assert_eq!((own.len(), &stored["other"]), (1, &vec![0]));
        assert_eq!(open::<AccountKey>(&cipher, ACCOUNT_KEY, &own[ACCOUNT_KEY]).unwrap().pkcs8, [7]);
        assert!(open::<AccountKey>(&Cipher::with_key(2), ACCOUNT_KEY, &own[ACCOUNT_KEY]).is_none());
    }
}
