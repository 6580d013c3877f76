//! TLS 1.3 on the ports of a secured job. Both sides derive the same Ed25519 key from the job's key, and accept no other.

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
    client::{
        AlwaysResolvesClientRawPublicKeys, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, ring, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime},
    server::{
        AlwaysResolvesServerRawPublicKeys,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
    version::TLS13,
};
use std::{io, sync::Arc};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// What stands before the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// A connection with TLS.
pub(crate) type Encrypted = Box<TlsStream<TcpStream>>;

/// Shakes hands with a supervisor. Nothing is sent to a server that lacks the job's key.
pub(crate) async fn connect(stream: TcpStream, key: &str) -> io::Result<Encrypted> {
    let pair = Pair::of(key)?;
    let mut configuration = ClientConfig::builder_with_provider(Arc::clone(&pair.provider))
        .with_protocol_versions(&[&TLS13])
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::clone(&pair) as _)
        .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(Arc::clone(&pair.key))));
    configuration.resumption = Resumption::disabled();
    let name = ServerName::IpAddress(stream.peer_addr()?.ip().into());
    Ok(Box::new(Box::pin(TlsConnector::from(Arc::new(configuration)).connect(name, stream)).await?.into()))
}

/// Shakes hands with a client, which must have the job's key.
pub(crate) async fn accept(stream: TcpStream, key: &str) -> io::Result<Encrypted> {
    let pair = Pair::of(key)?;
    let mut configuration = ServerConfig::builder_with_provider(Arc::clone(&pair.provider))
        .with_protocol_versions(&[&TLS13])
        .map_err(io::Error::other)?
        .with_client_cert_verifier(Arc::clone(&pair) as _)
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::clone(&pair.key))));
    // A client that leaves tickets unread would reset the connection when it closes it, and could lose its last frame.
    configuration.send_tls13_tickets = 0;
    Ok(Box::new(Box::pin(TlsAcceptor::from(Arc::new(configuration)).accept(stream)).await?.into()))
}

/// The key pair of a job. Its public key stands in the place of a certificate (RFC 7250).
#[derive(Debug)]
struct Pair {
    key: Arc<CertifiedKey>,
    provider: Arc<CryptoProvider>,
}

impl Pair {
    fn of(key: &str) -> io::Result<Arc<Self>> {
        let seed = proffer_client::secrets::derive(key.as_bytes(), "TLS between the processes of a job");
        let private = PrivatePkcs8KeyDer::from([PKCS8_PREFIX, &seed].concat());
        let signer = ring::sign::any_eddsa_type(&private).map_err(io::Error::other)?;
        let public = signer.public_key().ok_or_else(|| io::Error::other("the job's key has no public part"))?.to_vec();
        let key = Arc::new(CertifiedKey::new(vec![public.into()], signer));
        Ok(Arc::new(Self { key, provider: Arc::clone(&proffer_client::tls::CLUSTER_PROVIDER) }))
    }

    fn check_key(&self, shown: &CertificateDer<'_>) -> Result<(), Error> {
        if self.key.cert[0].as_ref() == shown.as_ref() { Ok(()) } else { Err(CertificateError::UnknownIssuer.into()) }
    }

    fn check_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &shown.as_ref().into(), signature, algorithms)
    }
}

impl ServerCertVerifier for Pair {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_key(shown).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(rustls::PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, shown, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for Pair {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        shown: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check_key(shown).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(rustls::PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, shown, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    async fn connection() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn holders_of_the_same_key_talk() {
        let (client, server) = connection().await;
        let (client, server) = tokio::join!(connect(client, "tls-1"), accept(server, "tls-1"));
        client.unwrap().write_u8(7).await.unwrap();
        assert_eq!(server.unwrap().read_u8().await.unwrap(), 7);
    }

    #[tokio::test]
    async fn both_sides_refuse_another_key() {
        let (client, server) = connection().await;
        let (client, server) = tokio::join!(connect(client, "tls-1"), accept(server, "tls-2"));
        assert!(client.is_err() && server.is_err());
    }

    #[tokio::test]
    async fn a_client_that_only_knows_the_public_key_is_refused() {
        let own = Pair::of("tls-1").unwrap();
        let other = Pair::of("tls-2").unwrap();
        for shown in [&own.key.cert, &other.key.cert] {
            let key = Arc::new(CertifiedKey::new(shown.clone(), Arc::clone(&other.key.key)));
            let configuration = ClientConfig::builder_with_provider(Arc::clone(&own.provider))
                .with_protocol_versions(&[&TLS13])
                .unwrap()
                .dangerous()
                .with_custom_certificate_verifier(Arc::clone(&own) as _)
                .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(key)));
            let (client, server) = connection().await;
            let client = TlsConnector::from(Arc::new(configuration)).connect("job".try_into().unwrap(), client);
            assert!(tokio::join!(client, accept(server, "tls-1")).1.is_err());
        }
    }

    #[tokio::test]
    async fn plain_text_is_refused() {
        let (mut client, server) = connection().await;
        crate::protocol::wire::write(&mut client, crate::protocol::wire::Kind::Request, br#"{"key": "tls-1"}"#)
            .await
            .unwrap();
        assert!(accept(server, "tls-1").await.is_err());
    }
}
