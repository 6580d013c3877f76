//! What does not start, and why.

use anyhow::{Context, Result};
use e2e::{cluster::services::Services, roles::marathon::Api, wait::until};
use harness::hosts;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use std::{fs, path::Path};

/// What waits of an app, once this is so of it.
async fn queued(api: &Api, app: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
    api.shows(&format!("{app} waits as it should"), "/v2/queue?embed=lastUnusedOffers", |answer| {
        let items = answer["queue"].as_array()?;
        items.iter().find(|item| item["app"]["id"] == app && is_so(item)).cloned()
    })
    .await
}

/// How often something ran that writes a line each time.
fn runs(file: &Path) -> usize {
    fs::read_to_string(file).unwrap_or_default().lines().count()
}

/// How many offers a reason took out, of how many.
fn declined(item: &Value, reason: &str) -> Option<(u64, u64)> {
    let counts = item["processedOffersSummary"]["rejectSummaryLastOffers"].as_array()?;
    let count = counts.iter().find(|count| count["reason"] == reason)?;
    Some((count["declined"].as_u64()?, count["processed"].as_u64()?))
}

#[harness::test]
async fn the_queue_says_why_in_numbers() -> Result<()> {
    let services = Services::start(2, |_| ()).await?;
    let api = &services.marathon.api;
    let app = |id: &str, cpus: f64| json!({"id": id, "cmd": "sleep 1000", "cpus": cpus, "mem": 16});
    let mut nowhere = app("/nowhere", 0.1);
    let mut greedy = app("/greedy", 0.1);
    nowhere["constraints"] = json!([["hostname", "LIKE", "10\\..*"]]);
    greedy["mem"] = json!(100_000);
    api.put("/v2/apps", &json!([app("/large", 64.0), nowhere, greedy])).await?;
    for (app, reason, details) in [
        ("/large", "InsufficientCpus", "needs 64 cpus, 4 are free"),
        ("/nowhere", "UnfulfilledConstraint", "constraint [hostname, LIKE, 10\\..*] is not met by 'machine-"),
        ("/greedy", "InsufficientMemory", "needs 100000 MiB of memory, 1024 are free"),
    ] {
        let item = queued(api, app, |item| declined(item, reason) == Some((2, 2))).await?;
        assert_eq!((&item["count"], &item["delay"]["overdue"]), (&json!(1), &json!(true)), "{item}");
        let unused = item["lastUnusedOffers"].as_array().context("offers")?;
        assert_eq!(unused.len(), 2, "one for each agent");
        for one in unused {
            assert_eq!(one["reason"], json!([reason]));
            assert!(one["details"].to_string().contains(&hosts::adapt(details).replace('\\', "\\\\")), "{one}");
            assert!(one["offer"]["hostname"].as_str().is_some_and(|host| host.starts_with(hosts::prefix())), "{one}");
        }
    }
    Ok(())
}

#[harness::test]
async fn an_app_on_every_agent_is_explained_and_updated() -> Result<()> {
    let services = Services::start(2, |_| ()).await?;
    let api = &services.marathon.api;
    let unique = json!([["hostname", "UNIQUE"]]);
    let mut app = json!({"id": "/edge", "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "constraints": unique});
    app["instances"] = json!(3);
    api.post("/v2/apps", &app).await?;
    // Two have started, and the third cannot.
    let is_refused = |item: &Value| declined(item, "UnfulfilledConstraint") == Some((2, 2)) && item["count"] == 1;
    let item = queued(api, "/edge", is_refused).await?;
    assert_eq!(item["lastUnusedOffers"].as_array().map(Vec::len), Some(2), "{item}");
    let why = api.get("/v2/explain/edge").await?["summary"].to_string();
    assert!(why.contains("constraint [hostname, UNIQUE] is not met on 2 of 2 agents"), "{why}");
    api.put("/v2/apps/edge?force=true", &json!({"instances": 2})).await?;
    api.settles().await?;
    let before = api.tasks("/edge").await?;
    api.put("/v2/apps/edge", &json!({"env": {"VERSION": "2"}})).await?;
    api.settles().await?;
    let after = api.tasks("/edge").await?;
    assert!(after.len() == 2 && after.iter().all(|task| !before.contains(task)), "{after:?}");
    Ok(())
}

#[harness::test]
async fn what_fails_waits_longer_each_time_unless_somebody_knows_better() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let file = services.cluster.directory.path().join("runs");
    api.post(
        "/v2/apps",
        &json!({
            "id": "/broken", "cmd": format!("echo run >> {}; exit 3", file.display()), "cpus": 0.1, "mem": 16,
            "backoffSeconds": 1, "backoffFactor": 1000, "maxLaunchDelaySeconds": 1000,
        }),
    )
    .await?;
    let waits_long = |item: &Value| item["delay"]["timeLeftSeconds"].as_u64().is_some_and(|left| left > 1);
    let item = queued(api, "/broken", waits_long).await?;
    assert_eq!((&item["delay"]["overdue"], runs(&file)), (&json!(false), 2), "{item}");
    let failure = api.get("/v2/apps/broken").await?["app"]["lastTaskFailure"].clone();
    assert_eq!((&failure["state"], &failure["host"]), (&json!("TASK_FAILED"), &json!(hosts::name(1))), "{failure}");
    let (status, _) = api.ask(Method::DELETE, "/v2/queue/broken/delay", None).await?;
    assert_eq!(status, StatusCode::NO_CONTENT);
    until("it is tried again", || async { (runs(&file) > 2).then_some(()) }).await
}

#[harness::test]
async fn what_runs_once_runs_to_its_end_and_no_more() -> Result<()> {
    let mut services = Services::start(1, |_| ()).await?;
    let home = services.cluster.directory.path().to_owned();
    let job = |id: &str, instances: u32, attempts: u32, code: u32| {
        let line = format!("echo run >> {}{id}; exit {code}", home.display());
        json!({
            "id": id, "cmd": line, "cpus": 0.1, "mem": 16, "instances": instances, "backoffSeconds": 0,
            "runOnce": true, "runOncePolicy": {"maxAttempts": attempts},
        })
    };
    let api = services.marathon.api.clone();
    api.put("/v2/apps", &json!([job("/good", 3, 5, 0), job("/bad", 2, 3, 1)])).await?;
    api.settles().await?;
    let ran = || (runs(&home.join("good")), runs(&home.join("bad")));
    until("each succeeded at once, or failed three times", || async { (ran() == (3, 6)).then_some(()) }).await?;
    services.marathon.restart().await?;
    // Whatever it would launch again it would launch before this.
    api.post("/v2/apps", &job("/last", 1, 1, 0)).await?;
    api.settles().await?;
    assert_eq!((ran(), api.get("/v2/queue").await?), ((3, 6), json!({"queue": []})));
    Ok(())
}
