//! What a client without the SDK can find out.

use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::{Scheduler, shell},
    cluster::{Cluster, Plan},
};
use proffer_proto::v1::TaskState;
use std::collections::BTreeSet;
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

#[harness::test]
async fn reflection_lists_the_services() -> Result<()> {
    let cluster = Plan::agents(0, "").start().await?;
    let channel = cluster.auth.channel(&cluster.address).await?;
    let request = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let mut client = ServerReflectionClient::new(channel);
    let mut answers = client.server_reflection_info(tokio_stream::iter([request])).await?.into_inner();
    let answer = answers.message().await?.context("an answer")?;
    let Some(MessageResponse::ListServicesResponse(list)) = answer.message_response else { panic!("{answer:?}") };
    let names: BTreeSet<String> = list.service.into_iter().map(|service| service.name).collect();
    for name in ["Scheduler", "Agent", "Operator"] {
        assert!(names.contains(&format!("proffer.v1.{name}Service")), "{names:?}");
    }
    assert!(names.contains("grpc.health.v1.Health"), "{names:?}");
    Ok(())
}

#[harness::test]
async fn http_shows_health_metrics_and_state() -> Result<()> {
    let cluster = Plan::agents(2, "cpus:1;mem:128").start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "shown").await?;
    scheduler.run(shell("t", "true")).await?;
    scheduler.reaches("t", TaskState::TaskFinished).await?;
    get(&cluster, "/health", 200).await?;
    let metrics = get(&cluster, "/metrics", 200).await?;
    assert!(metrics.contains("master_agents"), "{metrics}");
    let state = get(&cluster, "/api/v1/state", 200).await?;
    assert!(state.contains("shown") && state.contains("cpus"), "{state}");
    get(&cluster, "/api/v1/agents?page_size=nonsense", 400).await?;
    get(&cluster, "/nowhere", 404).await?;
    Ok(())
}

/// The body of an answer that has to have this status.
async fn get(cluster: &Cluster, path: &str, status: u16) -> Result<String> {
    let answer = cluster.auth.http().get(&cluster.address, path)?.send().await.context("ask")?;
    assert_eq!(answer.status(), status, "{path}");
    answer.text().await.context("read the answer")
}
