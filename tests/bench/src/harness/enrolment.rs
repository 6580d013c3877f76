//! Certificates for simulated agents.

use anyhow::{Context, Result};
use e2e::cluster::auth::{Auth, Role};
use futures::{StreamExt, TryStreamExt, stream};
use proffer_client::{
    credentials::Credential,
    tls::{Keyring, certificate},
};
use proffer_proto::v1::{EnrolRequest, membership_service_client::MembershipServiceClient};
use rcgen::{CertificateParams, KeyPair};
use std::sync::Arc;
use tonic::transport::Channel;

/// Requests for certificates that are under way at once.
const AT_ONCE: usize = 8;

/// What an agent keeps: the fingerprints that it trusts, and its certificates with its key as PEM.
pub(crate) type AgentCertificate = (Vec<String>, String);

/// Has the first master issue a certificate to each of so many agents. Empty: the cluster is not secured.
pub(crate) async fn enrol(auth: &Auth, agents: usize) -> Result<Vec<AgentCertificate>> {
    let (Some(tokens), Some(token)) = (auth.tokens(), auth.joining(Role::Agent)) else { return Ok(Vec::new()) };
    let stranger = Credential::of_keyring(Arc::new(Keyring::trusting(token.fingerprints.clone())), "to join");
    let client = MembershipServiceClient::new(proffer_client::channel::to_master(&tokens.master, &stranger).await?);
    let requests = (0..agents).map(|index| enrol_one(client.clone(), token.reveal(), index));
    stream::iter(requests).buffered(AT_ONCE).try_collect().await
}

async fn enrol_one(
    mut client: MembershipServiceClient<Channel>,
    token: String,
    index: usize,
) -> Result<AgentCertificate> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).context("make a key")?;
    let signing_request = CertificateParams::default().serialize_request(&key)?.pem()?;
    let request = EnrolRequest {
        kind: "agent".to_owned(),
        token,
        signing_request,
        hosts: vec![format!("simulated{index}")],
        dry_run: false,
    };
    let enrolment = client.enrol(request).await.context("enrol an agent")?.into_inner();
    Ok((enrolment.standing.unwrap_or_default().fingerprints, enrolment.chain + &key.serialize_pem()))
}

/// What the agents with these certificates show to masters.
pub(crate) fn credentials(certificates: Vec<AgentCertificate>) -> Result<Vec<Credential>> {
    certificates.into_iter().map(credential).collect()
}

fn credential((fingerprints, text): AgentCertificate) -> Result<Credential> {
    let keyring = Keyring::trusting(fingerprints);
    keyring.hold(Some(Arc::new(certificate::with_key(certificate::read(&text)?, &text)?)), None);
    Ok(Credential::of_keyring(Arc::new(keyring), "with the agent's certificate"))
}
