//! Clients that want different things at once, and a store that is gone for a while.

use anyhow::Result;
use e2e::{
    cluster::{Cluster, Plan},
    external::zookeeper::Ensemble,
    roles::marathon::{Api, Marathon},
    wait::until,
};
use futures::future::try_join_all;
use nix::sys::signal::Signal;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

/// Clients that ask at once.
const CLIENTS: u32 = 8;

async fn cluster() -> Result<Cluster> {
    Plan::agents(1, "cpus:4;mem:1024;ports:[31000-31099]").start().await
}

fn sleeper(id: &str, instances: u32) -> Value {
    json!({"id": id, "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "instances": instances})
}

/// Has each client ask for something of its own at the same time. One is to get it; the answer to that one, with the
/// client's number, and the answers to the others, which are to be conflicts.
async fn race(
    api: &Api,
    method: &Method,
    path: &str,
    body: impl Fn(u32) -> Value,
) -> Result<((u32, Value), Vec<Value>)> {
    let bodies: Vec<(u32, Value)> = (1..=CLIENTS).map(|client| (client, body(client))).collect();
    let asked = bodies.iter().map(|(_, body)| api.ask(method.clone(), path, Some(body)));
    let answers = (1..).zip(try_join_all(asked).await?);
    let (won, lost): (Vec<_>, Vec<_>) = answers.partition(|(_, (status, _))| status.is_success());
    assert!(lost.iter().all(|(_, (status, _))| *status == StatusCode::CONFLICT), "{lost:?}");
    let [(winner, (_, answer))] = won.try_into().expect("exactly one wins");
    Ok(((winner, answer), lost.into_iter().map(|(_, (_, answer))| answer).collect()))
}

#[harness::test]
async fn of_clients_that_race_for_an_app_one_wins() -> Result<()> {
    let cluster = cluster().await?;
    let marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    let api = &marathon.api;
    let ((winner, _), lost) = race(api, &Method::POST, "/v2/apps", |client| sleeper("/web", client)).await?;
    let exists = json!({"message": "An app with id [/web] already exists."});
    assert!(lost.iter().all(|answer| *answer == exists), "{lost:?}");
    assert_eq!(api.get("/v2/apps/web").await?["app"]["instances"], winner);
    api.settles().await?;

    // No agent is so large, so the winner's deployment is under way until it is cancelled.
    let ((winner, won), lost) =
        race(api, &Method::PUT, "/v2/apps/web", |client| json!({"cpus": 1000 + client})).await?;
    let message = "App is locked by one or more deployments. Override with the option '?force=true'. View details at \
                   '/v2/deployments/<DEPLOYMENT_ID>'.";
    let locked = json!({"message": message, "deployments": [{"id": won["deploymentId"]}]});
    assert!(lost.iter().all(|answer| *answer == locked), "{lost:?}");
    assert_eq!(api.get("/v2/apps/web").await?["app"]["cpus"], 1000 + winner);
    api.put("/v2/apps/web?force=true", &json!({"cpus": 0.1, "instances": 1})).await?;
    api.settles().await
}

#[harness::test]
async fn nothing_changes_while_the_store_is_gone() -> Result<()> {
    let mut ensemble = Ensemble::start(3).await?;
    let cluster = cluster().await?;
    let zk = ensemble.address("/marathon");
    let flags = ["--zk", &zk, "--request-timeout", "4s"];
    let marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &flags).await?;
    let api = &marathon.api;
    api.post("/v2/apps", &sleeper("/web", 3)).await?;
    api.settles().await?;
    let before = (api.get("/v2/apps").await?, api.tasks("/web").await?);

    for index in 0..3 {
        ensemble.signal(index, Signal::SIGSTOP)?;
    }
    let (status, answer) = api.ask(Method::POST, "/v2/apps", Some(&sleeper("/late", 1))).await?;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE, "{answer}");
    assert!(answer["message"].is_string(), "{answer}");
    for index in 0..3 {
        ensemble.kill_server(index).await?;
    }
    until("it leads no more", || async {
        let (status, _) = api.ask(Method::GET, "/v2/apps", None).await.ok()?;
        (status == StatusCode::BAD_GATEWAY).then_some(())
    })
    .await?;

    for index in 0..3 {
        ensemble.start_server(index)?;
    }
    let apps = until("it leads again", || async { api.get("/v2/apps").await.ok() }).await?;
    assert_eq!((apps, api.tasks("/web").await?), before);
    api.post("/v2/apps", &sleeper("/late", 1)).await?;
    api.settles().await?;
    assert_eq!(api.tasks("/web").await?, before.1);
    Ok(())
}
