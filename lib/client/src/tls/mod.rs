//! TLS 1.3 between the parts of a cluster.
//!
//! Peers recognise each other by the fingerprint of an authority's key, which is in every token, and by the role in a
//! certificate. Each side sends the certificates of its authorities along with its own, so nobody needs a file of them.

pub mod certificate;
mod client;
mod fields;
mod keyring;
#[cfg(feature = "full")]
mod pem;
mod quiet_eof;
mod tickets;
mod trust;

pub use client::{Expected, connect, fetch_tickets, is_rejection};
pub use keyring::Keyring;
pub use rustls::{pki_types::CertificateDer, sign::CertifiedKey};
pub use tickets::TICKETS_PER_HANDSHAKE;
pub use trust::{InvalidCertificate, Signed, check};

#[cfg(feature = "full")]
pub(crate) use client::configuration as client_configuration;
pub use quiet_eof::QuietEof;

use rustls::{CipherSuite, NamedGroup, crypto::CryptoProvider};
use std::sync::{Arc, LazyLock};

/// The protocol of a connection that begins with a token, which then counts for all its calls: two bytes with the
/// token's length, the token, and HTTP/2. So any gRPC client can use a channel without knowing about tokens.
pub const WITH_TOKEN: &[u8] = b"proffer-token-h2";

/// A protocol that Proffer's own clients offer and no server chooses. It says that the client recognises servers by
/// their role, not by their host name.
const OWN_CLIENT: &[u8] = b"proffer";

pub static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange, but Proffer's other cryptography uses it too"
    )]
    let mut provider = rustls::crypto::ring::default_provider();
    // Processors have instructions for SHA-256, but few for SHA-384. The keys and the key exchange also have a
    // strength of 128 bits.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
});

/// The provider for connections to a cluster's own servers. A server with rustls chooses P-384 whenever the client
/// offers it. That takes milliseconds, and a new leader has a handshake with every agent.
pub static CLUSTER_PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    let mut provider = CryptoProvider::clone(&PROVIDER);
    provider.kx_groups.retain(|group| group.name() == NamedGroup::X25519);
    Arc::new(provider)
});

/// Lets libraries that make their own TLS settings use [`PROVIDER`]. A provider that the process already has stays.
pub fn install_provider() {
    let _ = CryptoProvider::clone(&PROVIDER).install_default();
}
