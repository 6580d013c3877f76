//! The life of a service.

use anyhow::Result;
use e2e::{
    cluster::{Plan, services::Services},
    roles::marathon::Marathon,
    wait::until,
};
use serde_json::{Value, json};
use std::fs;

#[harness::test]
async fn services_run_on_while_marathon_is_killed() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]").start().await?;
    let mut marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    marathon
        .api
        .post("/v2/apps", &json!({"id": "/sleeper", "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "instances": 3}))
        .await?;
    marathon.api.settles().await?;
    let before = marathon.api.tasks("/sleeper").await?;
    assert_eq!(before.len(), 3);
    marathon.restart().await?;
    let running = |tasks: &serde_json::Value| (tasks["tasks"].as_array()?.len() == 3).then(|| tasks["tasks"].clone());
    let after = marathon.api.shows("its tasks are known", "/v2/apps/sleeper/tasks", running).await?;
    assert_eq!(after, json!(before));
    Ok(())
}

#[harness::test]
async fn a_store_that_was_restored_from_a_backup_is_led_again() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]").start().await?;
    let home = cluster.directory.path();
    let mut marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
    let app = |id: &str| json!({"id": id, "cmd": "sleep 1000", "cpus": 0.1, "mem": 16});
    marathon.api.post("/v2/apps", &app("/old")).await?;
    marathon.api.settles().await?;
    let before = marathon.api.tasks("/old").await?;
    marathon.kill().await?;
    let store = home.join("marathon/objects.redb");
    let backup = home.join("backup");
    fs::copy(&store, &backup)?;
    // The master learns of later schedulers than the backup knows.
    for _ in 0..2 {
        marathon.start_again().await?;
        marathon.api.shows("it is subscribed", "/v2/info", |info| info["frameworkId"].as_str().map(drop)).await?;
        marathon.kill().await?;
    }
    fs::copy(&backup, &store)?;
    marathon.start_again().await?;
    // Its first term ends when the master tells it of the later schedulers, which may interrupt a request.
    let new = app("/new");
    until("the app is stored", || async { marathon.api.put("/v2/apps/new?force=true", &new).await.ok() }).await?;
    marathon.api.settles().await?;
    assert_eq!(marathon.api.tasks("/new").await?.len(), 1);
    assert_eq!(marathon.api.tasks("/old").await?, before);
    Ok(())
}

#[harness::test]
async fn apps_get_the_secrets_of_one_directory_and_no_others() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]").start().await?;
    let secrets = cluster.directory.path().join("secrets");
    let seen = cluster.directory.path().join("seen");
    fs::create_dir(&secrets)?;
    fs::write(secrets.join("password"), "s3cr3t\n")?;
    let flags = ["--secrets-dir", &secrets.display().to_string()];
    let marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &flags).await?;
    let app = |id: &str, source: &str| {
        let cmd = format!("echo \"$PASSWORD\" > {}; exec sleep 1000", seen.display());
        json!({"id": id, "cmd": cmd, "cpus": 0.1, "mem": 16, "env": {"PASSWORD": {"secret": "password"}},
               "secrets": {"password": {"source": source}}})
    };
    marathon.api.post("/v2/apps", &app("/web", "file:password")).await?;
    marathon.api.settles().await?;
    until("it has its secret", || async { (fs::read_to_string(&seen).ok()? == "s3cr3t\n").then_some(()) }).await?;
    marathon.api.post("/v2/apps", &app("/thief", "/etc/hostname")).await?;
    let is_missed = |explanation: &Value| {
        explanation["summary"].as_str()?.contains("secret 'password' was not found").then_some(())
    };
    marathon.api.shows("it gets none", "/v2/explain/thief", is_missed).await
}

#[harness::test]
async fn apps_run_with_the_role_of_their_group() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]").start().await?;
    let mut marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    let app = |id: &str| json!({"id": id, "cmd": "sleep 1000", "cpus": 0.1, "mem": 16});
    let mut of_dev = app("/dev/x");
    of_dev["role"] = json!("dev");
    marathon.api.post("/v2/apps", &of_dev).await?;
    marathon.api.post("/v2/apps", &app("/y")).await?;
    marathon.api.settles().await?;
    assert_eq!(marathon.api.get("/v2/apps/dev/x").await?["app"]["role"], "dev");
    // The next leader asks for offers of both roles too.
    marathon.restart().await?;
    marathon.api.put("/v2/apps/dev/x", &json!({"instances": 2})).await?;
    marathon.api.settles().await?;
    assert_eq!((marathon.api.tasks("/dev/x").await?.len(), marathon.api.tasks("/y").await?.len()), (2, 1));
    Ok(())
}

#[harness::test]
async fn a_backup_brings_back_what_was_removed() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let file = services.cluster.directory.path().join("backup");
    let leads = || async { until("it leads again", || async { api.get("/v2/apps").await.ok() }).await };
    api.post("/v2/apps", &json!({"id": "/kept", "cmd": "sleep 1000", "cpus": 0.1, "mem": 16})).await?;
    api.settles().await?;
    let answer = api.delete(&format!("/v2/leader?backup=file://{}", file.display())).await?;
    assert_eq!(answer["message"], "Leadership abdicated");
    until("there is a backup", || async { file.exists().then_some(()) }).await?;
    leads().await?;
    api.delete("/v2/apps/kept").await?;
    api.settles().await?;
    api.delete(&format!("/v2/leader?restore=file://{}", file.display())).await?;
    let is_back = |apps: &Value| (apps["apps"][0]["id"] == "/kept").then_some(());
    until("the app is back", || async { api.get("/v2/apps").await.ok().as_ref().and_then(is_back) }).await?;
    api.settles().await
}
