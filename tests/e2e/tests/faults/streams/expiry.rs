//! What the end of each kind of token does to a connection that is open.

use access::{directory::token_id, token::Token};
use anyhow::Result;
use e2e::{cluster::manual::ManualCluster, wait::eventually};
use proffer_client::{
    channel,
    credentials::{Credential, login_node::Claim},
    datetime, secrets,
};
use proffer_proto::{
    convert::status,
    v1::{GetClusterRequest, WatchEvent, WatchRequest, operator_service_client::OperatorServiceClient},
};
use tonic::{Streaming, transport::Channel};

async fn watch(site: &ManualCluster, token: Token) -> Result<(OperatorServiceClient<Channel>, Streaming<WatchEvent>)> {
    let channel = channel::to_master(&site.masters, &Credential::of_token(token, "of the test")).await?;
    let mut client = OperatorServiceClient::new(channel);
    let events = client.watch(WatchRequest::default()).await?.into_inner();
    Ok((client, events))
}

async fn cause_of_end(mut events: Streaming<WatchEvent>) -> String {
    loop {
        match events.message().await {
            Ok(event) => assert!(event.is_some(), "the stream ended without a cause"),
            Err(status) => return status.message().to_owned(),
        }
    }
}

#[harness::test]
async fn a_stream_ends_when_its_token_expires_unless_a_login_node_signed_it() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let node: Token = site.run("token create login-node --quiet").await?.parse()?;
    let key = secrets::hash(&node.secret);
    let expires_ms = datetime::now() + 12_000;
    let claim = Claim { signer: token_id(&key).to_owned(), user: "ann".to_owned(), expires_ms };
    let signed = Token { secret: claim.sign(&key), ..node.clone() };
    let (mut ann, of_ann) = watch(&site, signed.clone()).await?;
    let (mut bob, of_bob) =
        watch(&site, site.run("user add bob --may view --valid 15s --quiet").await?.parse()?).await?;

    assert!(cause_of_end(of_bob).await.contains("the token has expired"));
    assert!(bob.get_cluster(GetClusterRequest {}).await.is_err());
    assert!(site.refusal(&signed.reveal(), "agents").await?.contains("has expired"), "it opens no new connection");
    let refused = ann.get_cluster(GetClusterRequest {}).await.unwrap_err();
    assert!(refused.message().contains("has expired"), "{refused}");
    assert_eq!(status::read(&refused), Some(status::Problem::NotLeader { leader: None }), "clients connect again");

    site.run(&format!("token withdraw {}", node.reveal())).await?;
    assert!(cause_of_end(of_ann).await.contains("was withdrawn"));
    assert!(ann.get_cluster(GetClusterRequest {}).await.is_err());
    Ok(())
}

#[harness::test]
async fn the_credential_of_a_task_ends_with_the_task() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let _agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let token = site.run("run -- printenv PROFFER_TASK_TOKEN").await?;
    let refusal = eventually(|| site.refusal(&token, "whoami")).await?;
    assert!(refusal.contains("because the task has ended"), "{refusal}");
    Ok(())
}
