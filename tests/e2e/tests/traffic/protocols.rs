//! gRPC and websockets through a host name, with clients and servers from PyPI.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Plan, Security},
    external::python::interpreter,
    ports::Ports,
    roles::{balancer::Balancer, marathon::Marathon},
};
use harness::hosts;
use serde_json::{Value, json};
use std::{path::Path, process::Stdio};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::Command,
};

fn app(python: &Path, scripts: &Path, version: &str) -> Value {
    let check =
        |index: u32| json!({"protocol": "TCP", "portIndex": index, "intervalSeconds": 1, "gracePeriodSeconds": 120});
    json!({"id": "/echo", "args": [python, scripts.join("server.py")], "env": {"VERSION": version},
           "cpus": 1, "mem": 256, "portDefinitions": [{"port": 0}, {"port": 0}], "healthChecks": [check(0), check(1)],
           "labels": {"HAPROXY_0_VHOST": "grpc.org", "HAPROXY_0_BACKEND_PROTOCOL": "grpc", "HAPROXY_1_VHOST": "chat.org",
                      "HAPROXY_0_BIND_ADDR": "127.0.0.1", "HAPROXY_1_BIND_ADDR": "127.0.0.1",
                      "PROFFER_DRAIN_SECONDS": "600"}})
}

/// Waits until both ports have one server that gets traffic, and so many that drain.
async fn has_draining(balancer: &Balancer, draining: u64) -> Result<()> {
    let is_so = |status: &Value| {
        let services = status["services"].as_array()?.iter();
        (services.filter(|service| service["ready"] == 1 && service["draining"] == draining).count() == 2).then_some(())
    };
    balancer.shows(&format!("{draining} servers drain"), is_so).await
}

#[harness::test(multi_thread)]
async fn grpc_and_websockets_work_during_a_rolling_update() -> Result<()> {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/traffic/python");
    let python = interpreter(&scripts.join("requirements.txt"))?;
    let ports = Ports::claim()?;
    let mut plan = Plan::agents(1, &format!("cpus:4;mem:1024;ports:[{}]", ports.range()));
    plan.agents[0].extend(["--hostname", &hosts::name(1)].map(str::to_owned));
    // On a secured cluster, tasks run as nobody, who may be unable to read the interpreter.
    plan.security = Security::Open;
    let cluster = plan.start().await?;
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let balancer = Balancer::start(directory, cluster.binary(), &marathon.api.address).await?;
    marathon.api.post("/v2/apps", &app(&python, &scripts, "1")).await?;
    marathon.api.settles().await?;
    has_draining(&balancer, 0).await?;

    let mut command = Command::new(&python);
    command.arg(scripts.join("client.py")).arg(balancer.http.to_string());
    let mut client = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut input = client.stdin.take().context("the client's input")?;
    let mut steps = BufReader::new(client.stdout.take().context("the client's output")?).lines();
    let mut expect = async |step: &str| -> Result<()> {
        ensure!(steps.next_line().await?.as_deref() == Some(step), "the client failed before '{step}'");
        Ok(())
    };
    expect("opened").await?;

    // The open stream and websocket keep the old instance alive. It stops when they end, long before its drain time.
    marathon.api.put("/v2/apps/echo", &app(&python, &scripts, "2")).await?;
    has_draining(&balancer, 1).await?;
    input.write_all(b"\n").await?;
    expect("closed").await?;
    marathon.api.settles().await?;
    has_draining(&balancer, 0).await?;
    input.write_all(b"\n").await?;
    expect("passed").await
}
