//! Accepts TLS connections, and reads the client's certificate and token.

#[cfg(test)]
mod tests;
mod tickets;

pub use tickets::TicketKey;

use crate::gate::Proof;
use access::{directory::Certified, token};
use proffer_client::tls::{Keyring, PROVIDER, Signed, TICKETS_PER_HANDSHAKE, WITH_TOKEN, certificate::Unit};
use rustls::{
    DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
    client::danger::HandshakeSignatureValid,
    crypto::verify_tls13_signature,
    pki_types::{CertificateDer, UnixTime},
    server::{
        NoServerSessionStorage, ProducesTickets,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};
use tickets::CheckedChain;
use tokio::{io::AsyncReadExt, net::TcpStream};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// How every TLS connection begins, and no HTTP request.
pub(crate) const FIRST_BYTE: u8 = 0x16;

/// The name CN=Proffer in DER. Browsers have no certificate of such an authority, so they do not ask people for one.
const HINT: &[u8] = b"\x30\x12\x31\x10\x30\x0e\x06\x03\x55\x04\x03\x0c\x07Proffer";

/// The longest time that TLS allows for a ticket. A ticket never counts for longer than the certificate in it.
const TICKET_SECONDS: u32 = 7 * 24 * 3600;

/// Shakes hands with clients. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Acceptor {
    keyring: Arc<Keyring>,
    ticket_key: Arc<dyn Fn() -> Option<TicketKey> + Send + Sync>,
}

/// The credentials of a TLS connection.
#[derive(Debug, Default)]
pub(crate) struct TlsCredentials {
    /// Its certificate, if a trusted authority signed it. It may have expired.
    pub(crate) certified: Option<Certified>,
    /// Why its certificate does not identify it.
    pub(crate) certificate_error: Option<String>,
    /// The token for all calls of the connection.
    pub(crate) token: Option<Result<token::Token, token::InvalidToken>>,
    /// That token, once the gate has accepted it.
    pub(crate) accepted: OnceLock<Proof>,
}

/// One handshake. It only demands that a client has the key of its certificate. A certificate is refused after the
/// handshake, when the client can be told what is wrong with it.
#[derive(Debug)]
struct Handshake {
    keyring: Arc<Keyring>,
    hints: [DistinguishedName; 1],
    /// None: no session is resumed, and no ticket is issued.
    ticket_key: Option<TicketKey>,
    /// From the client's certificates or its ticket. It goes into new tickets.
    checked: Mutex<Option<CheckedChain>>,
}

impl Handshake {
    fn configuration(self: &Arc<Self>) -> ServerConfig {
        let mut configuration = ServerConfig::builder_with_provider(Arc::clone(&PROVIDER))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("ring has TLS 1.3")
            .with_client_cert_verifier(Arc::clone(self) as _)
            .with_cert_resolver(Arc::clone(&self.keyring) as _);
        configuration.alpn_protocols = vec![WITH_TOKEN.to_vec(), b"h2".to_vec(), b"http/1.1".to_vec()];
        configuration.session_storage = Arc::new(NoServerSessionStorage {});
        // Only clients that ask for tickets get any (RFC 9149).
        configuration.send_tls13_tickets = 0;
        if self.ticket_key.is_some() {
            configuration.max_tls13_tickets = usize::from(TICKETS_PER_HANDSHAKE);
            configuration.ticketer = Arc::clone(self) as _;
        }
        configuration
    }

    fn checked(&self) -> MutexGuard<'_, Option<CheckedChain>> {
        self.checked.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ProducesTickets for Handshake {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        TICKET_SECONDS
    }

    fn encrypt(&self, session: &[u8]) -> Option<Vec<u8>> {
        self.ticket_key.as_ref()?.seal(self.checked().as_ref()?, session)
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let (checked, session) = self.ticket_key.as_ref()?.open(ticket)?;
        *self.checked() = Some(checked);
        Some(session)
    }
}

impl ClientCertVerifier for Handshake {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        // Tickets are sent before the handshake returns.
        if self.ticket_key.is_some() {
            let signed = Signed::check(own, others, &self.keyring.trusted().borrow());
            *self.checked() = signed.ok().map(|signed| CheckedChain::new(own, others, signed));
        }
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &PROVIDER.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER.signature_verification_algorithms.supported_schemes()
    }
}

impl Acceptor {
    /// `ticket_key` is asked for each connection.
    pub(crate) fn new(
        keyring: Arc<Keyring>,
        ticket_key: impl Fn() -> Option<TicketKey> + Send + Sync + 'static,
    ) -> Self {
        Self { keyring, ticket_key: Arc::new(ticket_key) }
    }

    pub(crate) async fn accept(&self, stream: TcpStream) -> io::Result<(TlsStream<TcpStream>, TlsCredentials)> {
        if !self.keyring.can_serve() {
            return Err(io::Error::other("a client wants TLS, and this server has no certificate"));
        }
        let handshake = Arc::new(Handshake {
            keyring: Arc::clone(&self.keyring),
            hints: [HINT.to_vec().into()],
            ticket_key: (self.ticket_key)(),
            checked: Mutex::default(),
        });
        let mut stream = TlsAcceptor::from(Arc::new(handshake.configuration())).accept(stream).await?;
        let checked = handshake.checked().take();
        let mut tls_credentials =
            self.check_certificate(stream.get_ref().1.peer_certificates().unwrap_or_default(), checked);
        if stream.get_ref().1.alpn_protocol() == Some(WITH_TOKEN) {
            let length = usize::from(stream.read_u16().await?);
            if length > token::BYTES_MAX {
                return Err(io::Error::other("a client's token is too long"));
            }
            let mut text = vec![0; length];
            stream.read_exact(&mut text).await?;
            tls_credentials.token = Some(String::from_utf8_lossy(&text).parse());
        }
        Ok((stream, tls_credentials))
    }

    fn check_certificate(&self, chain: &[CertificateDer<'_>], checked: Option<CheckedChain>) -> TlsCredentials {
        let Some((own, others)) = chain.split_first() else { return TlsCredentials::default() };
        let flawed =
            |certificate_error: &dyn std::fmt::Display| Some(format!("the client's certificate {certificate_error}"));
        let trusted = self.keyring.trusted().borrow().clone();
        let known = checked.and_then(|checked| checked.signed(own, &trusted));
        let signed = match known.map_or_else(|| Signed::check(own, others, &trusted), Ok) {
            Ok(signed) => signed,
            Err(certificate_error) => {
                return TlsCredentials { certificate_error: flawed(&certificate_error), ..TlsCredentials::default() };
            }
        };
        let certificate_error = signed.check_time().err().and_then(|certificate_error| flawed(&certificate_error));
        let Signed { details, authority } = signed;
        let is_name = |name: &str| {
            (1..=200).contains(&name.len()) && name.bytes().all(|one| one.is_ascii_graphic() && !b"/\\".contains(&one))
        };
        let Some(unit) = details.unit.filter(|_| is_name(&details.name)) else {
            let certificate_error =
                flawed(&"needs a role, such as OU=proffer-agent, and a common name without spaces or slashes");
            return TlsCredentials { certificate_error, ..TlsCredentials::default() };
        };
        let is_observer = unit == Unit::Observer;
        let certified =
            Certified { kind: unit.kind(), is_observer, name: details.name, authority, expires_ms: details.expires_ms };
        TlsCredentials { certified: Some(certified), certificate_error, ..TlsCredentials::default() }
    }

    /// Waits until the authority that signed a client's certificate is no longer trusted.
    pub(crate) async fn distrusted(&self, tls_credentials: &TlsCredentials) {
        let Some(certified) = &tls_credentials.certified else { return std::future::pending().await };
        // The sender lives in the keyring, which is held here.
        let _ = self.keyring.trusted().wait_for(|trusted| !trusted.contains(&certified.authority)).await;
    }
}
