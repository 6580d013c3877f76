//! The client's side of a handshake.

use super::{
    CLUSTER_PROVIDER, InvalidCertificate, Keyring, OWN_CLIENT, PROVIDER, WITH_TOKEN, certificate::Unit,
    tickets::Session, trust::Signed,
};
use crate::credentials::Credential;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, OtherError, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::verify_tls13_signature,
    pki_types::{CertificateDer, ServerName, UnixTime},
};
use std::{error::Error, io, sync::Arc};
use tokio::{io::AsyncWriteExt, net::TcpStream, sync::watch};
use tokio_rustls::{TlsConnector, client::TlsStream};

/// Which server a client wants to reach. Otherwise any agent could pose as a master and collect tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    Master,
    Framework,
    Anybody,
}

/// Why a server is not accepted.
#[derive(Debug, Clone, thiserror::Error)]
enum Rejection {
    #[error("the server's certificate {0}")]
    Invalid(InvalidCertificate),
    #[error("the server's certificate has the role {}, not {}; check the address", .0.name(), .1.name())]
    OtherRole(Unit, Unit),
    #[error("the server's certificate names no role, such as OU=proffer-master")]
    NoRole,
}

#[derive(Debug)]
struct Verifier {
    trusted: watch::Receiver<Vec<String>>,
    expected: Expected,
}

fn verifier(keyring: &Keyring, expected: Expected) -> Arc<dyn ServerCertVerifier> {
    Arc::new(Verifier { trusted: keyring.trusted(), expected })
}

impl Verifier {
    fn check(&self, own: &CertificateDer<'_>, others: &[CertificateDer<'_>]) -> Result<(), Rejection> {
        let signed = Signed::check(own, others, &self.trusted.borrow()).map_err(Rejection::Invalid)?;
        signed.check_time().map_err(Rejection::Invalid)?;
        match (signed.details.unit, self.expected) {
            (Some(Unit::Master), _) | (Some(Unit::Service), Expected::Framework) | (Some(_), Expected::Anybody) => {
                Ok(())
            }
            (Some(unit), Expected::Master) => Err(Rejection::OtherRole(unit, Unit::Master)),
            (Some(unit), Expected::Framework) => Err(Rejection::OtherRole(unit, Unit::Service)),
            (None, _) => Err(Rejection::NoRole),
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.check(own, others).map_err(|rejection| CertificateError::Other(OtherError(Arc::new(rejection))))?;
        Ok(ServerCertVerified::assertion())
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

/// The settings of a client that checks servers by a keyring, and shows its certificate if it has one.
pub(crate) fn configuration(keyring: &Arc<Keyring>, expected: Expected, protocols: &[&[u8]]) -> ClientConfig {
    configuration_with(keyring, verifier(keyring, expected), protocols)
}

fn configuration_with(
    keyring: &Arc<Keyring>,
    verifier: Arc<dyn ServerCertVerifier>,
    protocols: &[&[u8]],
) -> ClientConfig {
    let builder = ClientConfig::builder_with_provider(Arc::clone(&CLUSTER_PROVIDER));
    let mut configuration = builder
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("ring has TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_cert_resolver(Arc::clone(keyring) as _);
    configuration.resumption = Resumption::disabled();
    configuration.alpn_protocols = protocols.iter().chain([&OWN_CLIENT]).map(|protocol| protocol.to_vec()).collect();
    configuration
}

/// Shakes hands for HTTP/2, and shows the credential once the server is checked.
pub async fn connect(
    stream: TcpStream,
    host: &str,
    credential: &Credential,
    expected: Expected,
) -> io::Result<TlsStream<TcpStream>> {
    let keyring = credential.keyring();
    if expected == Expected::Master && credential.token().is_none() && keyring.own().is_some() {
        return connect_in(Session::resuming(keyring.tickets()), stream, host, credential).await;
    }
    let protocols: &[&[u8]] = if credential.token().is_some() { &[WITH_TOKEN, b"h2"] } else { &[b"h2"] };
    let mut stream = shake_hands(configuration(keyring, expected, protocols), stream, host, credential).await?;
    if let Some(token) = credential.token().filter(|_| stream.get_ref().1.alpn_protocol() == Some(WITH_TOKEN)) {
        let text = token.reveal();
        let length = u16::try_from(text.len()).map_err(io::Error::other)?;
        stream.write_all(&[&length.to_be_bytes(), text.as_bytes()].concat()).await?;
    }
    Ok(stream)
}

/// Asks a master for session tickets, and closes the connection. Only a leader issues any.
pub async fn fetch_tickets(stream: TcpStream, host: &str, credential: &Credential) -> io::Result<()> {
    let mut stream = connect_in(Session::fetching(credential.keyring().tickets()), stream, host, credential).await?;
    stream.shutdown().await?;
    tokio::io::copy(&mut super::QuietEof(Box::new(stream)), &mut tokio::io::sink()).await.map(drop)
}

/// Connects to a master with a certificate. Tickets arrive when the stream is first read.
async fn connect_in(
    session: Arc<Session>,
    stream: TcpStream,
    host: &str,
    credential: &Credential,
) -> io::Result<TlsStream<TcpStream>> {
    let keyring = credential.keyring();
    let verifier = Arc::clone(session.tickets.verifier.get_or_init(|| verifier(keyring, Expected::Master)));
    let mut configuration = configuration_with(keyring, verifier, &[b"h2"]);
    session.configure(&mut configuration);
    let stream = shake_hands(configuration, stream, host, credential).await?;
    session.established(stream.get_ref().1.peer_certificates().unwrap_or_default());
    Ok(stream)
}

async fn shake_hands(
    configuration: ClientConfig,
    stream: TcpStream,
    host: &str,
    credential: &Credential,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.unwrap_or(ServerName::IpAddress(stream.peer_addr()?.ip().into()));
    let connected = Box::pin(TlsConnector::from(Arc::new(configuration)).connect(name, stream)).await;
    connected.map_err(|error| io::Error::other(credential.failure(&error)))
}

/// Why a handshake failed, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    message: String,
    is_rejection: bool,
}

impl Credential {
    /// Explains the error of a handshake with this credential.
    pub(crate) fn failure(&self, error: &(dyn Error + 'static)) -> Failure {
        let last = causes(error).last().unwrap_or(error);
        let mut kinds = causes(error).filter_map(|cause| cause.downcast_ref::<io::Error>()).map(io::Error::kind);
        let is_closed = kinds.any(|kind| matches!(kind, io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset));
        let (why, is_rejection) = match last.downcast_ref::<rustls::Error>() {
            Some(rustls::Error::InvalidCertificate(CertificateError::Other(rejection))) => {
                (rejection.to_string(), true)
            }
            Some(rustls::Error::InvalidMessage(_)) => (NO_TLS.to_owned(), false),
            _ if is_closed => (NO_TLS.to_owned(), false),
            _ => return Failure { message: last.to_string(), is_rejection: false },
        };
        Failure { message: format!("{why} ({})", self.origin()), is_rejection }
    }
}

/// Whether a connection failed because the server's certificate was not accepted, which waiting does not change.
#[must_use]
pub fn is_rejection(error: &(dyn Error + 'static)) -> bool {
    causes(error).filter_map(|cause| cause.downcast_ref::<Failure>()).any(|failure| failure.is_rejection)
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| inner(*error))
}

const NO_TLS: &str = "the server does not answer with TLS; it has not joined a secured cluster, or is still starting";

/// An `io::Error` skips the error that it wraps when it is asked for its source.
fn inner<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>() {
        Some(error) => error.get_ref().map(|wrapped| wrapped as _),
        None => error.source(),
    }
}
