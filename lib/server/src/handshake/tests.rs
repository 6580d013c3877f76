use super::{Acceptor, TicketKey, TlsCredentials};
use proffer_client::{
    credentials::Credential,
    tls::{
        self, CertificateDer, CertifiedKey, Expected, Keyring,
        certificate::{Unit, fingerprint, with_key},
    },
};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::HandshakeKind::{self, Full, Resumed};
use std::sync::Arc;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: CertificateDer<'static>,
    ticket_key: TicketKey,
}

fn named(name: &str) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters
}

fn expired(mut parameters: CertificateParams) -> CertificateParams {
    parameters.not_after = rcgen::date_time_ymd(2000, 1, 1);
    parameters
}

impl Authority {
    fn new() -> Self {
        let key = KeyPair::generate().unwrap();
        let mut parameters = named("authority");
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = parameters.self_signed(&key).unwrap().der().clone();
        let ticket_key = TicketKey::of_authority(&key.serialize_pem());
        Self { issuer: Issuer::new(parameters, key), certificate, ticket_key }
    }

    fn fingerprint(&self) -> String {
        fingerprint(&self.certificate).unwrap()
    }

    fn issue(&self, unit: Unit, mut parameters: CertificateParams) -> CertifiedKey {
        parameters.distinguished_name.push(DnType::OrganizationalUnitName, unit.name());
        parameters.is_ca = IsCa::ExplicitNoCa;
        let key = KeyPair::generate().unwrap();
        let own = parameters.signed_by(&key, &self.issuer).unwrap().der().clone();
        with_key(vec![own, self.certificate.clone()], &key.serialize_pem()).unwrap()
    }

    fn keyring(&self, own: CertifiedKey) -> Arc<Keyring> {
        let keyring = Keyring::trusting(vec![self.fingerprint()]);
        keyring.hold(Some(Arc::new(own)), None);
        Arc::new(keyring)
    }

    fn agent(&self, parameters: CertificateParams) -> Credential {
        Credential::of_keyring(self.keyring(self.issue(Unit::Agent, parameters)), "in a test")
    }

    fn master(&self, ticket_key: Option<TicketKey>) -> Acceptor {
        Acceptor::new(self.keyring(self.issue(Unit::Master, named("master"))), move || ticket_key.clone())
    }

    fn leader(&self) -> Acceptor {
        self.master(Some(self.ticket_key.clone()))
    }
}

async fn streams() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (client, listener.accept().await.unwrap().0)
}

/// Shakes hands, and lets the client read its tickets.
async fn connect_to(host: &str, client: &Credential, master: &Acceptor) -> (HandshakeKind, TlsCredentials) {
    let (near, far) = streams().await;
    let (near, far) = tokio::join!(tls::connect(near, host, client, Expected::Master), master.accept(far));
    let mut near = near.unwrap();
    let (mut far, credentials) = far.unwrap();
    far.shutdown().await.unwrap();
    near.read_to_end(&mut Vec::new()).await.unwrap();
    (far.get_ref().1.handshake_kind().unwrap(), credentials)
}

async fn connect(client: &Credential, master: &Acceptor) -> (HandshakeKind, TlsCredentials) {
    connect_to("127.0.0.1", client, master).await
}

#[tokio::test]
async fn the_key_exchange_uses_the_fast_curve_whatever_rustls_prefers() {
    let authority = Authority::new();
    let agent = authority.agent(named("a1"));
    let leader = authority.leader();
    let (near, far) = streams().await;
    let (near, _far) = tokio::join!(tls::connect(near, "127.0.0.1", &agent, Expected::Master), leader.accept(far));
    let group = near.unwrap().get_ref().1.negotiated_key_exchange_group().unwrap().name();
    assert_eq!(group, rustls::NamedGroup::X25519);
}

#[tokio::test]
async fn an_agent_resumes_its_session_at_each_next_leader() {
    let authority = Authority::new();
    let agent = authority.agent(named("a1"));
    let (kind, first) = connect(&agent, &authority.leader()).await;
    assert_eq!((kind, first.certified.as_ref().unwrap().name.as_str()), (Full, "a1"));
    for host in ["127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5"] {
        let (kind, next) = connect_to(host, &agent, &authority.leader()).await;
        assert_eq!((kind, &next.certified, next.certificate_error), (Resumed, &first.certified, None));
    }
}

#[tokio::test]
async fn a_master_that_cannot_resume_makes_a_full_handshake() {
    let authority = Authority::new();
    let others = [
        ("127.0.0.1", authority.master(None)),
        ("127.0.0.1", authority.master(Some(Authority::new().ticket_key))),
        ("another-name", authority.leader()),
    ];
    for (host, master) in others {
        let agent = authority.agent(named("a1"));
        connect(&agent, &authority.leader()).await;
        let (kind, credentials) = connect_to(host, &agent, &master).await;
        assert_eq!((kind, credentials.certified.unwrap().name.as_str()), (Full, "a1"));
    }
}

#[tokio::test]
async fn fetched_tickets_outlast_connections_to_standbys() {
    let authority = Authority::new();
    let agent = authority.agent(named("a1"));
    let leader = authority.leader();
    let (near, far) = streams().await;
    let serve = async { leader.accept(far).await.unwrap().0.shutdown().await };
    let (fetched, served) = tokio::join!(tls::fetch_tickets(near, "127.0.0.1", &agent), serve);
    fetched.and(served).unwrap();
    for _ in 1..tls::TICKETS_PER_HANDSHAKE {
        assert_eq!(connect(&agent, &authority.master(None)).await.0, Full);
    }
    assert_eq!(connect(&agent, &authority.leader()).await.0, Resumed);
}

#[tokio::test]
async fn a_resumed_session_of_a_retired_authority_identifies_nobody() {
    let authority = Authority::new();
    let agent = authority.agent(named("a1"));
    let leader = authority.leader();
    connect(&agent, &leader).await;
    leader.keyring.trust(vec![Authority::new().fingerprint()]);
    let (kind, credentials) = connect(&agent, &leader).await;
    assert_eq!((kind, credentials.certified), (Resumed, None));
    assert!(credentials.certificate_error.unwrap().contains("another cluster or authority"));
}

#[tokio::test]
async fn a_resumed_session_does_not_hide_that_the_certificate_has_expired() {
    let authority = Authority::new();
    let agent = authority.agent(expired(named("a1")));
    connect(&agent, &authority.leader()).await;
    let (kind, credentials) = connect(&agent, &authority.leader()).await;
    assert_eq!(kind, Resumed);
    assert!(credentials.certificate_error.unwrap().contains("expired"));
}

#[tokio::test]
async fn a_client_drops_its_tickets_when_its_certificate_or_its_authorities_change() {
    let authority = Authority::new();
    let agent = authority.agent(named("a1"));
    let leader = authority.leader();
    connect(&agent, &leader).await;
    agent.keyring().hold(agent.keyring().own(), None);
    agent.keyring().trust(vec![authority.fingerprint()]);
    assert_eq!(connect(&agent, &leader).await.0, Resumed, "nothing has changed");

    agent.keyring().hold(Some(Arc::new(authority.issue(Unit::Agent, named("a2")))), None);
    let (kind, credentials) = connect(&agent, &leader).await;
    assert_eq!((kind, credentials.certified.unwrap().name.as_str()), (Full, "a2"));

    agent.keyring().trust(vec![Authority::new().fingerprint(), authority.fingerprint()]);
    assert_eq!(connect(&agent, &leader).await.0, Full);
}

#[tokio::test]
async fn a_session_ends_when_a_certificate_of_the_master_that_began_it_expires() {
    let authority = Authority::new();
    let agent = authority.agent(named("a1"));
    let leader = authority.leader();
    let mut own = authority.issue(Unit::Master, named("master"));
    own.cert.push(expired(named("old")).self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone());
    leader.keyring.hold(Some(Arc::new(own)), None);
    connect(&agent, &leader).await;
    assert_eq!(connect(&agent, &authority.leader()).await.0, Full);
}

#[tokio::test]
async fn only_a_client_with_a_trusted_certificate_gets_tickets() {
    let authority = Authority::new();
    let foreign = authority.keyring(Authority::new().issue(Unit::Agent, named("a1")));
    for keyring in [foreign, Arc::new(Keyring::trusting(vec![authority.fingerprint()]))] {
        let client = Credential::of_keyring(keyring, "in a test");
        connect(&client, &authority.leader()).await;
        let (kind, credentials) = connect(&client, &authority.leader()).await;
        assert_eq!((kind, credentials.certified), (Full, None));
    }
}
