//! Machines resume their TLS sessions at the next leader, but not beyond a revocation or a new authority.

use crate::certificates::{Small, agent_machine, join_agent, kill};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, address},
    external::zookeeper::Ensemble,
};
use proffer_client::{
    credentials::Credential,
    tls::{self, Expected, QuietEof},
};
use proffer_proto::v1::{FollowRequest, membership_service_client::MembershipServiceClient};
use rustls::HandshakeKind;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

fn agent_credential(site: &ManualCluster) -> Result<Credential> {
    membership::credential_in(&site.home().join("agent"))?.context("the agent has no certificate")
}

/// Opens a connection, and reads its tickets.
async fn is_resumed(master: &str, credential: &Credential) -> Result<bool> {
    let mut stream = tls::connect(TcpStream::connect(master).await?, "127.0.0.1", credential, Expected::Master).await?;
    let kind = stream.get_ref().1.handshake_kind();
    stream.shutdown().await?;
    QuietEof(Box::new(stream)).read_to_end(&mut Vec::new()).await?;
    Ok(kind == Some(HandshakeKind::Resumed))
}

#[harness::test]
async fn a_standby_resumes_sessions_once_it_leads() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let mut site = ManualCluster::new()?;
    let second = address()?;
    let zk = format!("--zk {} --zk-session-timeout 8s", ensemble.address("/proffer"));
    let mut leader = site.found(&zk).await?;
    let token = site.run("token create master --quiet").await?;
    let _standby = site.start("second", &format!("master --secure --listen {second} {zk} --join {token}"))?;
    site.eventually("token create agent", |command| command.ends_with(&format!(",{second}"))).await?;
    let _agent = join_agent(&site, "agent").await?;
    site.connected(1).await?;
    let credential = agent_credential(&site)?;
    tls::fetch_tickets(TcpStream::connect(&site.masters).await?, "127.0.0.1", &credential).await?;
    assert!(!is_resumed(&second, &credential).await?);

    kill(&mut leader).await?;
    site.masters.clone_from(&second);
    site.connected(1).await?;
    assert!(is_resumed(&second, &credential).await?);
    Ok(())
}

#[harness::test]
async fn tickets_end_with_the_authority() -> Result<()> {
    let Small { site, master: _master, agent: _agent } = Small::start("").await?;
    let credential = agent_credential(&site)?;
    assert!(!is_resumed(&site.masters, &credential).await?);
    assert!(is_resumed(&site.masters, &credential).await?);
    site.run("ca replace").await?;
    assert!(!is_resumed(&site.masters, &credential).await?);
    Ok(())
}

#[harness::test]
async fn a_revoked_machine_is_refused_although_it_has_a_ticket() -> Result<()> {
    let Small { site, master: _master, agent: _agent } = Small::start("").await?;
    let credential = agent_credential(&site)?;
    let machine = agent_machine(&site).await?;
    is_resumed(&site.masters, &credential).await?;
    site.run(&format!("token withdraw {}", machine["principal"].as_str().unwrap())).await?;
    assert!(is_resumed(&site.masters, &credential).await?);
    let mut client =
        MembershipServiceClient::new(proffer_client::channel::to_master(&site.masters, &credential).await?);
    let refusal = client.follow(FollowRequest::default()).await.unwrap_err();
    assert!(refusal.message().contains("was revoked"), "{refusal}");
    Ok(())
}
