//! Uses the cluster as one Docker engine, with an ordinary client library.

use super::{AGENTS, say, summary::Part};
use anyhow::{Context, Result};
use bollard::{
    API_DEFAULT_VERSION, Docker,
    models::{ContainerCreateBody, HostConfig},
    query_parameters::{LogsOptions, RemoveContainerOptions},
};
use docker_front_api::labels::AGENT;
use futures::{TryStreamExt, future::try_join_all};
use std::collections::BTreeSet;

const CONTAINERS: usize = 2 * AGENTS as usize;
const TIMEOUT_SECONDS: u64 = 120;

/// Runs containers through `host`, the cluster's `DOCKER_HOST`, and checks what they print.
pub(super) async fn run(host: Option<String>, image: &str) -> Result<Part> {
    let host = host.context("the Docker front did not start")?;
    say(&format!("{CONTAINERS} containers through Docker's API, with DOCKER_HOST={host}"));
    let mut part = Part::begin("docker-api", CONTAINERS);
    let docker = agent_executor::docker::without_version(Docker::connect_with_unix(
        &host,
        TIMEOUT_SECONDS,
        API_DEFAULT_VERSION,
    )?);
    let ids = try_join_all((0..CONTAINERS).map(|number| create(&docker, image, number))).await;
    let ids = ids.context("cannot create a container")?;
    let ended = try_join_all(ids.iter().map(|id| finish(&docker, id))).await.context("cannot run a container")?;
    let right = ended.iter().enumerate().filter(|(number, (_, output))| output.trim() == (number * number).to_string());
    let right = right.count();
    let agents = ended.iter().map(|(agent, _)| agent).collect::<BTreeSet<_>>().len();
    part.end(right == CONTAINERS);
    say(&format!("{right} of {CONTAINERS} containers printed the right number, on {agents} of {AGENTS} agents"));
    Ok(part)
}

/// Creates a container that prints the square of a number.
async fn create(docker: &Docker, image: &str, number: usize) -> Result<String> {
    let body = ContainerCreateBody {
        image: Some(image.to_owned()),
        cmd: Some(vec!["sh".to_owned(), "-c".to_owned(), format!("echo $(({number} * {number}))")]),
        host_config: Some(HostConfig {
            memory_reservation: Some(16 << 20),
            network_mode: Some("none".to_owned()),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    };
    Ok(docker.create_container(None, body).await?.id)
}

/// Runs a container to its end and removes it. Returns its agent and its output.
async fn finish(docker: &Docker, id: &str) -> Result<(String, String)> {
    docker.start_container(id, None).await?;
    docker.wait_container(id, None).try_collect::<Vec<_>>().await?;
    let options = LogsOptions { stdout: true, ..LogsOptions::default() };
    let output = docker.logs(id, Some(options)).map_ok(|frame| frame.to_string()).try_collect().await?;
    let labels = docker.inspect_container(id, None).await?.config.and_then(|config| config.labels);
    docker.remove_container(id, None::<RemoveContainerOptions>).await?;
    Ok((labels.and_then(|mut labels| labels.remove(AGENT)).unwrap_or_default(), output))
}
