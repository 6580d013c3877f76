//! Health: who is sick is replaced, and nobody becomes unknown.

use anyhow::{Context, Result};
use e2e::{
    clients::events::{Event, Events},
    cluster::services::Services,
    roles::marathon::Api,
    workloads::web::RecordKind,
};
use harness::hosts;
use serde_json::{Value, json};

/// The only task of an app, once it is healthy and none of these.
async fn healthy(api: &Api, app: &str, others: &[&str]) -> Result<String> {
    let path = format!("/v2/apps{app}/tasks");
    api.shows(&format!("{app} has a healthy instance besides {others:?}"), &path, |answer| {
        let [task] = answer["tasks"].as_array()?.as_slice() else { return None };
        let id = task["id"].as_str().filter(|id| !others.contains(id))?;
        let results = task["healthCheckResults"].as_array()?;
        results.iter().all(|result| result["alive"] == true).then(|| id.to_owned())
    })
    .await
}

/// An app that is asked in this way.
fn checked(services: &Services, id: &str, check: &Value) -> Value {
    let mut app = services.web.app(id, "one", 1);
    app["healthChecks"] = json!([{
        "intervalSeconds": 1, "timeoutSeconds": 10, "delaySeconds": 0, "gracePeriodSeconds": 120, "maxConsecutiveFailures": 2
    }]);
    for (key, value) in check.as_object().into_iter().flatten() {
        app["healthChecks"][0][key] = value.clone();
    }
    app
}

#[harness::test]
async fn the_sick_are_replaced_whoever_asks_them_and_nobody_becomes_unknown() -> Result<()> {
    harness::require!(Program("busybox"));
    let mut services = Services::start(1, |_| ()).await?;
    let checks = [
        ("/http", json!({"protocol": "HTTP", "path": "/healthy"})),
        ("/tcp", json!({"protocol": "TCP"})),
        ("/command", json!({"protocol": "COMMAND", "command": {"value": "test -e $SITE/$MESOS_TASK_ID/healthy"}})),
        ("/mesos", json!({"protocol": "MESOS_HTTP", "path": "/healthy"})),
    ];
    let mut apps: Vec<Value> = checks.iter().map(|(id, check)| checked(&services, id, check)).collect();
    // It stops listening and runs on.
    apps[1]["cmd"] = json!(
        "busybox httpd -f -p $PORT0 & mkdir -p $SITE/$MESOS_TASK_ID; touch $SITE/$MESOS_TASK_ID/healthy; \
         while [ -e $SITE/$MESOS_TASK_ID/healthy ]; do sleep 0.1; done; kill $!; sleep 1000"
    );
    let api = services.marathon.api.clone();
    api.put("/v2/apps", &json!(apps)).await?;
    api.settles().await?;
    let mut first = Vec::new();
    for (app, _) in &checks {
        first.push(healthy(&api, app, &[]).await?);
    }

    services.marathon.restart().await?;
    for task in api.get("/v2/tasks").await?["tasks"].as_array().context("tasks")? {
        assert_eq!(task["healthCheckResults"][0]["alive"], true, "{task}");
    }

    let mut events = Events::open(&api, None).await?;
    for task in &first {
        services.web.make_unhealthy(task)?;
    }
    for ((app, _), task) in checks.iter().zip(&first) {
        let next = healthy(&api, app, &[task]).await?;
        assert!(next != *task);
    }
    // Those that marathon-lite asks itself are killed with the failure after the last one that is allowed; the others by
    // their executor, which says why.
    let mut failures = [0; 4];
    let mut kills = 0;
    while kills < 4 {
        let Event { kind, data, .. } = events.next().await?.context("the stream goes on")?;
        let Some(app) = first.iter().position(|task| data["taskId"] == **task) else { continue };
        let said = |text: &str| data["message"].as_str().is_some_and(|message| message.contains(text));
        match kind.as_str() {
            "failed_health_check_event" => failures[app] += 1,
            "unhealthy_instance_kill_event" => kills += 1,
            "status_update_event" if said("killed because its health check failed") => kills += 1,
            _ => {}
        }
    }
    assert_eq!(failures[..2], [3, 3]);
    Ok(())
}

#[harness::test]
async fn the_unreachable_are_replaced_or_waited_for_and_never_there_twice() -> Result<()> {
    let quick = ["--ping-interval", "1s", "--ping-misses", "5"].map(str::to_owned);
    let mut services = Services::start(2, |plan| plan.master = quick.into()).await?;
    let api = services.marathon.api.clone();
    let mut moving = services.web.app("/moving", "one", 1);
    let mut staying = services.web.app("/staying", "one", 1);
    moving["constraints"] = json!([["prefer:hostname", "IS", hosts::name(1)]]);
    staying["constraints"] = json!([["hostname", "IS", hosts::name(1)]]);
    staying["unreachableStrategy"] = json!({"inactiveAfterSeconds": 1000, "expungeAfterSeconds": 2000});
    api.put("/v2/apps", &json!([moving, staying])).await?;
    api.settles().await?;
    let moved = healthy(&api, "/moving", &[]).await?;
    let stayed = healthy(&api, "/staying", &[]).await?;
    assert_eq!(api.tasks("/moving").await?[0]["host"], hosts::name(1), "the wish is fulfilled");

    services.cluster.kill_agent(0).await?;
    let next = healthy(&api, "/moving", &[&moved]).await?;
    assert_eq!(api.tasks("/moving").await?[0]["host"], hosts::name(2));
    let cut_off = |tasks: &Value| (tasks["tasks"][0]["state"] == "TASK_UNREACHABLE").then(|| tasks["tasks"].clone());
    let waiting = api.shows("the other is waited for", "/v2/apps/staying/tasks", cut_off).await?;
    assert_eq!((&waiting[0]["id"], waiting.as_array().map(Vec::len)), (&json!(stayed), Some(1)));

    services.cluster.agents[0] = services.cluster.start_agent(0)?;
    e2e::wait::until("who came back too late is killed", || async {
        let wrote = services.web.wrote("/moving");
        wrote.iter().any(|one| one.what == RecordKind::Down && one.task == moved).then_some(())
    })
    .await?;
    let runs = |tasks: &Value| (tasks["tasks"][0]["state"] == "TASK_RUNNING").then_some(());
    api.shows("who was waited for is back", "/v2/apps/staying/tasks", runs).await?;
    assert_eq!(healthy(&api, "/staying", &[]).await?, stayed);
    assert_eq!(healthy(&api, "/moving", &[]).await?, next);
    assert_eq!(services.web.wrote("/staying").len(), 2, "it ran on and was never started again");
    Ok(())
}
