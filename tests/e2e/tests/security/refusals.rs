//! What a refusal recommends, and what the audit log says about it.

use crate::security::{
    client::Client,
    cluster::{Cluster, Role},
    support::task_user,
};
use anyhow::{Context, Result};
use e2e::cluster::manual::ManualCluster;
use serde_json::{Value, json};

/// Waits until the audit log has this refusal.
async fn recorded(site: &ManualCluster, principal: &str, action: &str, object: &str) -> Result<()> {
    let is_it = |entry: Value| {
        entry["principal"] == principal
            && entry["action"] == action
            && entry["object"].as_str().is_some_and(|named| named.contains(object))
    };
    let has_it = |log: &str| log.lines().any(|line| serde_json::from_str::<Value>(line).is_ok_and(is_it));
    site.eventually("audit --json --result refused", has_it)
        .await
        .map(drop)
        .with_context(|| format!("{action} {object}"))
}

#[harness::test]
async fn a_refusal_names_what_is_enough_and_is_recorded_with_its_object() -> Result<()> {
    let cluster =
        Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Marathon, Role::Batch], |_| String::new()).await?;
    let site = &cluster.site;
    let user = task_user()?;
    let app = json!({"id": "/shop/web", "cmd": "exec sleep 600", "cpus": 0.1, "user": user, "portDefinitions": []});
    cluster.administrator.ask("POST", &cluster.at(Role::Marathon, "/v2/apps"), &app).await?;
    let ann = cluster.add_user("ann", &format!("--may jobs --unix-user {user}")).await?;
    let job = json!({"name": "secret", "command": ["sleep", "600"]});
    Client::of_token(&ann)?.ask("POST", &cluster.at(Role::Batch, "/v1/jobs"), &job).await?;
    site.eventually("tasks", |tasks| tasks.matches("RUNNING").count() == 2).await?;

    // What the user has, the command, the recommendation, and the entry's action and object.
    let in_app = format!("deploy:/shop/web,run-as:{user}");
    let host = harness::hosts::name(1);
    let reactivate = format!("agent reactivate {host}");
    let cases = [
        ("view", "logs web.shop", "deploy:/shop/web", "ReadFiles", "shop_web."),
        ("view", "exec /shop/web -- true", in_app.as_str(), "run command in task", "shop_web."),
        ("view", "job logs 1", "jobs:all", "ReadFiles", "1.1.0"),
        ("view", "role set team --weight 2", "operate", "change role", "team"),
        ("view", "run --cpus 0.1 --user nobody -- true", "framework:u4", "subscribe framework", ""),
        ("jobs", "logs /shop/web", "deploy:/shop/web", "read files of task", "/shop/web"),
        ("jobs", "job logs 1", "jobs:all", "read files of task", "job 1"),
        ("jobs", reactivate.as_str(), "operate", "reactivate agent", host.as_str()),
        ("jobs", "app update /shop/web instances=1", "deploy:/shop/web", "update app", "/shop/web"),
        ("jobs", "kill 1.1.0", "jobs:all", "kill task", "1.1.0"),
    ];
    for (number, (has, line, enough, action, object)) in cases.into_iter().enumerate() {
        let token = cluster.add_user(&format!("u{number}"), &format!("--may {has}")).await?;
        let refusal = site.refusal(&token, line).await?;
        assert!(refusal.contains(&format!("u{number} --may '{enough}'")), "{line}: {refusal}");
        recorded(site, &format!("user:u{number}"), action, object).await?;
        site.run(&format!("user change u{number} --may {enough}")).await?;
        // Other servers hear of the change a moment later.
        e2e::wait::until(line, async || cluster.run_as(&token, line).await.ok()).await?;
    }

    let joe = cluster.add_user("joe", "--may jobs").await?;
    assert!(site.refusal(&joe, "job cancel secret").await?.contains("there is no job"));
    recorded(site, "user:joe", "cancel job", "job 1").await?;

    site.run("user remove ann").await?;
    site.refusal(&ann, "role set late --weight 2").await?;
    recorded(site, "user:ann", "change role", "late").await?;
    let ann = Client::of_token(&ann)?;
    let apps = cluster.at(Role::Marathon, "/v2/apps");
    assert_eq!(ann.send("GET", &apps, &Value::Null).await?.status(), 401);
    recorded(site, "user:ann", "GET", "/v2/apps").await
}
