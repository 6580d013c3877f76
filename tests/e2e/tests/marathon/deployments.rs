//! Deployments: in order, without a gap, and back where they came from.

use crate::marathon::rolling::{self, Rolling};
use anyhow::{Context, Result};
use e2e::{
    clients::events::Events, cluster::services::Services, roles::marathon::Api, wait::until, workloads::web::RecordKind,
};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

#[harness::test]
async fn services_start_in_order_and_change_without_a_gap() -> Result<()> {
    let services = Services::start(2, |_| ()).await?;
    let api = &services.marathon.api;
    let web = &services.web;
    let mut front = rolling::app(web, "/shop/front");
    front["dependencies"] = json!(["/shop/db"]);
    api.put("/v2/groups/shop", &json!({"apps": [front, web.app("/shop/db", "data", 1)]})).await?;
    api.settles().await?;
    let db = web.wrote("/shop/db");
    let front = web.wrote("/shop/front");
    assert!(db[1].what == RecordKind::Up && db[1].at <= front[0].at, "{db:?} comes before {front:?}");

    let change = json!({"env": web.environment("two")});
    for (method, path, body) in
        [(Method::PUT, "/v2/apps/shop/front", Some(&change)), (Method::POST, "/v2/apps/shop/front/restart", None)]
    {
        let rolling = Rolling::watch(web, "/shop/front", services.poll());
        let (status, answer) = api.ask(method, path, body).await?;
        assert!(status.is_success(), "{path}: {answer}");
        api.settles().await?;
        rolling.end().await?;
    }

    api.put("/v2/apps/shop/front", &json!({"instances": 6})).await?;
    api.settles().await?;
    assert_eq!(api.tasks("/shop/front").await?.len(), 6);
    api.put("/v2/apps/shop/front", &json!({"instances": 1})).await?;
    api.settles().await?;
    assert_eq!(api.tasks("/shop/front").await?.len(), 1);
    api.delete("/v2/groups/shop").await?;
    api.settles().await?;
    assert_eq!(api.get("/v2/tasks").await?["tasks"], json!([]));
    Ok(())
}

/// The ids of an app's tasks, in order.
async fn ids(api: &Api, app: &str) -> Result<Vec<String>> {
    let tasks = api.tasks(app).await?;
    let mut ids: Vec<String> = tasks.iter().map(|task| task["id"].as_str().unwrap_or_default().to_owned()).collect();
    ids.sort();
    Ok(ids)
}

#[harness::test]
async fn what_a_deployment_changed_is_set_back_and_nothing_else() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let web = &services.web;
    api.post("/v2/apps", &web.app("/front", "one", 2)).await?;
    api.post("/v2/apps", &json!({"id": "/other", "cmd": "sleep 1000", "cpus": 0.1, "mem": 16})).await?;
    api.settles().await?;
    let before = ids(api, "/front").await?;
    let was = api.get("/v2/apps/front").await?["app"]["cmd"].clone();

    let broken = json!({"cmd": "exit 1"});
    let id = api.put("/v2/apps/front", &broken).await?["deploymentId"].clone();
    let (status, refusal) = api.ask(Method::PUT, "/v2/apps/front", Some(&json!({"instances": 3}))).await?;
    assert_eq!((status, &refusal["deployments"]), (StatusCode::CONFLICT, &json!([{"id": id}])));
    api.put("/v2/apps/other", &json!({"instances": 2})).await?;
    let failed = |app: &Value| (app["app"]["lastTaskFailure"]["state"] == "TASK_FAILED").then_some(());
    api.shows("the new version fails", "/v2/apps/front", failed).await?;
    api.delete(&format!("/v2/deployments/{}", id.as_str().context("an id")?)).await?;
    api.settles().await?;
    assert_eq!((ids(api, "/front").await?, &api.get("/v2/apps/front").await?["app"]["cmd"]), (before.clone(), &was));
    assert_eq!(ids(api, "/other").await?.len(), 2, "what others changed meanwhile stays");

    // The same without anybody who looks after it.
    let mut events = Events::open(api, None).await?;
    let deadline = json!({"progressDeadlineSeconds": 3, "rollbackOnFailure": true});
    let id = api.put("/v2/apps/front", &json!({"cmd": "exit 1", "upgradeStrategy": deadline})).await?;
    let is_it = |event: &e2e::clients::events::Event| event.kind == "deployment_failed";
    let failed = events.until("the deployment fails", is_it).await?.pop().context("an event")?;
    assert_eq!(failed.data["id"], id["deploymentId"]);
    api.settles().await?;
    assert_eq!((ids(api, "/front").await?, &api.get("/v2/apps/front").await?["app"]["cmd"]), (before, &was));

    api.put("/v2/apps/front", &broken).await?;
    let two = json!({"cmd": was, "env": web.environment("two")});
    api.put("/v2/apps/front?force=true", &two).await?;
    api.settles().await?;
    let serving = web.wrote("/front").into_iter().filter(|one| one.what == RecordKind::Up && one.version == "two");
    assert_eq!(serving.count(), 2);
    Ok(())
}

#[harness::test]
async fn the_first_of_a_new_version_is_looked_at_before_the_rest_follows() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let web = &services.web;
    api.post("/v2/apps", &web.app("/front", "one", 3)).await?;
    api.settles().await?;
    let careful = json!({"canarySteps": [{"instances": 1, "pauseSeconds": 3}]});
    api.put("/v2/apps/front", &json!({"env": web.environment("two"), "upgradeStrategy": careful})).await?;
    api.settles().await?;
    let wrote: Vec<_> = web.wrote("/front").into_iter().filter(|one| one.version == "two").collect();
    let kinds: Vec<RecordKind> = wrote.iter().map(|one| one.what).take(3).collect();
    assert_eq!(kinds, [RecordKind::Start, RecordKind::Up, RecordKind::Start], "one comes first");
    assert!(wrote[2].at >= wrote[1].at + 3.0, "{wrote:?}");
    assert_eq!(api.tasks("/front").await?.len(), 3);
    Ok(())
}

#[harness::test]
async fn the_old_stay_until_the_new_are_ready() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let web = &services.web;
    let mut app = web.app("/front", "one", 1);
    app["portDefinitions"] = json!([{"port": 0, "name": "http"}]);
    app["readinessChecks"] = json!([{
        "portName": "http", "path": "/ready", "intervalSeconds": 2, "timeoutSeconds": 1, "preserveLastResponse": true,
    }]);
    api.post("/v2/apps", &app).await?;
    for version in ["one", "two"] {
        if version == "two" {
            api.put("/v2/apps/front", &json!({"env": web.environment("two")})).await?;
        }
        let waits = |deployments: &Value| {
            let results = deployments[0]["currentActions"][0]["readinessCheckResults"].as_array()?;
            let waiting = results.iter().find(|result| result["lastResponse"]["status"] == 404)?;
            (waiting["ready"] == false).then(|| waiting["taskId"].as_str().map(str::to_owned))?
        };
        let task = api.shows("a new one is not ready", "/v2/deployments", waits).await?;
        assert!(web.wrote("/front").iter().all(|one| one.what != RecordKind::Down), "the old one stays");
        std::fs::write(web.pages(&task).join("ready"), "yes")?;
        api.settles().await?;
    }
    assert_eq!(api.tasks("/front").await?.len(), 1);
    Ok(())
}

#[harness::test]
async fn a_deployment_goes_on_when_the_master_is_back() -> Result<()> {
    let mut services = Services::start(2, |_| ()).await?;
    let api = services.marathon.api.clone();
    let web = services.web.clone();
    api.post("/v2/apps", &rolling::app(&web, "/front")).await?;
    api.settles().await?;
    let rolling = Rolling::watch(&web, "/front", services.poll());
    api.put("/v2/apps/front", &json!({"env": web.environment("two")})).await?;
    until("the first new one serves", || async {
        web.wrote("/front").iter().any(|one| one.version == "two" && one.what == RecordKind::Up).then_some(())
    })
    .await?;
    services.cluster.restart_master().await?;
    api.settles().await?;
    let started = rolling.end().await?;
    assert_eq!(ids(&api, "/front").await?, started.into_iter().collect::<Vec<_>>());
    Ok(())
}
